/** Text and numbers of a program, as Prolog gets them. */

import { SynodError } from './errors.js';
/** @import { Bindings } from '../synod.d.ts' */

/**
 * Writes a term with text and numbers of a program, for what has no `bindings`: patterns of facts, and messages. Text
 * becomes a string, whatever it contains.
 *
 * @example await synod.publish('chat', term`said(${name}, ${text})`);
 * @param {TemplateStringsArray} parts
 * @param {(string | number | bigint)[]} values
 */
export function term(parts, ...values) {
  return parts.reduce((text, part, i) => text + written(values[i - 1]) + part);
}

/**
 * Throws a TypeError unless all values are text or numbers. JSON would leave out `undefined`, and its variable would match anything.
 *
 * @param {Bindings} [bindings]
 */
export function checkBindings(bindings = {}) {
  if (Object.prototype.toString.call(bindings) !== '[object Object]') throw new TypeError('bindings are to be a plain object');
  for (const [name, value] of Object.entries(bindings)) {
    if (typeof value === 'string') checkText(name, value);
    else if (!Number.isFinite(value)) {
      throw new TypeError(`${name} is to be text or a number, and is ${String(value)} (${typeof value})`);
    }
  }
}

/** Prolog has no text with half of a surrogate pair. @param {string} name @param {string} text */
function checkText(name, text) {
  if (!/\p{Surrogate}/u.test(text)) return;
  const message = `${name} has half of a character, as slice() leaves of an emoji: pass it through toWellFormed()`;
  throw new SynodError({ code: 'bad_request', message });
}

/** @param {string | number | bigint} value */
function written(value) {
  if (typeof value === 'string') {
    checkText('the text', value);
    return `"${value.replace(/["\\\p{C}]|(?! )\p{Z}/gu, escaped)}"`;
  }
  if (typeof value !== 'bigint' && !Number.isFinite(value)) throw new TypeError(`${value} cannot be written as a term`);
  // 1e21 is no number in Prolog, but 1.0e21 is. In parentheses a minus is no operator.
  const number = String(value).replace(/^(-?\d+)e/, '$1.0e');
  return number.startsWith('-') ? `(${number})` : number;
}

/** @param {string} char */
function escaped(char) {
  return `\\x${/** @type {number} */ (char.codePointAt(0)).toString(16)}\\`;
}
