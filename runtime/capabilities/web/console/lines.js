// @ts-check
/** Lines that are written while one looks. The newest are at the bottom, and stay in view unless one has scrolled up. */

import { fill, h } from './dom.js';
import { time } from './format.js';

const MOST = 1000;

/** @typedef {{time: number, level: string, text: string, report?: string, from?: string}} Line */

/** @param {string} title */
export function lines(title) {
  const list = h('div', { class: 'lines', role: 'log', tabIndex: 0, 'aria-label': title });
  const empty = h('p', { class: 'empty' }, 'Nothing yet.');
  const element = h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h3', {}, title)), empty, list);
  /** @type {Line[]} */
  let waiting = [];

  function draw() {
    if (waiting.length === 0) return;
    const isAtEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 24;
    list.append(...waiting.slice(-MOST).map(row));
    waiting = [];
    while (list.childElementCount > MOST) list.firstElementChild?.remove();
    empty.hidden = true;
    if (isAtEnd) list.scrollTop = list.scrollHeight;
  }

  return {
    element,
    /** @param {Line} line */
    add(line) {
      // Many lines are drawn at once.
      if (waiting.length === 0) setTimeout(draw, 50);
      waiting.push(line);
      if (waiting.length > 2 * MOST) waiting = waiting.slice(-MOST);
    },
    clear() {
      waiting = [];
      fill(list);
      empty.hidden = false;
    },
  };
}

/** @param {Line} line */
function row(line) {
  return h('div', { class: `log-line ${line.level}` },
    h('time', {}, time(line.time)), line.from && h('b', {}, line.from), h('span', {}, line.report ?? line.text));
}
