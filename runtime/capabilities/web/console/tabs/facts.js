// @ts-check
/** The facts of a predicate as a live table to edit. It shows all facts of one index or none, so that no part passes for the whole. */

import { addressOf, remember } from '../address.js';
import { cellsOfFact } from '../cells.js';
import { fill, h } from '../dom.js';
import { editFact } from '../fact-editor.js';
import { counted, number } from '../format.js';
import { isInternal } from '../internal.js';
import { choice, notice, spaceChoice, words } from '../parts.js';
import { captionOf, functorOf, tableAddress, targetOf } from '../relations.js';
import { sheet } from '../sheet.js';
import { argumentsOf, functor, patternOf } from '../syntax.js';
import { predicates } from '../whole.js';

/** Roughly what a table may take of the browser's memory, and what a cell takes beside its text. */
const [MOST_BYTES, CELL_BYTES] = [256 << 20, 64];
/** The least pause between two reads, and the pause after a failure, in milliseconds. */
const [PAUSE, RETRY] = [200, 2000];
/** A pause is also so many times as long as the read before it, so that a large table does not keep the node busy. */
const REST = 4;

/** @typedef {import('../relations.js').Relation} Relation */
/** @typedef {import('../sheet.js').Row} Row */

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const [error, result] = [notice(), notice()];
  const space = spaceChoice(api, (name) => (location.hash = addressOf('facts', { space: name })));
  const predicate = choice('Predicate', choose);
  const pattern = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', required: true, placeholder: 'account(Name, Balance)' });
  const live = h('input', { type: 'checkbox', checked: true, onchange: () => void refresh() });
  const state = h('p', { class: 'muted', role: 'status' });
  const table = sheet('Facts', 'fact', () => remember('facts', { space: space.value(), pattern: wanted, ...table.view() }));
  const add = h('button', { type: 'button', class: 'buttons', hidden: true, onclick: () => edit(null) }, 'Add a fact');
  const chips = h('div', { class: 'chips' });
  const form = h('form', { class: 'card row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    go(pattern.value.trim().replace(/\.$/, ''));
  } }, space.element, predicate.element, h('label', { class: 'field grow' }, h('span', {}, 'Pattern'), pattern),
  h('button', { type: 'submit', class: 'primary' }, 'Read'),
  h('label', { class: 'check' }, live, 'Live'));
  fill(panel, form, error.element, result.element, h('div', { class: 'row' }, state, add), chips, table.element);

  /** The predicates of the space, each with an agent that can write it. @type {Map<string, string>} */
  const known = new Map();
  /** The space that these and the table are of. */
  let shown = '';
  /** The order and the filter of the address, until the table has them. @type {import('../sheet.js').View | undefined} */
  let view;
  /** Opens the dialog for a fact of the table. @type {(row: Row | null) => void} */
  let edit = () => {};
  /** The pattern of the table, which stays while somebody types another. */
  let wanted = '';
  /** Ends what is under way: a read, the wait for a change, or a pause. */
  let stop = () => {};

  function clear() {
    stop();
    table.clear();
    error.clear();
    result.clear();
    add.hidden = true;
    state.textContent = '';
  }

  /** @param {string} text */
  function fail(text) {
    clear();
    error.fail(text);
  }

  /** @param {string} chosen */
  function choose(chosen) {
    if (chosen) go(patternOf(chosen));
  }

  /** Each table is a step for Back. @param {string} text a pattern */
  function go(text) {
    const params = { space: space.value(), pattern: text, ...(indicatorOf(text) === indicatorOf(wanted) && (view ?? table.view())) };
    if (text !== wanted) history.pushState(null, '', addressOf('facts', params));
    remember('facts', params);
    read(params);
  }

  /** @param {import('../address.js').Params} params */
  function read(params) {
    clear();
    pattern.value = wanted = params.pattern ?? '';
    predicate.select.value = indicatorOf(wanted);
    view = params;
    chips.hidden = !!wanted;
    state.textContent = wanted ? 'Reading …' : 'Choose a predicate, or type a pattern.';
    void refresh();
  }

  /** @param {Relation[]} schema @param {Relation | undefined} relation @param {string} indicator @param {string[]} columns @param {Row[]} rows */
  function draw(schema, relation, indicator, columns, rows) {
    const { name, arity } = functor(indicator);
    const target = { space: space.value(), predicate: indicator, relation };
    // The editor could not take apart a fact that is written with an operator.
    const isEditable = !!indicator && !isInternal(indicator) && (arity === 0 || !rows[0] || !!argumentsOf(rows[0].source ?? ''));
    edit = (row) => {
      result.clear();
      const agent = known.get(indicator) ?? relation?.agent;
      if (!agent) return result.fail(`Facts are changed through an agent, and none that answers declares ${indicator}.`);
      editFact(api, { ...target, agent }, columns.slice(0, arity), row, (text) => {
        result.say(text);
        void refresh();
      });
    };
    add.hidden = !isEditable;
    table.show(name || 'facts', columns, rows, {
      captions: relation?.columns.map((it) => captionOf(relation, it)),
      link: relation && ((row, i) => referredBy(target.space, schema, relation, row, i)),
      edit: isEditable ? edit : undefined,
    }, view);
    view = undefined;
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
    const query = new URLSearchParams(space.value() ? { space: space.value() } : {});
    let isStopped = false;
    stop = () => void (isStopped = true);
    /** @type {Relation[] | void} */
    const schema = await api.ask(`/v1/schema?${query}`).catch((why) => void (isStopped || broken(why)));
    if (isStopped || !schema) return;
    const relation = schema.find((it) => [functorOf(it), `${it.name}/${it.columns.length}`].includes(indicator));
    const names = relation?.columns.map((it) => it.name);
    /** @type {Row[]} */
    const rows = [];
    let size = 0;
    // A local read also works without a quorum, when people most want to look.
    stop = api.follow({ path: '/v1/facts', isExact: true, body: { space: space.value() || undefined, pattern: wanted, all: true, local: true } }, {
      event(part) {
        if (!part.facts) return broken(part.message);
        for (const fact of part.facts) {
          rows.push(Object.assign(cellsOfFact(fact, names), { source: fact.text }));
          size += 2 * fact.text.length + CELL_BYTES * (fact.args.length + 1);
        }
        if (size > MOST_BYTES) return fail('These facts are too much for a browser. Narrow the pattern, or use: synod facts --csv');
        if (table.element.hidden) state.textContent = `Reading … ${counted(rows.length, 'fact')} so far`;
        if (part.more) return;
        stop();
        const columns = names ?? (rows[0] ?? args).map((_, i) => (/^\p{Lu}[\p{L}\w]*$/u.test(args[i] ?? '') ? args[i] : `Arg${i + 1}`));
        draw(schema, relation, indicator, columns, rows);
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

  function offer() {
    const all = [...known.keys()].sort();
    predicate.offer(['', ...all], indicatorOf(wanted));
    fill(chips, ...all.map((it) => h('a', { href: addressOf('facts', { space: shown, pattern: patternOf(it) }) }, it)));
  }

  /** @param {import('../address.js').Params} params */
  async function show(params) {
    space.want(params.space);
    const isOther = space.value() !== shown;
    if (isOther) {
      known.clear();
      offer();
    }
    // Back from another tab, the page of the table stays.
    const isSame = !isOther && !table.element.hidden
      && addressOf('facts', params) === addressOf('facts', { space: params.space, pattern: wanted, ...table.view() });
    if (!isSame) read(params);
    else if (live.checked) void refresh();
    try {
      const asked = (shown = await space.load());
      await predicates(api, asked, (functors, agent) => {
        if (asked !== space.value()) return;
        // Another node's agent may run only its exports.
        for (const it of functors) if (agent.here || !known.has(it)) known.set(it, agent.route);
        offer();
      });
    } catch (why) {
      error.fail(why);
    }
  }

  return { show, hide: () => stop() };
}

/** The address of the fact that a cell refers to. @param {string} space @param {Relation[]} schema @param {Relation} relation @param {Row} row @param {number} i */
function referredBy(space, schema, { columns, references = [] }, row, i) {
  const reference = references.find((it) => it.columns.includes(columns[i].name));
  const [target, written] = reference ? [targetOf(schema, reference), argumentsOf(row.source ?? '')] : [];
  if (!reference || !target || !written) return undefined;
  const places = reference.columns.map((name) => columns.findIndex((it) => it.name === name));
  if (places.some((at) => row[at] === null)) return undefined;
  return tableAddress(space, target, new Map(places.map((at, n) => [reference.target_columns[n], written[at]])));
}

/** Returns `name/arity` of a pattern, or '' if it is written with an operator. @param {string} pattern */
function indicatorOf(pattern) {
  const [, name, rest] = /^(\p{Ll}[\p{L}\w]*|'[^']*')(.*)$/su.exec(pattern) ?? [];
  const arity = rest === '' ? 0 : argumentsOf(pattern)?.length ?? /^\s*\/\s*(\d+)$/.exec(rest ?? '')?.[1];
  return name && arity !== undefined ? `${name}/${arity}` : '';
}
