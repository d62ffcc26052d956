// @ts-check
/** The agents of all members, and of one of them the calls, the log, the letters and the deployments. */

import { remember } from '../address.js';
import { deployments } from '../deployments.js';
import { fill, h, sync } from '../dom.js';
import { exportCalls } from '../export-calls.js';
import { bytes, compact, counted } from '../format.js';
import { lines } from '../lines.js';
import { letters } from '../letters.js';
import { notice, repeated, words } from '../parts.js';
import { STATUS, agentsIn } from '../whole.js';

/** @typedef {import('../whole.js').Agent} Agent */

/** @param {{space?: string, name?: string}} agent */
const keyOf = (agent) => `${agent.space} ${agent.name}`;

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const list = h('div', { class: 'agents', role: 'group', 'aria-label': 'Agents' });
  const empty = h('p', { class: 'empty', hidden: true }, 'No agent runs. Start one on the node: ', h('code', {}, 'synod run FILE'));
  const title = h('h2', {});
  const about = h('p', { class: 'muted program' });
  const log = lines('Log');
  const calls = exportCalls(api);
  const box = letters(api);
  const history = deployments(api);
  const remark = h('p', { class: 'muted' });
  const detail = h('div', { class: 'detail', hidden: true }, title, about, remark, calls.element, log.element, box.element, history.element);
  fill(panel, error.element, empty, h('div', { class: 'split' }, list, detail));

  /** @type {Agent[]} */
  let agents = [];
  let chosen = '';
  let followed = '';
  let stop = () => {};

  /** Says why there is no log where the log would be. @param {Error | null} why */
  function refused(why) {
    if (why) log.add({ time: Date.now() * 1000, level: 'error', text: words(why) });
  }

  /** @param {Agent} agent */
  function open(agent) {
    chosen = keyOf(agent);
    title.textContent = agent.name;
    about.textContent = describe(agent);
    history.choose(agent);
    calls.choose(agent);
    // Requests name neither a node nor a space, so a namesake could answer in its place.
    const isReached = !!agent.here || (!!agent.node && !agents.some((it) => it !== agent && it.route === agent.route));
    log.element.hidden = box.element.hidden = !isReached;
    remark.hidden = isReached;
    remark.textContent = agent.node ? `Its log and letters are in the console of ${agent.node}.` : 'No member within reach runs it.';

    const source = `${chosen} ${isReached} ${agent.node}`;
    if (source === followed) return;
    followed = source;
    stop();
    log.clear();
    box.choose(isReached ? agent.route : '');
    const path = `/v1/agents/${encodeURIComponent(agent.route)}/logs?tail=200&follow=true&holder=true`;
    if (isReached) stop = api.follow({ path }, { event: log.add, again: log.clear, end: refused });
  }

  function draw() {
    empty.hidden = agents.length > 0;
    detail.hidden = agents.length === 0;
    const current = agents.find((agent) => keyOf(agent) === chosen) ?? agents[0];
    if (current) open(current);
    sync(list, agents, keyOf, (agent) => row(agent, () => {
      chosen = keyOf(agent);
      remember('agents', { space: agent.space, agent: agent.name });
      draw();
      void poll.now();
    }), (element, agent) => {
      element.setAttribute('aria-pressed', String(agent === current));
      update(element, agent);
    });
  }

  const poll = repeated(1000, async () => {
    try {
      agents = agentsIn(await api.ask(STATUS));
      draw();
      if (agents.length > 0) await Promise.all([calls.load(), box.load(), history.load()]);
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
  return {
    show({ space, agent }) {
      if (agent) chosen = keyOf({ space, name: agent });
      poll.show();
    },
    hide: poll.hide,
  };
}

/**
 * @param {Agent} agent
 * @param {() => void} chosen
 */
function row(agent, chosen) {
  return h('button', { type: 'button', class: 'agent', onclick: chosen },
    h('b', {}, agent.name), h('span', { class: 'state' }), h('span', { class: 'muted numbers' }));
}

/** @param {HTMLElement} element @param {Agent} agent */
function update(element, agent) {
  const [, state, numbers] = element.children;
  state.className = `state ${agent.state}`;
  state.textContent = agent.state;
  const texts = [`lag ${compact(agent.lag ?? 0)}`, `${compact(agent.handled_per_s ?? 0)}/s`];
  if (agent.node) texts.unshift(`on ${agent.node}`);
  if (agent.calls) texts.push(counted(agent.calls, 'call'), counted(agent.call_errors ?? 0, 'error'));
  if (agent.letters) texts.push(counted(agent.letters, 'letter'));
  numbers.textContent = texts.join(' · ');
}

/** @param {Agent} agent */
function describe({ space, node, standby, version, why, here, calls, call_errors: errors = 0 }) {
  const texts = [`space ${space}`, `held by ${node ?? 'nobody'}`, standby.length > 0 && `stands by on ${standby.join(', ')}`,
    version ? `version ${version}` : here?.program, why, calls && `${counted(calls, 'call')}, ${compact(errors)} with an error`];
  if (here) {
    texts.push(`on this node: ${here.state}`, here.engine && `engine ${here.engine}`,
      `${counted(here.handled ?? 0, 'handler')} run, ${compact(here.failed ?? 0)} failed`,
      here.memory && bytes(here.memory), here.deaths && counted(here.deaths, 'death'),
      here.catching_up && `catching up, ${Math.round((here.catching_up.done ?? 0) * 100)} %`, here.why !== why && here.why);
  }
  return texts.filter(Boolean).join(' · ');
}
