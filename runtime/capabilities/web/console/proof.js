// @ts-check
/** A proof or a trace as a tree to unfold. */

import { callText } from './calls.js';
import { fill, h } from './dom.js';
import { eventText } from './internal.js';
import { wholeReport } from './report.js';

/**
 * @typedef {{time: string, by: string, on?: string, call?: import('./calls.js').Call}} Writing
 * @typedef {{depth: number, kind: string, port: string, goal: string, file?: string, line?: number,
 *   position?: string, written?: Writing, cut?: boolean}} Step
 * @typedef {{result: string, reason?: string, report?: string, index: number, steps: Step[], notes: string[]}} Explanation
 */

/** A tree with at most so many steps is shown unfolded. */
const SMALL = 25;
/** Deeper steps stand in one list: a trace of a loop goes one level down at each turn. */
const DEEPEST = 100;
/** @type {Record<string, [string, string]>} */
const MARKS = { call: ['→', 'called'], exit: ['✓', 'holds'], fail: ['✗', 'fails'], throw: ['!', 'throws'] };

export function proof() {
  const element = h('section', { class: 'card proof', hidden: true, 'aria-label': 'Explanation' });
  /** @param {string} text @param {boolean} open */
  const all = (text, open) => h('button', { type: 'button', onclick() {
    for (const details of element.querySelectorAll('details')) details.open = open;
  } }, text);
  return {
    element,
    clear() {
      element.hidden = true;
      fill(element);
    },
    /** @param {Explanation} explanation */
    show({ steps, notes, result, reason, report }) {
      element.hidden = false;
      fill(element,
        steps.some(({ depth }) => depth > 0) && h('div', { class: 'row' }, all('Unfold all', true), all('Fold all', false)),
        tree(steps),
        ...notes.map((note) => h('p', { class: 'muted' }, note)),
        reason !== undefined && h('div', { class: 'throw' }, wholeReport(report, `${result}: ${reason}`)));
    },
  };
}

/** @param {Step[]} steps */
function tree(steps) {
  const lists = [h('ul')];
  steps.forEach((step, nth) => {
    const depth = Math.min(step.depth, lists.length - 1);
    lists.length = depth + 1;
    if (depth < DEEPEST && steps[nth + 1]?.depth > step.depth) {
      lists.push(h('ul'));
      const open = depth === 0 || steps.length <= SMALL;
      lists[depth].append(h('li', {}, h('details', { open }, h('summary', {}, ...line(step)), lists[depth + 1])));
    } else {
      lists[depth].append(h('li', { class: 'leaf' }, ...line(step)));
    }
  });
  return h('div', { class: 'tree' }, lists[0]);
}

/** @param {Step} step */
function line({ kind, port, goal, file, line: number, position, written, cut }) {
  const [mark, meaning] = MARKS[port];
  const place = file && `${file}:${number}`;
  const isClause = kind === 'clause' && place;
  const remarks = [
    kind === 'fact' && port === 'fail' && 'no such fact',
    kind === 'repeated' && 'explained elsewhere',
    (kind === 'write' || kind === 'effect') && kind,
    !isClause && place,
    position && `written at ${position}`,
    position && !written && 'before this node’s log begins',
    written && `${new Date(written.time).toLocaleString()}, by ${written.by}${written.on ? ` on ${eventText(written.on)}` : ''}`,
    written?.call && callText(written.call),
    cut && 'steps left out',
  ];
  return [
    h('span', { class: port, role: 'img', 'aria-label': meaning }, mark), ' ',
    isClause ? `clause at ${place}` : h('code', {}, goal), ' ',
    h('span', { class: 'muted' }, remarks.filter(Boolean).join(', ')),
  ];
}
