// @ts-check
/** A table that shows a page at a time. Its filter, its order and its download cover all rows. */

import { compare, csvLine, textOf } from './cells.js';
import { fill, h, sync } from './dom.js';
import { counted, number } from './format.js';

/** @typedef {import('./cells.js').Cell} Cell */

const PAGE = 100;
/** The most characters that a cell shows. */
const LONGEST = 1000;

/** @param {string} title @param {string} unit what a row is */
export function sheet(title, unit) {
  const filter = h('input', { type: 'text', spellcheck: false, placeholder: 'text in any column', oninput: () => select() });
  const count = h('span', { class: 'muted', role: 'status' });
  const back = h('button', { type: 'button', onclick: () => draw(first - PAGE) }, 'Previous');
  const next = h('button', { type: 'button', onclick: () => draw(first + PAGE) }, 'Next');
  const [head, body] = [h('tr'), h('tbody')];
  const frame = h('div', { class: 'answers wide', tabIndex: 0 }, h('table', { 'aria-label': title }, h('thead', {}, head), body));
  const element = h('div', { class: 'detail', hidden: true },
    h('div', { class: 'row' }, h('label', { class: 'field grow' }, h('span', {}, 'Filter'), filter),
      h('button', { type: 'button', onclick: download }, 'Download CSV')),
    h('div', { class: 'row' }, count, h('span', { class: 'buttons' }, back, next)), frame);

  let data = { name: '', columns: /** @type {string[]} */ ([]), rows: /** @type {Cell[][]} */ ([]) };
  let [sorted, selected] = [data.rows, data.rows];
  let [column, sign, first] = [-1, 1, 0];
  let file = '';

  /** @param {boolean} [stays] whether the page and its scrolling stay */
  function sort(stays) {
    sorted = column < 0 ? data.rows : data.rows.toSorted((a, b) => sign * compare(a[column], b[column]));
    const order = sign > 0 ? 'ascending' : 'descending';
    [...head.children].forEach((cell, i) => cell.setAttribute('aria-sort', i === column ? order : 'none'));
    select(stays);
  }

  /** @param {boolean} [stays] */
  function select(stays) {
    const wanted = filter.value.toLowerCase();
    selected = wanted ? sorted.filter((row) => row.some((cell) => textOf(cell).toLowerCase().includes(wanted))) : sorted;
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
      const text = csvLine(row);
      seen.set(text, (seen.get(text) ?? 0) + 1);
      return { row, key: `${seen.get(text)} ${text}` };
    });
    sync(body, keyed, (it) => it.key, ({ row }) => h('tr', { class: stays ? 'new' : undefined }, ...row.map(drawn)));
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
    /** The filter, the order and the page stay if it is the same table again. @param {string} name @param {string[]} columns @param {Cell[][]} rows @param {string[]} [types] */
    show(name, columns, rows, types) {
      const isUpdate = !element.hidden && name === data.name && String(columns) === String(data.columns);
      if (name !== data.name || columns.length !== data.columns.length) [column, filter.value] = [-1, ''];
      data = { name, columns, rows };
      if (isUpdate) return sort(true);
      fill(head, ...columns.map((text, i) => h('th', { scope: 'col' }, h('button', { type: 'button', class: 'quiet', onclick: () => {
        [column, sign] = [i, i === column ? -sign : 1];
        sort();
      } }, text), types && h('code', {}, types[i]))));
      element.hidden = false;
      sort();
    },
    clear() {
      element.hidden = true;
      data.rows = [];
      sort();
    },
  };
}

/** @param {Cell} cell */
function drawn(cell) {
  const text = textOf(cell);
  if (!cell) return h('td', { class: 'absent' }, text || '""');
  return h('td', { class: typeof cell === 'string' ? undefined : 'number' }, text.slice(0, LONGEST),
    text.length > LONGEST && h('span', { class: 'muted' }, ' … (the download has the rest)'));
}
