// @ts-check
/** The fields for the inputs of a typed export. Each reads as JSON text, or as '' if the input is left out. */

import { h } from './dom.js';
import { field, textBox } from './form.js';

/** @typedef {import('./whole.js').Schema} Schema */
/** `parts` are the fields of a record. @typedef {ReturnType<typeof field> & {parts?: Input[]}} Input */

/** @param {Schema} schema @returns {unknown} */
function exampleOf({ type, format, items, properties, enum: names }) {
  if (items) return [exampleOf(items)];
  if (properties) return Object.fromEntries(Object.entries(properties).map(([name, it]) => [name, exampleOf(it)]));
  if (type === 'string') return names?.[0] ?? (format === 'prolog' ? 'f(a, [1, 2])' : 'a');
  return { integer: 7, number: 2.5, boolean: true }[type ?? ''] ?? { a: 1 };
}

/** The text of a JSON object. @param {string[]} names @param {string[]} values */
export const objectOf = (names, values) => `{${values.flatMap((value, i) => (value ? `${JSON.stringify(names[i])}:${value}` : [])).join(',')}}`;

/** @param {Input} input @returns {Input[]} */
export const fieldsOf = (input) => input.parts?.flatMap(fieldsOf) ?? [input];

/** An empty field is the empty string, so a choice beside the field says whether it counts. @param {{name: string, type?: string, schema: Schema}} declared @returns {Input} */
export function inputFor({ name, schema, type = schema.format === 'prolog' ? 'term' : schema.type ?? 'json' }) {
  const others = [
    ...('default' in schema ? [h('option', { value: '' }, `default: ${JSON.stringify(schema.default).slice(0, 30)}`)] : []),
    ...(schema.nullable ? [h('option', { value: 'null' }, 'null')] : [])];
  const mode = h('select', { 'aria-label': `What to send as ${name}` }, ...others, h('option', { value: 'given' }, 'this value'));
  const beside = h('span', { class: 'row' }, h('code', { class: 'muted' }, type), others.length > 0 && mode);
  const input = schema.properties ? record(name, schema.properties, beside) : plain(name, type, schema, beside);
  const shade = () => input.element.classList.toggle('unsent', mode.value !== 'given');
  input.element.addEventListener('input', ({ target }) => {
    if (target !== mode) mode.value = 'given';
    shade();
  });
  shade();
  return { ...input, read: () => (mode.value === 'given' ? input.read() : mode.value) };
}

/** @param {string} name @param {string} type @param {Schema} schema @param {HTMLElement} beside */
function plain(name, type, schema, beside) {
  const options = schema.type === 'boolean' ? ['false', 'true'] : schema.enum?.filter((it) => it !== null);
  const example = schema.type === 'string' ? schema.format && String(exampleOf(schema)) : JSON.stringify(exampleOf(schema));
  const control = options ? h('select', {}, ...options.map((value) => h('option', { value, selected: value === String(schema.default) }, value))) : textBox(example);
  return field(name, control, beside, (text) => {
    if (schema.type === 'string') return JSON.stringify(text);
    try {
      JSON.parse(text);
    } catch {
      throw new Error(`Expected ${type}, written like ${example}.`);
    }
    return text.trim();
  });
}

/** @param {string} name @param {Record<string, Schema>} properties @param {HTMLElement} beside @returns {Input} */
function record(name, properties, beside) {
  const parts = Object.entries(properties).map(([key, schema]) => inputFor({ name: `${name}.${key}`, schema }));
  return {
    name,
    parts,
    mark: parts[0].mark,
    element: h('div', { class: 'argument', role: 'group', 'aria-label': name }, h('div', { class: 'row' }, name, beside),
      h('div', { class: 'detail record' }, ...parts.map((it) => it.element))),
    read() {
      const values = parts.map((it) => it.read());
      return values.every((it) => it !== null) ? objectOf(Object.keys(properties), values) : null;
    },
  };
}
