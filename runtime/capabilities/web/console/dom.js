// @ts-check
/** Makes elements. Text is always put in as text, never as HTML. */

/** @typedef {Node | string | number | null | undefined | false} Child */

/**
 * Makes an element. `on…` are listeners; names with a dash, `class` and `for` are attributes; others are properties.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Record<string, any>} [props]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, props = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(props)) {
    if (value === undefined) continue;
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (name in element) /** @type {any} */ (element)[name] = value;
    else element.setAttribute(name, value);
  }
  fill(element, ...children);
  return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} [attributes]
 * @param {...Child} children
 */
export function svg(tag, attributes = {}, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  fill(element, ...children);
  return element;
}

/**
 * Replaces what an element contains.
 * @param {Element} element
 * @param {...Child} children
 */
export function fill(element, ...children) {
  const shown = children.filter((child) => child !== null && child !== undefined && child !== false);
  element.replaceChildren(.../** @type {(Node | string)[]} */ (shown.map((c) => (c instanceof Node ? c : String(c)))));
}

/** @type {WeakMap<Element, Map<unknown, Element>>} */
const rows = new WeakMap();

/**
 * Shows a list, and keeps the elements of items that stay, with their focus.
 * @template T
 * @template {Element} E
 * @param {Element} parent
 * @param {T[]} items
 * @param {(item: T) => unknown} key
 * @param {(item: T) => E} make
 * @param {(row: E, item: T) => void} [update]
 */
export function sync(parent, items, key, make, update) {
  const old = rows.get(parent) ?? new Map();
  const keys = new Set(items.map(key));
  for (const [k, row] of old) if (!keys.has(k)) row.remove();
  const now = new Map();
  let next = parent.firstChild;
  for (const item of items) {
    const row = old.get(key(item)) ?? make(item);
    update?.(row, item);
    if (row === next) next = row.nextSibling;
    else parent.insertBefore(row, next);
    now.set(key(item), row);
  }
  rows.set(parent, now);
}
