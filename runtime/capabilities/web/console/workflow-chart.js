// @ts-check
/** A workflow's timeline as a picture. The node keeps only when each wait has ended, so a bar begins at the step before. */

import { fill, h, sync } from './dom.js';
import { duration, latency, time } from './format.js';
import { itemsOf } from './syntax.js';

/** @typedef {{label: string, kind: string, from: number, to: number, place?: string, outcome?: string, isOpen?: boolean}} Span */

/** The colour of a step, by its first word. @type {Record<string, string>} */
const KINDS = { activity: 'activity', signal: 'signal', time: 'timer', condition: 'signal', compensation: 'undo', compensate: 'bad', parked: 'bad' };
const LEGEND = { activity: 'activity', signal: 'signal or condition', timer: 'timer', undo: 'compensation', bad: 'failure', other: 'other' };

const kindOf = (/** @type {string} */ what) => KINDS[what.split(' ', 1)[0]] ?? 'other';
const lasting = (/** @type {number} */ ms) => (ms < 60_000 ? latency(ms / 1000) : duration(ms / 1000));

/** If each goal of `await_all/1` or `await_first/1` is a single wait, these have begun together. They have no place. @param {Span[]} spans */
function alignBranches(spans) {
  spans.forEach((join, at) => {
    const goals = itemsOf(/^(?:all|first) of (\[.*\])$/s.exec(join.label)?.[1] ?? '[]');
    if (!goals.every((it) => /^await_(activity|time|signal|until|workflow)\(/.test(it))) return;
    const before = spans.findLastIndex((it, i) => i < at && (it.place || !/^(activity|time|signal|condition|the end) /.test(it.label)));
    const together = spans.slice(Math.max(before + 1, at - goals.length), at + 1);
    for (const it of together) it.from = together[0].from;
  });
}

/** @param {import('./workflow.js').Workflow} workflow @returns {Span[]} */
function spansOf({ timeline, branches, result }) {
  let last = Date.parse(timeline[0]?.time ?? result?.time ?? '') || Date.now();
  /** @type {Span[]} */
  const spans = timeline.map(({ time: at, what, place, outcome }) => {
    const from = last;
    last = Math.max(last, Date.parse(at));
    return { label: what, kind: outcome?.startsWith('error(') ? 'bad' : kindOf(what), from, to: last, place, outcome };
  });
  alignBranches(spans);
  if (result) {
    const end = Date.parse(result.time);
    // A signal that comes too late is noted after the end.
    const at = spans.findLastIndex((it) => it.to <= end) + 1;
    spans.splice(at, 0, { label: result.ok ? 'succeeded' : 'failed', kind: result.ok ? 'good' : 'bad', from: spans[at - 1]?.to ?? end, to: end });
  }
  // The browser's clock may be behind the node's.
  const now = Math.max(last, Date.now());
  return [...spans, ...branches.map(({ parked, waits_for: wait, place }) =>
    ({ label: parked ? 'waits for an operator' : `waits for ${wait}`, kind: parked ? 'bad' : kindOf(wait), from: last, to: now, place, isOpen: true }))];
}

/** @param {Span} span */
function row({ label, kind, to, place, outcome, isOpen }) {
  // The term of a failure is there for those who unfold it: the report is above.
  const summary = h('summary', {}, outcome && kind !== 'bad' ? `${label}: ${outcome}` : label);
  const about = [!isOpen && time(to * 1000), place, kind === 'bad' && outcome].filter(Boolean).join(' · ');
  return h('li', {}, h('details', {}, summary, h('span', { class: 'muted' }, about)),
    h('span', { class: 'track' }, h('i', { class: `mark ${kind}${isOpen ? ' open' : ''}` })), h('span', { class: 'muted numbers' }));
}

export function workflowChart() {
  const [list, axis] = [h('ol', { 'aria-label': 'Timeline' }), h('span', { class: 'axis muted numbers' })];
  const legend = Object.entries(LEGEND).map(([kind, name]) => h('li', {}, h('i', { class: `mark ${kind}` }), h('span', { class: 'name' }, name)));
  const element = h('section', { class: 'card detail steps' },
    h('div', { class: 'head' }, h('h3', {}, 'Timeline'), h('span', { class: 'muted' }, 'A bar begins at the step before, or with the waits beside it. A striped one goes on.')),
    h('div', {}, h('div', { class: 'scale' }, axis), list), h('ul', { class: 'legend' }, ...legend));
  return {
    element,
    /** @param {import('./workflow.js').Workflow} workflow */
    show(workflow) {
      const spans = spansOf(workflow);
      element.hidden = spans.length === 0;
      if (element.hidden) return;
      const begin = spans[0].from;
      const reach = (/** @type {Span[]} */ some) => Math.max(0, ...some.map((it) => it.to - begin));
      // A wait of days would leave no room for the steps before it, so it runs off the edge.
      const length = Math.max(1, Math.min(reach(spans), reach(spans.filter((it) => !it.isOpen)) * 1.5 || Infinity));
      fill(axis, ...[time(begin * 1000), `+${lasting(length / 2)}`, `+${lasting(length)}`].map((text) => h('span', {}, text)));
      sync(list, [...spans.entries()], ([i, it]) => JSON.stringify([i, it.label, it.from, it.outcome]), ([, it]) => row(it), (item, [, { from, to }]) => {
        const { style } = /** @type {HTMLElement} */ (item.querySelector('.mark'));
        [style.left, style.width] = [`${(100 * (from - begin)) / length}%`, `${(100 * (Math.min(to, begin + length) - from)) / length}%`];
        item.children[2].textContent = to > from ? lasting(to - from) : '';
      });
    },
  };
}
