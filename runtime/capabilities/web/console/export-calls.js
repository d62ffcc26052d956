// @ts-check
/** The calls of an agent's exports on all members: their numbers and times, the recent failures, and the insights. */

import { bars } from './chart.js';
import { h, sync } from './dom.js';
import { compact, counted, latency, time } from './format.js';
import { insights } from './insights.js';
import { foldedReport } from './report.js';

/** @typedef {{minute: number, calls: number, errors: number, slowest: number}} Minute */
/** @typedef {{export: string, outcomes: Record<string, number>, timed: number, up_to: [number, number][], minutes: Minute[]}} Calls */
/** @typedef {{export: string, node: string, outcome: string, count: number, time: number, via: string, message: string, report?: string, place?: string, id?: string}} Failure */

const MINUTES = 60;
const COLUMNS = ['Export', 'Calls', 'Errors', 'Refused', 'Other', 'Median', '95 %', 'Calls, last hour', 'Slowest, last hour'];

/** The bound of the histogram's class that has a share of the calls. @param {Calls} calls @param {number} share */
function quantile({ timed, up_to: classes }, share) {
  if (timed === 0) return '–';
  const found = classes.find(([, count]) => count >= share * timed);
  return found ? `≤ ${latency(found[0])}` : `> ${latency(classes.at(-1)?.[0] ?? 0)}`;
}

/** @param {Calls} calls @param {number} now the minute */
function row(calls, now) {
  const { ok, error, refused, ...others } = calls.outcomes;
  const all = Object.values(others).reduce((sum, n) => sum + n, ok + error + refused);
  const rest = Object.entries(others).filter(([, n]) => n > 0).map(([name, n]) => h('div', {}, `${compact(n)} ${name.replace('_', ' ')}`));
  const minutes = Array.from({ length: MINUTES }, (_, i) => calls.minutes.find((it) => it.minute === now - MINUTES + 1 + i));
  const series = (/** @type {keyof Minute} */ name) => minutes.map((it) => it?.[name] ?? 0);
  return h('tr', {}, h('td', {}, calls.export), h('td', {}, compact(all)), h('td', { class: error ? 'problem' : undefined }, compact(error)),
    h('td', {}, compact(refused)), h('td', {}, ...rest, rest.length === 0 && '0'), h('td', {}, quantile(calls, 0.5)), h('td', {}, quantile(calls, 0.95)),
    h('td', {}, bars(series('calls'), (top) => `${compact(top)}/min`, series('errors'))), h('td', {}, bars(series('slowest'), latency)));
}

/** @param {Failure} it */
const about = (it) => [it.outcome, counted(it.count, 'time'), `last at ${time(it.time)} via ${it.via}`, `on ${it.node}`, it.id && `id ${it.id}`].filter(Boolean).join(' · ');

/** @param {import('./link.js').Link} api */
export function exportCalls(api) {
  const [body, list, remark] = [h('tbody'), h('ol', { class: 'failures', tabIndex: 0, 'aria-label': 'Recent failures' }), h('span', { class: 'muted' })];
  const head = h('thead', {}, h('tr', {}, ...COLUMNS.map((name) => h('th', { scope: 'col' }, name))));
  const costs = insights();
  const called = h('div', { class: 'detail' },
    h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h3', {}, 'Calls'), remark),
      h('div', { class: 'answers wide figures', tabIndex: 0 }, h('table', { 'aria-label': 'Calls' }, head, body))),
    h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h3', {}, 'Recent failures')), list));
  const element = h('div', { class: 'detail', hidden: true }, called, costs.element);
  let path = '';

  return {
    element,
    /** @param {import('./whole.js').Agent} agent */
    choose({ space, route }) {
      const wanted = `/v1/calls?${new URLSearchParams({ space, agent: route, whole: 'true' })}`;
      if (wanted !== path) [path, element.hidden] = [wanted, true];
    },
    async load() {
      const asked = path;
      /** @type {{time: number, exports: Calls[], failures: Failure[], missing: string[], insights?: import('./insights.js').Insight[]}} */
      const { time: micros, exports, failures, missing, insights: found = [] } = await api.ask(asked);
      if (asked !== path) return;
      const now = Math.floor(micros / 60e6);
      called.hidden = exports.length === 0;
      element.hidden = called.hidden && found.length === 0;
      costs.show(found);
      remark.textContent = missing.length > 0 ? `without those on ${missing.join(', ')}: no answer` : 'on all members, since the agent started on each';
      sync(body, exports, (it) => JSON.stringify([it, now]), (it) => row(it, now));
      sync(list, failures, (it) => JSON.stringify([it.export, it.node, it.outcome, it.message, it.place]),
        (it) => h('li', {}, h('div', {}, h('b', {}, it.export), ' ', h('span', { class: 'muted' })),
          h('div', { class: it.outcome === 'error' ? 'problem' : undefined }, foldedReport(it.report, it.message)), it.place && h('code', {}, it.place)),
        (item, it) => {
          const text = item.querySelector('span');
          if (text && text.textContent !== about(it)) text.textContent = about(it);
        });
    },
  };
}
