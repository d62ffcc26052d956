// @ts-check
/** Chooses an event or a typed export of an agent, and shows its form. */

import { acting } from '../acting.js';
import { fill, h } from '../dom.js';
import { eventForm } from '../event-form.js';
import { exportForm } from '../export-form.js';
import { choice, notice, repeated } from '../parts.js';
import { STATUS, agentsIn, callable } from '../whole.js';

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const [agent, event, exported] = ['Agent', 'Event', 'Export'].map((label) => choice(label, draw));
  const typed = h('input', { type: 'text', spellcheck: false, autocapitalize: 'off', placeholder: 'deposit/2', oninput: draw });
  const other = h('label', { class: 'field' }, h('span', {}, 'Name/arity'), typed);
  const user = acting();
  const [sending, calling] = [h('div'), h('div')];
  const empty = h('p', { class: 'empty', hidden: true }, 'No agent runs. Start one: ', h('code', {}, 'synod deploy FILE'));
  const all = h('div', { class: 'detail', hidden: true }, agent.element, h('div', { class: 'halves' },
    h('section', { class: 'card detail' }, h('h3', {}, 'Send an event'), event.element, other, sending),
    h('section', { class: 'card detail' }, h('h3', {}, 'Call an export'), exported.element, user.element, calling)));
  fill(panel, error.element, empty, all);

  let agents = callable([]);
  /** Forms are kept, with what was typed and with outcomes that come late. @type {Map<string, HTMLElement>} */
  const forms = new Map();

  /** @param {HTMLElement} place @param {unknown[]} what @param {() => HTMLElement} make */
  function put(place, what, make) {
    const key = JSON.stringify(what);
    const form = forms.get(key) ?? make();
    forms.set(key, form);
    if (place.firstChild !== form) fill(place, form);
  }

  /** @param {HTMLElement} place @param {string} text */
  const hint = (place, text) => put(place, [text], () => h('p', { class: 'muted' }, text));

  function draw() {
    const chosen = agents.get(agent.select.value);
    [all.hidden, empty.hidden] = [!chosen, !!chosen];
    if (!chosen) return;
    const { space, route, events, exports = [] } = chosen;
    event.offer(events ?? []);
    [event.element.hidden, other.hidden] = [!events?.length, !!events];
    const functor = events ? event.select.value : typed.value.trim();
    if (/.\/\d{1,3}$/.test(functor)) put(sending, [space, route, functor], () => eventForm(api, chosen, functor));
    else hint(sending, events ? 'It handles no events.' : 'It may handle any event. Name one.');

    const routes = exports.filter((it) => it.fields);
    exported.offer(routes.map((it) => it.predicate));
    const called = routes.find((it) => it.predicate === exported.select.value);
    exported.element.hidden = !called;
    const isForUsers = !!called?.to?.includes('users');
    user.element.hidden = !isForUsers;
    if (called) put(calling, [space, route, called], () => exportForm(api, chosen, called, isForUsers ? user.read : undefined));
    else hint(calling, 'It has no typed export, such as :- exported(add(+title:string, -id:integer), [writes]).');
  }

  return repeated(2000, async () => {
    try {
      const before = agents.get(agent.select.value);
      agents = callable(agentsIn(await api.ask(STATUS)));
      // During a takeover, the form under somebody's hands must not turn into that of another agent.
      if (before && agents.get(before.route)?.state !== 'running') agents.set(before.route, before);
      agent.offer([...agents.keys()]);
      draw();
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
