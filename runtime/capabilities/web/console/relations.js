// @ts-check
/** The predicates that have declared columns, as `/v1/schema` lists them, and the addresses of their tables. */

import { addressOf } from './address.js';
import { atom, compound } from './syntax.js';

/** @typedef {{name: string, type: string, schema: import('./whole.js').Schema}} Column */
/** @typedef {{columns: string[], target: string, target_columns: string[]}} Reference */
/**
 * @typedef {{name: string, agent: string, declaration: string, columns: Column[], unique: string[][],
 *   references?: Reference[], ordered?: string[][]}} Relation
 */

/** `name/arity` as Prolog writes it. @param {Relation} relation */
export const functorOf = ({ name, columns }) => `${atom(name)}/${columns.length}`;

/** Relations of one name may differ in their arity. @param {Relation[]} schema @param {Reference} reference */
export const targetOf = (schema, { target, target_columns: names }) =>
  schema.find((it) => it.name === target && names.every((name) => it.columns.some((column) => column.name === name)));

/** @param {string} space @param {Relation} relation @param {Map<string, string>} [values] of some columns, as Prolog text */
export const tableAddress = (space, { name, columns }, values) =>
  addressOf('facts', { space, pattern: compound(atom(name), columns.map((it) => values?.get(it.name) ?? '_')) });

/** The type of a column, and whether it is a key or refers to another relation. @param {Relation} relation @param {Column} column */
export function captionOf({ unique, references = [] }, { name, type }) {
  const isKey = unique.some((key) => key.length === 1 && key[0] === name);
  const targets = references.filter((it) => it.columns.includes(name)).map((it) => ` → ${it.target}`);
  return [type, ...targets, isKey ? ', unique' : ''].join('');
}
