// @ts-check
/** As much of MessagePack as the gateway's third dialect needs. */

import assert from 'node:assert/strict';

/** A first byte and a number behind it. @param {number} first @param {number} width @param {number} value */
function head(first, width, value) {
  const bytes = Buffer.alloc(1 + width, first);
  bytes.writeUIntBE(value, 1, width);
  return bytes;
}

/** The shortest of the three forms that follow `first`. @param {number} first @param {number} value */
function shortest(first, value) {
  const form = value < 0x100 ? 0 : value < 0x10000 ? 1 : 2;
  return head(first + form, 2 ** form, value);
}

/** @param {unknown} value @returns {Buffer} */
export function pack(value) {
  if (value === null || value === undefined) return Buffer.of(0xc0);
  if (typeof value === 'boolean') return Buffer.of(value ? 0xc3 : 0xc2);
  if (typeof value === 'number') return value < 0x80 ? Buffer.of(value) : shortest(0xcc, value);
  if (value instanceof Uint8Array) return Buffer.concat([shortest(0xc4, value.length), value]);
  if (typeof value === 'string') {
    const bytes = Buffer.from(value);
    return Buffer.concat([bytes.length < 32 ? Buffer.of(0xa0 + bytes.length) : shortest(0xd9, bytes.length), bytes]);
  }
  if (Array.isArray(value)) return Buffer.concat([head(0xdc, 2, value.length), ...value.map(pack)]);
  const entries = Object.entries(value);
  return Buffer.concat([entries.length < 16 ? Buffer.of(0x80 + entries.length) : head(0xde, 2, entries.length), ...entries.flat().map(pack)]);
}

/** @param {Buffer} bytes one value, and nothing behind it @returns {any} */
export function unpack(bytes) {
  let at = 0;
  const take = (/** @type {number} */ length) => bytes.subarray(at, at += length);
  const number = (/** @type {number} */ width) => width === 8 ? Number(take(8).readBigUInt64BE()) : take(width).readUIntBE(0, width);
  const array = (/** @type {number} */ length) => Array.from({ length }, value);
  const map = (/** @type {number} */ length) => Object.fromEntries(Array.from({ length }, () => [value(), value()]));

  /** @returns {any} */
  function value() {
    const first = number(1);
    if (first < 0x80) return first;
    if (first < 0x90) return map(first - 0x80);
    if (first < 0xa0) return array(first - 0x90);
    if (first < 0xc0) return take(first - 0xa0).toString();
    if (first === 0xc0) return null;
    if (first === 0xc2 || first === 0xc3) return first === 0xc3;
    if (first >= 0xc4 && first <= 0xc6) return take(number(2 ** (first - 0xc4)));
    if (first >= 0xcc && first <= 0xcf) return number(2 ** (first - 0xcc));
    if (first >= 0xd9 && first <= 0xdb) return take(number(2 ** (first - 0xd9))).toString();
    if (first === 0xdc || first === 0xdd) return array(number(2 << (first - 0xdc)));
    if (first === 0xde || first === 0xdf) return map(number(2 << (first - 0xde)));
    throw new Error(`no message has a value that begins with ${first.toString(16)}`);
  }

  const whole = value();
  assert.equal(at, bytes.length, 'the value ends with the message');
  return whole;
}
