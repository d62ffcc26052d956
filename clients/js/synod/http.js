/** Asks nodes by HTTP with a token, and turns to the next when one fails or falls silent. */

import { SynodError, codeOf, isSilence, isUnsettled, noAnswer, refusal, unreachable } from './errors.js';
import { Bearer } from './identity.js';
import { parse } from './json.js';
import { Nodes } from './nodes.js';
import { get, isRepeatable } from './requests.js';
import { Tasks } from './tasks.js';
import { checkBindings } from './terms.js';
import { SILENCE, inTime, persist } from './time.js';
import { CONNECTED } from './warnings.js';
/** @import { Bindings, Options, Request, Stoppable, Token, Urls } from '../synod.d.ts' */
/** @import { Warn } from './warnings.js' */

/** The parameter of a media type that asks for marks in a stream, and promises them. */
const MARKS = 'marks=1';
/** Any answer to it shows that a node is there, also the refusal that users get. */
const PROBE = get('/v1/agents');
/** Codes which say that no node has begun with a request. */
const NOT_BEGUN = new Set(['busy', 'behind', 'no_token']);

/** Asks for one identity: that of its first token. `forCall` gives one that may be for another. */
export class Http {
  #token;
  #fetch;
  #patience;
  /** By URL. @type {Map<string, Promise<boolean>>} */
  #probes = new Map();
  tasks = new Tasks();

  /**
   * @param {Urls | Nodes} urls
   * @param {Token} token
   * @param {Options['fetch']} [fetch]
   * @param {number} [patience] For how long several nodes are asked in turn.
   */
  constructor(urls, token, fetch, patience = 0) {
    this.nodes = urls instanceof Nodes ? urls : new Nodes(urls);
    this.#token = token;
    this.bearer = new Bearer(token);
    this.#patience = patience;
    // Browsers refuse a `fetch` that is called as a method of something else.
    this.#fetch = fetch ?? globalThis.fetch.bind(globalThis);
  }

  /**
   * Returns what a new call or stream asks by. It has the same nodes, and is closed with this one.
   *
   * @param {boolean} [isPatient] As for `Bearer`.
   * @param {Token} [token]
   */
  forCall(isPatient = false, token = this.#token) {
    const http = new Http(this.nodes, token, this.#fetch, this.#patience);
    [http.tasks, http.#probes, http.bearer] = [this.tasks, this.#probes, new Bearer(token, isPatient)];
    return http;
  }

  /** Notes that an answer has shown the log up to an index. @param {unknown} index */
  saw(index) {
    this.nodes.saw(this.bearer.identity, index);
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
    return this.tasks.within(signal, (signal) => this.send({ method, path, body }, signal));
  }

  /**
   * Sends what changes nothing, a second time if the connection was one that a restarted node has left behind.
   *
   * @param {Request} request
   * @param {AbortSignal} [signal]
   */
  async read(request, signal) {
    const send = () => this.tasks.within(signal, (signal) => this.send(request, signal));
    try {
      return await send();
    } catch (error) {
      if (codeOf(error) !== 'unreachable' || isSilence(error) || this.nodes.areSeveral) throw error;
      return send();
    }
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   */
  send(request, signal) {
    return this.#anywhere(request, signal, (url) => this.#sendTo(url, request, signal));
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {() => void} [opened]
   * @param {string} [url] The only node to ask.
   */
  async *events(request, signal, warn, opened, url) {
    const task = this.tasks.begin(signal);
    let asked = '';
    const open = (/** @type {string} */ at) => this.#respond((asked = at), request, `text/event-stream; ${MARKS}`, task.signal);
    try {
      const response = await (url ? open(url) : this.#anywhere(request, task.signal, open));
      opened?.();
      for await (const data of this.#stream(asked, response, task.signal, warn)) {
        const event = request.json || request.isExact ? parse(data) : JSON.parse(data);
        this.saw(event.index);
        yield event;
      }
    } catch (error) {
      this.nodes.failed(asked, error);
      throw error;
    } finally {
      task.abort();
    }
  }

  /**
   * Fails with the reason why a node cannot be used.
   *
   * @param {string} url
   * @param {AbortSignal} [signal]
   */
  async probe(url, signal) {
    // The connection may be one that a restarted node has left behind.
    const ask = (/** @type {AbortSignal} */ signal) => this.#sendTo(url, PROBE, signal)
      .catch((error) => (codeOf(error) === 'unreachable' && !isSilence(error) ? this.#sendTo(url, PROBE, signal) : Promise.reject(error)));
    await this.tasks.within(signal, (signal) => inTime(ask, signal, this.nodes.longestProbe)).catch((error) => {
      if (codeOf(error) !== 'forbidden') throw error;
    });
  }

  /** Whether a node answers, if only by a refusal. @param {string} [url] */
  isThere(url = this.nodes.current) {
    // An expired token will do, so a token function that fails or has turned to another user hides no silence.
    const probe = this.#probes.get(url) ?? this.forCall(false, this.bearer.last).probe(url)
      .then(() => true, (error) => codeOf(error) !== 'unreachable')
      .finally(() => this.#probes.delete(url));
    this.#probes.set(url, probe);
    return probe;
  }

  /**
   * Asks the nodes in turn, as long as that cannot make anything happen twice.
   *
   * @template T
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {(url: string) => Promise<T>} ask
   */
  #anywhere(request, signal, ask) {
    const { nodes } = this;
    if (!nodes.areSeveral) return ask(nodes.current);
    // Their callers send these again, since they have to know of each answer that was lost.
    const isNumbered = Boolean(request.key ?? /** @type {{ once?: unknown } | undefined} */ (request.body)?.once);
    let mayBeDone = false;
    const attempt = async () => {
      const url = nodes.current;
      mayBeDone = false;
      try {
        if (!isNumbered && !isRepeatable(request)) {
          // A failed `fetch` does not tell whether it was sent, so the only attempt is not spent on a dead node.
          await this.probe(url, signal);
          mayBeDone = true;
        }
        return await ask(url);
      } catch (error) {
        nodes.failed(url, error);
        throw error;
      }
    };
    const isTransient = (/** @type {unknown} */ error) => (mayBeDone ? NOT_BEGUN.has(codeOf(error)) : isUnsettled(error));
    return isNumbered ? attempt() : persist(attempt, Date.now() + this.#patience, signal, isTransient, nodes.longestPause);
  }

  /**
   * Waits for a part of an answer as long as the node is there. A deadline would not do: goals and streams may be silent for long.
   *
   * @template T
   * @param {string} url
   * @param {Promise<T>} part
   * @param {AbortSignal} signal
   * @param {boolean} [hasHeartbeat] Whether long silence means that the connection is lost, even if the node is there.
   * @returns {Promise<T>}
   */
  #heard(url, part, signal, hasHeartbeat = false) {
    let silences = 0;
    return new Promise((resolve, reject) => {
      const timer = setInterval(async () => {
        if ((hasHeartbeat && ++silences > 1) || !(await this.isThere(url))) reject(noAnswer());
      }, hasHeartbeat && this.nodes.areSeveral ? SILENCE / 2 : this.nodes.silence);
      reached(part, signal).finally(() => clearInterval(timer)).then(resolve, reject);
    });
  }

  /**
   * @param {string} url
   * @param {Request} request
   * @param {string} accept
   * @param {AbortSignal} signal
   */
  async #respond(url, request, accept, signal) {
    const { method, path, key, json, wait } = request;
    /** @type {Record<string, string>} */
    const headers = { authorization: `Bearer ${await this.bearer.token(signal)}`, accept };
    const body = json ?? (request.body && JSON.stringify(this.nodes.bodyOf(this.bearer.identity, request)));
    if (body) headers['content-type'] = 'application/json';
    if (key) headers['idempotency-key'] = key;
    if (wait !== undefined) headers.prefer = `wait=${wait}`;
    signal.throwIfAborted();
    const response = await this.#heard(url, this.#fetch(url + path, { method, headers, signal, body }), signal);
    if (response.ok) return response;
    throw refusal(await this.#heard(url, response.text(), signal), response.status);
  }

  /**
   * @param {string} url
   * @param {Request} request
   * @param {AbortSignal} signal
   * @returns {Promise<any>}
   */
  async #sendTo(url, request, signal) {
    const response = await this.#respond(url, request, 'application/json', signal);
    const text = await this.#heard(url, response.text(), signal);
    if (!response.headers.get('content-type')?.startsWith('application/json')) {
      if (request.json) throw refusal(text, response.status);
      return text;
    }
    const answer = request.json ? { ...parse(text), index: Number(response.headers.get('synod-index')) } : (request.isExact ? parse : JSON.parse)(text);
    this.saw(answer?.index);
    return answer;
  }

  /**
   * The events of a stream that has a connection of its own, which makes the node wait for a slow reader.
   *
   * @param {string} url
   * @param {Response} response
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @returns {AsyncGenerator<string, void, void>}
   */
  async *#stream(url, response, signal, warn) {
    let awaitsEnd = true;
    const reader = /** @type {ReadableStream<Uint8Array>} */ (response.body).getReader();
    const decoder = new TextDecoder();
    let rest = '';
    for (;;) {
      const { done, value } = await this.#heard(url, reader.read(), signal, awaitsEnd);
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
  return lines.length > 0 ? [lines.map((line) => line.slice(5)).join('\n')] : [];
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
