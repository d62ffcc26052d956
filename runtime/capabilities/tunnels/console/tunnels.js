// @ts-check
/** The tunnels of the node, what they carry, and the devices of their LANs. */

import { fill, h } from '/console/dom.js';
import { bytes, compact, duration, number } from '/console/format.js';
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
 * @property {boolean} [open]
 * @property {string} [space]
 * @property {{interface: string, role: string}[]} [lans]
 * @property {{device: string, exclude?: boolean, ports?: string[]}[]} [rules]
 * @property {Traffic} captured
 * @property {Traffic} received
 * @property {Record<string, number>} drops
 * @property {number} sources
 * @property {string[]} peers
 * @property {number} [p50_us]
 * @property {string[]} [remarks]
 */
/**
 * @typedef {object} Device
 * @property {string} tunnel
 * @property {string} lan
 * @property {string} [name]
 * @property {string} [mac]
 * @property {string} [address]
 * @property {string} [alias]
 * @property {string} [node]
 * @property {{node: string, alias: string}[]} [aliases]
 * @property {string} state
 * @property {string[]} [ports]
 * @property {boolean} [announced_only]
 * @property {number} sent_bytes
 * @property {number} received_bytes
 * @property {number} [silent_ms]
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
    Access: (it) => (it.open ? 'open to every node' : it.space ? `members of ${it.space}` : 'closed'),
    Rules: (it) => (it.rules ?? []).map(({ device, exclude, ports }) => `${device}: ${exclude ? 'excluded' : ports?.join(', ') ?? 'all ports'}`).join('\n'),
    Sent: (it) => traffic(it.captured),
    Received: (it) => traffic(it.received),
    Dropped: (it) => Object.entries(it.drops).filter(([, count]) => count > 0).map(([why, count]) => `${why}: ${number(count)}`).join(', ') || 'none',
    Sources: (it) => number(it.sources),
    Peers: (it) => number(it.peers.length),
    'Time, p50': (it) => (it.p50_us === undefined ? '' : `${number(it.p50_us)} µs`),
    Remarks: (it) => (it.remarks ?? []).join('\n'),
  });
  const heading = h('h3', { hidden: true }, 'Devices');
  const devices = table('Devices', (/** @type {Device} */ it) => [it.tunnel, it.lan, it.alias, it.mac, it.address].join(' '), {
    Tunnel: (it) => it.tunnel,
    Site: (it) => (it.alias ? it.node ?? '' : `here (${it.lan})`),
    Name: (it) => it.name ?? '',
    Address: (it) => it.address ?? '',
    MAC: (it) => it.mac ?? '',
    Alias: (it) => it.alias ?? (it.aliases ?? []).map(({ node, alias }) => `${alias} at ${node}`).join('\n'),
    State: (it) => (it.ports ? `${it.state}, only ${it.ports.join(', ')}`
      : it.announced_only && it.state === 'reachable' ? 'reachable, no port announced' : it.state),
    Sent: (it) => bytes(it.sent_bytes),
    Received: (it) => bytes(it.received_bytes),
    'Silent for': (it) => (it.silent_ms === undefined ? '' : duration(Math.floor(it.silent_ms / 1000))),
  });
  devices.show([]);
  fill(panel, error.element, empty, all.element, heading, devices.element);
  return repeated(1000, async () => {
    try {
      const [tunnels, known] = await Promise.all([api.ask('/v1/tunnels'), api.ask('/v1/tunnels/devices')]);
      empty.hidden = tunnels.length > 0;
      all.show(tunnels);
      heading.hidden = known.length === 0;
      devices.show(known);
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
