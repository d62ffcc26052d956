// @ts-check
/** A dialog in front of the page. It is removed when it closes. */

import { h } from './dom.js';

/** @param {string} title */
export function dialog(title) {
  const body = h('div', { class: 'detail' });
  const close = () => element.close();
  const element = h('dialog', { class: 'card', 'aria-label': title, onclose: () => element.remove() }, h('h2', {}, title), body);
  return {
    body,
    close,
    cancel: h('button', { type: 'button', onclick: close }, 'Cancel'),
    open() {
      document.body.append(element);
      element.showModal();
    },
  };
}
