// @ts-check
/** A form that sends one request at a time, and fields that show their own errors. */

import { h } from './dom.js';
import { notice } from './parts.js';

let fields = 0;

/**
 * @param {string} name
 * @param {HTMLElement & {value: string}} control
 * @param {import('./dom.js').Child} beside
 * @param {(text: string) => string} convert throws if the text is wrong
 */
export function field(name, control, beside, convert) {
  control.id = `field-${++fields}`;
  const problem = h('span', { class: 'problem', id: `${control.id}-problem`, role: 'alert', hidden: true });
  control.setAttribute('aria-describedby', problem.id);
  /** @param {string} text */
  const mark = (text) => {
    [problem.textContent, problem.hidden] = [text, !text];
    control.setAttribute('aria-invalid', String(!!text));
  };
  return {
    name,
    mark,
    element: h('div', { class: 'argument', oninput: () => mark('') },
      h('div', { class: 'row' }, h('label', { for: control.id }, name), beside), control, problem),
    /** Returns null if it is wrong. */
    read() {
      mark('');
      try {
        return convert(control.value);
      } catch (why) {
        mark(/** @type {Error} */ (why).message);
        return null;
      }
    },
  };
}

/** A control for text, which may have several lines. @param {string} [placeholder] */
export const textBox = (placeholder) => h('textarea', { rows: 1, spellcheck: false, autocapitalize: 'off', placeholder });

/**
 * @param {string} verb
 * @param {ReturnType<typeof field>[]} inputs
 * @param {(values: string[]) => Promise<string>} send returns what to say
 * @param {...import('./dom.js').Child} beside the button
 */
export function form(verb, inputs, send, ...beside) {
  const result = notice();
  // A fast node has answered before the second half of a double click.
  const button = h('button', { type: 'submit', class: 'primary', onclick: (/** @type {MouseEvent} */ event) => {
    if (event.detail > 1) event.preventDefault();
  } }, verb);
  const element = h('form', { class: 'detail', onsubmit: submit }, ...inputs.map((it) => it.element), h('div', { class: 'row' }, button, ...beside), result.element);

  /** @param {Event} event */
  async function submit(event) {
    event.preventDefault();
    result.clear();
    const values = inputs.map((it) => it.read());
    [button.disabled, button.textContent] = [true, 'Waiting …'];
    try {
      if (values.every((it) => it !== null)) result.say(await send(values));
    } catch (why) {
      result.fail(why);
    }
    [button.disabled, button.textContent] = [false, verb];
    /** @type {HTMLElement | null} */ (element.querySelector('[aria-invalid=true]'))?.focus();
  }
  return element;
}
