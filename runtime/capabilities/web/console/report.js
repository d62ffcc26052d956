// @ts-check
/** What has gone wrong, in the words of the node's `report`. Without one there is only the raw term. */

import { h } from './dom.js';

/** For lists. @param {string | undefined} report @param {string} raw */
export const headline = (report, raw) => (report ? report.split('\n', 1)[0] : raw);

/** @param {string} report @param {string} raw */
const parts = (report, raw) => [
  report && h('pre', {}, report),
  h('details', { class: 'raw' }, h('summary', {}, 'Raw term'), h('code', {}, raw)),
];

/** @param {string | undefined} report @param {string} raw */
export const wholeReport = (report, raw) => h('div', { class: 'report' }, ...(report ? parts(report, raw) : [h('code', {}, raw)]));

/** The first line, which unfolds to the rest. @param {string | undefined} report @param {string} raw */
export function foldedReport(report, raw) {
  if (!report) return wholeReport(report, raw);
  const [first, ...rest] = report.trimEnd().split('\n');
  return h('details', { class: 'report' }, h('summary', {}, first), ...parts(rest.join('\n'), raw));
}
