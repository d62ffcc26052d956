/**
 * A client of Synod nodes, for browsers and for Node.
 *
 * @module synod-client
 */

/** @typedef {{ severity: string, file: string, line: number, column: number, text: string }} Problem */
/** @typedef {{ stale_ms?: number, agent_behind?: boolean }} Staleness */
/** @typedef {Staleness & { text: string, bindings: Record<string, any>, residuals?: string[] }} Answer */
/** @typedef {Staleness & { succeeded: boolean, more: boolean, index?: number, has_written?: boolean }} End */
/**
 * How the answers of a live goal have changed. With `error` the goal cannot be solved as the facts are now, or the node
 * cannot be reached. Its answers count until the next change without one, which may be empty.
 * @typedef {{ index?: number, added: Answer[], removed: Answer[], error?: SynodError }} LiveChange
 */
/** @typedef {{ text: string, args: any[] }} Fact */
/** @typedef {{ facts: Fact[], more: boolean, is_known: boolean, index: number, stale_ms?: number }} Facts */
/** @typedef {{ event: 'asserted' | 'retracted', index: number, n: number, by: string, fact: string }} FactChange */
/** @typedef {{ index: number, time: string, micros: number, kind: string, [more: string]: any }} Command */
/** @typedef {{ event: 'message', topic: string, from: string, node: string, term: string }} Message */
/** @typedef {{ event: 'missed', messages: number }} Missed */
/** @typedef {{ outcome: 'committed', index: number, warning?: string }} Committed */
/**
 * The result of a transaction. With `is_repeat` it was committed by an earlier request whose answer was lost, and
 * `answers` is empty.
 * @typedef {End & { answers: Answer[], output?: string, is_repeat?: boolean }} Result
 */
/** The number of a write. @typedef {{ session: number, seq: number, proof?: string }} Once */
/** @typedef {{ signal?: AbortSignal }} Stoppable */
/** Text and numbers by the names of variables. @typedef {Record<string, string | number>} Bindings */
/** @typedef {Stoppable & { agent?: string, space?: string, bindings?: Bindings }} GoalOptions */
/**
 * @typedef {GoalOptions & { limit?: number, min_index?: number, as_of?: number, read_only?: boolean,
 *   output?: (text: string) => void }} QueryOptions
 */
/** @typedef {Stoppable & { space?: string, limit?: number, min_index?: number, local?: boolean }} FactsOptions */
/** @typedef {Stoppable & { space?: string, bindings?: Bindings, once?: Once | false }} BroadcastOptions */
/** @typedef {GoalOptions & { limit?: number, min_index?: number, once?: Once | false }} TransactOptions */
/** @typedef {Stoppable & { space?: string, predicate?: string, after?: number }} ChangesOptions */
/**
 * @typedef {Stoppable & { space?: string, from?: number, to?: number, since?: string, until?: string, agent?: string,
 *   functor?: string, fact?: string, follow?: boolean, onresume?: () => Promise<void> }} LogOptions
 */
/**
 * @typedef {object} Options
 * @property {string} [label] What events have as their `From`.
 * @property {number} [patience] For how many milliseconds a write is waited for, and sent again while its outcome is unknown.
 *   They count from the end of the write before it. `live` and `subscribe` wait as long for their beginning.
 * @property {any} [WebSocket] The class for WebSockets, or `null` to do without.
 * @property {typeof globalThis.fetch} [fetch]
 * @property {(warning: SynodError) => void} [onwarning] Is told of stale answers and the like, in place of `console.warn`.
 */
/** @typedef {{ method: 'GET' | 'POST', path: string, body?: object }} Request */
/** A place in a log, a command or a change. @typedef {Partial<FactChange> & { index: number, micros?: number }} Seen */

/** The tasks that end with a signal. @type {WeakMap<AbortSignal, Set<AbortController>>} */
const tasksOf = new WeakMap();

// Times are in milliseconds.
const SHORTEST_PAUSE = 100;
const LONGEST_PAUSE = 10_000;
const LONGEST_ATTEMPT = 15_000;
/** A longer timer would end at once. */
const LONGEST_TIMER = 2 ** 31 - 1;
/** A node that is silent for so long is asked whether it is still there. */
const SILENCE = 30_000;
/** Events that wait for a slow reader. A stream with more is ended, and continued later. */
const MAX_WAITING = 1000;
/** Characters of a request that surely fit into a message. The node refuses one of more than 1 MiB. */
const MAX_ASKED = 300_000;
/** The node takes 64 requests on a WebSocket. One is left to ask whether it works. */
const MAX_FOLLOWED = 63;
/** What the log shows of a fact whose subject is forgotten. */
const FORGOTTEN = 'forgotten';
/** The node keeps 4096 outcomes of a session. */
const MAX_UNSETTLED = 4000;
/** Codes of the client itself and of the node after which a write may have been done, or may be done later. */
const UNSETTLED = new Set([
  'unreachable', 'unknown', 'busy', 'stopping', 'no_quorum', 'behind', 'rebuilding', 'slow', 'internal',
]);
/** Codes of refusals that come before the node looks at the number of a write: those of a proxy, and of the token. */
const TURNED_AWAY = new Set(['http', 'unauthorized']);
/** Codes of an agent that may be starting, which it does after its node. */
const STARTING = new Set(['not_found', 'stopped']);
/** Statuses that another attempt would get, too. */
const FINAL = new Set([400, 401, 403, 405, 410, 413, 421]);
/** Codes among those that end when the program or the facts change, which a live goal waits for once it has begun. */
const MENDABLE = new Set(['program', 'too_large']);
/** The parameter of a media type that asks for marks in a stream, and promises them. */
const MARKS = 'marks=1';
/** The fields of answers that are warnings, with their codes. @type {[string, string, (value: any) => string][]} */
const WARNINGS = [
  ['stale_ms', 'stale', (ms) => `the answer may be stale: the node has followed no leader for ${ms} ms`],
  ['agent_behind', 'agent_behind', () => 'the agent has not handled all events up to min_index'],
  ['has_written', 'has_written', () => 'the goal has failed, and its writes are kept: use transact'],
  ['warning', 'variable', String],
];
const CONNECTED = { code: 'connected', message: 'the node follows a leader again' };
const NO_ANSWER = 'the node does not answer';
const NO_SOCKETS = 'the node answers, but not by WebSocket: have the proxy before it pass WebSockets on, '
  + 'or give the client the option {WebSocket: null}';

/** An error of the API, or `unreachable`, `closed`, `unknown` or `other_log` from the client itself. */
export class SynodError extends Error {
  /**
   * @param {{ code: string, message: string, problems?: Problem[], id?: string, once?: Once }} body
   * @param {{ status?: number, cause?: unknown }} [more]
   */
  constructor(body, { status, cause } = {}) {
    super(body.message, cause === undefined ? undefined : { cause });
    this.name = 'SynodError';
    /** What programs should look at; docs/api.md lists the codes. */
    this.code = body.code;
    /** What is wrong in a text. @type {Problem[]} */
    this.problems = body.problems ?? [];
    /** The HTTP status, if the node has answered. */
    this.status = status;
    /** The transaction whose outcome is unknown, for `outcome`. */
    this.id = body.id;
    /** Its number, to send it again. */
    this.once = body.once;
  }
}

/**
 * Writes a term with text and numbers of a program, for what has no `bindings`: patterns of facts, and messages. Text
 * becomes a string, whatever it contains.
 *
 * @example await synod.publish('chat', term`said(${name}, ${text})`);
 * @param {TemplateStringsArray} parts
 * @param {(string | number | bigint)[]} values
 */
export function term(parts, ...values) {
  return parts.reduce((text, part, i) => text + written(values[i - 1]) + part);
}

/**
 * Throws a TypeError unless all values are text or numbers. JSON would leave out `undefined`, and its variable would match anything.
 *
 * @param {Bindings} [bindings]
 */
export function checkBindings(bindings = {}) {
  if (Object.prototype.toString.call(bindings) !== '[object Object]') throw new TypeError('bindings are to be a plain object');
  for (const [name, value] of Object.entries(bindings)) {
    if (typeof value === 'string') checkText(name, value);
    else if (!Number.isFinite(value)) {
      throw new TypeError(`${name} is to be text or a number, and is ${String(value)} (${typeof value})`);
    }
  }
}

/** Prolog has no text with half of a surrogate pair. @param {string} name @param {string} text */
function checkText(name, text) {
  if (!/\p{Surrogate}/u.test(text)) return;
  const message = `${name} has half of a character, as slice() leaves of an emoji: pass it through toWellFormed()`;
  throw new SynodError({ code: 'bad_request', message });
}

/** @param {string | number | bigint} value */
function written(value) {
  if (typeof value === 'string') {
    checkText('the text', value);
    return `"${value.replace(/["\\\p{C}]|(?! )\p{Z}/gu, escaped)}"`;
  }
  if (typeof value !== 'bigint' && !Number.isFinite(value)) throw new TypeError(`${value} cannot be written as a term`);
  // 1e21 is no number in Prolog, but 1.0e21 is. In parentheses a minus is no operator.
  const number = String(value).replace(/^(-?\d+)e/, '$1.0e');
  return number.startsWith('-') ? `(${number})` : number;
}

/** @param {string} char */
function escaped(char) {
  return `\\x${/** @type {number} */ (char.codePointAt(0)).toString(16)}\\`;
}

/** A node, as the holder of a token may use it. */
export class Synod {
  #url;
  #token;
  #label;
  #fetch;
  #WebSocket;
  #patience;
  /** @type {(warning: SynodError) => void} */
  #warn;
  /** @type {Set<AbortController>} */
  #tasks = new Set();
  /** @type {Set<Socket>} */
  #sockets = new Set();
  #hadSocket = false;
  /** @type {Promise<boolean> | undefined} */
  #probe;
  #writer;
  #isClosed = false;

  /**
   * @param {string | URL} url What `synod web url` prints.
   * @param {string} token What `synod web token` prints.
   * @param {Options} [options]
   */
  constructor(url, token, options = {}) {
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
    this.#label = options.label ?? 'synod.js';
    // Browsers refuse a `fetch` that is called as a method of something else.
    this.#fetch = options.fetch ?? globalThis.fetch.bind(globalThis);
    const { WebSocket = /** @type {any} */ (globalThis).WebSocket } = options;
    this.#WebSocket = WebSocket;
    this.#patience = options.patience ?? 30_000;
    this.#warn = options.onwarning ?? (({ message }) => console.warn(`synod: ${message}`));
    this.#writer = new Writer(this, this.#label, this.#patience);
  }

  /**
   * Solves a goal. The answers come one by one, and the goal stops when the loop ends. The options are fields of
   * `POST /v1/query`, and `output` gets what the goal writes.
   *
   * @param {string} goal
   * @param {QueryOptions} [options]
   * @returns {AsyncGenerator<Answer, End, void>}
   */
  query(goal, { signal, output, ...rest } = {}) {
    return returnable(signal, (signal) => this.#query(goal, rest, output, signal));
  }

  /**
   * @param {string} goal
   * @param {QueryOptions} rest
   * @param {QueryOptions['output']} output
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<Answer, End, void>}
   */
  async *#query(goal, rest, output, signal) {
    const task = this.#begin(signal);
    try {
      const request = post('/v1/query', { goal, ...rest });
      const told = new Set();
      for await (const { event, ...data } of this.#stream(request, task.signal)) {
        this.#withWarnings(data, told);
        if (event === 'answer') yield data;
        else if (event === 'output') output?.(data.text);
        else if (event === 'error') throw new SynodError(data);
        else if (event === 'end') return data;
      }
      throw unreachable('the answers broke off');
    } finally {
      task.abort();
    }
  }

  /**
   * Follows the answers of a goal. The first change has all of them. After a break it tells only what is different.
   *
   * @param {string} goal
   * @param {GoalOptions} [options]
   * @returns {AsyncGenerator<LiveChange, void, void>}
   */
  live(goal, { signal, ...rest } = {}) {
    return returnable(signal, (signal) => this.#live(goal, rest, signal));
  }

  /**
   * @param {string} goal
   * @param {GoalOptions} rest
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<LiveChange, void, void>}
   */
  async *#live(goal, rest, signal) {
    const answers = new Answers();
    let request = post('/v1/live', { goal, ...rest });
    const ask = () => {
      answers.isWhole = true;
      return request;
    };
    // An agent starts after its node, and the facts may not suit the goal just then.
    const isFinal = (/** @type {SynodError} */ error) => FINAL.has(error.status ?? 0) && !MENDABLE.has(error.code);
    const how = { isFinal, tellsFailures: true, isPatient: true };
    for await (const { event, agent, ...data } of this.#follow(ask, signal, how)) {
      // After a break other agents may run, too.
      if (agent) request = post('/v1/live', { ...request.body, agent });
      if (event === 'change') yield* answers.take(data);
      else if (event === 'error' || event === 'failure') yield answers.fail(data.error ?? new SynodError(data));
    }
  }

  /**
   * Reads facts, without an agent.
   *
   * @param {string} pattern
   * @param {FactsOptions} [options]
   * @returns {Promise<Facts>}
   */
  facts(pattern, { signal, ...rest } = {}) {
    return this.#read(post('/v1/facts', { pattern, ...rest }), signal).then((facts) => this.#withWarnings(facts));
  }

  /**
   * Appends an event to a space, exactly once.
   *
   * @param {string} term
   * @param {BroadcastOptions} [options]
   * @returns {Promise<Committed>}
   */
  async broadcast(term, { signal, once, ...rest } = {}) {
    const request = post('/v1/broadcast', { term, ...rest });
    return this.#withWarnings(await this.#within(signal, (signal) => this.#writer.write(request, once, async () => rest.space, signal)));
  }

  /**
   * Runs a goal as a transaction that is committed at most once. Look at `succeeded`: a goal that fails has changed
   * nothing.
   *
   * @param {string} goal
   * @param {TransactOptions} [options]
   * @returns {Promise<Result>}
   */
  async transact(goal, { signal, once, ...rest } = {}) {
    const request = post('/v1/transact', { goal, ...rest });
    const spaceOf = () => this.#writer.spaceOf(rest);
    return this.#withWarnings(await this.#within(signal, (signal) => this.#writer.write(request, once, spaceOf, signal)));
  }

  /**
   * Reserves a number for a write, which is its option `once`. A program that notes the number before it sends the
   * write can send it again after its own restart. Name the agent of a transaction, or the space of an event.
   *
   * @param {Stoppable & { agent?: string, space?: string }} [options]
   * @returns {Promise<Once>}
   */
  number({ signal, ...where } = {}) {
    return this.#within(signal, (signal) => this.#writer.reserve(where, signal));
  }

  /**
   * The outcome of a write, by its number or by the `id` of an error. Only a number is never taken for somebody else's.
   *
   * @param {string | Once} id
   * @param {Stoppable & { space?: string }} [options]
   * @returns {Promise<Committed | { outcome: 'refused', why: string }>}
   */
  outcome(id, { signal, space } = {}) {
    const name = typeof id === 'string' ? id : `${id.session}-${id.seq}`;
    const proof = typeof id === 'string' ? undefined : id.proof;
    return this.#read(get(`/v1/outcome/${encodeURIComponent(name)}`, { space, proof }), signal);
  }

  /**
   * Follows the facts of a space: those that change after the index `after`, or from now on.
   *
   * @param {ChangesOptions} [options]
   * @returns {AsyncGenerator<FactChange, void, void>}
   */
  changes({ signal, after, ...rest } = {}) {
    return returnable(signal, (signal) => this.#changes(after, rest, signal));
  }

  /**
   * @param {number | undefined} after
   * @param {ChangesOptions} rest
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<FactChange, void, void>}
   */
  async *#changes(after, rest, signal) {
    const { predicate } = rest;
    let index = after ?? -1;
    let [n, isMissed] = [Infinity, false];
    const ask = (/** @type {string} */ space, /** @type {number} */ end) => {
      if (index < 0) index = end;
      // The stream may have ended between two changes with one index.
      const known = n === Infinity ? index : index - 1;
      if (!isMissed) return get('/v1/changes', { ...rest, space, after: known });
      isMissed = false;
      return get('/v1/log', { space, from: known + 1 });
    };
    const complete = (/** @type {any} */ event, /** @type {string} */ space) =>
      event.kind === 'exchange' ? this.#withEffects(event, space, predicate, signal) : event;
    for await (const event of this.#followLog(ask, rest.space, signal, { complete })) {
      // The node has only recent changes at hand. Older ones are in the log.
      if (event.event === 'missed') isMissed = true;
      for (const change of changesOf(event, predicate)) {
        if (change.index < index || (change.index === index && change.n <= n)) continue;
        ({ index, n } = change);
        yield change;
      }
      if (event.kind) [index, n] = [event.index, Infinity];
    }
  }

  /**
   * Gives the exchange of an agent and its rebuild the effects that the log does not list.
   *
   * @param {Command} exchange
   * @param {string} space
   * @param {string | undefined} predicate
   * @param {AbortSignal} signal
   */
  async #withEffects(exchange, space, predicate, signal) {
    const request = get('/v1/log/diff', { space, from: exchange.index - 1, to: exchange.index, fact: predicate });
    /** @type {object[]} */
    const effects = [];
    for await (const effect of this.#once(request, signal)) effects.push({ ...effect, n: effects.length });
    return { ...exchange, effects };
  }

  /**
   * Reads the commands of a space's log. With `follow` it goes on with those that come; without `from` or `since`, it
   * has only these. After a break it waits for `onresume`, which may end it by throwing.
   *
   * @param {LogOptions} [options]
   * @returns {AsyncGenerator<Command, void, void>}
   */
  log({ signal, onresume, ...rest } = {}) {
    return returnable(signal, (signal) => this.#log(rest, onresume, signal));
  }

  /**
   * @param {LogOptions} rest
   * @param {LogOptions['onresume']} onresume
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<Command, void, void>}
   */
  async *#log(rest, onresume, signal) {
    if (!rest.follow || rest.to !== undefined || rest.until !== undefined) {
      return yield* this.#once(get('/v1/log', rest), signal);
    }
    let query = rest;
    const ask = (/** @type {string} */ space, /** @type {number} */ end) =>
      get('/v1/log', { ...query, space, ...((query.from ?? query.since) === undefined && { from: end + 1 }) });
    for await (const command of this.#followLog(ask, rest.space, signal, { onresume })) {
      query = { ...rest, since: undefined, from: command.index + 1 };
      yield command;
    }
  }

  /**
   * What `synod status` shows.
   *
   * @param {Stoppable} [options]
   * @returns {Promise<Record<string, any>>}
   */
  status({ signal } = {}) {
    return this.#read(get('/v1/status'), signal);
  }

  /**
   * Publishes a term to the subscribers of a topic on all nodes. It may be lost, and a browser may send it twice.
   *
   * @param {string} topic
   * @param {string} term
   * @param {Stoppable & { from?: string }} [options]
   * @returns {Promise<void>}
   */
  async publish(topic, term, { signal, from = this.#label } = {}) {
    await this.request('POST', '/v1/publish', { topic, term, from }, { signal });
  }

  /**
   * Follows the messages under a topic. Those that are published during a break are lost.
   *
   * @param {string} topic
   * @param {Stoppable} [options]
   * @returns {AsyncGenerator<Message | Missed, void, void>}
   */
  subscribe(topic, { signal } = {}) {
    return returnable(signal, (signal) => this.#follow(() => get('/v1/subscribe', { topic }), signal, { isPatient: true }));
  }

  /**
   * Any other request of the API with one answer.
   *
   * @param {'GET' | 'POST'} method
   * @param {string} path
   * @param {object} [body]
   * @param {Stoppable} [options]
   * @returns {Promise<any>}
   */
  async request(method, path, body, { signal } = {}) {
    checkBindings(/** @type {{ bindings?: Bindings } | undefined} */ (body)?.bindings);
    return this.#within(signal, (signal) => this.#send({ method, path, body }, signal));
  }

  /** Ends all that is under way: loops that follow something end, and other calls fail as `closed`. */
  close() {
    this.#isClosed = true;
    for (const task of this.#tasks) task.abort(closed());
  }

  /**
   * Passes on the warnings of an answer, and returns it.
   *
   * @param {any} answer
   * @param {Set<string>} [told] The codes that are not told again.
   */
  #withWarnings(answer, told = new Set()) {
    for (const [field, code, message] of WARNINGS) {
      if (answer[field] === undefined || told.has(code)) continue;
      told.add(code);
      this.#warn(new SynodError({ code, message: message(answer[field]) }));
    }
    return answer;
  }

  /**
   * Begins something that ends with the client, or by the caller's signal. It is aborted at its end, too, so that
   * nothing of it stays.
   *
   * @param {AbortSignal} [signal]
   */
  #begin(signal) {
    if (this.#isClosed) throw closed();
    signal?.throwIfAborted();
    const task = new AbortController();
    if (signal) endWith(task, signal);
    this.#tasks.add(task);
    task.signal.addEventListener('abort', () => this.#tasks.delete(task));
    return task;
  }

  /**
   * @template T
   * @param {AbortSignal | undefined} signal
   * @param {(signal: AbortSignal) => Promise<T>} run
   */
  async #within(signal, run) {
    const task = this.#begin(signal);
    try {
      return await run(task.signal);
    } finally {
      task.abort();
    }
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
        if ((hasHeartbeat && ++silences > 1) || !(await this.#isThere())) reject(unreachable(NO_ANSWER));
      }, SILENCE);
      reached(part, signal).finally(() => clearInterval(timer)).then(resolve, reject);
    });
  }

  /** Whether the node answers, if only by a refusal. */
  #isThere() {
    this.#probe ??= inTime((signal) => this.#read(get('/v1/agents'), signal))
      .then(() => true, (error) => codeOf(error) !== 'unreachable')
      .finally(() => (this.#probe = undefined));
    return this.#probe;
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
   * Sends what changes nothing, a second time if the connection was one that a restarted node has left behind.
   *
   * @param {Request} request
   * @param {AbortSignal} [signal]
   */
  async #read({ method, path, body }, signal) {
    try {
      return await this.request(method, path, body, { signal });
    } catch (error) {
      if (codeOf(error) !== 'unreachable' || isSilence(error)) throw error;
      return this.request(method, path, body, { signal });
    }
  }

  /**
   * The place at which a log ends.
   *
   * @param {string} space
   * @param {AbortSignal} signal
   * @returns {Promise<{ index: number, micros: number }>}
   */
  #end(space, signal) {
    return this.#read(get('/v1/log/place', { at: 'now', space }), signal);
  }

  /**
   * The space that the node would choose now.
   *
   * @param {AbortSignal} signal
   */
  async #defaultSpace(signal) {
    /** @type {{ name: string, default?: boolean }[]} */
    const spaces = await this.#read(get('/v1/spaces'), signal);
    const chosen = spaces.find((space) => space.default);
    if (chosen) return chosen.name;
    if (spaces.some((space) => 'default' in space)) {
      throw new SynodError({ code: 'not_found', message: 'the node does not have its default space: name a space' }, { status: 404 });
    }
    // A node of 0.2.0 does not say.
    const others = spaces.filter(({ name }) => name !== 'local');
    return others.length === 1 ? others[0].name : 'local';
  }

  /**
   * Follows a stream that goes on at an index, which means something in only one history of one space.
   *
   * @param {(space: string, end: number) => Request} ask Gets the index at which the log ended at first. What is followed
   *   from there on has no gap if it breaks before its first event.
   * @param {string | undefined} named
   * @param {AbortSignal} [signal]
   * @param {object} [how]
   * @param {() => Promise<void>} [how.onresume]
   * @param {(event: any, space: string) => any} [how.complete] As for `#follow`.
   */
  async *#followLog(ask, named, signal, { onresume, complete } = {}) {
    let [space, end] = ['', 0];
    /** @type {Seen | undefined} */
    let seen;
    const prepare = async (/** @type {AbortSignal} */ signal) => {
      const last = seen;
      if (last) {
        await onresume?.();
        if (await this.#isInLog(last, space, signal)) return;
        const message = `the space ${space} no longer has what it had at index ${last.index}, as after a restore: read it anew`;
        throw new SynodError({ code: 'other_log', message }, { status: 410 });
      }
      space = named ?? (await this.#defaultSpace(signal));
      seen = await this.#end(space, signal);
      end = seen.index;
    };
    const how = { prepare, complete: complete && ((/** @type {any} */ event) => complete(event, space)) };
    for await (const event of this.#follow(() => ask(space, end), signal, how)) {
      if (event.event !== 'missed') seen = { ...event };
      yield event;
    }
  }

  /**
   * Whether a log still has what it had. A command is known by its time, and a change, which has none, by its fact.
   *
   * @param {Seen} seen
   * @param {string} space
   * @param {AbortSignal} signal
   */
  async #isInLog({ index, micros, event, n, fact }, space, signal) {
    if (index === 0) return true;
    if (index > (await inTime((signal) => this.#end(space, signal), signal)).index) {
      // The node may only be behind. A read of any facts waits until it is not.
      if (index > (await this.facts('synod_place(_)', { space, signal })).index) return false;
    }
    try {
      for await (const command of this.log({ space, from: index, to: index, signal })) {
        if (micros !== undefined) return command.micros === micros;
        return changesOf(command).some((it) => it.n === n && it.event === event && [fact, FORGOTTEN].includes(it.fact));
      }
    } catch (error) {
      if (codeOf(error) !== 'not_found') throw error;
    }
    // The node has removed the beginning of its log.
    return true;
  }

  /**
   * The events of a stream that has a connection of its own, which makes the node wait for a slow reader.
   *
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {() => void} [opened]
   * @returns {AsyncGenerator<any, void, void>}
   */
  async *#stream(request, signal, opened) {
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
        else if (mark === 'cut_off') this.#warn(new SynodError(JSON.parse(why)));
        else if (mark === 'connected') this.#warn(new SynodError(CONNECTED));
        else yield* dataOf(event);
      }
    }
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} [signal]
   * @param {() => void} [opened]
   */
  async *#once(request, signal, opened) {
    const task = this.#begin(signal);
    try {
      yield* this.#stream(request, task.signal, opened);
    } finally {
      task.abort();
    }
  }

  /**
   * Follows a stream beyond the ends of its connections. What cannot be had at first fails.
   *
   * @param {() => Request} ask
   * @param {AbortSignal} [signal]
   * @param {object} [how]
   * @param {(error: SynodError) => boolean} [how.isFinal]
   * @param {boolean} [how.tellsFailures] Whether the event `failure` tells each new reason why it cannot go on.
   * @param {boolean} [how.isPatient] Whether it waits for its beginning. What begins where the log ends would hide a gap by that.
   * @param {(signal: AbortSignal) => Promise<void>} [how.prepare] What is done before each request.
   * @param {(event: any) => any} [how.complete] Adds what an event lacks. A break in it is one of the stream.
   * @returns {AsyncGenerator<any, void, void>}
   */
  async *#follow(ask, signal, { isFinal = endsStream, tellsFailures = false, isPatient = false, prepare, complete } = {}) {
    const task = this.#begin(signal);
    const mayBegin = isPatient ? patiently(this.#patience) : () => false;
    let [isOpen, isFirst, pause, told] = [false, true, SHORTEST_PAUSE, ''];
    let wasSilent = false;
    try {
      for (;;) {
        let hasWorked = false;
        try {
          // A request that is lost now would pass for a slow one when the node is back.
          if (wasSilent && !(await this.#within(task.signal, (signal) => waitFor(this.#isThere(), signal)))) throw unreachable(NO_ANSWER);
          wasSilent = false;
          await prepare?.(task.signal);
          for await (const event of this.#events(ask(), task.signal, () => void (isOpen = true))) {
            const whole = complete ? await complete(event) : event;
            [isFirst, hasWorked, pause, told] = [false, true, SHORTEST_PAUSE, ''];
            yield whole;
          }
        } catch (error) {
          if (task.signal.aborted || !(error instanceof SynodError) || isFinal(error)) throw error;
          wasSilent = isSilence(error);
          if (isFirst && (!isOpen || error.status)) {
            if (!mayBegin(error, pause)) throw error;
            await sleep(pause, task.signal);
            [isOpen, pause] = [false, longer(pause)];
            continue;
          }
          // The next attempt may mend a break at once, but after silence the answers are old already.
          if (tellsFailures && (!hasWorked || wasSilent) && told !== error.code) {
            told = error.code;
            yield { event: 'failure', error };
          }
        }
        isFirst = false;
        await sleep(pause, task.signal);
        pause = longer(pause);
      }
    } catch (error) {
      if (codeOf(error) !== 'closed') throw error;
    } finally {
      task.abort();
    }
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {() => void} opened
   * @returns {AsyncGenerator<any, void, void>}
   */
  async *#events(request, signal, opened) {
    if (!this.#WebSocket || JSON.stringify(request).length > MAX_ASKED) return yield* this.#once(request, signal, opened);
    // The socket would wait for a signal that has come.
    signal.throwIfAborted();
    const socket = this.#socket();
    try {
      yield* socket.events(request, signal, opened);
    } catch (error) {
      if (!signal.aborted && !socket.wasOpen) await this.#checkRefusal(signal);
      throw error;
    }
  }

  /**
   * Fails with the reason why a WebSocket was refused, if a request finds one. The WebSocket does not tell it.
   *
   * @param {AbortSignal} signal
   */
  async #checkRefusal(signal) {
    const agents = await inTime((signal) => this.#send(get('/v1/agents'), signal), signal).catch((error) => {
      if (error.status === 401 || error.status === 421) throw error;
    });
    if (agents && !this.#hadSocket) throw unreachable(NO_SOCKETS);
  }

  /** Browsers open few connections, so that all streams share one. */
  #socket() {
    for (const socket of this.#sockets) if (socket.hasRoom) return socket;
    const url = `${this.#url.replace(/^http/, 'ws')}/v1/live`;
    const connection = new this.#WebSocket(url, ['synod-marks', 'synod', `synod-token.${this.#token}`]);
    const socket = new Socket(connection, () => this.#sockets.delete(socket), this.#warn);
    socket.opened.then(() => (this.#hadSocket = true));
    this.#sockets.add(socket);
    return socket;
  }
}

/** Sends writes until their outcome is known. Their numbers keep them from being done twice. */
class Writer {
  #node;
  #label;
  #patience;
  /** By space. @type {Map<string | undefined, Promise<Session>>} */
  #sessions = new Map();
  /**
   * Those of reserved numbers, whose outcomes the node is to keep.
   * @type {Map<string | undefined, Promise<Session>>}
   */
  #reserved = new Map();
  /** The spaces of agents. @type {Map<string | undefined, string | undefined>} */
  #spaces = new Map();
  /** Fulfilled when all writes so far have ended. @type {Promise<unknown>} */
  #earlier = Promise.resolve();

  /**
   * @param {Synod} node
   * @param {string} label
   * @param {number} patience
   */
  constructor(node, label, patience) {
    this.#node = node;
    this.#label = label;
    this.#patience = patience;
  }

  /**
   * Writes when all earlier writes have ended. Requests overtake each other, and an older edit would replace a newer one.
   *
   * @param {Request} request
   * @param {Once | false | undefined} once
   * @param {() => Promise<string | undefined>} spaceOf
   * @param {AbortSignal} signal
   * @returns {Promise<any>}
   */
  write(request, once, spaceOf, signal) {
    const written = waitFor(this.#earlier, signal).then(() => this.#writeNow(request, once, spaceOf, signal));
    // One that is stopped while it waits ends before those ahead of it.
    this.#earlier = Promise.allSettled([this.#earlier, written]).then(() => {});
    return written;
  }

  /**
   * @param {Request} request
   * @param {Once | false | undefined} once
   * @param {() => Promise<string | undefined>} spaceOf
   * @param {AbortSignal} signal
   * @returns {Promise<any>}
   */
  async #writeNow(request, once, spaceOf, signal) {
    if (once === false) return this.#writeUnnumbered(request, signal);
    const until = Date.now() + this.#patience;
    if (once) {
      return new Write(this.#node, request, () => once, spaceOf, true).settle(until, signal).catch((error) => {
        // Further numbers of its session would be of no use.
        if (isOver(error.cause)) this.#reserved.clear();
        throw error;
      });
    }
    try {
      return await this.#writeAnew(request, spaceOf, until, signal);
    } catch (error) {
      if (!isOver(error)) throw error;
      // The space forgets sessions that are not used, and the agent may have come to another space.
      this.#sessions.clear();
      this.#spaces.clear();
      return this.#writeAnew(request, spaceOf, until, signal);
    }
  }

  /**
   * @param {{ agent?: string, space?: string }} where
   * @param {AbortSignal} signal
   * @returns {Promise<Once>}
   */
  async reserve(where, signal) {
    const space = where.agent === undefined ? where.space : await this.spaceOf(where);
    const session = await this.#session(this.#reserved, space, Date.now() + this.#patience, signal);
    return { session: session.id, seq: session.next(), proof: session.proof };
  }

  /**
   * The space of an agent, which is that of its transactions.
   *
   * @param {{ agent?: string, space?: string }} where
   */
  async spaceOf({ agent, space }) {
    if (space !== undefined || this.#spaces.has(agent)) return space ?? this.#spaces.get(agent);
    /** @type {{ name: string, space: string, state: string }[] | undefined} */
    const agents = await inTime((signal) => this.#node.request('GET', '/v1/agents', undefined, { signal })).catch((error) => {
      if (!isForbidden(error)) throw error;
    });
    const found = agents?.filter(({ name, state }) => (agent === undefined ? state === 'running' : name === agent));
    // A token that may not list agents names its space by itself. Without an agent, the node says what is wrong.
    if (!found || found.length === 1) this.#spaces.set(agent, found?.[0].space);
    return found?.[0]?.space;
  }

  /**
   * @param {Request} request
   * @param {() => Promise<string | undefined>} spaceOf
   * @param {number} until
   * @param {AbortSignal} signal
   */
  async #writeAnew(request, spaceOf, until, signal) {
    const space = await persist(spaceOf, until, signal);
    const session = await this.#session(this.#sessions, space, until, signal);
    const seq = session.next();
    const once = () => ({ session: session.id, seq, acked: session.acked, proof: session.proof });
    let isSettled = true;
    try {
      return await new Write(this.#node, request, once, async () => space, false).settle(until, signal);
    } catch (error) {
      isSettled = !signal.aborted && codeOf(error) !== 'unknown';
      throw error;
    } finally {
      if (isSettled) session.settle(seq);
      // The number stays open, and would in the end hold up those of later writes.
      else this.#sessions.delete(space);
    }
  }

  /**
   * Sends a write a single time.
   *
   * @param {Request} request
   * @param {AbortSignal} signal
   */
  async #writeUnnumbered({ method, path, body }, signal) {
    try {
      return await this.#node.request(method, path, body, { signal });
    } catch (error) {
      throw codeOf(error) === 'unreachable' ? unknown(undefined, error) : error;
    }
  }

  /**
   * @param {Map<string | undefined, Promise<Session>>} sessions
   * @param {string | undefined} space
   * @param {number} until
   * @param {AbortSignal} signal
   */
  async #session(sessions, space, until, signal) {
    const attempt = async () => {
      const known = sessions.get(space) ?? this.#open(sessions, space);
      const session = await known;
      if (!session.isFull) return session;
      const next = sessions.get(space);
      return next && next !== known ? next : this.#open(sessions, space);
    };
    return persist(attempt, until, signal);
  }

  /**
   * Opens a session for all who wait for one, so that it does not end with the signal of the first.
   *
   * @param {Map<string | undefined, Promise<Session>>} sessions
   * @param {string | undefined} space
   */
  #open(sessions, space) {
    const body = { label: this.#label, space };
    const opened = inTime((signal) => this.#node.request('POST', '/v1/session', body, { signal }));
    const session = opened.then(({ session, proof }) => new Session(session, proof));
    sessions.set(space, session);
    session.catch(() => sessions.get(space) === session && sessions.delete(space));
    return session;
  }
}

/** A write with its number, which is sent until its outcome is known. */
class Write {
  #node;
  #request;
  #once;
  #spaceOf;
  /** Whether an earlier request may have done it. */
  #mayBeDone;
  #wasAway = false;

  /**
   * @param {Synod} node
   * @param {Request} request
   * @param {() => Once & { acked?: number }} once
   * @param {() => Promise<string | undefined>} spaceOf
   * @param {boolean} mayBeDone
   */
  constructor(node, request, once, spaceOf, mayBeDone) {
    this.#node = node;
    this.#request = request;
    this.#once = once;
    this.#spaceOf = spaceOf;
    this.#mayBeDone = mayBeDone;
  }

  /**
   * @param {number} until
   * @param {AbortSignal} signal
   */
  async settle(until, signal) {
    try {
      return await persist(() => this.#attempt(until, signal), until, signal, (error) => this.#isTransient(error));
    } catch (error) {
      const isTurnedAway = this.#wasAway && TURNED_AWAY.has(codeOf(error));
      const isUnknown = this.#isTransient(error) || isTurnedAway || (this.#mayBeDone && isOver(error));
      // The token may have ended between a browser's two sendings.
      if (error instanceof SynodError && error.code === 'unauthorized') error.once ??= numberOf(this.#once());
      throw signal.aborted || !isUnknown ? error : unknown(this.#once(), error);
    }
  }

  /**
   * @param {number} until
   * @param {AbortSignal} signal
   */
  async #attempt(until, signal) {
    try {
      const answer = await this.#send(until, signal);
      if (answer.outcome === 'unknown') throw new SynodError({ code: 'unknown', message: 'there is no result yet' });
      if (answer.succeeded === false && this.#mayBeDone) return this.#asDone(await this.#abort(signal)) ?? answer;
      // Also at the first attempt: a browser sends a request again by itself if its connection closes.
      const isRepeat = answer.succeeded && answer.answers.length === 0 && (this.#mayBeDone || !this.#wantsNoAnswers);
      return isRepeat ? { ...answer, is_repeat: true } : answer;
    } catch (error) {
      if (signal.aborted || !this.#mayBeDone || isUnsettled(error) || isOver(error)) throw error;
      // The node may have refused it before it looked at its number, as when the agent does not run yet.
      const done = this.#asDone(await (this.#isFinal(error) ? this.#abort(signal) : this.#outcome(signal)));
      if (!done) throw error;
      return done;
    }
  }

  /**
   * Returns the result of a write that an earlier request has committed.
   *
   * @param {Committed | { outcome: 'refused' } | void} done
   */
  #asDone(done) {
    if (done?.outcome !== 'committed') return undefined;
    return this.#isGoal ? { answers: [], succeeded: true, more: false, index: done.index, is_repeat: true } : done;
  }

  /**
   * Whether the caller takes an error for a no, and will not send the write again under its number.
   *
   * @param {unknown} error
   */
  #isFinal(error) {
    const code = codeOf(error);
    return code === 'threw' || (this.#wasAway && !TURNED_AWAY.has(code) && !STARTING.has(code));
  }

  /**
   * Returns the outcome, which an earlier request that is still on its way can no longer change.
   *
   * @param {AbortSignal} signal
   */
  async #abort(signal) {
    const body = { once: this.#once(), space: await this.#spaceOf() };
    return inTime((signal) => this.#node.request('POST', '/v1/abort', body, { signal }), signal);
  }

  get #wantsNoAnswers() {
    return /** @type {{ limit?: number }} */ (this.#request.body).limit === 0;
  }

  get #isGoal() {
    return this.#request.path === '/v1/transact';
  }

  /**
   * @param {number} until
   * @param {AbortSignal} signal
   */
  #send(until, signal) {
    const { method, path } = this.#request;
    const body = { ...this.#request.body, once: this.#once() };
    // Only goals may take long.
    const limit = Math.max(LONGEST_ATTEMPT, this.#isGoal ? until - Date.now() : 0);
    return inTime((signal) => this.#node.request(method, path, body, { signal }), signal, limit);
  }

  /** @param {AbortSignal} signal */
  async #outcome(signal) {
    const space = await this.#spaceOf();
    return inTime((signal) => this.#node.outcome(this.#once(), { space, signal }), signal).catch((error) => {
      if (codeOf(error) !== 'not_found') throw error;
    });
  }

  /** @param {unknown} error */
  #isTransient(error) {
    if (isUnsettled(error)) this.#mayBeDone = this.#wasAway = true;
    return isUnsettled(error) || (this.#wasAway && STARTING.has(codeOf(error)));
  }
}

/** The numbers of a session. */
class Session {
  #last = 0;
  /** In the order of their numbers. @type {Set<number>} */
  #unsettled = new Set();

  /**
   * @param {number} id
   * @param {string} proof
   */
  constructor(id, proof) {
    this.id = id;
    this.proof = proof;
  }

  next() {
    this.#unsettled.add(++this.#last);
    return this.#last;
  }

  /** @param {number} seq */
  settle(seq) {
    this.#unsettled.delete(seq);
  }

  /** The node may forget the outcomes up to this number. */
  get acked() {
    const [first] = this.#unsettled;
    return first === undefined ? this.#last : first - 1;
  }

  get isFull() {
    return this.#last - this.acked >= MAX_UNSETTLED;
  }
}

/** One WebSocket for many streams. */
class Socket {
  #connection;
  #warn;
  #last = 0;
  /** @type {Map<number, Mailbox>} */
  #mailboxes = new Map();
  #isQuiet = false;
  #isOver = false;
  wasOpen = false;

  /**
   * @param {WebSocket} connection
   * @param {() => void} ended
   * @param {(warning: SynodError) => void} warn
   */
  constructor(connection, ended, warn) {
    this.#warn = warn;
    this.#connection = connection;
    this.opened = new Promise((resolve) => connection.addEventListener('open', resolve));
    this.opened.then(() => (this.wasOpen = true));
    const timer = setInterval(() => this.#check(), SILENCE);
    this.end = (why = 'the WebSocket was closed') => {
      if (this.#isOver) return;
      this.#isOver = true;
      clearInterval(timer);
      ended();
      for (const mailbox of this.#mailboxes.values()) mailbox.end(unreachable(why));
      connection.close();
    };
    connection.addEventListener('message', ({ data }) => this.#take(JSON.parse(data)));
    connection.addEventListener('error', () => this.end());
    connection.addEventListener('close', () => this.end());
  }

  get hasRoom() {
    return this.#mailboxes.size < MAX_FOLLOWED;
  }

  /**
   * @param {Request} request
   * @param {AbortSignal} signal
   * @param {() => void} opened
   */
  async *events(request, signal, opened) {
    const id = ++this.#last;
    const mailbox = new Mailbox();
    this.#mailboxes.set(id, mailbox);
    // Its reader may never come back, so that the end of the generator is not enough.
    const stop = () => {
      mailbox.end(signal.reason, true);
      this.#leave(id);
    };
    signal.addEventListener('abort', stop);
    this.opened.then(() => {
      if (!this.#mailboxes.has(id)) return;
      this.#connection.send(JSON.stringify({ id, ...request }));
      opened();
    });
    try {
      yield* mailbox.items();
    } finally {
      signal.removeEventListener('abort', stop);
      this.#leave(id);
    }
  }

  /** @param {{ id: number, status?: number, data: any, end?: boolean, cut_off?: { code: string, message: string } | null }} message */
  #take({ id, status = 200, data, end, cut_off }) {
    this.#isQuiet = false;
    const mailbox = this.#mailboxes.get(id);
    if (!mailbox) return;
    if (end) {
      this.#mailboxes.delete(id);
      mailbox.end(status < 400 ? undefined : new SynodError(data, { status }));
    } else if (cut_off !== undefined) {
      this.#warn(new SynodError(cut_off ?? CONNECTED));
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
    if (this.#isQuiet || !this.wasOpen) return this.end(NO_ANSWER);
    this.#isQuiet = true;
    this.#connection.send(JSON.stringify({ id: 0, path: '/' }));
  }
}

/** The events of a stream that wait for their reader. */
class Mailbox {
  /** @type {any[]} */
  #items = [];
  #isOver = false;
  /** @type {unknown} */
  #error;
  #wake = () => {};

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

/** The answers of a live goal that its reader knows. The same answer can be there several times. */
class Answers {
  /** @type {Map<string, Answer[]>} */
  #known = new Map();
  /** Whether the reader waits for a change, even for an empty one: at first, and after an error. */
  #isAwaited = true;
  /** Whether the next change has all answers, as the first one of a connection. */
  isWhole = true;

  /**
   * Returns what a change means for the reader, if that is anything.
   *
   * @param {{ index: number, added: Answer[], removed: Answer[] }} change
   * @returns {LiveChange[]}
   */
  take({ index, added, removed }) {
    const change = this.isWhole ? { index, ...this.#replace(added) } : { index, added, removed };
    const isNews = this.#isAwaited || change.added.length + change.removed.length > 0;
    if (!this.isWhole) this.#apply(change);
    this.#isAwaited = this.isWhole = false;
    return isNews ? [change] : [];
  }

  /**
   * @param {SynodError} error
   * @returns {LiveChange}
   */
  fail(error) {
    this.#isAwaited = true;
    return { added: [], removed: [], error };
  }

  /** @param {{ added: Answer[], removed: Answer[] }} change */
  #apply({ added, removed }) {
    for (const answer of removed) take(this.#known, answer);
    for (const answer of added) put(this.#known, answer);
  }

  /** @param {Answer[]} answers */
  #replace(answers) {
    const old = this.#known;
    this.#known = new Map();
    for (const answer of answers) put(this.#known, answer);
    const added = answers.filter((answer) => !take(old, answer));
    return { added, removed: [...old.values()].flat() };
  }
}

/**
 * @param {Map<string, Answer[]>} answers
 * @param {Answer} answer
 */
function put(answers, answer) {
  const key = JSON.stringify(answer);
  const same = answers.get(key);
  if (same) same.push(answer);
  else answers.set(key, [answer]);
}

/**
 * Returns whether the answer was there.
 *
 * @param {Map<string, Answer[]>} answers
 * @param {Answer} answer
 */
function take(answers, answer) {
  const key = JSON.stringify(answer);
  const same = answers.get(key);
  same?.pop();
  if (same?.length === 0) answers.delete(key);
  return same !== undefined;
}

/**
 * @param {string} path
 * @param {Record<string, unknown>} [query]
 * @returns {Request}
 */
function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return { method: 'GET', path: text ? `${path}?${text}` : path };
}

/**
 * @param {string} path
 * @param {object} body
 * @returns {Request}
 */
function post(path, body) {
  const { bindings } = /** @type {{ bindings?: Bindings }} */ (body);
  checkBindings(bindings);
  // The request is sent later, and again, when the caller may have changed its object.
  return { method: 'POST', path, body: { ...body, bindings: bindings && { ...bindings } } };
}

/**
 * The changes of facts in an event of `/v1/changes`, or in a command of the log.
 *
 * @param {any} event
 * @param {string} [predicate]
 * @returns {FactChange[]}
 */
function changesOf(event, predicate) {
  if (!event.kind) return event.event === 'missed' ? [] : [event];
  /** @type {{ n: number, what: string, functor: string, term: string }[]} */
  const effects = event.effects ?? [];
  const { index, by } = event;
  return effects.flatMap(({ n, what, functor, term: fact }) => {
    if (!['assert', 'retract'].includes(what) || (predicate ?? functor) !== functor) return [];
    return { event: what === 'assert' ? 'asserted' : 'retracted', index, n, by, fact };
  });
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

/**
 * Tries again as long as the node cannot be reached, or cannot tell.
 *
 * @template T
 * @param {() => Promise<T>} attempt
 * @param {number} until
 * @param {AbortSignal} signal
 * @param {(error: unknown) => boolean} [isTransient]
 */
async function persist(attempt, until, signal, isTransient = isUnsettled) {
  for (let pause = SHORTEST_PAUSE; ; pause = longer(pause)) {
    try {
      return await attempt();
    } catch (error) {
      if (signal.aborted || !isTransient(error) || Date.now() + pause > until) throw error;
    }
    await sleep(pause, signal);
  }
}

/**
 * Returns what says whether a stream that has not begun is asked for again, after a pause. A page may load while its node restarts.
 *
 * @param {number} patience
 * @returns {(error: SynodError, pause: number) => boolean}
 */
function patiently(patience) {
  const until = Date.now() + patience;
  let [wasAway, refusals] = [false, 0];
  return (error, pause) => {
    if (Date.now() + pause > until) return false;
    // Once it may be a node that has come back just after the WebSocket was refused.
    if (error.message === NO_SOCKETS && ++refusals > 1) return false;
    wasAway ||= isUnsettled(error);
    // An agent starts after its node.
    return isUnsettled(error) || error.code === 'stopped' || (wasAway && error.code === 'not_found');
  };
}

/**
 * Gives up an attempt that takes too long, as by a connection that leads nowhere.
 *
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} attempt
 * @param {AbortSignal} [signal]
 * @param {number} [limit]
 */
async function inTime(attempt, signal, limit = LONGEST_ATTEMPT) {
  const task = new AbortController();
  if (signal) endWith(task, signal);
  const timer = setTimeout(() => task.abort(unreachable(NO_ANSWER)), Math.min(limit, LONGEST_TIMER));
  try {
    return await attempt(task.signal);
  } finally {
    clearTimeout(timer);
    task.abort();
  }
}

/**
 * Returns a generator that `return()` ends at once. A plain one first waits for the item that `next()` has asked for.
 *
 * @template T, R
 * @param {AbortSignal | undefined} signal
 * @param {(signal: AbortSignal) => AsyncGenerator<T, R, void>} begin
 * @returns {AsyncGenerator<T, R, void>}
 */
function returnable(signal, begin) {
  const task = new AbortController();
  let isReturned = false;
  async function* generate() {
    if (signal) endWith(task, signal);
    try {
      return yield* begin(task.signal);
    } catch (error) {
      if (!isReturned) throw error;
    } finally {
      task.abort();
    }
  }
  const items = /** @type {AsyncGenerator<T, R, void>} */ (generate());
  const end = items.return.bind(items);
  items.return = (value) => {
    isReturned = true;
    task.abort();
    return end(value);
  };
  return items;
}

/**
 * Ends a task with a signal. Each signal gets one listener, as Node warns of many.
 *
 * @param {AbortController} task
 * @param {AbortSignal} signal
 */
function endWith(task, signal) {
  const tasks = tasksOf.get(signal) ?? new Set();
  if (!tasksOf.has(signal)) {
    tasksOf.set(signal, tasks);
    signal.addEventListener('abort', () => tasks.forEach((task) => task.abort(signal.reason)));
  }
  tasks.add(task);
  task.signal.addEventListener('abort', () => tasks.delete(task));
  if (signal.aborted) task.abort(signal.reason);
}

/**
 * @param {Promise<unknown>} promise
 * @param {AbortSignal} signal That of a task, which takes the listener with it when it ends.
 */
function waitFor(promise, signal) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason));
    promise.then(resolve, reject);
  });
}

/**
 * Waits about so long, as many clients may wait for one node.
 *
 * @param {number} pause
 * @param {AbortSignal} signal
 */
function sleep(pause, signal) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const stop = () => {
      clearTimeout(timer);
      reject(signal.reason);
    };
    const timer = setTimeout(() => {
      signal.removeEventListener('abort', stop);
      resolve(undefined);
    }, pause * (0.5 + Math.random() / 2));
    signal.addEventListener('abort', stop);
  });
}

/** @param {number} pause */
function longer(pause) {
  return Math.min(pause * 2, LONGEST_PAUSE);
}

/**
 * @param {string} text
 * @param {number} status
 */
function refusal(text, status) {
  try {
    const body = JSON.parse(text);
    if (typeof body.code === 'string') return new SynodError(body, { status });
  } catch {
    // Something between the client and the node has answered.
  }
  const code = status >= 500 ? 'unreachable' : 'http';
  return new SynodError({ code, message: `HTTP status ${status}: ${text.slice(0, 200)}` }, { status });
}

/**
 * @param {string} message
 * @param {unknown} [cause]
 */
function unreachable(message, cause) {
  return new SynodError({ code: 'unreachable', message }, { cause });
}

function closed() {
  return new SynodError({ code: 'closed', message: 'the client was closed' });
}

/**
 * @param {Once | undefined} number
 * @param {unknown} cause
 */
function unknown(number, cause) {
  const id = number && `${number.session}-${number.seq}`;
  const once = number && numberOf(number);
  const message = `it is not known whether ${id ?? 'the write'} was done: ${/** @type {Error} */ (cause).message}`;
  return new SynodError({ code: 'unknown', message, id, once }, { cause });
}

/**
 * Returns what it takes to send a write again.
 *
 * @param {Once} once
 */
function numberOf({ session, seq, proof }) {
  return { session, seq, proof };
}

/** @param {SynodError} error */
function endsStream({ code, status = 0 }) {
  // Some proxies answer 404 while their node is away.
  return (status === 404 && code !== 'http') || FINAL.has(status);
}

/** @param {unknown} error */
function isUnsettled(error) {
  return UNSETTLED.has(codeOf(error));
}

/** @param {unknown} error */
function isSilence(error) {
  return error instanceof SynodError && error.message === NO_ANSWER;
}

/** @param {unknown} error */
function isForbidden(error) {
  return error instanceof SynodError && error.status === 403;
}

/** @param {unknown} error */
function codeOf(error) {
  return error instanceof SynodError ? error.code : '';
}

/**
 * Whether a write was refused because the space does not know its session any more, or its number.
 *
 * @param {unknown} error
 */
function isOver(error) {
  const why = /its session is over; open another|its number is outside of what the session keeps/;
  return ['refused', 'threw'].includes(codeOf(error)) && why.test(/** @type {SynodError} */ (error).message);
}
