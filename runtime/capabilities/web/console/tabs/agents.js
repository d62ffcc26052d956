// @ts-check
/** The agents of the node, and of one of them the log and the letters. */

import { fill, h, sync } from '../dom.js';
import { bytes, compact, counted } from '../format.js';
import { lines } from '../lines.js';
import { letters } from '../letters.js';
import { notice, repeated, words } from '../parts.js';

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const list = h('div', { class: 'agents', role: 'group', 'aria-label': 'Agents' });
  const empty = h('p', { class: 'empty', hidden: true }, 'No agent runs here. Start one on the node: ', h('code', {}, 'synod run FILE'));
  const title = h('h2', {});
  const about = h('p', { class: 'muted program' });
  const log = lines('Log');
  const box = letters(api);
  const detail = h('div', { class: 'detail', hidden: true }, title, about, log.element, box.element);
  fill(panel, error.element, empty, h('div', { class: 'split' }, list, detail));

  let chosen = '';
  let stop = () => {};

  /** Says why there is no log where the log would be. @param {Error | null} why */
  function refused(why) {
    if (why) log.add({ time: Date.now() * 1000, level: 'error', text: words(why) });
  }

  /** @param {any} agent */
  function choose(agent) {
    if (agent.name === chosen) return;
    chosen = agent.name;
    stop();
    log.clear();
    box.choose(agent.name);
    const path = `/v1/agents/${encodeURIComponent(agent.name)}/logs?tail=200&follow=true`;
    stop = api.follow({ path }, { event: log.add, again: log.clear, end: refused });
    void poll.now();
  }

  const poll = repeated(1000, async () => {
    try {
      const agents = await api.ask('/v1/agents');
      empty.hidden = agents.length > 0;
      detail.hidden = agents.length === 0;
      const current = agents.find((/** @type {any} */ agent) => agent.name === chosen) ?? agents[0];
      if (current) {
        choose(current);
        title.textContent = current.name;
        about.textContent = describe(current);
      }
      sync(list, agents, (agent) => agent.name, (agent) => row(agent, () => choose(agent)), (element, agent) => {
        element.setAttribute('aria-pressed', String(agent.name === chosen));
        update(element, agent);
      });
      error.clear();
      await box.load();
    } catch (why) {
      error.fail(why);
    }
  });
  return poll;
}

/**
 * @param {any} agent
 * @param {() => void} chosen
 */
function row(agent, chosen) {
  return h('button', { type: 'button', class: 'agent', onclick: chosen },
    h('b', {}, agent.name), h('span', { class: 'state' }), h('span', { class: 'muted numbers' }));
}

/** @param {HTMLElement} element @param {any} agent */
function update(element, agent) {
  const [, state, numbers] = element.children;
  state.className = `state ${agent.state}`;
  state.textContent = agent.state;
  const texts = [`lag ${compact(agent.lag ?? 0)}`, `${compact(agent.handled_per_s ?? 0)}/s`];
  if (agent.letters) texts.push(counted(agent.letters, 'letter'));
  numbers.textContent = texts.join(' · ');
}

/** @param {any} agent */
function describe(agent) {
  const texts = [agent.program, agent.engine && `engine ${agent.engine}`, `space ${agent.space}`, `held by ${agent.holder ?? 'nobody'}`,
    `${compact(agent.handled ?? 0)} handled`, `${compact(agent.failed ?? 0)} failed`];
  if (agent.memory) texts.push(bytes(agent.memory));
  if (agent.deaths) texts.push(counted(agent.deaths, 'death'));
  if (agent.catching_up) texts.push(`catching up, ${Math.round((agent.catching_up.done ?? 0) * 100)} %`);
  if (agent.why) texts.push(agent.why);
  return texts.filter(Boolean).join(' · ');
}
