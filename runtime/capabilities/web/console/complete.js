// @ts-check
/** Completes the names of predicates in a text. */

import { fill, h } from './dom.js';

const MOST = 8;

/** @typedef {{name: string, arity: number, replicated: boolean}} Predicate */

/** @param {HTMLTextAreaElement} field */
export function completion(field) {
  const list = h('ul', { class: 'completion', role: 'listbox', id: 'completion', hidden: true, 'aria-label': 'Predicates' });
  field.setAttribute('aria-controls', list.id);
  field.setAttribute('aria-autocomplete', 'list');
  /** @type {Predicate[]} */
  let known = [];
  /** @type {Predicate[]} */
  let found = [];
  let at = -1;

  const begun = () => /(?:^|[^\w'"])([a-z]\w*)$/.exec(field.value.slice(0, field.selectionStart))?.[1] ?? '';

  function close() {
    list.hidden = true;
    at = -1;
    field.removeAttribute('aria-activedescendant');
  }

  function offer() {
    const start = begun();
    found = start ? known.filter(({ name }) => name.startsWith(start) && name !== start) : [];
    // The program's own facts are asked for most.
    found = found.sort((a, b) => Number(b.replicated) - Number(a.replicated)).slice(0, MOST);
    at = -1;
    list.hidden = found.length === 0;
    draw();
  }

  function draw() {
    fill(list, ...found.map((predicate, i) => h('li', {
      role: 'option', id: `completion-${i}`, 'aria-selected': String(i === at),
      // The field would lose the focus before a click.
      onmousedown: (/** @type {Event} */ event) => {
        event.preventDefault();
        take(predicate);
      },
    }, predicate.name, h('span', { class: 'muted' }, `/${predicate.arity}`, predicate.replicated && ' facts'))));
    if (at >= 0) field.setAttribute('aria-activedescendant', `completion-${at}`);
  }

  /** @param {Predicate} predicate */
  function take({ name, arity }) {
    const end = field.selectionStart;
    field.setRangeText(name + (arity > 0 ? '(' : ''), end - begun().length, end, 'end');
    close();
  }

  field.addEventListener('input', offer);
  field.addEventListener('blur', close);

  return {
    element: list,
    close,
    /** @param {Predicate[]} predicates */
    know: (predicates) => (known = predicates),
    /**
     * Returns whether a key was for the list.
     * @param {KeyboardEvent} event
     */
    press(event) {
      if (list.hidden) return false;
      if (event.key === 'ArrowDown' || (event.key === 'ArrowUp' && at >= 0)) {
        at = (at + (event.key === 'ArrowDown' ? 1 : -1) + found.length) % found.length;
        draw();
      } else if (event.key === 'Escape') {
        close();
      } else if ((event.key === 'Tab' && !event.shiftKey) || (event.key === 'Enter' && at >= 0)) {
        take(found[Math.max(0, at)]);
      } else {
        return false;
      }
      return true;
    },
  };
}
