// @ts-check
/** The facts of a space at a place in its log. */

import { SynodError } from '/client/synod/errors.js';
import { h, sync } from './dom.js';
import { number } from './format.js';
import { isInternal } from './internal.js';
import { notice } from './parts.js';
import { patternOf } from './syntax.js';

const PAGE = 200;
const AGAIN = 1000;

/** @typedef {{space: string, at: number, isNow: boolean}} Place */

/** @param {import('./link.js').Link} api @param {() => boolean} showsInternal */
export function facts(api, showsInternal) {
  const error = notice();
  const about = h('span', { class: 'muted' });
  const pattern = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', placeholder: 'account(alice, _)', onchange: () => reload() });
  const since = h('input', { type: 'checkbox', onchange: () => reload() });
  const changes = h('label', { class: 'check', hidden: true }, since, 'only what has changed since');
  const names = h('span', { class: 'chips' });
  const list = h('ol', { class: 'facts', 'aria-busy': 'true' });
  const more = h('button', { type: 'button', hidden: true, onclick: () => {
    limit *= 5;
    void load();
  } }, 'Show more');
  const element = h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h3', {}, 'Facts'), about),
    h('div', { class: 'row' }, h('label', { class: 'field grow' }, h('span', {}, 'Pattern'), pattern),
      changes, names),
    error.element, list, more);

  /** @type {Place | null} */
  let place = null;
  /** @type {string[]} */
  let offered = [];
  let limit = PAGE;
  let stop = () => {};

  function reload() {
    limit = PAGE;
    void load();
  }

  async function load() {
    stop();
    if (!place) return;
    const { space, at, isNow } = place;
    const wanted = pattern.value.trim().replace(/\.$/, '');
    list.setAttribute('aria-busy', 'true');
    /** @type {{what: string, term: string}[]} */
    let found;
    let isMore;
    let isStale = false;
    stop = () => {
      isStale = true;
    };
    try {
      if (isNow && wanted && !since.checked) {
        const read = await api.ask('/v1/facts', { space, pattern: wanted, limit, local: true });
        found = read.facts.map((/** @type {any} */ fact) => ({ what: '', term: fact.text }));
        isMore = read.more;
      } else {
        const [from, to] = since.checked ? [at, 'now'] : [0, at];
        const only = wanted ? `&fact=${encodeURIComponent(wanted)}` : '';
        const path = `/v1/log/diff?space=${encodeURIComponent(space)}&from=${from}&to=${to}${only}`;
        [found, isMore] = await some(path);
      }
      if (isStale) return;
      error.clear();
    } catch (why) {
      if (isStale) return;
      error.fail(why);
      if (why instanceof SynodError && why.code === 'away') {
        // What was read stays until the node is back.
        setTimeout(() => isStale || void load(), AGAIN);
        return;
      }
      list.removeAttribute('aria-busy');
      about.textContent = '';
      list.hidden = more.hidden = true;
      return;
    }
    draw(found, isMore);
  }

  /**
   * Reads the beginning of a stream.
   * @param {string} path
   * @returns {Promise<[{what: string, term: string}[], boolean]>}
   */
  function some(path) {
    return new Promise((resolve, reject) => {
      /** @type {{what: string, term: string}[]} */
      const read = [];
      const cancel = api.follow({ path }, {
        event: (fact) => {
          if (!pattern.value && !showsInternal() && isInternal(fact.term)) return;
          if (read.length < limit) read.push(fact);
          else {
            cancel();
            resolve([read, true]);
          }
        },
        end: (why) => (why ? reject(why) : resolve([read, false])),
      }, false);
      stop = ((before) => () => {
        before();
        cancel();
        resolve([[], false]);
      })(stop);
    });
  }

  /** @param {{what: string, term: string}[]} found @param {boolean} isMore */
  function draw(found, isMore) {
    list.removeAttribute('aria-busy');
    list.hidden = false;
    const isDiff = since.checked;
    const where = place?.isNow ? 'now' : `as of ${number(place?.at ?? 0)}`;
    about.textContent = `${isMore ? 'the first ' : ''}${number(found.length)} ${isDiff ? 'changed since' : where}`;
    more.hidden = !isMore;
    // Facts may be there more than once.
    const seen = new Map();
    const keyed = found.map((fact) => {
      const text = `${isDiff ? fact.what : ''} ${fact.term}`;
      seen.set(text, (seen.get(text) ?? 0) + 1);
      return { ...fact, key: `${seen.get(text)} ${text}` };
    });
    sync(list, keyed, (fact) => fact.key, (fact) => h('li', { class: isDiff ? fact.what : '' }, h('code', {}, fact.term)));
  }

  return {
    element,
    /** @param {Place} to */
    show(to) {
      place = to;
      changes.hidden = to.isNow;
      if (to.isNow) since.checked = false;
      return load();
    },
    /**
     * Offers predicates to choose from.
     * @param {string[]} functors `name/arity`
     */
    offer(functors) {
      const patterns = functors.map(patternOf);
      // What somebody has typed stays, and nothing comes between while they type.
      const isOwn = document.activeElement === pattern || (pattern.value && !offered.includes(pattern.value));
      if (!isOwn && !patterns.includes(pattern.value)) pattern.value = patterns[0] ?? '';
      offered = patterns;
      sync(names, patterns, (text) => text, (text) => h('button', { type: 'button', onclick: () => {
        pattern.value = text;
        reload();
      } }, text));
    },
  };
}
