// @ts-check
/** The private networks of the node, and how it reaches the other members. */

import { fill, h, sync } from '/console/dom.js';
import { bytes, duration, number } from '/console/format.js';
import { notice, repeated } from '/console/parts.js';
import { table } from '/console/table.js';

/**
 * @typedef {object} Peer
 * @property {string} node
 * @property {string} peer
 * @property {string} address
 * @property {number} sent
 * @property {number} received
 * @property {string} [path]
 * @property {string} [relay]
 * @property {boolean} [silent]
 * @property {number} [path_seconds]
 * @property {number} [latency_us]
 */
/** @typedef {{name: string, space: string, address: string, device: string, open: boolean, peers: Peer[], drops?: Record<string, number>, remarks?: string[]}} Network */

/** @param {Peer} peer */
function way(peer) {
  if (peer.silent) return 'does not answer';
  if (peer.relay) return `by ${peer.relay}`;
  return peer.path ?? 'none yet';
}

/** @type {import('/console/tabs/list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const empty = h('p', { class: 'empty', hidden: true }, 'This node is in no private network. Begin one on the node: ',
    h('code', {}, 'synod net add NAME --ip 10.10.10.1/24'));
  const list = h('div', { role: 'list' });
  fill(panel, error.element, empty, list);

  /** @type {Map<string, (network: Network) => void>} */
  const shown = new Map();

  /** @param {Network} network */
  function card({ name }) {
    const about = h('p', { class: 'muted' });
    const peers = table(`Members of ${name}`, (/** @type {Peer} */ it) => it.peer, {
      Node: (it) => it.node || it.peer,
      Address: (it) => it.address,
      Way: way,
      Since: (it) => (it.path_seconds === undefined ? '' : duration(it.path_seconds)),
      'Round trip': (it) => (it.latency_us === undefined ? '' : `${number(it.latency_us / 1000)} ms`),
      Sent: (it) => bytes(it.sent),
      Received: (it) => bytes(it.received),
    });
    shown.set(name, (network) => {
      const state = network.open ? 'open' : 'closed';
      const drops = Object.entries(network.drops ?? {}).map(([reason, count]) => `${number(count)} dropped: ${reason}`);
      const texts = [network.address, network.device, `space ${network.space}`, state, ...drops, ...(network.remarks ?? [])];
      about.textContent = texts.filter(Boolean).join(' · ');
      peers.show(network.peers);
    });
    return h('section', { class: 'detail', role: 'listitem' }, h('h2', {}, name), about, peers.element);
  }

  return repeated(1000, async () => {
    try {
      /** @type {Network[]} */
      const networks = await api.ask('/v1/networks');
      empty.hidden = networks.length > 0;
      sync(list, networks, (it) => it.name, card, (_, network) => shown.get(network.name)?.(network));
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
