// @ts-check
/**
 * A peer of Synod nodes, made of stock js-libp2p: it gossips with agents, and meets other tabs.
 *
 * @module synod-peer
 */

import { circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import { gossipsub } from '@libp2p/gossipsub';
import { identify } from '@libp2p/identify';
import { noise } from '@libp2p/noise';
import { ping } from '@libp2p/ping';
import { webSockets } from '@libp2p/websockets';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import { encodeMessage } from './gossip.js';
import { keyOf, nodesOf } from './peer/files.js';
import { Links } from './peer/links.js';
import { Room } from './peer/room.js';
import { Topics } from './peer/topics.js';

export { atom, compound } from './gossip.js';
export { fetchPeerFiles } from './peer/files.js';

/** @typedef {import('./gossip.js').Term} Term */
/** @typedef {import('./peer/topics.js').Heard} Heard */
/** @typedef {import('./peer/topics.js').Notice} Notice */
/** @typedef {import('./peer/room.js').Other} Other */
/**
 * @typedef {object} PeerOptions
 * @property {unknown} peers What `.peers.json` has, as text or parsed.
 * @property {unknown} [identity] What `.identity.json` has. Without it the peer is a new one.
 * @property {string} [name] What its messages have as their `From`.
 * @property {(notice: Notice) => void} [onnotice] Told what a node says about this peer's gossip.
 * @property {(error: Error) => void} [onproblem] Told of what has not worked, and is tried again or left out.
 * @property {RTCConfiguration | false} [webRTC] For direct connections. No STUN or TURN server is asked unless it names one.
 * @property {import('libp2p').Libp2pOptions['transports']} [transports] More than WebSockets, such as `[tcp()]`.
 * @property {import('libp2p').Libp2pOptions['connectionProtector']} [protector] `preSharedKey({psk})`, in a private network.
 */

/**
 * Starts a peer, and returns it when it is connected with a node. From then on it connects again by itself.
 *
 * @param {PeerOptions} options
 * @returns {Promise<Peer>}
 */
export async function startPeer({ peers, identity, name = 'peer.js', webRTC = {}, transports = [], protector, ...rest }) {
  const { onnotice = ({ text }) => console.warn(text), onproblem = ({ message }) => console.warn(message) } = rest;
  const nodes = nodesOf(peers);
  // A name that is too long shall not fail only with the first message.
  encodeMessage({ from: name, node: '', term: 0 });
  const direct = webRTC && 'RTCPeerConnection' in globalThis ? [await webRTCBy(webRTC)] : [];
  const libp2p = await createLibp2p({
    privateKey: identity === undefined ? undefined : keyOf(identity),
    addresses: { listen: direct.map(() => '/webrtc') },
    transports: [webSockets(), circuitRelayTransport(), ...direct, ...transports],
    connectionProtector: protector,
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    // In browsers libp2p refuses private addresses and `ws`. This peer dials only the nodes of its file, and through them.
    connectionGater: { denyDialMultiaddr: () => false, denyInboundConnection: letDialerFinish },
    // All tabs of a room may come at once, and from the address of one signaller.
    connectionManager: { inboundConnectionThreshold: 64, maxIncomingPendingConnections: 64 },
    services: {
      identify: identify(),
      ping: ping(),
      pubsub: gossipsub(),
      listeners: (/** @type {any} */ { transportManager }) => ({ of: () => transportManager }),
    },
  });
  const links = new Links(libp2p, libp2p.services.listeners.of(), nodes, onproblem);
  const topics = new Topics(libp2p.services.pubsub, { id: String(libp2p.peerId), name, nodes, onnotice, onproblem });
  const peer = new Peer(libp2p, { name, links, topics, onproblem, hasWebRTC: direct.length > 0 });
  await links.start().catch(async (error) => {
    await peer.stop();
    throw error;
  });
  return peer;
}

/** Loaded only where it is used: in Node the package needs a native library. @param {RTCConfiguration} configuration */
async function webRTCBy(configuration) {
  const { webRTC } = await import('@libp2p/webrtc');
  // Without a list libp2p asks public STUN servers.
  return webRTC({ rtcConfiguration: { ...configuration, iceServers: configuration.iceServers ?? [] } });
}

/**
 * Refuses nobody, but takes a WebRTC connection a moment later. If this end is ready first, it closes the channel that
 * the dialer still waits to see open, and the dialer gives up after many seconds.
 *
 * @param {import('@libp2p/interface').MultiaddrConnection} connection
 */
async function letDialerFinish({ remoteAddr }) {
  if (String(remoteAddr).startsWith('/webrtc')) await new Promise((resolve) => setTimeout(resolve, 250));
  return false;
}

/** A running peer. */
export class Peer {
  #parts;
  /** @type {Room | undefined} */
  #room;

  /**
   * @param {import('libp2p').Libp2p<{ pubsub: import('@libp2p/gossipsub').GossipSub }>} libp2p
   * @param {import('./peer/room.js').Parts} parts
   */
  constructor(libp2p, parts) {
    this.#parts = parts;
    /** For all else that libp2p does. */
    this.libp2p = libp2p;
    this.id = String(libp2p.peerId);
  }

  /** The peer ids of the signallers through which others reach it now. */
  get signallers() {
    return this.#parts.links.reserved;
  }

  /**
   * Publishes a term to the subscribers of a topic, at most once. It waits up to ten seconds for a node that takes it.
   *
   * @param {string} topic
   * @param {Term} term
   */
  publish(topic, term) {
    return this.#parts.topics.publish(topic, term);
  }

  /**
   * Calls `take` with what others publish under a topic. Returns what ends that.
   *
   * @param {string} topic
   * @param {(message: Heard) => void} take
   * @param {import('./gossip.js').Form} [form]
   */
  subscribe(topic, take, form) {
    return this.#parts.topics.subscribe(topic, take, form);
  }

  /**
   * Finds the other peers that meet under a topic, and connects with each: through a signaller, and then directly.
   *
   * @param {string} topic
   * @param {import('./peer/room.js').RoomOptions} [options]
   */
  async meet(topic, options = {}) {
    if (this.#room?.isOpen) throw new Error('a peer is in one room at a time: leave the other one first');
    this.#room = new Room(this.libp2p, this.#parts, topic, options);
    return this.#room.enter();
  }

  async stop() {
    this.#parts.links.stop();
    this.#parts.topics.stop();
    await this.#room?.leave();
    await this.libp2p.stop();
  }
}
