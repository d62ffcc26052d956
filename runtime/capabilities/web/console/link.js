// @ts-check
/**
 * Whether the node answers, and what tabs ask it by. It is made of the client's parts, because `Synod` would ask by HTTP, where a few
 * slow answers take all connections of a browser, and would not notice that the node is away while nothing is asked.
 */

import { SynodError } from '/client/synod/errors.js';
import { Http } from '/client/synod/http.js';
import { Streams } from '/client/synod/streams.js';
import { longer, sleep } from '/client/synod/time.js';

/**
 * @typedef {object} Listener
 * @property {(event: any) => void} event
 * @property {(error: SynodError | null) => void} [end] with null if the answer is complete; streams that are kept only fail
 * @property {() => void} [again] the stream begins anew, because the node was away
 */

const PAUSE = 1000;
/** How long a node that has started may take until its agents run. */
const START = 30_000;
/** Errors of a node that has just started. */
const PASSING = ['stopped', 'not_found', 'rebuilding', 'busy', 'engine'];

const away = () => new SynodError({ code: 'away', message: 'The node does not answer.' });
/** With a status, it is the node that cannot reach another one. @param {SynodError} why */
const isAway = (why) => why.code === 'unreachable' && !why.status;
/** @param {string} path @param {any} body @returns {import('/client/synod.js').Request} */
const requestOf = (path, body) => ({ method: body === undefined ? 'GET' : 'POST', path, body });

export class Link extends EventTarget {
  /** @type {'connecting' | 'open' | 'away' | 'refused'} */
  state = 'connecting';
  #http;
  #streams;
  #openedAt = 0;
  #pause = new AbortController();
  /** The streams which have said that the node is cut off from the others. */
  #cutOff = new Set();

  /** Throws a TypeError if the token has characters that no token has. @param {string} base @param {string} token */
  constructor(base, token) {
    super();
    this.base = base;
    this.token = token;
    this.#http = new Http(base, token);
    this.#streams = new Streams(this.#http, WebSocket, 0);
    void this.#keepOpen();
  }

  get isCutOff() {
    return this.#cutOff.size > 0;
  }

  /** Connects now, without waiting for the next attempt. */
  connect() {
    this.#pause.abort();
  }

  /** Asks for one answer. A body makes it a POST. @param {string} path @param {unknown} [body] @returns {Promise<any>} */
  ask(path, body) {
    const request = requestOf(path, body);
    return this.#http.tasks.within(undefined, async (signal) => {
      // A browser that has just started takes a tenth of a second to open a socket.
      if (this.state === 'connecting') return this.#http.request(request.method, path, request.body);
      if (this.state !== 'open') throw away();
      const [stream, events] = [this.#streams.events(request, signal, () => {}), /** @type {any[]} */ ([])];
      for (;;) {
        const { done, value } = await stream.next();
        if (done) return value ?? events;
        events.push(value);
      }
    }).catch((why) => Promise.reject(this.#failure(why)));
  }

  /**
   * Follows a stream. Returns what ends it.
   * @param {{path: string, body?: unknown, isExact?: boolean}} request with `isExact`, large integers arrive as BigInt
   * @param {Listener} listener
   * @param {boolean} [isKept] whether it begins again after the node was away
   */
  follow({ path, body, isExact }, listener, isKept = true) {
    const [request, task] = [requestOf(path, body), new AbortController()];
    if (isExact) [request.json, request.body] = [JSON.stringify(body), undefined];
    const { signal } = task;
    const warn = (/** @type {SynodError} */ { code }) => this.#noteCutOff(task, code !== 'connected');
    let attempts = 0;
    const prepare = async () => {
      this.#noteCutOff(task, false);
      if (attempts > 0) await sleep(PAUSE, signal);
      while (this.state !== 'open') await new Promise((resolve) => this.addEventListener('change', resolve, { once: true }));
      signal.throwIfAborted();
      if (attempts++ > 0) listener.again?.();
    };
    const read = async () => {
      if (!isKept && this.state === 'away') throw away();
      const events = isKept
        ? this.#streams.follow(() => request, signal, warn, { prepare, isFinal: (why) => !this.#isPassing(why) })
        : this.#streams.events(request, signal, warn);
      for await (const event of events) listener.event(event);
    };
    void read().then(() => null, (why) => this.#failure(why)).then((why) => {
      this.#noteCutOff(task, false);
      if (!signal.aborted) listener.end?.(why);
    });
    return () => task.abort();
  }

  async #keepOpen() {
    for (let pause = PAUSE; this.state !== 'refused'; pause = longer(pause)) {
      const opened = () => {
        [pause, this.#openedAt] = [PAUSE, Date.now()];
        this.#become('open');
      };
      await this.#http.tasks.within(undefined, (signal) => this.#streams.events(null, signal, () => {}, opened).next())
        .catch((why) => this.#become(why.status === 401 ? 'refused' : 'away'));
      this.#pause = new AbortController();
      await sleep(pause, this.#pause.signal).catch(() => {});
    }
  }

  /** @param {SynodError} why */
  #isPassing(why) {
    return isAway(why) || why.code === 'stopping' || (PASSING.includes(why.code) && Date.now() - this.#openedAt < START);
  }

  /** @param {SynodError} why */
  #failure(why) {
    if (why.status === 401) this.#become('refused');
    return isAway(why) ? away() : why;
  }

  /** @param {AbortController} stream @param {boolean} isCutOff */
  #noteCutOff(stream, isCutOff) {
    if (this.#cutOff.has(stream) === isCutOff) return;
    this.#cutOff[isCutOff ? 'add' : 'delete'](stream);
    this.#become(this.state);
  }

  /** @param {Link['state']} state */
  #become(state) {
    if (this.state === 'refused') return;
    this.state = state;
    if (state === 'refused') this.#http.tasks.close();
    this.dispatchEvent(new Event('change'));
  }
}
