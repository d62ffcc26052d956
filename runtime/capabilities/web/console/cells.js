// @ts-check
/** The cells of a table: how facts and JSON become them, their order, and CSV. */

import { stringify } from '/client/synod/json.js';
import { argumentsOf, atom, compound } from './syntax.js';

/** Text, no value, or a number with its exact spelling. @typedef {string | null | {text: string, value: number | bigint}} Cell */

/** What spreadsheets take for a formula, in both widths. It is the rule of `synod facts --csv`. */
const FORMULA = /^'*[=+\-@\t\r\n\uff1d\uff0b\uff0d\uff20]/;
const alphabet = new Intl.Collator('en');

/** @param {Cell} cell */
export const textOf = (cell) => (typeof cell === 'string' ? cell : cell?.text ?? 'null');

/** @param {string} text Prolog or JSON @returns {Cell} */
function literal(text) {
  if (!/^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text)) return text;
  return { text, value: /^-?\d{16,}$/.test(text) ? BigInt(text) : Number(text) };
}

/** @param {string} text @returns {Cell} */
export const cellOfJson = (text) => (text.startsWith('"') || text === 'null' ? JSON.parse(text) : literal(text));

/** @param {{text: string, args: unknown[], columns?: Record<string, unknown>}} fact @param {string[]} [names] of the declared columns @returns {Cell[]} */
export function cellsOfFact({ text, args, columns }, names) {
  if (args.length === 0) return [text];
  const texts = argumentsOf(text);
  if (columns && names?.every((name) => name in columns)) {
    // Only the text of the fact tells 1.0 from 1.
    return names.map((name, i) => cellOfJson((typeof columns[name] === 'number' && texts?.[i]) || stringify(columns[name])));
  }
  return args.map((arg, i) => (typeof arg === 'string' ? arg : literal(texts?.[i] ?? written(arg))));
}

/** For the arguments of an operator, which the text of its fact does not set apart. @param {any} value @returns {string} */
function written(value) {
  if (typeof value === 'string') return atom(value);
  if (typeof value !== 'object') return String(value);
  if (Array.isArray(value)) return `[${value.map(written).join(', ')}]`;
  if (value?.args) return compound(atom(value.functor), value.args.map(written));
  return value?.number ?? value?.variable ?? JSON.stringify(value);
}

/** Numbers by value, then text by the alphabet, then cells without a value. @param {Cell} a @param {Cell} b */
export function compare(a, b) {
  if (a === null || b === null) return Number(a === null) - Number(b === null);
  if (typeof a === 'string') return typeof b === 'string' ? alphabet.compare(a, b) : 1;
  return typeof b === 'string' || a.value < b.value ? -1 : Number(a.value > b.value);
}

/** The conditions of a filter, each made from what was typed. @type {Record<string, (typed: string) => (cell: Cell) => boolean>} */
export const CONDITIONS = {
  contains(typed) {
    const wanted = typed.toLowerCase();
    return (cell) => textOf(cell).toLowerCase().includes(wanted);
  },
  '=': (typed) => ordered(typed, (order) => order === 0),
  '≠': (typed) => ordered(typed, (order) => order !== 0),
  '<': (typed) => ordered(typed, (order) => order < 0),
  '>': (typed) => ordered(typed, (order) => order > 0),
};

/** Null has no order, and neither has a number against text. @param {string} typed @param {(order: number) => boolean} holds @returns {(cell: Cell) => boolean} */
function ordered(typed, holds) {
  const value = literal(typed.trim());
  return (cell) => {
    if (cell === null) return holds(typed === 'null' ? 0 : NaN);
    if (typeof cell === 'string') return holds(compare(cell, typed));
    return holds(typeof value === 'string' ? NaN : compare(cell, value));
  };
}

/** A line of CSV by RFC 4180. @param {Cell[]} row */
export function csvLine(row) {
  const cells = row.map((cell) => {
    if (typeof cell !== 'string') return cell?.text ?? '';
    const text = FORMULA.test(cell) ? `'${cell}` : cell;
    // Spreadsheets split at any of these, some keep a number in quotes as text, and readers skip an empty line.
    return /[,;\t|"\r\n]|^[\s\d]|\s$|^$/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  });
  return `${cells.join(',')}\r\n`;
}
