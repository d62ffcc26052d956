/**
 * A client of Synod nodes, for browsers and for Node.
 *
 * @module synod-client
 */

import { handled } from './synod/errors.js';
import { readFacts } from './synod/facts.js';
import { followAnswers, followGoal, solve } from './synod/goals.js';
import { Http } from './synod/http.js';
import { LogReader } from './synod/log.js';
import { get, getOutcome, post } from './synod/requests.js';
import { call, callAndWait, route } from './synod/rpc.js';
import { Streams } from './synod/streams.js';
import { returnable } from './synod/tasks.js';
import { withWarnings } from './synod/warnings.js';
import { Writers } from './synod/writer.js';
/** @import { Options, Synod as Declared, Token, Urls } from './synod.js' */
/** @import { Warn } from './synod/warnings.js' */

export { SynodError } from './synod/errors.js';
export { checkBindings, term } from './synod/terms.js';

/**
 * A node, as the holder of a token may use it. synod.d.ts declares and describes the methods.
 *
 * @implements {Pick<Declared, keyof Declared>}
 */
export class Synod {
  #label;
  #patience;
  /** @type {Warn} */
  #warn;
  #http;
  #streams;
  #writers;

  /**
   * @param {Urls} url
   * @param {Token} token
   * @param {Options} [options]
   */
  constructor(url, token, options = {}) {
    const patience = options.patience ?? 30_000;
    this.#patience = patience;
    this.#http = new Http(url, token, options.fetch, patience);
    this.#label = options.label ?? 'synod.js';
    const { WebSocket = /** @type {any} */ (globalThis).WebSocket } = options;
    this.#warn = options.onwarning ?? (({ message }) => console.warn(`synod: ${message}`));
    this.#streams = new Streams(this.#http, WebSocket, patience);
    this.#writers = new Writers(this.#http, this.#label, patience);
  }

  /** @type {Declared['query']} */
  query(goal, { signal, output, ...rest } = {}) {
    return returnable(signal, (signal) => solve(this.#http.forCall(), goal, { ...rest, output }, signal, this.#warn));
  }

  /** @type {Declared['live']} */
  live(goal, { signal, ...rest } = {}) {
    return returnable(signal, (signal) => followGoal(this.#patientStreams(), goal, rest, signal, this.#warn));
  }

  /** @type {Declared['rpc']} */
  rpc(agent, name, inputs = {}, { signal, key } = {}) {
    return this.#http.tasks.within(signal, (signal) => call(this.#http.forCall(), route(agent, name, inputs), this.#patience, signal, key));
  }

  /** @type {Declared['waitRpc']} */
  waitRpc(agent, name, inputs = {}, { signal, ...rest } = {}) {
    return this.#http.tasks.within(signal, (signal) => callAndWait(this.#http.forCall(), { ...rest, agent, name, inputs }, this.#patience, signal));
  }

  /** @type {Declared['liveRpc']} */
  liveRpc(agent, name, inputs = {}, { signal } = {}) {
    const request = route(agent, name, inputs, '/live');
    return returnable(signal, (signal) => followAnswers(this.#patientStreams(), request, signal, this.#warn));
  }

  /** @type {Declared['facts']} */
  facts(pattern, { signal, ...rest } = {}) {
    return this.#http.tasks.within(signal, async (signal) =>
      withWarnings(await readFacts(this.#http.forCall(), { pattern, ...rest }, signal, this.#warn), this.#warn));
  }

  /** @type {Declared['broadcast']} */
  async broadcast(term, { signal, once, wait, ...rest } = {}) {
    const request = post('/v1/broadcast', { term, ...rest, wait: wait ? { ...(wait === true ? {} : wait) } : undefined });
    const result = await this.#http.tasks.within(signal, (signal) =>
      this.#writers.inTurn(signal, (writer) => writer.write(request, once, async () => rest.space, signal)));
    return wait ? handled(result) : result;
  }

  /** @type {Declared['transact']} */
  async transact(goal, { signal, once, ...rest } = {}) {
    const request = post('/v1/transact', { goal, ...rest });
    const result = await this.#http.tasks.within(signal, (signal) =>
      this.#writers.inTurn(signal, (writer) => writer.write(request, once, () => writer.spaceOf(rest), signal)));
    return withWarnings(result, this.#warn);
  }

  /** @type {Declared['number']} */
  number({ signal, ...where } = {}) {
    return this.#http.tasks.within(signal, async (signal) => (await this.#writers.current(signal)).reserve(where, signal));
  }

  /** @type {Declared['outcome']} */
  outcome(id, { signal, space } = {}) {
    return this.#http.forCall().read(getOutcome(id, space), signal);
  }

  /** @type {Declared['changes']} */
  changes({ signal, after, ...rest } = {}) {
    return returnable(signal, (signal) => this.#logReader().changes(after, rest, signal));
  }

  /** @type {Declared['log']} */
  log({ signal, onresume, ...rest } = {}) {
    return returnable(signal, (signal) => this.#logReader().commands(rest, onresume, signal));
  }

  /** @type {Declared['status']} */
  status({ signal } = {}) {
    return this.#http.forCall().read(get('/v1/status'), signal);
  }

  /** @type {Declared['publish']} */
  async publish(topic, term, { signal, from = this.#label } = {}) {
    await this.request('POST', '/v1/publish', { topic, term, from }, { signal });
  }

  /** @type {Declared['subscribe']} */
  subscribe(topic, { signal, space } = {}) {
    const ask = () => get('/v1/subscribe', { topic, space });
    return returnable(signal, (signal) => this.#patientStreams().follow(ask, signal, this.#warn, { isPatient: true }));
  }

  /** @type {Declared['request']} */
  async request(method, path, body, { signal } = {}) {
    return this.#http.forCall().request(method, path, body, { signal });
  }

  /** @type {Declared['close']} */
  close() {
    this.#http.tasks.close();
  }

  /** For a new stream that waits for its node at first, and so also for its token. */
  #patientStreams() {
    return this.#streams.forCall(this.#http.forCall(true));
  }

  #logReader() {
    const http = this.#http.forCall();
    return new LogReader(http, this.#streams.forCall(http), this.#warn);
  }
}
