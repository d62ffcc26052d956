// @ts-check
/** The files, folders and blobs of the node, and its limits. */

import { fill, h } from '/console/dom.js';
import { bytes, number } from '/console/format.js';
import { notice, repeated } from '/console/parts.js';
import { table } from '/console/table.js';

/** @typedef {{hash: string, name: string, kind: string, bytes: number, stored: number, audience: string}} Held */

/** The most rows that are shown. */
const MAX_ROWS = 500;

/** @type {import('/console/tabs/list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const about = h('p', { class: 'muted' });
  const empty = h('p', { class: 'empty', hidden: true }, 'This node has no files. Share one: ',
    h('code', {}, 'synod file share report.pdf --open'));
  const files = table('Files', (/** @type {Held} */ it) => [it.hash, it.kind, it.audience, it.name].join('/'), {
    Name: (it) => (it.kind === 'blob' ? '(blob)' : it.name + (it.kind === 'folder' ? '/' : '')),
    Size: (it) => bytes(it.bytes),
    For: (it) => it.audience,
    Here: (it) => (it.stored >= it.bytes ? 'all' : `${Math.floor((100 * it.stored) / it.bytes)} %`),
    Hash: (it) => it.hash,
  });
  fill(panel, error.element, about, empty, files.element);

  return repeated(2000, async () => {
    try {
      /** @type {Held[]} */
      const held = await api.ask('/v1/files');
      /** @type {{rate: number, disk: number, stored: number}} */
      const { rate, disk, stored } = await api.ask('/v1/files/limits');
      about.textContent = [
        bytes(stored) + (disk ? ` of ${bytes(disk)}` : '') + ' used',
        rate ? `sends up to ${number(rate / 1e6)} Mbit/s` : '',
        held.length > MAX_ROWS ? `the first ${MAX_ROWS} of ${number(held.length)}` : '',
      ].filter(Boolean).join(' · ');
      empty.hidden = held.length > 0;
      files.element.hidden = held.length === 0;
      files.show(held.slice(0, MAX_ROWS));
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
