// @ts-check
/** The form that sends an event. Events have no types, so each field has a choice of what it is. */

import { h } from './dom.js';
import { field, form, textBox } from './form.js';
import { number } from './format.js';
import { atom, compound, functor, split } from './syntax.js';
import { writeOnce } from './write.js';

const NUMBER = /^-?(0|[1-9]\d*)(\.\d+(e[+-]?\d+)?)?$/i;
/** How long the handler is waited for, in milliseconds. */
const WAIT = 10_000;

/** @type {Record<string, (text: string) => string>} */
const KINDS = {
  text: (text) => text,
  atom: (text) => `(${atom(text)})`,
  // Bindings end at 64 bits, and would lose the point of 1.0.
  number(text) {
    if (!NUMBER.test(text.trim())) throw new Error('Expected a number, such as 7 or -2.5.');
    return text.trim();
  },
  term(text) {
    if (!split(text)?.length) throw new Error('Expected a Prolog term whose brackets and quotes are closed.');
    return `(${text}\n)`;
  },
};

/** @param {string} name */
function argument(name) {
  let isChosen = false;
  const kind = h('select', { 'aria-label': `Type of ${name}`, onchange: () => (isChosen = true) },
    ...Object.keys(KINDS).map((it) => h('option', {}, it)));
  const box = textBox();
  box.addEventListener('input', () => {
    if (!isChosen) kind.value = NUMBER.test(box.value.trim()) ? 'number' : 'text';
  });
  return { ...field(name, box, kind, (text) => KINDS[kind.value](text)), kind };
}

/** @param {import('./link.js').Link} api @param {import('./whole.js').Agent} agent @param {string} event `name/arity` */
export function eventForm(api, { route, space }, event) {
  const { name, arity } = functor(event);
  const inputs = Array.from({ length: arity }, (_, i) => argument(`Argument ${i + 1}`));
  return form('Send', inputs, async (values) => {
    /** @type {Record<string, string>} */
    const bindings = {};
    const args = values.map((value, i) => {
      if (inputs[i].kind.value !== 'text') return value;
      bindings[`Argument${i + 1}`] = value;
      return `Argument${i + 1}`;
    });
    const options = { space, bindings, wait: { agent: route, timeout_ms: WAIT } };
    /** @type {{index: number, warning?: string, reply: {status: string, text: string}}} */
    const { index, warning, reply } = await writeOnce(api, 'event', space, (client) => client.broadcast(compound(atom(name), args), options))
      // Whatever its handler has done, the event is in the log.
      .catch((why) => (why.code === 'event' ? why : Promise.reject(why)));
    const told = [`Sent · at index ${number(index)}`, reply.status === 'handled' ? 'handled' : `${reply.status}: ${reply.text}`, warning];
    const text = told.filter(Boolean).join(' · ');
    if (warning || !['handled', 'replied'].includes(reply.status)) throw new Error(text);
    return text;
  });
}
