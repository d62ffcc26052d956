// @ts-check
/** The facts of a predicate as a live table. It shows all facts of one index or none, so that no part passes for the whole. */

import { cellsOfFact } from '../cells.js';
import { fill, h } from '../dom.js';
import { counted, number } from '../format.js';
import { choice, notice, words } from '../parts.js';
import { sheet } from '../sheet.js';
import { argumentsOf, atom, functor, patternOf } from '../syntax.js';
import { isInternal, predicates } from '../whole.js';

/** Roughly what a table may take of the browser's memory, and what a cell takes beside its text. */
const [MOST_BYTES, CELL_BYTES] = [256 << 20, 64];
/** The least pause between two reads, and the pause after a failure, in milliseconds. */
const [PAUSE, RETRY] = [200, 2000];
/** A pause is also so many times as long as the read before it, so that a large table does not keep the node busy. */
const REST = 4;

/** @typedef {{name: string, columns: {name: string, type: string}[]}} Relation */

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const space = choice('Space', () => {
    clear();
    known.clear();
    predicate.offer([]);
    pattern.value = wanted = '';
    void show();
  });
  const predicate = choice('Predicate', choose);
  const pattern = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', required: true, placeholder: 'account(Name, Balance)' });
  const live = h('input', { type: 'checkbox', checked: true, onchange: () => void refresh() });
  const state = h('p', { class: 'muted', role: 'status' });
  const table = sheet('Facts', 'fact');
  const form = h('form', { class: 'card row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    read();
  } }, space.element, predicate.element, h('label', { class: 'field grow' }, h('span', {}, 'Pattern'), pattern),
  h('button', { type: 'submit', class: 'primary' }, 'Read'),
  h('label', { class: 'check' }, live, 'Live'));
  fill(panel, form, error.element, state, table.element);

  /** @type {Set<string>} */
  const known = new Set();
  /** The pattern of the table, which stays while somebody types another. */
  let wanted = '';
  /** Ends what is under way: a read, the wait for a change, or a pause. */
  let stop = () => {};

  function clear() {
    stop();
    table.clear();
    error.clear();
    state.textContent = '';
  }

  /** @param {string} text */
  function fail(text) {
    clear();
    error.fail(text);
  }

  /** @param {string} chosen */
  function choose(chosen) {
    if (!chosen) return;
    pattern.value = patternOf(chosen);
    read();
  }

  function read() {
    clear();
    wanted = pattern.value.trim().replace(/\.$/, '');
    state.textContent = 'Reading …';
    void refresh();
  }

  /** @param {number} pause */
  function later(pause) {
    stop();
    const timer = setTimeout(() => (document.hidden ? later(RETRY) : refresh()), pause);
    stop = () => clearTimeout(timer);
  }

  /** @param {any} why */
  function broken(why) {
    const isRetried = live.checked && !table.element.hidden && !(why?.status < 500);
    if (!isRetried) return fail((why && words(why)) || 'The node has not sent all facts. Press Read to try again.');
    state.textContent = 'These facts may be stale. Trying again …';
    error.fail(why ?? '');
    later(RETRY);
  }

  /** Reads the facts anew. Applying changes here would need unification, and would miss a migration. */
  async function refresh() {
    stop();
    if (!wanted) return;
    const [began, args, indicator] = [Date.now(), argumentsOf(wanted) ?? [], indicatorOf(wanted)];
    const query = new URLSearchParams(space.select.value ? { space: space.select.value } : {});
    if (table.element.hidden) predicate.select.value = indicator;
    let isStopped = false;
    stop = () => void (isStopped = true);
    /** @type {Relation[] | void} */
    const schema = await api.ask(`/v1/schema?${query}`).catch((why) => void (isStopped || broken(why)));
    if (isStopped || !schema) return;
    const declared = schema.find((it) => [atom(it.name), it.name].some((name) => `${name}/${it.columns.length}` === indicator))?.columns;
    const names = declared?.map((it) => it.name);
    /** @type {import('../cells.js').Cell[][]} */
    const rows = [];
    let size = 0;
    // A local read also works without a quorum, when people most want to look.
    stop = api.follow({ path: '/v1/facts', isExact: true, body: { space: space.select.value || undefined, pattern: wanted, all: true, local: true } }, {
      event(part) {
        if (!part.facts) return broken(part.message);
        for (const fact of part.facts) {
          rows.push(cellsOfFact(fact, names));
          size += fact.text.length + CELL_BYTES * (fact.args.length + 1);
        }
        if (size > MOST_BYTES) return fail('These facts are too much for a browser. Narrow the pattern, or use: synod facts --csv');
        if (table.element.hidden) state.textContent = `Reading … ${counted(rows.length, 'fact')} so far`;
        if (part.more) return;
        stop();
        const columns = names ?? (rows[0] ?? args).map((_, i) => (/^\p{Lu}[\p{L}\w]*$/u.test(args[i] ?? '') ? args[i] : `Arg${i + 1}`));
        table.show(functor(indicator).name || 'facts', columns, rows, declared?.map((it) => it.type));
        state.textContent = `As of index ${number(part.index)}. ${live.checked ? 'Changes appear as they happen.' : 'Press Read for newer facts.'}`;
        if (part.stale_ms !== undefined) error.fail('This may be stale: the node follows no leader, or lags behind it.');
        else if (part.similar) error.fail(`The space has no such predicate. It has ${part.similar.join(', ')}.`);
        else error.clear();
        if (!live.checked) return;
        const pause = Math.max(PAUSE, REST * (Date.now() - began));
        // No change tells that a node has a leader again, or what notes write.
        if (part.stale_ms !== undefined || isInternal(indicator)) return later(pause + RETRY);
        const due = Date.now() + pause;
        query.set('after', part.index);
        if (indicator) query.set('predicate', indicator);
        stop = api.follow({ path: `/v1/changes?${query}` }, { event: () => later(due - Date.now()), end: broken }, false);
      },
      end: broken,
    }, false);
  }

  async function show() {
    if (live.checked || table.element.hidden) void refresh();
    try {
      /** @type {{name: string, default: boolean}[]} */
      const spaces = await api.ask('/v1/spaces');
      space.offer(spaces.map((it) => it.name), space.select.value || spaces.find((it) => it.default)?.name);
      const asked = space.select.value;
      await predicates(api, asked, (functors) => {
        if (asked !== space.select.value) return;
        for (const it of functors) known.add(it);
        predicate.offer(['', ...[...known].sort()]);
      });
    } catch (why) {
      error.fail(why);
    }
  }

  state.textContent = 'Choose a predicate, or type a pattern.';
  return { show, hide: () => stop() };
}

/** Returns `name/arity` of a pattern, or '' if it is written with an operator. @param {string} pattern */
function indicatorOf(pattern) {
  const [, name, rest] = /^(\p{Ll}[\p{L}\w]*|'[^']*')(.*)$/su.exec(pattern) ?? [];
  const arity = rest === '' ? 0 : argumentsOf(pattern)?.length ?? /^\s*\/\s*(\d+)$/.exec(rest ?? '')?.[1];
  return name && arity !== undefined ? `${name}/${arity}` : '';
}
