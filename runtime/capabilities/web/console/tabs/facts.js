// @ts-check
/** The facts of a predicate as a table. It shows all facts of one index or none, so that no part passes for the whole. */

import { cellsOfFact } from '../cells.js';
import { fill, h } from '../dom.js';
import { counted, number } from '../format.js';
import { choice, notice, words } from '../parts.js';
import { sheet } from '../sheet.js';
import { argumentsOf, patternOf } from '../syntax.js';
import { predicates } from '../whole.js';

/** Roughly what a table may take of the browser's memory, and what a cell takes beside its text. */
const [MOST_BYTES, CELL_BYTES] = [256 << 20, 64];

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const space = choice('Space', () => {
    clear();
    known.clear();
    predicate.offer([]);
    pattern.value = '';
    void show();
  });
  const predicate = choice('Predicate', choose);
  const pattern = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', required: true, placeholder: 'account(Name, Balance)' });
  const state = h('p', { class: 'muted', role: 'status' });
  const table = sheet('Facts', 'fact');
  const form = h('form', { class: 'card row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    read();
  } }, space.element, predicate.element, h('label', { class: 'field grow' }, h('span', {}, 'Pattern'), pattern),
  h('button', { type: 'submit', class: 'primary' }, 'Read'));
  fill(panel, form, error.element, state, table.element);

  /** @type {Set<string>} */
  const known = new Set();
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

  /** @param {string} functor */
  function choose(functor) {
    if (!functor) return;
    pattern.value = patternOf(functor);
    read();
  }

  function read() {
    clear();
    const wanted = pattern.value.trim().replace(/\.$/, '');
    const [name] = wanted.split(/[(/]/);
    const args = argumentsOf(wanted) ?? [];
    predicate.select.value = known.has(wanted) ? wanted : `${name}/${args.length}`;
    /** @type {import('../cells.js').Cell[][]} */
    const rows = [];
    let size = 0;
    state.textContent = 'Reading …';
    // A local read also works without a quorum, when people most want to look.
    stop = api.follow({ path: '/v1/facts', body: { space: space.select.value || undefined, pattern: wanted, all: true, local: true } }, {
      event(part) {
        if (!part.facts) return fail(part.message);
        for (const fact of part.facts) {
          rows.push(cellsOfFact(fact));
          size += fact.text.length + CELL_BYTES * (fact.args.length + 1);
        }
        if (size > MOST_BYTES) return fail('These facts are too much for a browser. Narrow the pattern, or use: synod facts --csv');
        state.textContent = `Reading … ${counted(rows.length, 'fact')} so far`;
        if (part.more) return;
        stop();
        table.show(name, (rows[0] ?? args).map((_, i) => (/^\p{Lu}[\p{L}\w]*$/u.test(args[i] ?? '') ? args[i] : `Arg${i + 1}`)), rows);
        state.textContent = `As of index ${number(part.index)}. Press Read for newer facts.`;
        if (part.stale_ms !== undefined) error.fail('This may be stale: the node follows no leader, or lags behind it.');
        else if (part.similar) error.fail(`The space has no such predicate. It has ${part.similar.join(', ')}.`);
      },
      end: (why) => fail((why && words(why)) || 'The node has not sent all facts. Press Read to try again.'),
    }, false);
  }

  async function show() {
    try {
      /** @type {{name: string, default: boolean}[]} */
      const spaces = await api.ask('/v1/spaces');
      space.offer(spaces.map((it) => it.name), space.select.value || spaces.find((it) => it.default)?.name);
      const asked = space.select.value;
      await predicates(api, asked, (functors) => {
        if (asked !== space.select.value) return;
        for (const functor of functors) known.add(functor);
        predicate.offer(['', ...[...known].sort()]);
      });
    } catch (why) {
      error.fail(why);
    }
  }

  state.textContent = 'Choose a predicate, or type a pattern. Its variables name the columns.';
  return { show };
}
