// @ts-check
/** A table whose rows are kept up to date. */

import { fill, h, sync } from './dom.js';

/**
 * @template T
 * @param {string} title
 * @param {(item: T) => string} key
 * @param {Record<string, (item: T) => string | HTMLElement>} columns what each shows
 */
export function table(title, key, columns) {
  const body = h('tbody');
  const head = h('tr', {}, ...Object.keys(columns).map((name) => h('th', { scope: 'col' }, name)));
  const element = h('div', { class: 'answers' }, h('table', { 'aria-label': title }, h('thead', {}, head), body));
  return {
    element,
    /** @param {T[]} items */
    show(items) {
      element.hidden = items.length === 0;
      sync(body, items, key, () => h('tr'), (row, item) => {
        const cells = Object.values(columns).map((column) => h('td', {}, column(item)));
        // Text that somebody has selected stays.
        if (cells.some((cell, i) => !cell.isEqualNode(row.children[i] ?? null))) fill(row, ...cells);
      });
    },
  };
}
