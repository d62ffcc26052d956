// @ts-check
/** Parts that several tabs use. */

import { SynodError } from '/client/synod/errors.js';
import { fill, h } from './dom.js';
import { wholeReport } from './report.js';

/** A line for what has gone wrong, or was done. It is read out when it changes. */
export function notice() {
  const element = h('div', { class: 'notice', role: 'status', hidden: true });
  let shown = '';
  /** @param {string} text @param {string} kind @param {string} [report] */
  const show = (text, kind, report = '') => {
    element.hidden = !text;
    element.className = `notice ${kind}`;
    // Setting the same text each second would have it read out each second.
    if (shown !== text + report) fill(element, report ? wholeReport(report, text) : text);
    shown = text + report;
  };
  return {
    element,
    /** @param {string} text */
    say: (text) => show(text, 'good'),
    /** @param {unknown} error */
    fail: (error) => show(words(error), 'bad', error instanceof SynodError ? error.report : ''),
    clear: () => show('', ''),
  };
}

/** @param {unknown} error */
export function words(error) {
  const text = error instanceof Error ? error.message : String(error);
  if (!(error instanceof SynodError)) return text;
  if (error.code === 'away') return '';
  return error.code === 'forbidden' ? `Your token does not allow this: ${text}` : text;
}

/**
 * Does something again and again while it is to be seen, never twice at a time.
 * @param {number} pause in ms
 * @param {() => Promise<void>} act
 */
export function repeated(pause, act) {
  let isShown = false;
  let isBusy = false;
  /** What is under way may be about an earlier choice, so a request during it is not dropped. */
  let isDue = false;
  const now = async () => {
    isDue = isBusy;
    if (!isShown || isBusy || document.hidden) return;
    isBusy = true;
    try {
      await act();
    } finally {
      isBusy = false;
      if (isDue) void now();
    }
  };
  setInterval(() => isBusy || now(), pause);
  return {
    now,
    show: () => {
      isShown = true;
      void now();
    },
    hide: () => {
      isShown = false;
    },
  };
}

/**
 * A button for what cannot be undone: it has to be pressed twice.
 * @param {string} text
 * @param {string} question
 * @param {() => void} act
 */
export function carefulButton(text, question, act) {
  let timer = 0;
  const calm = () => {
    clearTimeout(timer);
    timer = 0;
    button.textContent = text;
    button.classList.remove('danger');
  };
  const button = h('button', { type: 'button', onblur: calm, onclick: (/** @type {MouseEvent} */ event) => {
    // A double click is no confirmation.
    if (timer && event.detail > 1) return;
    if (timer) {
      calm();
      act();
      return;
    }
    button.textContent = question;
    button.classList.add('danger');
    timer = setTimeout(calm, 5000);
  } }, text);
  return button;
}

/**
 * A labelled choice. `offer` keeps what was chosen.
 * @param {string} label
 * @param {(value: string) => void} chosen
 */
export function choice(label, chosen) {
  const select = h('select', { onchange: () => chosen(select.value) });
  const element = h('label', { class: 'field' }, h('span', {}, label), select);
  return {
    element,
    select,
    /** @param {string[]} values @param {string} [wanted] */
    offer(values, wanted = select.value) {
      const old = [...select.options].map((option) => option.value);
      // An open list would close each time.
      if (old.join('\n') !== values.join('\n')) fill(select, ...values.map((text) => h('option', { value: text }, text)));
      if (values.includes(wanted) && select.value !== wanted) select.value = wanted;
    },
  };
}

/**
 * A choice of the node's spaces. Until one is chosen, it is the first that is preferred, or else the default one.
 * @param {import('./link.js').Link} api
 * @param {(space: string) => void} chosen
 * @param {(space: any) => unknown} [isPreferred]
 */
export function spaceChoice(api, chosen, isPreferred = () => false) {
  const { element, select, offer } = choice('Space', chosen);
  /** A space that an address names stays chosen even if the node lacks it, so that no other one passes for it. @param {string[]} names @param {string} name */
  const offerWith = (names, name) => offer(names.includes(name) ? names : [...names, name], name);
  return {
    element,
    value: () => select.value,
    /** @param {string} [name] */
    want(name) {
      if (name) offerWith([...select.options].map((it) => it.value), name);
    },
    /** Offers the spaces, and returns the chosen one. */
    async load() {
      /** @type {{name: string, default: boolean}[]} */
      const all = await api.ask('/v1/spaces');
      offerWith(all.map((it) => it.name), select.value || (all.find(isPreferred) ?? all.find((it) => it.default) ?? all[0]).name);
      return select.value;
    },
  };
}
