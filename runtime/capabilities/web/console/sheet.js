// @ts-check
/** A table that shows a page at a time. Its filter, its order and its download cover all rows. */

import { CONDITIONS, compare, csvLine, textOf } from './cells.js';
import { fill, h, sync } from './dom.js';
import { counted, number } from './format.js';

/** @typedef {import('./cells.js').Cell} Cell */
/** `source` tells rows apart that look alike. @typedef {Cell[] & {source?: string}} Row */
/** The order and the filter, with columns by their names. @typedef {{sort?: string, order?: string, column?: string, is?: string, filter?: string}} View */
/**
 * @typedef {object} Extras
 * @property {string[]} [captions] below the names of the columns
 * @property {(row: Row, column: number) => string | undefined} [link] the address that a cell leads to
 * @property {(row: Row) => void} [edit]
 */

const PAGE = 100;
/** The most characters that a cell shows. */
const LONGEST = 1000;

/** @param {string} title @param {string} unit what a row is @param {() => void} [changed] somebody has changed the view */
export function sheet(title, unit, changed) {
  const refilter = () => {
    select();
    changed?.();
  };
  const where = h('select', { 'aria-label': 'Column', onchange: refilter });
  const condition = h('select', { 'aria-label': 'Condition', onchange: refilter }, ...Object.keys(CONDITIONS).map((it) => h('option', {}, it)));
  const filter = h('input', { type: 'text', class: 'grow', spellcheck: false, 'aria-label': 'Filter', placeholder: 'text or number', oninput: refilter });
  const count = h('span', { class: 'muted', role: 'status' });
  const back = h('button', { type: 'button', onclick: () => draw(first - PAGE) }, 'Previous');
  const next = h('button', { type: 'button', onclick: () => draw(first + PAGE) }, 'Next');
  const [head, body] = [h('tr'), h('tbody')];
  const frame = h('div', { class: 'answers wide', tabIndex: 0 }, h('table', { 'aria-label': title }, h('thead', {}, head), body));
  const element = h('div', { class: 'detail', hidden: true },
    h('div', { class: 'row' }, h('span', { class: 'muted' }, 'Filter'), where, condition, filter,
      h('button', { type: 'button', onclick: download }, 'Download CSV')),
    h('div', { class: 'row' }, count, h('span', { class: 'buttons' }, back, next)), frame);

  let data = { name: '', columns: /** @type {string[]} */ ([]), rows: /** @type {Row[]} */ ([]), extras: /** @type {Extras} */ ({}) };
  let [sorted, selected] = [data.rows, data.rows];
  let [column, sign, first] = [-1, 1, 0];
  let file = '';

  /** @param {boolean} [stays] whether the page and its scrolling stay */
  function sort(stays) {
    sorted = column < 0 ? data.rows : data.rows.toSorted((a, b) => sign * compare(a[column], b[column]));
    const order = sign > 0 ? 'ascending' : 'descending';
    [...head.children].slice(0, data.columns.length).forEach((cell, i) => cell.setAttribute('aria-sort', i === column ? order : 'none'));
    select(stays);
  }

  /** @param {boolean} [stays] */
  function select(stays) {
    const [holds, only] = [CONDITIONS[condition.value](filter.value), where.selectedIndex - 1];
    selected = filter.value ? sorted.filter((row) => (only < 0 ? row.some(holds) : holds(row[only]))) : sorted;
    const lastPage = Math.max(0, Math.ceil(selected.length / PAGE) - 1) * PAGE;
    draw(stays ? Math.min(first, lastPage) : 0, stays);
  }

  /** @param {number} from @param {boolean} [stays] */
  function draw(from, stays) {
    first = from;
    const page = selected.slice(first, first + PAGE);
    // Rows that stay keep the text that somebody has selected in them. Equal rows are numbered.
    const seen = new Map();
    const keyed = page.map((row) => {
      const text = row.source ?? csvLine(row);
      seen.set(text, (seen.get(text) ?? 0) + 1);
      return { row, key: `${seen.get(text)} ${text}` };
    });
    sync(body, keyed, (it) => it.key, ({ row }) => h('tr', { class: stays ? 'new' : undefined },
      ...row.map((cell, i) => drawn(cell, data.extras.link?.(row, i))),
      data.extras.edit && h('td', { class: 'action' }, h('button', { type: 'button', onclick: () => data.extras.edit?.(row) }, 'Edit'))));
    if (!stays) frame.scrollTop = 0;
    back.hidden = next.hidden = selected.length <= PAGE;
    back.disabled = first === 0;
    next.disabled = first + PAGE >= selected.length;
    const part = next.hidden ? '' : `${number(first + 1)}–${number(first + page.length)} of `;
    count.textContent = part + (filter.value ? `${counted(selected.length, 'match', 'matches')} in ` : '') + counted(data.rows.length, unit);
  }

  function download() {
    URL.revokeObjectURL(file);
    // Excel recognises UTF-8 by the byte-order mark.
    file = URL.createObjectURL(new Blob(['\ufeff', csvLine(data.columns), selected.map(csvLine).join('')], { type: 'text/csv' }));
    h('a', { href: file, download: `${data.name}${selected.length < data.rows.length ? '-filtered' : ''}.csv` }).click();
  }

  return {
    element,
    /**
     * The filter, the order and the page stay if it is the same table again.
     * @param {string} name
     * @param {string[]} columns
     * @param {Row[]} rows
     * @param {Extras} [extras]
     * @param {View} [view] replaces the present one
     */
    show(name, columns, rows, extras = {}, view) {
      const layout = (/** @type {typeof data} */ it) => JSON.stringify([it.name, it.columns, it.extras.captions, !it.extras.edit]);
      const before = data;
      data = { name, columns, rows, extras };
      if (!element.hidden && !view && layout(data) === layout(before)) return sort(true);
      const only = where.selectedIndex;
      fill(where, ...['any column', ...columns].map((text) => h('option', {}, text)));
      if (view || name !== before.name || columns.length !== before.columns.length) {
        [column, sign] = [columns.indexOf(view?.sort ?? ''), view?.order === 'descending' ? -1 : 1];
        where.selectedIndex = columns.indexOf(view?.column ?? '') + 1;
        condition.selectedIndex = Math.max(0, Object.keys(CONDITIONS).indexOf(view?.is ?? ''));
        filter.value = view?.filter ?? '';
      } else where.selectedIndex = only;
      fill(head, ...columns.map((text, i) => h('th', { scope: 'col' }, h('button', { type: 'button', class: 'quiet', onclick: () => {
        [column, sign] = [i, i === column ? -sign : 1];
        sort();
        changed?.();
      } }, text), extras.captions && h('code', {}, extras.captions[i]))), extras.edit && h('th', { scope: 'col', class: 'action', 'aria-label': 'Actions' }));
      element.hidden = false;
      // Rows that stayed would have the cells of the old layout.
      sync(body, [], () => 0, () => h('tr'));
      sort();
    },
    /** @returns {View} */
    view: () => ({
      sort: data.columns[column],
      order: column >= 0 && sign < 0 ? 'descending' : '',
      ...(filter.value && { column: data.columns[where.selectedIndex - 1], is: condition.selectedIndex > 0 ? condition.value : '', filter: filter.value }),
    }),
    clear() {
      element.hidden = true;
      data.rows = [];
      sort();
    },
  };
}

/** @param {Cell} cell @param {string} [href] */
function drawn(cell, href) {
  const text = textOf(cell);
  if (!cell) return h('td', { class: 'absent' }, text || '""');
  return h('td', { class: typeof cell === 'string' ? undefined : 'number' }, href ? h('a', { href }, text.slice(0, LONGEST)) : text.slice(0, LONGEST),
    text.length > LONGEST && h('span', { class: 'muted' }, ' … (the download has the rest)'));
}
