// @ts-check
/** The tunnels of the node, and what they carry. */

import { fill, h } from '/console/dom.js';
import { bytes, compact, number } from '/console/format.js';
import { notice, repeated } from '/console/parts.js';
import { table } from '/console/table.js';

/** @typedef {{datagrams: number, bytes: number}} Traffic */
/**
 * @typedef {object} Tunnel
 * @property {string} name
 * @property {string[]} groups
 * @property {string[]} ports
 * @property {string} capture
 * @property {boolean} broadcast
 * @property {{interface: string, role: string, aliases: {alias: string, device: string, node?: string}[]}[]} [lans]
 * @property {Traffic} captured
 * @property {Traffic} received
 * @property {Record<string, number>} drops
 * @property {number} sources
 * @property {string[]} peers
 * @property {number} [p50_us]
 * @property {string[]} [remarks]
 */

/** @param {Traffic} traffic */
const traffic = ({ datagrams, bytes: size }) => `${compact(datagrams)} · ${bytes(size)}`;

/** @type {import('/console/tabs/list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const empty = h('p', { class: 'empty', hidden: true }, 'No tunnel is open here. Open one on the node: ',
    h('code', {}, 'synod tunnel add NAME --group 239.0.0.2 --port 20005'));
  const all = table('Tunnels', (/** @type {Tunnel} */ it) => it.name, {
    Name: (it) => it.name,
    Groups: (it) => `${[...it.groups, ...(it.broadcast ? ['broadcast'] : [])].join(', ')} : ${it.ports.join(', ')}`,
    Capture: (it) => it.lans?.map((lan) => `${lan.interface} (${lan.role})`).join(', ') ?? it.capture,
    Aliases: (it) => (it.lans ?? []).flatMap((lan) => lan.aliases).map(({ alias, device, node }) => `${alias}: ${device} behind ${node ?? '?'}`).join('\n'),
    Sent: (it) => traffic(it.captured),
    Received: (it) => traffic(it.received),
    Dropped: (it) => Object.entries(it.drops).filter(([, count]) => count > 0).map(([why, count]) => `${why}: ${number(count)}`).join(', ') || 'none',
    Sources: (it) => number(it.sources),
    Peers: (it) => number(it.peers.length),
    'Time, p50': (it) => (it.p50_us === undefined ? '' : `${number(it.p50_us)} µs`),
    Remarks: (it) => (it.remarks ?? []).join('\n'),
  });
  fill(panel, error.element, empty, all.element);
  return repeated(1000, async () => {
    try {
      const tunnels = await api.ask('/v1/tunnels');
      empty.hidden = tunnels.length > 0;
      all.show(tunnels);
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
