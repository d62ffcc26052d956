// @ts-check
/** The calls that have written to a space: their names, and the form that selects some of them. */

import { h } from './dom.js';

/** @typedef {{predicate: string, caller?: string, by_admin?: boolean, from: number, to: number}} Call */

/** A goal of several parts has the name of its outermost operator, which tells nothing. */
const CONTROL = /^['(]?(,|;|->)[')]?\/2$/;

/** @param {Call} call */
export const callText = ({ predicate, caller, by_admin }) =>
  `in ${CONTROL.test(predicate) ? 'a goal' : predicate}${caller ? ` for ${caller}` : ''}${by_admin ? ' by an administrator' : ''}`;

/** @param {(query: string) => void} chosen gets the conditions for `/v1/log`, or '' if there are none */
export function callFilter(chosen) {
  /** @param {string} placeholder */
  const input = (placeholder) => h('input', { type: 'text', spellcheck: false, autocomplete: 'off', placeholder, size: 12 });
  const inputs = { call: input('add/2'), caller: input('ann') };
  return h('form', { class: 'head', onsubmit(/** @type {Event} */ event) {
    event.preventDefault();
    const given = Object.entries(inputs).map(([name, { value }]) => [name, value.trim()]).filter(([, value]) => value);
    chosen(given.map(([name, value]) => `&${name}=${encodeURIComponent(value)}`).join(''));
  } },
  h('label', { class: 'field' }, h('span', {}, 'Calls of'), inputs.call),
  h('label', { class: 'field' }, h('span', {}, 'Caller'), inputs.caller),
  h('button', { type: 'submit' }, 'Filter'));
}
