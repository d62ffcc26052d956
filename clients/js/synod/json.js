/** JSON in which integers of any size stay exact, as `BigInt`. */

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** Text that no other has. Pages without HTTPS lack `randomUUID`. */
export function unique() {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** @param {string} text @returns {any} */
export function parse(text) {
  if (!/\d{16}/.test(text)) return JSON.parse(text);
  // Older browsers do not show a reviver the digits, so they pass as marked strings.
  const mark = unique();
  const marked = text.replace(STRING_OR_NUMBER, (it) => (/^-?\d+$/.test(it) && !Number.isSafeInteger(Number(it)) ? `"${mark}${it}"` : it));
  return JSON.parse(marked, (_, it) => (typeof it === 'string' && it.startsWith(mark) ? BigInt(it.slice(mark.length)) : it));
}

/** @param {unknown} value */
export function stringify(value) {
  let mark = '';
  const raw = (/** @type {string} */ digits) => (mark ||= unique()) + digits;
  const text = JSON.stringify(value, (name, it) => {
    if (typeof it === 'bigint') return raw(String(it));
    if (typeof it !== 'number') return it;
    if (!Number.isFinite(it)) throw new TypeError(`${name} is ${it}, which JSON cannot carry`);
    // With plain digits it would come back as a BigInt.
    return Math.abs(it) > Number.MAX_SAFE_INTEGER ? raw(it.toExponential()) : it;
  });
  return mark ? text.replace(new RegExp(`"${mark}([^"]*)"`, 'g'), '$1') : text;
}
