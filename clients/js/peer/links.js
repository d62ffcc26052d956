// @ts-check
/** Keeps a peer connected with its nodes, and its places at signallers reserved. libp2p gives both up after a break. */

import { reasonOf, sleep } from './wait.js';

/** @typedef {import('./files.js').Node} Node */
/** @typedef {import('@multiformats/multiaddr').Multiaddr} Multiaddr */
/** @typedef {{ listen(address: Multiaddr): Promise<void> }} Listener */
/** libp2p's transport manager. @typedef {{ listen(addresses: Multiaddr[]): Promise<void>, getListeners(): Listener[] }} Transports */

// Times are in milliseconds.
const SHORTEST_PAUSE = 250;
const LONGEST_PAUSE = 10_000;

export class Links {
  #libp2p;
  #transports;
  #nodes;
  #onproblem;
  #end = new AbortController();
  /** @type {Map<string, Listener>} */
  #listeners = new Map();
  /** The connections on which a place is reserved. @type {Map<string, import('@libp2p/interface').Connection>} */
  #reserved = new Map();
  /** Called when a place has been reserved. */
  onreserved = () => {};

  /**
   * @param {import('libp2p').Libp2p} libp2p
   * @param {Transports} transports
   * @param {Node[]} nodes
   * @param {(error: Error) => void} onproblem
   */
  constructor(libp2p, transports, nodes, onproblem) {
    this.#libp2p = libp2p;
    this.#transports = transports;
    this.#nodes = nodes;
    this.#onproblem = onproblem;
  }

  /** The signallers that hold a place for this peer. */
  get reserved() {
    return [...this.#reserved].filter(([, { status }]) => status === 'open').map(([id]) => id);
  }

  /** Whether a peer is one of its nodes. @param {string} peer */
  has(peer) {
    return this.#nodes.some(({ id }) => id === peer);
  }

  /** The address by which this peer reaches the first of these that is its signaller. @param {unknown[]} ids */
  addressOf(ids) {
    const mine = this.#nodes.filter(({ id, isSignaller }) => isSignaller && ids.includes(id));
    return mine.map(({ id }) => this.#connection(id)).find(Boolean)?.remoteAddr;
  }

  /** Returns when a node is connected, and fails if none can be. */
  async start() {
    try {
      await Promise.any(this.#nodes.map((node) => this.#connect(node)));
    } catch (error) {
      const reasons = /** @type {AggregateError} */ (error).errors.map(reasonOf);
      throw new Error(`no node can be reached: ${reasons.join('; ')}`, { cause: error });
    }
    for (const node of this.#nodes) void this.#keep(node);
  }

  stop() {
    this.#end.abort();
  }

  /** @param {Node} node */
  async #keep(node) {
    const { signal } = this.#end;
    for (let pause = SHORTEST_PAUSE, told = ''; !signal.aborted; ) {
      try {
        const connection = await this.#connect(node);
        if (node.isSignaller) await this.#reserve(node, connection);
        [pause, told] = [SHORTEST_PAUSE, ''];
        // A reservation can end while the connection stays.
        await sleep(LONGEST_PAUSE, signal, connection);
        await sleep(SHORTEST_PAUSE * Math.random(), signal);
      } catch (error) {
        if (!signal.aborted && told !== reasonOf(error)) this.#onproblem(/** @type {Error} */ (error));
        told = reasonOf(error);
        // Many tabs may wait for one node.
        await sleep(pause * (0.5 + Math.random() / 2), signal);
        pause = Math.min(2 * pause, LONGEST_PAUSE);
      }
    }
  }

  /** @param {string} id */
  #connection(id) {
    return this.#libp2p.getConnections().find(({ remotePeer, status }) => status === 'open' && String(remotePeer) === id);
  }

  /** @param {Node} node */
  async #connect({ id, addresses }) {
    try {
      return this.#connection(id) ?? (await this.#libp2p.dial(addresses));
    } catch (cause) {
      throw new Error(`${addresses.join(', ')}: ${reasonOf(cause)}`, { cause });
    }
  }

  /** @param {Node} node @param {import('@libp2p/interface').Connection} connection */
  async #reserve({ id }, connection) {
    const address = connection.remoteAddr.encapsulate('/p2p-circuit');
    // libp2p makes a listener for each attempt and keeps it for good, so one is used again.
    if (!this.#listeners.has(id)) {
      const known = new Set(this.#transports.getListeners());
      const first = this.#transports.listen([address]);
      const made = this.#transports.getListeners().find((listener) => !known.has(listener));
      if (made) this.#listeners.set(id, made);
      // The listener itself says in fewer words what is wrong.
      await first.catch(() => {});
    }
    try {
      await /** @type {Listener} */ (this.#listeners.get(id)).listen(address);
    } catch (cause) {
      this.#reserved.delete(id);
      throw new Error(`${id} does not relay for this peer, which takes \`synod up --relay\`: ${reasonOf(cause)}`, { cause });
    }
    if (this.#reserved.get(id) === connection) return;
    this.#reserved.set(id, connection);
    this.onreserved();
  }
}
