/** Carries many requests on one WebSocket. */

import { SynodError, noAnswer, unreachable } from './errors.js';
import { parse } from './json.js';
import { CONNECTED } from './warnings.js';
/** @import { Request } from '../synod.d.ts' */
/** @import { Warn } from './warnings.js' */

/** Events that wait for a slow reader. A stream with more is ended, and continued later. */
const MAX_WAITING = 1000;
/** The node takes 64 requests on a WebSocket. One is left to ask whether it works. */
const MAX_FOLLOWED = 63;

export class Socket {
  #connection;
  #last = 0;
  /** @type {Map<number, Mailbox>} */
  #mailboxes = new Map();
  #isQuiet = false;
  #isOver = false;
  wasOpen = false;

  /**
   * @param {WebSocket} connection
   * @param {() => void} ended
   * @param {number} silence How often it asks whether the node is there.
   */
  constructor(connection, ended, silence) {
    this.#connection = connection;
    this.opened = new Promise((resolve) => connection.addEventListener('open', resolve));
    this.opened.then(() => (this.wasOpen = true));
    const timer = setInterval(() => this.#check(), silence);
    this.end = (why = () => unreachable('the WebSocket was closed')) => {
      if (this.#isOver) return;
      this.#isOver = true;
      clearInterval(timer);
      ended();
      for (const mailbox of this.#mailboxes.values()) mailbox.end(why());
      connection.close();
    };
    connection.addEventListener('message', ({ data }) => this.#take(this.#read(data)));
    connection.addEventListener('error', () => this.end());
    connection.addEventListener('close', () => this.end());
  }

  get hasRoom() {
    return this.#mailboxes.size < MAX_FOLLOWED;
  }

  /**
   * Yields the events of a stream, or returns an answer that is no stream.
   *
   * @param {Request | null} request Without one it only keeps the socket open, and fails when that ends.
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {() => void} [opened]
   */
  async *events(request, signal, warn, opened) {
    const id = ++this.#last;
    const mailbox = new Mailbox(warn);
    mailbox.isTyped = request?.json !== undefined;
    this.#mailboxes.set(id, mailbox);
    // Its reader may never come back, so that the end of the generator is not enough.
    const stop = () => {
      mailbox.end(signal.reason, true);
      this.#leave(id);
    };
    signal.addEventListener('abort', stop);
    this.opened.then(() => {
      if (!this.#mailboxes.has(id)) return;
      if (request) this.#connection.send(messageOf(id, request));
      opened?.();
    });
    try {
      yield* mailbox.items();
      return mailbox.answer;
    } finally {
      signal.removeEventListener('abort', stop);
      this.#leave(id);
    }
  }

  /** @param {string} text */
  #read(text) {
    const message = JSON.parse(text);
    return this.#mailboxes.get(message.id)?.isTyped ? parse(text) : message;
  }

  /** @param {{ id: number, status?: number, data: any, end?: boolean, cut_off?: { code: string, message: string } | null }} message */
  #take({ id, status = 200, data, end, cut_off }) {
    this.#isQuiet = false;
    const mailbox = this.#mailboxes.get(id);
    if (!mailbox) return;
    if (end) {
      this.#mailboxes.delete(id);
      mailbox.answer = data;
      mailbox.end(status < 400 ? undefined : new SynodError(data, { status }));
    } else if (cut_off !== undefined) {
      mailbox.warn(new SynodError(cut_off ?? CONNECTED));
    } else if (!mailbox.put(data)) {
      this.#leave(id);
      mailbox.end(unreachable('the reader is too slow'));
    }
  }

  /** @param {number} id */
  #leave(id) {
    const isUnderWay = this.#mailboxes.delete(id);
    if (isUnderWay && this.wasOpen && !this.#isOver) this.#connection.send(JSON.stringify({ id, end: true }));
    // A connection that nobody uses would keep Node from ending.
    if (this.#mailboxes.size === 0) this.end();
  }

  /** Any answer will do, also a refusal. Browsers do not tell of connections that lead nowhere. */
  #check() {
    if (this.#isQuiet || !this.wasOpen) return this.end(noAnswer);
    this.#isQuiet = true;
    this.#connection.send(JSON.stringify({ id: 0, path: '/' }));
  }
}

/** @param {number} id @param {Request} request */
function messageOf(id, { json, ...request }) {
  const text = JSON.stringify({ id, ...request });
  return json ? `${text.slice(0, -1)},"body":${json}}` : text;
}

/** The events of a stream that wait for their reader. */
class Mailbox {
  /** @type {any[]} */
  #items = [];
  #isOver = false;
  /** @type {unknown} */
  #error;
  #wake = () => {};
  /** @type {any} */
  answer;
  isTyped = false;

  /** @param {Warn} warn */
  constructor(warn) {
    this.warn = warn;
  }

  /**
   * Returns whether there was room.
   *
   * @param {any} item
   */
  put(item) {
    if (this.#items.length >= MAX_WAITING) return false;
    this.#items.push(item);
    this.#wake();
    return true;
  }

  /**
   * @param {unknown} [error]
   * @param {boolean} [isAtOnce] Whether what waits does not count any more.
   */
  end(error, isAtOnce = false) {
    if (isAtOnce) this.#items = [];
    if (!this.#isOver) this.#error = error;
    this.#isOver = true;
    this.#wake();
  }

  /** @returns {AsyncGenerator<any, void, void>} */
  async *items() {
    for (;;) {
      while (this.#items.length > 0) yield this.#items.shift();
      if (this.#isOver && this.#error) throw this.#error;
      if (this.#isOver) return;
      await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
    }
  }
}
