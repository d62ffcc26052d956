// @ts-check
/** The log of a space, and its facts as of any place in it. */

import { remember } from '../address.js';
import { fill, h } from '../dom.js';
import { facts } from '../facts.js';
import { time } from '../format.js';
import { isInternal } from '../internal.js';
import { choice, notice, repeated } from '../parts.js';
import { timeline } from '../timeline.js';
import { predicates } from '../whole.js';

/** How long the slider rests until the facts are read. */
const REST = 200;
const MOST_AGENTS = 8;
const MOST_PREDICATES = 24;

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const wrong = notice();
  const spaces = choice('Space', (name) => {
    space = name;
    at = null;
    log.hide();
    offer();
    // A slow answer about the other space is not waited for.
    void refresh();
  });
  const slider = h('input', { type: 'range', min: '1', max: '1', value: '1', 'aria-label': 'Place in the log', oninput: () => go(Number(slider.value)) });
  const typed = h('input', { type: 'text', spellcheck: false, autocomplete: 'off', placeholder: 'index or time', size: 22 });
  const now = h('button', { type: 'button', onclick: () => go(last) }, 'Now');
  const when = h('output', { class: 'muted' });
  const internal = h('input', { type: 'checkbox', onchange: () => {
    panel.classList.toggle('with-internal', internal.checked);
    offerKnown();
    drawn = '';
    void refresh();
  } });
  const form = h('form', { class: 'row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    void find(typed.value.trim());
  } }, spaces.element, h('label', { class: 'field' }, h('span', {}, 'As of'), typed), h('button', { type: 'submit' }, 'Go'), now, when,
  h('label', { class: 'check buttons' }, internal, 'Internal'));
  const log = timeline(api, (index) => go(index), (why) => {
    // The next look at the space tries again.
    drawn = '';
    error.fail(why);
  }, (command) => {
    const changes = (command.effects ?? []).filter(({ what }) => what !== 'emit');
    learn(changes.map(({ functor }) => functor));
    tell();
  });
  const shown = facts(api, () => internal.checked);
  fill(panel, error.element, h('div', { class: 'card' }, form, wrong.element, slider), h('div', { class: 'halves' }, log.element, shown.element));

  let space = '';
  let first = 1;
  let last = 0;
  /** The place that is shown; null follows the log. @type {number | null} */
  let at = null;
  let drawn = '';
  /** The predicates of the space, `name/arity`. @type {Set<string>} */
  const known = new Set();
  /** All facts take long to read: there is to be a pattern first. */
  let offered = Promise.resolve();
  let isOffered = () => {};
  let timer = 0;

  /** @param {number} index */
  function go(index) {
    at = index >= last ? null : Math.max(first, index);
    clearTimeout(timer);
    mark();
    timer = setTimeout(draw, REST);
  }

  function mark() {
    slider.min = String(first);
    slider.max = String(Math.max(first, last));
    slider.value = String(at ?? last);
    now.setAttribute('aria-pressed', String(at === null));
    if (document.activeElement !== typed) typed.value = String(at ?? last);
  }

  async function draw() {
    const place = at ?? last;
    const state = `${space} ${place} ${at === null} ${last}`;
    if (state === drawn) return;
    const isSamePlace = drawn.startsWith(`${space} ${place} false `) && at !== null;
    drawn = state;
    remember('log', { space, at: at?.toString() });
    try {
      await Promise.all([
        log.show({ space, first, last, at: place, isNow: at === null }).then(tell),
        isSamePlace || offered.then(() => shown.show({ space, at: place, isNow: at === null })),
      ]);
      error.clear();
    } catch (why) {
      // The next look at the space tries again.
      drawn = '';
      error.fail(why);
    }
  }

  /** Tells when the place was written. */
  function tell() {
    const micros = log.written(at ?? last);
    if (micros) when.textContent = time(micros);
  }

  /** @param {string} text an index or a time */
  async function find(text) {
    wrong.clear();
    if (/^\d+$/.test(text)) {
      go(Number(text));
      return;
    }
    try {
      const found = await api.ask(`/v1/log/place?space=${encodeURIComponent(space)}&at=${encodeURIComponent(moment(text))}`);
      typed.blur();
      go(found.index);
    } catch (why) {
      wrong.fail(why);
    }
  }

  /** @param {string[]} functors */
  function learn(functors) {
    const before = known.size;
    for (const functor of functors) if (known.size < MOST_PREDICATES) known.add(functor);
    if (known.size === before) return;
    offerKnown();
  }

  function offerKnown() {
    const functors = [...known].filter((it) => internal.checked || !isInternal(it));
    shown.offer(functors);
    if (functors.length > 0) isOffered();
  }

  /** Offers the predicates of the space: those of its newest commands, and those of its agents, who may answer late. */
  function offer() {
    known.clear();
    offered = new Promise((resolve) => (isOffered = resolve));
    const asked = space;
    // A pattern can be typed all the same.
    void predicates(api, space, (functors) => asked === space && learn(functors), MOST_AGENTS).catch(() => {}).then(isOffered);
  }

  async function refresh() {
    try {
      const all = await api.ask('/v1/spaces');
      if (!space) {
        // The space with the most in it is likely to be the one that is meant.
        space = all.reduce((/** @type {any} */ a, /** @type {any} */ b) => (b.index > a.index ? b : a), all[0]).name;
        offer();
      }
      spaces.offer([...new Set([...all.map((/** @type {any} */ it) => it.name), space])], space);
      const current = all.find((/** @type {any} */ it) => it.name === space);
      if (!current) throw new Error(`This node has no space ${space}.`);
      [first, last] = [current.first ?? 1, current.index ?? 0];
      if (at !== null) at = at > last ? null : Math.max(first, at);
      mark();
      await draw();
    } catch (why) {
      error.fail(why);
    }
  }

  const poll = repeated(1000, refresh);
  return {
    show(params) {
      if (params.space && params.space !== space) {
        space = params.space;
        log.hide();
        offer();
      }
      at = /^\d+$/.test(params.at ?? '') ? Number(params.at) : null;
      drawn = '';
      poll.show();
    },
    hide() {
      poll.hide();
      log.hide();
    },
  };
}

/**
 * A time of day means today, in the time zone of the page.
 * @param {string} text
 */
function moment(text) {
  const clock = /^(\d{1,2}):(\d\d)(?::(\d\d)(?:\.(\d{1,3}))?)?$/.exec(text);
  // The node knows other times, such as `2h ago`.
  if (!clock && !/^\d{4}-\d\d-\d\d[ T]\d\d:\d\d/.test(text)) return text;
  const at = clock ? new Date() : new Date(text);
  if (clock) at.setHours(Number(clock[1]), Number(clock[2]), Number(clock[3] ?? 0), Number((clock[4] ?? '0').padEnd(3, '0')));
  return Number.isNaN(at.getTime()) ? text : at.toISOString();
}
