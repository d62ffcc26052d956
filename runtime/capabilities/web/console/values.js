// @ts-check
/** Fields for the arguments of an event or a fact. Whatever is typed becomes one term of the chosen kind, and no more. */

import { h } from './dom.js';
import { field, textBox } from './form.js';
import { atom, split } from './syntax.js';

export const NUMBER = /^-?(0|[1-9]\d*)(\.\d+(e[+-]?\d+)?)?$/i;
const TIME = /^(\d{4}-\d\d-\d\d)(T\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** @type {Record<string, (text: string) => string>} */
const KINDS = {
  text: (text) => text,
  atom: (text) => `(${atom(text)})`,
  // Bindings end at 64 bits, and would lose the point of 1.0.
  number(text) {
    if (!NUMBER.test(text.trim())) throw new Error('Expected a number, such as 7 or -2.5.');
    return text.trim();
  },
  integer(text) {
    if (!/^-?\d+$/.test(text.trim())) throw new Error('Expected an integer, such as 7.');
    return text.trim();
  },
  time(text) {
    const [, day, clock, fraction = '0', zone] = TIME.exec(text.trim()) ?? [];
    const seconds = Date.parse(`${day}${clock}${zone}`) / 1000;
    // Browsers take the 30th of February for a day in March.
    if (Number.isNaN(seconds) || !new Date(day).toISOString().startsWith(day)) throw new Error('Expected a time, such as 2027-01-31T09:00:00Z.');
    return (seconds + Number(fraction)).toFixed(6);
  },
  term(text) {
    if (!split(text)?.length) throw new Error('Expected a Prolog term whose brackets and quotes are closed, without comments.');
    return `(${text}\n)`;
  },
  null: () => 'null',
};

/**
 * @typedef {object} Shape
 * @property {string[]} [kinds] to choose from
 * @property {string} [kind] without it, the kind follows what is typed
 * @property {string} [text]
 * @property {string[]} [options] the only values
 * @property {string} [type] as declared
 * @property {string} [example]
 */

/** @param {string} name @param {Shape} [shape] */
export function valueField(name, { kinds = ['text', 'atom', 'number', 'term'], kind: first, text = '', options, type, example } = {}) {
  let isChosen = !!first;
  const kind = h('select', { 'aria-label': `Type of ${name}`, hidden: kinds.length === 1, onchange() {
    isChosen = true;
    shade();
  } }, ...kinds.map((it) => h('option', { selected: it === first }, it)));
  const control = options ? h('select', {}, ...options.map((value) => h('option', { value }, value))) : textBox(example);
  if (!options || options.includes(text)) control.value = text;
  control.addEventListener('input', () => {
    if (kind.value === 'null') kind.value = kinds[0];
    if (!isChosen) kind.value = NUMBER.test(control.value.trim()) ? 'number' : 'text';
    shade();
  });
  const beside = h('span', { class: 'row' }, type && h('code', { class: 'muted' }, type), kind);
  const made = field(name, control, beside, (typed) => KINDS[kind.value](typed));
  const shade = () => made.element.classList.toggle('unsent', kind.value === 'null');
  shade();
  const state = () => `${kind.value} ${control.value}`;
  const before = state();
  return { ...made, kind: () => kind.value, isChanged: () => state() !== before };
}

/** Returns what the fields have read as arguments. Text goes beside the term. @param {ReturnType<typeof valueField>[]} fields @param {string[]} values */
export function bound(fields, values) {
  /** @type {Record<string, string>} */
  const bindings = {};
  const args = values.map((value, i) => {
    if (fields[i].kind() !== 'text') return value;
    bindings[`Argument${i + 1}`] = value;
    return `Argument${i + 1}`;
  });
  return { args, bindings };
}
