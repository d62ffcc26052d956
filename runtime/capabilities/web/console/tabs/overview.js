// @ts-check
/** The spaces with their members and agents, charts, and the warnings of all of them. */

import { chart } from '../chart.js';
import { cluster } from '../cluster.js';
import { fill, h, sync } from '../dom.js';
import { bytes, compact, counted, duration, number } from '../format.js';
import { notice, repeated } from '../parts.js';
import { roster } from '../roster.js';
import { STATUS, agentsIn } from '../whole.js';

/** How many spaces are drawn. */
const MOST_SPACES = 12;

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const node = h('p', { class: 'muted' });
  const warnings = h('ul', { class: 'warnings', hidden: true, 'aria-label': 'Warnings' });
  const spaces = h('div', { class: 'grid' });
  const others = h('p', { class: 'muted', hidden: true });
  const events = chart('Events a second', compact);
  const lag = chart('Lag of agents', compact);
  const memory = chart('Memory', bytes);
  const charts = h('div', { class: 'grid', hidden: true }, events.element, lag.element, memory.element);
  const all = roster();
  fill(panel, error.element, warnings, spaces, others, all.element, charts, node);

  /** @param {any} status */
  function draw(status) {
    charts.hidden = false;
    warnings.hidden = status.warnings.length === 0;
    const texts = status.warnings.map((/** @type {any} */ it) => (typeof it === 'string' ? it : it.text ?? JSON.stringify(it)));
    if (texts.join('\n') !== [...warnings.children].map((it) => it.textContent).join('\n')) {
      fill(warnings, ...texts.map((/** @type {string} */ text) => h('li', {}, text)));
    }
    /** @param {any[]} items @param {(item: any) => number} value */
    const byName = (items, value) => Object.fromEntries(items.map((item) => [item.name, value(item)]));
    events.add(byName(status.spaces, (space) => space.commands_per_s ?? 0));
    const agents = agentsIn(status);
    all.show(status.whole ?? [], agents);
    lag.element.hidden = agents.length === 0;
    lag.add(byName(agents, (agent) => agent.lag));
    memory.add({ node: status.memory, ...byName(status.agents.filter((/** @type {any} */ it) => it.memory), (agent) => agent.memory) });
  }

  const poll = repeated(1000, async () => {
    try {
      const status = await api.ask(STATUS);
      draw(status);
      const shown = status.spaces.slice(0, MOST_SPACES);
      const members = await Promise.all(shown.map((/** @type {any} */ space) => membersOf(api, space, status.node)));
      fill(node, `Node ${status.node}, version ${status.version}, up for ${duration(status.uptime_s)}, ${verdict(status, members.flat())}`);
      const rest = status.spaces.length - shown.length;
      const cards = shown.map((/** @type {any} */ space, /** @type {number} */ i) => ({ space, members: members[i] }));
      // What has not changed stays, with the text that somebody has selected in it.
      sync(spaces, cards, (it) => JSON.stringify([it.space.name, facts(it.space), it.members]), (it) => card(it.space, it.members));
      others.hidden = rest <= 0;
      others.textContent = `and ${counted(rest, 'more space')}`;
      error.clear();
    } catch (why) {
      fill(node, 'The present state is not known.');
      error.fail(why);
    }
  });
  return poll;
}

/**
 * @param {{warnings: string[], whole?: {members: import('../roster.js').Member[]}[]}} status
 * @param {import('../cluster.js').Member[]} members
 */
function verdict({ warnings, whole }, members) {
  if (warnings.length > 0) return counted(warnings.length, 'warning');
  // The leader misses a member some seconds before the status warns of it.
  const away = members.filter((it) => !it.isConnected && it.part !== 'observer');
  if (away.length > 0) return `no connection to ${counted(away.length, 'member')}`;
  const haveAllTold = whole?.every((space) => space.members.every((it) => it.version));
  return haveAllTold ? 'no warnings' : 'not all members have reported';
}

/**
 * @param {import('../link.js').Link} api
 * @param {any} space
 * @param {string} here
 * @returns {Promise<import('../cluster.js').Member[]>}
 */
async function membersOf(api, space, here) {
  const alone = [{ name: here, part: 'voter', isLeader: space.role === 'leader', isHere: true, isConnected: true }];
  if (space.name === 'local') return alone;
  try {
    const { members, observers = [] } = await api.ask(`/v1/spaces/members?space=${encodeURIComponent(space.name)}`);
    return [...members, ...observers.map((/** @type {any} */ it) => ({ ...it, part: 'observer', is_connected: it.is_connected || it.index > 0 }))]
      .map((it) => ({
        name: it.node || String(it.id ?? it.peer), part: it.part, lag: it.lag,
        isLeader: !!it.is_leader, isHere: !!it.is_here, isConnected: !!(it.is_connected || it.is_here),
      }));
  } catch {
    // A space that is closed or being joined has no members to tell.
    return alone;
  }
}

/**
 * @param {any} space
 * @param {import('../cluster.js').Member[]} members
 */
function card(space, members) {
  return h('section', { class: 'card space' },
    h('div', { class: 'head' }, h('h3', {}, space.name), h('span', { class: 'muted' }, counted(members.length, 'node'))),
    cluster(members),
    h('dl', {}, ...facts(space).map(([name, value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value)))));
}

/**
 * @param {any} space
 * @returns {[string, string][]}
 */
function facts(space) {
  return [
    ['role', space.role], ['term', number(space.term ?? 0)], ['index', number(space.index ?? 0)],
    ['facts', number(space.facts ?? 0)], ['log', bytes(space.log_bytes ?? 0)], ['free', bytes(space.free_bytes ?? 0)],
  ];
}
