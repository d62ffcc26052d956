// @ts-check
/** Stands in for a page: a WebSocket that speaks one dialect, and keeps what comes until a test asks for it. */

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { createRequire } from 'node:module';
import { ascii85 } from '../../examples/gateway/client.js';
import { V1 } from './dialects.js';

/** @typedef {import('./dialects.js').Message} Message */
/** @typedef {import('node:test').TestContext} TestContext */
/** @typedef {{ dialect?: import('./dialects.js').Dialect, headers?: Record<string, string>, protocols?: string[] }} Options */

// An import would not look where NODE_PATH says. Unlike a browser's, this one sets headers, and can stop reading.
export const Socket = createRequire(import.meta.url)('ws');

/** Long, since the machine may be busy; shorter than the gateway's own time limits, which would hide a fault. */
const PATIENCE_MS = 20_000;

/** What Connect takes for a peer with its addresses. @param {object} fields */
export const addrs = (fields) => `/addrs/${ascii85(Buffer.from(JSON.stringify(fields)))}`;

export class TestPage {
  /** What Identify has said. @type {Message} */
  identity = { type: 'identify' };
  /** @type {Buffer[]} */
  #unread = [];
  #changes = new EventEmitter();
  #isClosed = false;

  /** Opens a socket that ends with the test, and reads the greeting. @param {TestContext} t @param {string} url @param {Options} [options] */
  static async open(t, url, options = {}) {
    const page = new TestPage(url, options);
    t.after(() => page.socket.terminate());
    await once(page.socket, 'open');
    assert.equal((await page.#nextBytes()).toString('hex'), '0000');
    return page;
  }

  /** @param {TestContext} t @param {string} url @param {Options & { key?: string, port?: number }} [options] */
  static async start(t, url, options = {}) {
    return (await TestPage.open(t, url, options)).start(options);
  }

  /** @param {string} url @param {Options} options */
  constructor(url, { dialect = V1, headers, protocols }) {
    this.dialect = dialect;
    this.socket = new Socket(url, protocols, { headers });
    this.socket.on('message', (/** @type {Buffer} */ bytes) => {
      this.#unread.push(bytes);
      this.#changes.emit('change');
    });
    this.socket.on('close', () => {
      this.#isClosed = true;
      this.#changes.emit('change');
    });
    // It closes next.
    this.socket.on('error', () => {});
  }

  /** @param {{ key?: string, port?: number }} [fields] */
  async start({ key, port } = {}) {
    this.send({ type: 'start', key, port });
    this.identity = await this.expect('identify');
    if (this.dialect !== V1) await this.expect('access', { access: this.identity.isPublic ? 2 : 1 });
    return this;
  }

  /** @returns {string} */
  get id() {
    return this.identity.peer;
  }

  get address() {
    return addrs({ peerID: this.id, addrs: this.identity.addresses });
  }

  /** Resolves when the system has taken it. @param {Message} message @returns {Promise<unknown>} */
  send(message) {
    return new Promise((resolve) => this.socket.send(this.dialect.encode(message), resolve));
  }

  async next() {
    return this.dialect.decode(await this.#nextBytes());
  }

  /** The very next message has to be this one. @param {string} type @param {Record<string, unknown>} [fields] values or patterns */
  async expect(type, fields = {}) {
    const message = await this.next();
    assert.equal(message.type, type, `${type} was expected, not ${JSON.stringify(message).slice(0, 500)}`);
    for (const [name, value] of Object.entries(fields)) {
      if (value instanceof RegExp) assert.match(message[name], value);
      else assert.deepEqual(message[name], value);
    }
    return message;
  }

  /** Shows that the socket is open and that nothing else has come: the answer to this is the next message. */
  async expectNothing() {
    const id = 999_999;
    this.send({ type: 'data', id, data: '?' });
    await this.expect('closed', { id, reason: 'unknown connection' });
  }

  /** Waits until the socket has closed. */
  async ended() {
    await this.#until(() => this.#isClosed);
  }

  /** @param {string} protocol */
  async listen(protocol, frames = true) {
    this.send({ type: 'listen', protocol, frames });
    await this.expect('listening', { protocol });
  }

  /** Opens a stream to a page that listens, and returns its id here and there. @param {TestPage} other @param {string} protocol */
  async connect(other, protocol, { frames = true, peer = other.id } = {}) {
    this.send({ type: 'connect', peer, protocol, frames });
    const here = await this.expect('connected', { peer: other.id, protocol });
    const there = await other.expect('accepted', { peer: this.id, protocol });
    return /** @type {[number, number]} */ ([here.id, there.id]);
  }

  /** Reads so many bytes of a stream without frames. @param {number} id @param {number} length */
  async read(id, length) {
    const chunks = [];
    for (let left = length; left > 0; left -= chunks[chunks.length - 1].length) {
      const { data } = await this.expect('data', { id });
      assert.ok(data.length > 0 && data.length <= 65_536, `a chunk of ${data.length} bytes`);
      chunks.push(data);
    }
    return Buffer.concat(chunks);
  }

  async #nextBytes() {
    await this.#until(() => this.#unread.length > 0 || this.#isClosed);
    return this.#unread.shift() ?? assert.fail('the socket has closed');
  }

  /** @param {() => boolean} holds */
  async #until(holds) {
    // Made here, so that it shows which line of a test has waited.
    const late = holds() || new Error('the gateway has not answered');
    if (late === true) return;
    const timer = setTimeout(() => this.#changes.emit('error', late), PATIENCE_MS);
    try {
      while (!holds()) await once(this.#changes, 'change');
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Sends a few bytes each way. @param {TestPage} a @param {TestPage} b @param {[number, number]} ids those of a stream at both */
export async function talk(a, b, [atA, atB]) {
  a.send({ type: 'data', id: atA, data: 'ping' });
  await b.expect('data', { id: atB, data: Buffer.from('ping') });
  b.send({ type: 'data', id: atB, data: 'pong' });
  await a.expect('data', { id: atA, data: Buffer.from('pong') });
}
