// @ts-check
/**
 * Peers that find each other under a topic. Each publishes `here(Visit, Signallers, Way)` there; one of each two connects
 * through a signaller, and then by WebRTC.
 */

import { atom, compound } from '../gossip.js';
import { Direct } from './direct.js';
import { reasonOf } from './wait.js';

/** @typedef {import('@libp2p/interface').Connection} Connection */
/** @typedef {import('../gossip.js').Term} Term */
/** `name` is a label that it has chosen. @typedef {{ peer: string, name: string, way: 'relay' | 'webrtc' }} Other */
/**
 * @typedef {object} RoomOptions
 * @property {(others: Other[]) => void} [onchange] Called with all that are connected, when that has changed.
 * @property {(message: import('./direct.js').Said) => void} [onmessage] Called with what another one has sent to this peer.
 * @property {boolean} [exact] As for `subscribe`.
 */
/**
 * @typedef {{ name: string, links: import('./links.js').Links, topics: import('./topics.js').Topics, hasWebRTC: boolean,
 *   onproblem: (error: Error) => void }} Parts
 */
/**
 * @typedef {{ name: string, visit: string, signallers: Term[], hasWebRTC: boolean, heard: number, isDialing: boolean,
 *   failures: number, due: number }} Known
 */

/** Each is connected with each. */
const MAX_OTHERS = 32;
// Times are in milliseconds.
const TICK = 1000;
const ANNOUNCE = 5000;
/** Browsers run the timers of hidden tabs once a minute. */
const FORGET = 90_000;
const LONGEST_PAUSE = 60_000;
/** Messages that are on their way through the signaller get so long. */
const LINGER = 5000;

export class Room {
  #libp2p;
  #parts;
  #topic;
  #onchange;
  #direct;
  /** Tells a page that was reloaded from the one before it, which had the same identity. */
  #visit = Math.random().toString(36).slice(2).padEnd(8, '0');
  /** @type {Map<string, Known>} */
  #known = new Map();
  /** Whether a direct connection has been found to work. @type {WeakMap<Connection, boolean>} */
  #works = new WeakMap();
  #shown = '[]';
  #due = 0;
  #isAnnouncing = false;
  /** @type {(() => void)[]} */
  #ends = [];

  /** @param {import('libp2p').Libp2p} libp2p @param {Parts} parts @param {string} topic @param {RoomOptions} options */
  constructor(libp2p, parts, topic, { onchange = () => {}, onmessage = () => {}, exact }) {
    this.#libp2p = libp2p;
    this.#parts = parts;
    this.#topic = topic;
    this.#onchange = onchange;
    this.#direct = new Direct(libp2p, { name: parts.name, onmessage, onproblem: parts.onproblem, exact });
  }

  get isOpen() {
    return this.#ends.length > 0;
  }

  /** Those that are connected. @returns {Other[]} */
  get others() {
    return [...this.#known].flatMap(([peer, { name }]) => {
      const best = this.#best(peer);
      return best ? [{ peer, name, way: best.limits ? 'relay' : 'webrtc' }] : [];
    });
  }

  /** Sends a term to one of the others, at most once. @param {string} peer @param {Term} term */
  async send(peer, term) {
    const best = this.#best(peer);
    if (!best) throw new Error(`${peer} is not connected`);
    await this.#direct.send(best, term);
  }

  async enter() {
    const tick = () => this.#tick();
    this.#ends.push(this.#parts.topics.subscribe(this.#topic, (message) => this.#hear(message)));
    await this.#direct.start();
    if (!this.isOpen) return this;
    const timer = setInterval(tick, TICK);
    this.#ends.push(() => clearInterval(timer));
    const greet = (/** @type {CustomEvent<Connection>} */ { detail }) => (this.#greet(detail), tick());
    for (const [event, take] of /** @type {const} */ ([['connection:open', greet], ['connection:close', tick]])) {
      this.#libp2p.addEventListener(event, take);
      this.#ends.push(() => this.#libp2p.removeEventListener(event, take));
    }
    this.#parts.links.onreserved = () => ((this.#due = 0), tick());
    tick();
    return this;
  }

  /** The others see it by the end of their connections. */
  async leave() {
    if (!this.isOpen) return;
    for (const end of this.#ends.splice(0)) end();
    const connections = [...this.#known.keys()].flatMap((peer) => this.#connections(peer));
    this.#known.clear();
    await Promise.allSettled([this.#direct.stop(), ...connections.map((connection) => connection.close())]);
  }

  /** The direct one first: only those through a signaller have limits. @param {string} peer */
  #connections(peer) {
    const all = this.#libp2p.getConnections().filter(({ remotePeer, status }) => status === 'open' && String(remotePeer) === peer);
    return all.sort((a, b) => Number(Boolean(a.limits)) - Number(Boolean(b.limits)));
  }

  /** One end may have a WebRTC connection that the other has given up, so it counts when it has been tried. @param {string} peer */
  #best(peer) {
    return this.#connections(peer).find((connection) => connection.limits || this.#works.get(connection));
  }

  /** @param {Connection} connection */
  #try(connection) {
    this.#works.set(connection, false);
    const take = () => (this.#works.set(connection, true), this.#tick());
    this.#direct.open(connection).then(take, (error) => connection.abort(error));
  }

  /**
   * Who is there is told by the signature alone, and no address is taken from others: nobody can speak for another
   * peer, or have this one dial a host of their choice.
   *
   * @param {import('./topics.js').Heard} message
   */
  #hear({ peer, from: name, term }) {
    const { functor, args: [visit, signallers, way] = [] } = /** @type {{ functor?: string, args?: Term[] }} */ (term);
    // What a node has signed is from one of its agents.
    if (functor !== 'here' || typeof visit !== 'string' || !Array.isArray(signallers) || this.#parts.links.has(peer)) return;
    const before = this.#known.get(peer);
    if (!before && this.#known.size >= MAX_OTHERS && !this.#makeRoom()) return;
    const isNew = before?.visit !== visit;
    // Not those that it has dialed: they may be of this visit already.
    if (before && isNew) this.#drop(peer, ({ direction }) => direction === 'outbound');
    const known = before && !isNew ? before : { isDialing: false, failures: 0, due: 0 };
    this.#known.set(peer, Object.assign(known, { name, visit, signallers, hasWebRTC: way === 'webrtc', heard: Date.now() }));
    // It shall not have to wait for this one's next turn.
    if (isNew) this.#due = 0;
    this.#tick();
  }

  /** A peer dials only if it has no connection that is as good, so those from before are dead. @param {Connection} opened */
  #greet(opened) {
    if (opened.direction !== 'inbound') return;
    const isReplaced = (/** @type {Connection} */ old) => Boolean(opened.limits) || !old.limits;
    this.#drop(String(opened.remotePeer), (old) => old !== opened && old.direction === 'inbound' && isReplaced(old));
  }

  /** WebRTC takes many seconds to notice that the other end has gone. @param {string} peer @param {(it: Connection) => boolean} isDead */
  #drop(peer, isDead) {
    for (const old of this.#connections(peer).filter(isDead)) old.abort(new Error('the peer has started again'));
  }

  /** Forgets one that has announced itself, but is not connected. */
  #makeRoom() {
    const absent = [...this.#known].find(([peer, { isDialing }]) => !isDialing && this.#connections(peer).length === 0);
    return absent !== undefined && this.#known.delete(absent[0]);
  }

  #tick() {
    if (!this.isOpen) return;
    const now = Date.now();
    if (now >= this.#due && !this.#isAnnouncing) void this.#announce();
    for (const [peer, known] of this.#known) {
      const connections = this.#connections(peer);
      for (const connection of connections) if (!connection.limits && !this.#works.has(connection)) this.#try(connection);
      if (connections.length === 0 && now - known.heard > FORGET) this.#known.delete(peer);
      else if (!known.isDialing && now >= known.due) void this.#dial(peer, known, connections);
    }
    const { others } = this;
    if (this.#shown === JSON.stringify(others)) return;
    this.#shown = JSON.stringify(others);
    this.#onchange(others);
  }

  async #announce() {
    const { topics, links, hasWebRTC } = this.#parts;
    this.#due = Date.now() + ANNOUNCE;
    this.#isAnnouncing = true;
    const here = compound('here', this.#visit, links.reserved, atom(hasWebRTC ? 'webrtc' : 'relay'));
    // Without a node nobody new can be met, and the lost node has been told of.
    await topics.publish(this.#topic, here).catch(() => {});
    this.#isAnnouncing = false;
  }

  /** Takes the next step towards a direct connection. @param {string} peer @param {Known} known @param {Connection[]} connections */
  async #dial(peer, known, [best, ...worse]) {
    const { links, hasWebRTC, onproblem } = this.#parts;
    if (best && !best.limits) {
      if (!this.#works.get(best)) return;
      const spare = worse.filter(({ limits, timeline }) => limits && Date.now() - Math.max(timeline.open, best.timeline.open) > LINGER);
      // The signaller has only so many circuits.
      return void Promise.allSettled(spare.map((connection) => connection.close()));
    }
    const signaller = links.addressOf(known.signallers);
    const isReachable = links.reserved.some((id) => known.signallers.includes(id));
    const isMyTurn = String(this.#libp2p.peerId) < peer || !isReachable;
    if (!signaller || !isMyTurn || (best && !(hasWebRTC && known.hasWebRTC))) return;
    known.isDialing = true;
    try {
      await this.#libp2p.dial(signaller.encapsulate(`/p2p-circuit${best ? '/webrtc' : ''}/p2p/${peer}`));
      Object.assign(known, { failures: 0, due: best ? Date.now() + TICK : 0 });
    } catch (cause) {
      known.due = Date.now() + Math.min(TICK * 2 ** known.failures++, LONGEST_PAUSE);
      // One that is not reached at all has most likely left.
      if (best && known.failures === 1 && this.isOpen) {
        onproblem(new Error(`${peer} is reached only through the signaller: ${reasonOf(cause)}`, { cause }));
      }
    }
    known.isDialing = false;
    this.#tick();
  }
}
