// @ts-check
/** A table whose rows are kept up to date. */

import { fill, h, sync } from './dom.js';

/**
 * @template T
 * @param {string} title
 * @param {(item: T) => string} key
 * @param {Record<string, (item: T) => string>} columns what each shows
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
        const texts = Object.values(columns).map((column) => column(item));
        // Text that somebody has selected stays.
        if (texts.join('\n') !== [...row.children].map((cell) => cell.textContent).join('\n')) fill(row, ...texts.map((text) => h('td', {}, text)));
      });
    },
  };
}
