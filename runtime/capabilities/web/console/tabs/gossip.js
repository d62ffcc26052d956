// @ts-check
/** Hears topics, and sends terms to those who hear them. */

import { fill, h } from '../dom.js';
import { counted } from '../format.js';
import { lines } from '../lines.js';
import { notice } from '../parts.js';

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const result = notice();
  /** @type {Map<string, () => void>} */
  const heard = new Map();
  const topics = h('span', { class: 'chips' });
  const log = lines('Messages');
  const topic = h('input', { type: 'text', required: true, spellcheck: false, autocapitalize: 'off', placeholder: 'news' });
  const term = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', placeholder: 'hello(world)' });

  function draw() {
    fill(topics, ...[...heard].map(([name, stop]) => h('button', { type: 'button', 'aria-label': `Stop hearing ${name}`, onclick: () => {
      stop();
      heard.delete(name);
      draw();
    } }, `${name} ×`)));
  }

  function hear() {
    const name = topic.value.trim();
    if (!name || heard.has(name)) return;
    const stop = api.follow({ path: `/v1/subscribe?topic=${encodeURIComponent(name)}` }, {
      event: (message) => {
        const isMissed = message.event === 'missed';
        const text = isMissed ? `${counted(message.messages, 'message')} missed: they came too quickly` : message.term;
        const mark = message.stranger ? `stranger ${message.stranger} as ` : '';
        const from = isMissed ? name : `${name} · ${mark}${message.from}@${message.node}`;
        log.add({ time: Date.now() * 1000, level: isMissed ? 'error' : 'output', text, from });
      },
      end: (why) => {
        heard.delete(name);
        draw();
        if (why) result.fail(why);
      },
    });
    heard.set(name, stop);
    result.clear();
    draw();
  }

  /** @param {Event} event */
  async function send(event) {
    event.preventDefault();
    if (!term.value.trim()) {
      hear();
      return;
    }
    try {
      await api.ask('/v1/publish', { topic: topic.value.trim(), term: term.value, from: 'console' });
      result.say(`Sent to ${topic.value.trim()}.`);
      term.select();
    } catch (why) {
      result.fail(why);
    }
  }

  fill(panel, h('form', { class: 'card row', onsubmit: send },
    h('label', { class: 'field' }, h('span', {}, 'Topic'), topic),
    h('button', { type: 'button', onclick: hear }, 'Hear'),
    h('label', { class: 'field grow' }, h('span', {}, 'Term'), term),
    h('button', { type: 'submit' }, 'Send'), topics), result.element, log.element);
  return {};
}
