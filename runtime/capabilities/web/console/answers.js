// @ts-check
/** Answers as a table with a column for each variable. Those that are gone are struck through for a moment. */

import { fill, h } from './dom.js';

const MOST = 1000;
const GONE_FOR = 2500;
/** A number with two lines would look like two. */
const NUMBER = /^-?\d[\d.e+-]{0,30}$/;

/** @typedef {{text: string, bindings?: Record<string, unknown>, residuals?: string[]}} Answer */

export function answers() {
  const head = h('thead');
  const body = h('tbody');
  const element = h('div', { class: 'answers', tabIndex: 0, role: 'region', 'aria-label': 'Answers' }, h('table', {}, head, body));
  /** @type {string[] | null} */
  let names = null;
  /** The rows of each answer, which may be there more than once. @type {Map<string, HTMLElement[]>} */
  const rows = new Map();
  /** Answers for which there is no room. @type {Map<string, {answer: Answer, count: number}>} */
  const hidden = new Map();
  let count = 0;
  let shown = 0;

  /** @param {Answer} answer */
  function row(answer) {
    const values = columns(answer);
    if (!names) {
      names = values ? values.map(([name]) => name) : [];
      fill(head, names.length > 0 && h('tr', {}, ...names.map((name) => h('th', { scope: 'col' }, name))));
    }
    const fits = values && values.length === names.length && values.every(([name], i) => name === names?.[i]);
    return fits && values.length > 0
      ? h('tr', {}, ...values.map(([, value]) => h('td', { class: NUMBER.test(value) ? 'number' : '' }, value)))
      : h('tr', {}, h('td', { colSpan: Math.max(1, names.length) }, answer.text));
  }

  /** @param {Answer} answer @param {boolean} isNew whether to mark it as new */
  function add(answer, isNew) {
    count++;
    if (shown >= MOST) {
      const waiting = hidden.get(answer.text);
      hidden.set(answer.text, { answer, count: (waiting?.count ?? 0) + 1 });
      return;
    }
    shown++;
    const element = row(answer);
    if (isNew) element.className = 'new';
    rows.set(answer.text, [...(rows.get(answer.text) ?? []), element]);
    body.append(element);
  }

  /** @param {Answer} answer */
  function remove(answer) {
    count--;
    const waiting = hidden.get(answer.text);
    if (waiting) {
      take(answer.text, waiting);
      return;
    }
    const same = rows.get(answer.text);
    const element = same?.pop();
    if (same?.length === 0) rows.delete(answer.text);
    if (!element) return;
    element.className = 'gone';
    setTimeout(() => element.remove(), GONE_FOR);
    shown--;
    const [next] = hidden;
    if (!next) return;
    take(...next);
    count--;
    add(next[1].answer, false);
  }

  /** @param {string} text @param {{answer: Answer, count: number}} waiting */
  function take(text, waiting) {
    waiting.count--;
    if (waiting.count === 0) hidden.delete(text);
  }

  return {
    element,
    add,
    remove,
    count: () => count,
    hidden: () => count - shown,
    clear() {
      names = null;
      rows.clear();
      hidden.clear();
      count = 0;
      shown = 0;
      fill(head);
      fill(body);
    },
  };
}

/**
 * Splits `X = a, Y = b` at the names. Returns null where the text could be read in two ways.
 * @param {Answer} answer
 * @returns {[string, string][] | null}
 */
export function columns({ text, bindings = {}, residuals = [] }) {
  if (residuals.length > 0) return null;
  /** @type {{name: string, from: number, to: number}[]} */
  const places = [];
  for (const name of Object.keys(bindings)) {
    const mark = `${name} = `;
    const found = `, ${text}`.split(`, ${mark}`);
    if (found.length !== 2) return null;
    const from = found[0].length === 0 ? 0 : found[0].length;
    places.push({ name, from, to: from + mark.length });
  }
  places.sort((a, b) => a.from - b.from);
  if (places.length === 0 || places[0].from !== 0) return null;
  return places.map(({ name, to }, i) => [name, text.slice(to, places[i + 1] ? places[i + 1].from - 2 : undefined)]);
}
