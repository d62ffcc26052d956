// @ts-check
/** Where the time of an agent's exports and handlers goes, the most costly first. */

import { fill, h, sync } from './dom.js';
import { compact, counted, latency } from './format.js';

/**
 * @typedef {{agent: string, name: string, kind: string, runs: number, seconds: {queue: number, engine: number, commit: number},
 *   scanned: number, used: number, scans?: {predicate: string, scanned: number, used: number, advice?: string}[],
 *   conflicts: number, hot_keys?: {key: string, conflicts: number}[]}} Insight
 */

const total = (/** @type {Insight} */ { seconds }) => seconds.queue + seconds.engine + seconds.commit;
const mean = (/** @type {keyof Insight['seconds']} */ phase) => (/** @type {Insight} */ it) => (it.runs ? latency(it.seconds[phase] / it.runs) : '–');

/** @type {Record<string, (it: Insight) => string>} */
const COLUMNS = {
  Name: (it) => it.name,
  Kind: (it) => it.kind,
  Runs: (it) => compact(it.runs),
  'Total time': (it) => latency(total(it)),
  'Mean queue': mean('queue'),
  'Mean engine': mean('engine'),
  'Mean commit': mean('commit'),
  'Scanned / used': (it) => `${compact(it.scanned)} / ${compact(it.used)}`,
  Conflicts: (it) => compact(it.conflicts),
};

const row = () => h('tbody', {}, h('tr', {}, ...Object.keys(COLUMNS).map(() => h('td'))),
  h('tr', {}, h('td', { colSpan: Object.keys(COLUMNS).length }, h('details', {}, h('summary'), h('ul')))));

/** The figures change in place, so that details stay unfolded. @param {HTMLTableSectionElement} body @param {Insight} it */
function update(body, it) {
  const { scans = [], hot_keys: keys = [] } = it;
  const [figures, more] = body.rows;
  Object.values(COLUMNS).forEach((column, i) => {
    if (figures.cells[i].textContent !== column(it)) figures.cells[i].textContent = column(it);
  });
  const lines = [
    ...scans.map(({ predicate, scanned, used, advice }) => `${predicate}: ${compact(scanned)} scanned, ${compact(used)} used${advice ? `. ${advice}` : ''}`),
    ...keys.map(({ key, conflicts }) => `Hot key ${key}: ${counted(conflicts, 'conflict')}`),
  ];
  more.hidden = lines.length === 0;
  const [summary, list] = more.querySelectorAll('summary, ul');
  const hasAdvice = scans.some(({ advice }) => advice);
  summary.className = hasAdvice ? 'advice' : 'muted';
  fill(summary, [hasAdvice && 'advice', scans.length > 0 && counted(scans.length, 'scan'), keys.length > 0 && counted(keys.length, 'hot key')].filter(Boolean).join(' · '));
  sync(list, lines, (line) => line, (line) => h('li', {}, line));
}

export function insights() {
  const table = h('table', { 'aria-label': 'Insights' });
  const head = h('thead', {}, h('tr', {}, ...Object.keys(COLUMNS).map((name) => h('th', { scope: 'col' }, name))));
  const element = h('section', { class: 'card flush', hidden: true },
    h('div', { class: 'head' }, h('h3', {}, 'Insights'), h('span', { class: 'muted' }, 'by total time, since the agent started')),
    h('div', { class: 'answers wide figures insights', tabIndex: 0 }, table));
  return {
    element,
    /** @param {Insight[]} all */
    show(all) {
      element.hidden = all.length === 0;
      // `sync` owns all children of the table, so the head is its first item.
      sync(table, [null, ...all.toSorted((a, b) => total(b) - total(a))], (it) => it && JSON.stringify([it.agent, it.kind, it.name]),
        (it) => (it ? row() : head), (body, it) => it && update(body, it));
    },
  };
}
