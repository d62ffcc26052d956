// @ts-check
/** Terms from one peer to another. A stream carries one direction, and is one endless frame of gossip. */

import { decodeMessage, encodeFrame, MAX_FRAME_BYTES } from '../gossip.js';
import { reasonOf } from './wait.js';

/** @typedef {import('@libp2p/interface').Connection} Connection */
/** @typedef {import('@libp2p/interface').Stream} Stream */
/** `peer` is proven by the connection. @typedef {{ peer: string, from: string, term: import('../gossip.js').Term }} Said */
/** @typedef {{ name: string, onmessage: (message: Said) => void, onproblem: (error: Error) => void, exact?: boolean }} Settings */

const PROTOCOL = '/synod/direct/1';
const LENGTH_BYTES = 4;
/** For how many milliseconds a message waits for a peer that does not read. */
const PATIENCE = 10_000;
/** And for each attempt to open a stream. */
const OPENING = [1500, 3000, 6000];

export class Direct {
  #libp2p;
  #settings;
  /** The stream of a connection, when all that was sent before is written. @type {WeakMap<Connection, Promise<Stream | undefined>>} */
  #streams = new WeakMap();

  /** @param {import('libp2p').Libp2p} libp2p @param {Settings} settings */
  constructor(libp2p, settings) {
    this.#libp2p = libp2p;
    this.#settings = settings;
  }

  start() {
    const read = (/** @type {Stream} */ stream, /** @type {Connection} */ { remotePeer }) => this.#read(stream, String(remotePeer));
    return this.#libp2p.handle(PROTOCOL, read, { runOnLimitedConnection: true, maxInboundStreams: 4, force: true });
  }

  stop() {
    return this.#libp2p.unhandle(PROTOCOL);
  }

  /** Returns when the other end has taken a stream. @param {Connection} connection */
  open(connection) {
    return this.#write(connection, encodeFrame([]));
  }

  /** @param {Connection} connection @param {import('../gossip.js').Term} term */
  send(connection, term) {
    return this.#write(connection, encodeFrame([{ from: this.#settings.name, node: String(this.#libp2p.peerId), term }]));
  }

  /** @param {Connection} connection @param {Uint8Array} frame */
  async #write(connection, frame) {
    const write = async (/** @type {Stream | undefined} */ open) => {
      const isNew = open?.writeStatus !== 'writable';
      const stream = isNew ? await newStream(connection) : open;
      try {
        // The frame's first byte is sent once.
        if (!stream.send(isNew ? frame : frame.subarray(1))) await stream.onDrain({ signal: AbortSignal.timeout(PATIENCE) });
      } catch (error) {
        stream.abort(/** @type {Error} */ (error));
        throw error;
      }
      return stream;
    };
    const written = (this.#streams.get(connection) ?? Promise.resolve(undefined)).then(write);
    this.#streams.set(connection, written.catch(() => undefined));
    await written.catch((cause) => {
      throw new Error(`${connection.remotePeer} does not take the message: ${reasonOf(cause)}`, { cause });
    });
  }

  /** @param {Stream} stream @param {string} peer */
  async #read(stream, peer) {
    const { onmessage, onproblem, exact } = this.#settings;
    try {
      for await (const bytes of messagesOf(stream)) {
        const { from, term } = decodeMessage(bytes, { exact });
        // What the handler throws is no fault of the stream.
        queueMicrotask(() => onmessage({ peer, from, term }));
      }
      await stream.close();
    } catch (cause) {
      if (stream.status === 'open') onproblem(new Error(`what ${peer} has sent cannot be read: ${reasonOf(cause)}`, { cause }));
      stream.abort(/** @type {Error} */ (cause));
    }
  }
}

/** Tries again if a stream does not open, which repeats no message. @param {Connection} connection */
async function newStream(connection) {
  for (let attempt = 0; ; attempt++) {
    try {
      return await connection.newStream(PROTOCOL, { runOnLimitedConnection: true, signal: AbortSignal.timeout(OPENING[attempt]) });
    } catch (error) {
      if (connection.status !== 'open' || attempt + 1 === OPENING.length) throw error;
    }
  }
}

/** @param {Stream} stream */
async function* messagesOf(stream) {
  let [rest, hasBegun] = [new Uint8Array(), false];
  for await (const chunk of stream) {
    const all = new Uint8Array(rest.length + chunk.byteLength);
    all.set(rest);
    all.set(chunk.subarray(), rest.length);
    rest = all;
    if (!hasBegun && rest.length > 0) {
      if (rest[0] !== 1) throw new Error('a frame begins with the byte 01');
      [rest, hasBegun] = [rest.subarray(1), true];
    }
    while (rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + new DataView(rest.buffer, rest.byteOffset).getUint32(0);
      if (end > MAX_FRAME_BYTES) throw new Error(`a message of ${end} bytes is too long`);
      if (end > rest.length) break;
      yield rest.subarray(LENGTH_BYTES, end);
      rest = rest.subarray(end);
    }
  }
}
