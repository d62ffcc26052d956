/** Asks a node by HTTP with a token, and notices when it falls silent. */

import { SynodError, codeOf, isSilence, noAnswer, refusal, unreachable } from './errors.js';
import { get } from './requests.js';
import { Tasks } from './tasks.js';
import { checkBindings } from './terms.js';
import { SILENCE, inTime } from './time.js';
import { CONNECTED } from './warnings.js';
/** @import { Bindings, Options, Request, Stoppable } from '../synod.d.ts' */
/** @import { Warn } from './warnings.js' */

/** The parameter of a media type that asks for marks in a stream, and promises them. */
const MARKS = 'marks=1';

export class Http {
  #url;
  #token;
  #fetch;
  /** @type {Promise<boolean> | undefined} */
  #probe;
  tasks = new Tasks();

  /**
   * @param {string | URL} url
   * @param {string} token
   * @param {Options['fetch']} [fetch]
   */
  constructor(url, token, fetch) {
    // `URL` would take the host of `localhost:7600` for a scheme.
    if (!/^\s*https?:\/\//i.test(String(url))) {
      throw new TypeError('the address of the node has to begin with http:// or https://: `synod web url` prints it');
    }
    this.#url = new URL(url).href.replace(/\/+$/, '');
    if (typeof token !== 'string') throw new TypeError('the token is missing: `synod web token` makes one');
    this.#token = token.trim();
    // `WebSocket` and `fetch` would refuse it with an error that quotes it.
    if (/[^\w!#$%&'*+.^`|~-]/.test(this.#token)) {
      throw new TypeError('the token has characters that no token has: give only synod_…, without "Bearer" or quotes');
    }
    // Browsers refuse a `fetch` that is called as a method of something else.
    this.#fetch = fetch ?? globalThis.fetch.bind(globalThis);
  }

  /**
   * @param {'GET' | 'POST'} method
   * @param {string} path
   * @param {object} [body]
   * @param {Stoppable} [options]
   * @returns {Promise<any>}
   */
  async request(method, path, body, { signal } = {}) {
    checkBindings(/** @type {{ bindings?: Bindings } | undefined} */ (body)?.bindings);
    return this.tasks.within(signal, (signal) => this.#send({ method, path, body }, signal));
  }

  /**
   * Sends what changes nothing, a second time if the connection was one that a restarted node has left behind.
   *
   * @param {Request} request
   * @param {AbortSignal} [signal]
   */
  async read({ method, path, body }, signal) {
    try {
      return await this.request(method, path, body, { signal });
    } catch (error) {
      if (codeOf(error) !== 'unreachable' || isSilence(error)) throw error;
      return this.request(method, path, body, { signal });
    }
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {() => void} [opened]
   */
  async *events(request, signal, warn, opened) {
    const task = this.tasks.begin(signal);
    try {
      yield* this.#stream(request, task.signal, warn, opened);
    } finally {
      task.abort();
    }
  }

  /** @param {typeof globalThis.WebSocket} WebSocket */
  upgrade(WebSocket) {
    return new WebSocket(`${this.#url.replace(/^http/, 'ws')}/v1/live`, ['synod-marks', 'synod', `synod-token.${this.#token}`]);
  }

  /** Whether the node answers, if only by a refusal. */
  isThere() {
    this.#probe ??= inTime((signal) => this.read(get('/v1/agents'), signal))
      .then(() => true, (error) => codeOf(error) !== 'unreachable')
      .finally(() => (this.#probe = undefined));
    return this.#probe;
  }

  /**
   * Waits for a part of an answer as long as the node is there. A deadline would not do: goals and streams may be silent for long.
   *
   * @template T
   * @param {Promise<T>} part
   * @param {AbortSignal} signal
   * @param {boolean} [hasHeartbeat] Whether long silence means that the connection is lost, even if the node is there.
   * @returns {Promise<T>}
   */
  #heard(part, signal, hasHeartbeat = false) {
    let silences = 0;
    return new Promise((resolve, reject) => {
      const timer = setInterval(async () => {
        if ((hasHeartbeat && ++silences > 1) || !(await this.isThere())) reject(noAnswer());
      }, SILENCE);
      reached(part, signal).finally(() => clearInterval(timer)).then(resolve, reject);
    });
  }

  /**
   * @param {Request} request
   * @param {string} accept
   * @param {AbortSignal} signal
   */
  async #respond({ method, path, body }, accept, signal) {
    /** @type {Record<string, string>} */
    const headers = { authorization: `Bearer ${this.#token}`, accept };
    if (body) headers['content-type'] = 'application/json';
    const init = { method, headers, signal, body: body && JSON.stringify(body) };
    const response = await this.#heard(this.#fetch(this.#url + path, init), signal);
    if (response.ok) return response;
    throw refusal(await this.#heard(response.text(), signal), response.status);
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   * @returns {Promise<any>}
   */
  async #send(request, signal) {
    const response = await this.#respond(request, 'application/json', signal);
    const text = await this.#heard(response.text(), signal);
    const isJson = response.headers.get('content-type')?.startsWith('application/json');
    return isJson ? JSON.parse(text) : text;
  }

  /**
   * The events of a stream that has a connection of its own, which makes the node wait for a slow reader.
   *
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {() => void} [opened]
   * @returns {AsyncGenerator<any, void, void>}
   */
  async *#stream(request, signal, warn, opened) {
    const response = await this.#respond(request, `text/event-stream; ${MARKS}`, signal);
    // Nodes up to 0.2.0 promise no marks.
    let awaitsEnd = response.headers.get('content-type')?.includes(MARKS);
    opened?.();
    const reader = /** @type {ReadableStream<Uint8Array>} */ (response.body).getReader();
    const decoder = new TextDecoder();
    let rest = '';
    for (;;) {
      const { done, value } = await this.#heard(reader.read(), signal, awaitsEnd);
      if (done && (awaitsEnd || rest.trim())) throw unreachable('the answer broke off: it lacks its end');
      if (done) return;
      const from = Math.max(0, rest.length - 1);
      rest += decoder.decode(value, { stream: true });
      if (!rest.includes('\n\n', from)) continue;
      const events = rest.split('\n\n');
      rest = /** @type {string} */ (events.pop());
      for (const event of events) {
        const [, mark, why] = /^: (\w+) ?(.*)/s.exec(event) ?? [];
        if (mark === 'end') awaitsEnd = false;
        else if (mark === 'broken') throw unreachable(`the answer broke off: ${JSON.parse(why).message}`);
        else if (mark === 'cut_off') warn(new SynodError(JSON.parse(why)));
        else if (mark === 'connected') warn(new SynodError(CONNECTED));
        else yield* dataOf(event);
      }
    }
  }
}

/**
 * The data of a server-sent event.
 *
 * @param {string} event
 */
function dataOf(event) {
  const lines = event.split('\n').filter((line) => line.startsWith('data:'));
  return lines.length > 0 ? [JSON.parse(lines.map((line) => line.slice(5)).join('\n'))] : [];
}

/**
 * Makes errors of the connection errors of this module.
 *
 * @template T
 * @param {Promise<T>} promise
 * @param {AbortSignal} signal
 */
async function reached(promise, signal) {
  try {
    return await promise;
  } catch (cause) {
    signal.throwIfAborted();
    const { message, cause: reason } = /** @type {Error} */ (cause);
    throw unreachable(reason instanceof Error && reason.message ? reason.message : message, cause);
  }
}
