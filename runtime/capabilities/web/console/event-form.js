// @ts-check
/** The form that sends an event. Events have no types, so each field has a choice of what it is. */

import { form } from './form.js';
import { number } from './format.js';
import { atom, compound, functor } from './syntax.js';
import { bound, valueField } from './values.js';
import { writeOnce } from './write.js';

/** How long the handler is waited for, in milliseconds. */
const WAIT = 10_000;

/** @param {import('./link.js').Link} api @param {import('./whole.js').Agent} agent @param {string} event `name/arity` */
export function eventForm(api, { route, space }, event) {
  const { name, arity } = functor(event);
  const inputs = Array.from({ length: arity }, (_, i) => valueField(`Argument ${i + 1}`));
  return form('Send', inputs, async (values) => {
    const { args, bindings } = bound(inputs, values);
    const options = { space, bindings, wait: { agent: route, timeout_ms: WAIT } };
    /** @type {{index: number, reply: {status: string, text: string}}} */
    const { index, reply } = await writeOnce(api, 'event', space, (client) => client.broadcast(compound(atom(name), args), options))
      // Whatever its handler has done, the event is in the log.
      .catch((why) => (why.code === 'event' ? why : Promise.reject(why)));
    const told = [`Sent · at index ${number(index)}`, reply.status === 'handled' ? 'handled' : `${reply.status}: ${reply.text}`];
    const text = told.join(' · ');
    if (!['handled', 'replied'].includes(reply.status)) throw new Error(text);
    return text;
  });
}
