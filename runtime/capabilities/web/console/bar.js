// @ts-check
/** The bar with the tabs, in groups. Arrow keys go from one to the next. Those of unused capabilities are behind a button. */

import { lastAddress, present, remember } from './address.js';
import { h } from './dom.js';
import { repeated } from './parts.js';
import { TABS } from './tabs/list.js';

/** @typedef {import('./tabs/list.js').Tab} Tab */

/** How long until a view that is missing is asked for again, in milliseconds. */
const RETRY = 1000;
/** How often it is asked whether capabilities have come into use, in milliseconds. */
const PROBE = 10_000;

/**
 * @param {import('./link.js').Link} api
 * @returns {{bar: HTMLElement, panels: HTMLElement}}
 */
export function tabs(api) {
  /** @type {Map<string, Promise<Tab>>} */
  const made = new Map();
  let current = '';
  let turns = 0;

  const buttons = TABS.map(({ id, title, group }) =>
    h('button', { type: 'button', role: 'tab', id: `tab-${id}`, 'aria-controls': `panel-${id}`, 'aria-describedby': `group-${group}`, onclick() {
      if (id === current) return;
      history.pushState(null, '', lastAddress(id));
      void open();
    } }, title));
  const groups = [...new Set(TABS.map((it) => it.group))].map((name) => h('div', { class: 'group', role: 'presentation' },
    h('span', { id: `group-${name}`, 'aria-hidden': 'true' }, name), ...buttons.filter((_, i) => TABS[i].group === name)));
  const panels = TABS.map(({ id }) =>
    h('section', { role: 'tabpanel', id: `panel-${id}`, 'aria-labelledby': `tab-${id}`, hidden: true }));

  /** The tabs that are in use, or were opened. */
  const shown = new Set(TABS.filter((it) => !it.isUsed).map((it) => it.id));
  let isUnfolded = false;
  const more = h('button', { type: 'button', class: 'quiet', onclick: () => {
    isUnfolded = !isUnfolded;
    fold();
  } });

  function fold() {
    TABS.forEach(({ id }, i) => (buttons[i].hidden = !isUnfolded && !shown.has(id)));
    for (const group of groups) group.hidden = !group.querySelector('button:not([hidden])');
    [more.textContent, more.hidden] = [isUnfolded ? 'Fewer' : 'All tabs', shown.size === TABS.length];
  }

  // A token that may not ask has no use for the tab either.
  repeated(PROBE, async () => {
    await Promise.allSettled(TABS.map(async ({ id, isUsed }) => shown.has(id) || (await isUsed?.(api) && shown.add(id))));
    fold();
  }).show();

  /** Shows what the address names. */
  async function open() {
    if (!TABS.some((it) => it.id === present().tab)) history.replaceState(null, '', lastAddress(TABS[0].id));
    const { tab: id, params } = present();
    remember(id, params);
    const turn = ++turns;
    const last = id === current ? undefined : made.get(current);
    current = id;
    shown.add(id);
    fold();
    TABS.forEach((tab, i) => {
      const isOpen = tab.id === id;
      buttons[i].setAttribute('aria-selected', String(isOpen));
      buttons[i].tabIndex = isOpen ? 0 : -1;
      panels[i].hidden = !isOpen;
    });
    (await last)?.hide?.();
    const i = TABS.findIndex((tab) => tab.id === id);
    const tab = made.get(id) ?? TABS[i].load().then(({ create }) => create(panels[i], api), () => missed(panels[i]));
    made.set(id, tab);
    const { show } = await tab;
    if (turn === turns) show?.(params);
  }

  /**
   * A browser does not ask again for a script that it could not have.
   * @param {HTMLElement} panel
   * @returns {Tab}
   */
  function missed(panel) {
    panel.textContent = 'This view comes when the node answers again.';
    api.ask('/v1/ready').then(() => location.reload(), () => setTimeout(missed, RETRY, panel));
    return {};
  }

  /** @param {KeyboardEvent} event */
  function move(event) {
    const visible = buttons.filter((it) => !it.hidden);
    const at = visible.indexOf(/** @type {HTMLButtonElement} */ (document.activeElement));
    const to = { ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: visible.length - 1 }[event.key];
    if (at < 0 || to === undefined) return;
    event.preventDefault();
    const button = visible[(to + visible.length) % visible.length];
    button.focus();
    button.click();
  }

  const bar = h('div', { class: 'tabs' }, h('div', { role: 'tablist', 'aria-label': 'Views', onkeydown: move }, ...groups), more);
  window.addEventListener('hashchange', () => bar.isConnected && void open());
  void open();
  return { bar, panels: h('main', {}, ...panels) };
}
