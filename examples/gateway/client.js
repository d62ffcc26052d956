// @ts-check
/** A libp2p peer for a page or a Node program, in the first dialect of docs/reference/protocols.md, "Gateway". */

const [START, LISTEN, STOP, CLOSE, SEND, CONNECT] = [0, 1, 2, 3, 4, 5];
const [HELLO, IDENTIFY, ACCEPTED, CLOSED, DATA, NOT_LISTENING, STOPPED, CONNECTED, REFUSED, ERROR, LISTENING] =
  [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10];

/** The gateway ends a page that sends more at once. */
const MOST_BYTES = 1 << 20;

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/**
 * @typedef {object} Options
 * @property {string} [key] the `key` of an earlier peer, to have its id again
 * @property {string} [token] for a gateway that wants one, where no cookie brings it
 * @property {typeof WebSocket} [WebSocket] in place of the global one
 */

/** @typedef {{ fits: (type: number, protocol: string, peer: string) => boolean, resolve: (it: any) => void, reject: (error: Error) => void }} Request */

/** Bytes to and from another peer. `for await` gives what comes, until the stream ends. */
export class Stream {
  /** Why it has ended: `''` after `close()`, `'EOF'` if the other side has closed it. @type {string | null} */
  reason = null;
  /** @type {Uint8Array[]} */
  #unread = [];
  #wake = () => {};
  #write;

  /** @param {string} peer @param {string} protocol @param {(type: number, data: Uint8Array) => void} write */
  constructor(peer, protocol, write) {
    this.peer = peer;
    this.protocol = protocol;
    this.#write = write;
  }

  /** With frames, the other side gets it in one piece. @param {Uint8Array | string} data */
  send(data) {
    const bytes = typeof data === 'string' ? encoder.encode(data) : data;
    if (bytes.length > MOST_BYTES) throw new RangeError('a message has at most 1 MiB');
    // This dialect has no empty messages.
    if (this.reason === null && bytes.length > 0) this.#write(SEND, bytes);
  }

  /** What was sent before still arrives. */
  close() {
    if (this.reason === null) this.#write(CLOSE, new Uint8Array());
  }

  async *[Symbol.asyncIterator]() {
    for (;;) {
      const data = this.#unread.shift();
      if (data) yield data;
      else if (this.reason !== null) return;
      else await new Promise((resolve) => this.#wake = () => resolve(undefined));
    }
  }

  /** For its peer only. @param {Uint8Array | string} came data, or why no more comes */
  take(came) {
    if (typeof came === 'string') this.reason = came;
    else this.#unread.push(came);
    this.#wake();
  }
}

export class Peer {
  id = '';
  /** A secret: whoever has it can be this peer. */
  key = '';
  isPublic = false;
  /** @type {string[]} */
  addresses = [];
  /** Told of errors that belong to no request. @type {(error: Error) => void} */
  onerror = (error) => console.error(error);
  /** Resolves when the connection with the gateway has ended, and with it all streams. @type {Promise<void>} */
  closed;

  #socket;
  /** @type {Map<bigint, Stream>} */
  #streams = new Map();
  /** @type {Map<string, (stream: Stream) => void>} */
  #listeners = new Map();
  /** The gateway's answers have no numbers, so the oldest request that fits gets one. @type {Request[]} */
  #requests = [];

  /** @param {string | URL} url such as `ws://127.0.0.1:8888/libp2p` @param {Options} [options] */
  static async start(url, { key = '', token, WebSocket = globalThis.WebSocket } = {}) {
    const peer = new Peer(new WebSocket(url, token ? ['synod', `synod-token.${token}`] : []), key);
    await peer.#answer((type) => type === IDENTIFY || type === ERROR);
    return peer;
  }

  /** @private @param {WebSocket} socket @param {string} key */
  constructor(socket, key) {
    this.#socket = socket;
    socket.binaryType = 'arraybuffer';
    socket.onmessage = ({ data }) => this.#read(new Reader(data), key);
    // It closes next, and browsers do not tell why.
    socket.onerror = () => {};
    this.closed = new Promise((resolve) => socket.onclose = () => resolve(this.#end()));
  }

  /** One string by which others can `connect()` with this peer. */
  get address() {
    return `/addrs/${ascii85(encoder.encode(JSON.stringify({ peerID: this.id, addrs: this.addresses })))}`;
  }

  /** The bytes that still wait to go to the gateway. */
  get buffered() {
    return this.#socket.bufferedAmount;
  }

  /**
   * @param {string} protocol such as `/x/chat`
   * @param {(stream: Stream) => void} accept
   * @param {{ frames?: boolean }} [options]
   * @returns {Promise<void>}
   */
  listen(protocol, accept, { frames = true } = {}) {
    this.#listeners.set(protocol, accept);
    this.#write([LISTEN, Number(frames)], encoder.encode(protocol));
    return this.#answer((type, named) => (type === LISTENING || type === NOT_LISTENING) && named === protocol);
  }

  /** @param {string} protocol @param {{ retain?: boolean }} [options] `retain` leaves its streams open @returns {Promise<void>} */
  async stop(protocol, { retain = false } = {}) {
    if (!this.#listeners.delete(protocol)) return;
    this.#write([STOP, Number(retain)], encoder.encode(protocol));
    await this.#answer((type, named) => type === STOPPED && named === protocol);
  }

  /**
   * @param {string} to a peer's `address`, a multiaddr that ends with its id, or only the id if the gateway knows it
   * @param {string} protocol
   * @param {{ frames?: boolean }} [options]
   * @returns {Promise<Stream>}
   */
  connect(to, protocol, { frames = true } = {}) {
    const name = encoder.encode(protocol);
    this.#write([CONNECT, Number(frames), 0, name.length >> 8, name.length & 0xff], name, encoder.encode(to));
    const names = [to, idIn(to)];
    return this.#answer((type, named, peer) => (type === CONNECTED || type === REFUSED) && named === protocol && names.includes(peer));
  }

  close() {
    this.#socket.close();
    return this.closed;
  }

  /** @param {Reader} message @param {string} key */
  #read(message, key) {
    const type = message.byte();
    switch (type) {
      case HELLO:
        if (!message.byte()) this.#write([START], encoder.encode(key));
        return;
      case IDENTIFY:
        [this.isPublic, this.id] = [message.byte() === 1, message.text()];
        [this.addresses, this.key] = [JSON.parse(message.text()), message.lastText()];
        return this.#request(type)?.resolve(undefined);
      case ACCEPTED:
      case CONNECTED: {
        const stream = this.#open(message.id(), message.text(), message.lastText());
        const accept = type === ACCEPTED ? this.#listeners.get(stream.protocol) : this.#request(type, stream.protocol, stream.peer)?.resolve;
        return accept ? accept(stream) : stream.close();
      }
      case DATA:
        return this.#streams.get(message.id())?.take(message.rest());
      case CLOSED: {
        const id = message.id();
        this.#streams.get(id)?.take(message.lastText());
        return void this.#streams.delete(id);
      }
      case LISTENING:
      case STOPPED:
        return this.#request(type, message.lastText())?.resolve(undefined);
      case NOT_LISTENING: {
        const protocol = message.lastText();
        this.#listeners.delete(protocol);
        return this.#request(type, protocol)?.reject(new Error(`the gateway does not listen for ${protocol}`));
      }
      case REFUSED: {
        const [peer, protocol] = [message.text(), message.text()];
        return this.#request(type, protocol, peer)?.reject(new Error(message.lastText()));
      }
      case ERROR:
        return (this.#request(type)?.reject ?? this.onerror)(new Error(message.lastText()));
    }
  }

  /** @param {bigint} id @param {string} peer @param {string} protocol */
  #open(id, peer, protocol) {
    const idBytes = new Uint8Array(8);
    new DataView(idBytes.buffer).setBigUint64(0, id);
    const stream = new Stream(peer, protocol, (type, data) => this.#write([type], idBytes, data));
    this.#streams.set(id, stream);
    return stream;
  }

  /** @param {...ArrayLike<number>} parts */
  #write(...parts) {
    if (this.#socket.readyState !== this.#socket.OPEN) return;
    const message = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
    let at = 0;
    for (const part of parts) {
      message.set(part, at);
      at += part.length;
    }
    this.#socket.send(message);
  }

  /** @param {Request['fits']} fits @returns {Promise<any>} */
  #answer(fits) {
    if (this.#socket.readyState === this.#socket.CLOSED) return Promise.reject(new Error('no connection with the gateway'));
    return new Promise((resolve, reject) => this.#requests.push({ fits, resolve, reject }));
  }

  /** Takes the request that a message answers. @param {number} type */
  #request(type, protocol = '', peer = '') {
    const at = this.#requests.findIndex(({ fits }) => fits(type, protocol, peer));
    return at < 0 ? undefined : this.#requests.splice(at, 1)[0];
  }

  #end() {
    const reason = 'no connection with the gateway';
    for (const { reject } of this.#requests.splice(0)) reject(new Error(reason));
    for (const stream of this.#streams.values()) stream.take(reason);
    this.#streams.clear();
    this.#listeners.clear();
  }
}

/** The fields of a message, from its first to its last. */
class Reader {
  #view;
  #at = 0;

  /** @param {ArrayBuffer} buffer */
  constructor(buffer) {
    this.#view = new DataView(buffer);
  }

  byte() {
    return this.#view.getUint8(this.#pass(1));
  }

  id() {
    return this.#view.getBigUint64(this.#pass(8));
  }

  text() {
    const length = this.#view.getUint16(this.#pass(2));
    return decoder.decode(new Uint8Array(this.#view.buffer, this.#pass(length), length));
  }

  rest() {
    return new Uint8Array(this.#view.buffer, this.#at);
  }

  /** The last field has no length before it. */
  lastText() {
    return decoder.decode(this.rest());
  }

  /** @param {number} length */
  #pass(length) {
    return (this.#at += length) - length;
  }
}

/** The id by which the gateway's answer will name a peer. @param {string} to */
function idIn(to) {
  if (!to.startsWith('/addrs/')) return to.split('/').at(-1);
  try {
    const fields = Object.entries(JSON.parse(decoder.decode(fromAscii85(to.slice('/addrs/'.length)))));
    return fields.find(([name]) => name.toLowerCase() === 'peerid')?.[1];
  } catch {
    // The gateway will refuse it, and name it as it was given.
    return to;
  }
}

/** JSON has no zero bytes, so the short form `z` for four of them is not needed. @param {Uint8Array} bytes */
export function ascii85(bytes) {
  let text = '';
  for (let at = 0; at < bytes.length; at += 4) {
    const value = [0, 1, 2, 3].reduce((sum, i) => sum * 256 + (bytes[at + i] ?? 0), 0);
    const digits = [4, 3, 2, 1, 0].map((power) => 33 + Math.floor(value / 85 ** power) % 85);
    text += String.fromCharCode(...digits.slice(0, bytes.length - at + 1));
  }
  return text;
}

/** @param {string} text */
function fromAscii85(text) {
  const [digits, bytes] = [text.replace(/\s/g, ''), /** @type {number[]} */ ([])];
  for (let at = 0; at < digits.length; at += 5) {
    const value = [...digits.slice(at, at + 5).padEnd(5, 'u')].reduce((sum, digit) => sum * 85 + digit.charCodeAt(0) - 33, 0);
    bytes.push(...[24, 16, 8, 0].map((shift) => (value >>> shift) & 0xff).slice(0, digits.length - at - 1));
  }
  return Uint8Array.from(bytes);
}
