// @ts-check
/** One WebSocket for all that the console asks and follows. It opens again by itself. */

/** @typedef {{severity: string, line: number, column: number, text: string}} Problem */
/** @typedef {'connecting' | 'open' | 'away' | 'refused'} State */
/** @typedef {{method?: string, path: string, body?: unknown}} Request */
/**
 * @typedef {object} Listener
 * @property {(event: any) => void} event
 * @property {(error: Failure | null) => void} [end] with null if the answer is complete; streams that are kept only fail
 * @property {() => void} [again] the stream begins anew, because the node was away
 */
/** @typedef {Request & {id: number, listener: Listener, isKept: boolean, wasSent: boolean, hasEnded: boolean, hasWorked: boolean, isCutOff?: boolean}} Open */

const FIRST_PAUSE = 500;
const LONGEST_PAUSE = 15_000;
const CHECK_INTERVAL = 15_000;
/** How long a node that has started may take until its agents run. */
const START = 30_000;
const RETRY = 1000;
/** Errors of a node that has just started. */
const PASSING = ['stopped', 'not_found', 'rebuilding', 'busy', 'engine'];

/** An answer that is an error. */
export class Failure extends Error {
  /** @param {{code?: string, message?: string, problems?: Problem[]}} body */
  constructor(body) {
    super(body.message ?? 'The node gave no reason.');
    this.code = body.code ?? 'unknown';
    this.problems = body.problems ?? [];
  }
}

const away = () => new Failure({ code: 'away', message: 'The node does not answer.' });

export class Api {
  /** @type {State} */
  state = 'connecting';
  /** @type {Map<number, Open>} */
  #open = new Map();
  /** @type {WebSocket | null} */
  #socket = null;
  #lastId = 0;
  #pause = FIRST_PAUSE;
  #heard = 0;
  #openedAt = 0;
  #timer = 0;
  #check = 0;

  /**
   * @param {string} base
   * @param {string} token
   * @param {(api: Api) => void} changed
   */
  constructor(base, token, changed) {
    this.base = base;
    this.token = token;
    this.changed = changed;
    this.connect();
  }

  /** Whether a stream has said that the node is cut off from the others. */
  get isCutOff() {
    return [...this.#open.values()].some((open) => open.isCutOff);
  }

  /** Connects now, without waiting for the next attempt. */
  connect() {
    clearTimeout(this.#timer);
    if (this.state === 'open' || this.#socket) return;
    let socket;
    try {
      socket = new WebSocket(`${this.base.replace(/^http/, 'ws')}/v1/live`, ['synod-marks', 'synod', `synod-token.${this.token}`]);
    } catch {
      // The token has characters that no token has. Who has made this learns it afterwards, as with any other.
      queueMicrotask(() => this.#become('refused'));
      return;
    }
    this.#socket = socket;
    socket.onopen = () => this.#opened();
    socket.onmessage = (message) => this.#heardOf(JSON.parse(message.data));
    socket.onclose = () => this.#lost(socket);
  }

  /** Ends all, for good. */
  close() {
    this.changed = () => {};
    clearTimeout(this.#timer);
    clearInterval(this.#check);
    const socket = this.#socket;
    this.#socket = null;
    socket?.close();
  }

  /**
   * Asks for one answer.
   * @param {string} path
   * @param {unknown} [body] makes it a POST
   * @returns {Promise<any>}
   */
  ask(path, body) {
    // A browser that has just started takes a tenth of a second to open a socket.
    if (this.state === 'connecting' && this.#openedAt === 0) return this.#fetch(path, body);
    return new Promise((resolve, reject) => {
      /** @type {any[]} */
      const events = [];
      /** @type {any} */
      let answer = null;
      this.#begin({ path, body }, false, {
        event: (event) => events.push(event),
        end: (error) => (error ? reject(error) : resolve(answer ?? events)),
      }, (data) => (answer = data));
    });
  }

  /** @param {string} path @param {unknown} body @returns {Promise<any>} */
  async #fetch(path, body) {
    const headers = { Authorization: `Bearer ${this.token}`, 'Content-Type': 'application/json', Accept: 'application/json' };
    const request = body === undefined ? { headers } : { headers, method: 'POST', body: JSON.stringify(body) };
    let response;
    try {
      response = await fetch(`${this.base}${path}`, request);
    } catch {
      throw away();
    }
    const data = await response.json().catch(() => null);
    // The answer broke off.
    if (response.ok && data === null) throw away();
    if (!response.ok) throw new Failure(data ?? {});
    return data;
  }

  /**
   * Follows a stream. Returns what ends it.
   * @param {Request} request
   * @param {Listener} listener
   * @param {boolean} [isKept] whether it begins again after the node was away
   * @returns {() => void}
   */
  follow(request, listener, isKept = true) {
    const id = this.#begin(request, isKept, listener);
    return () => {
      const open = this.#open.get(id);
      this.#open.delete(id);
      if (open) this.#noteCutOff(open, false);
      if (open?.wasSent && this.state === 'open') this.#socket?.send(JSON.stringify({ id, end: true }));
    };
  }

  /** @type {Map<number, (data: any) => void>} */
  #answers = new Map();

  /**
   * @param {Request} request
   * @param {boolean} isKept
   * @param {Listener} listener
   * @param {(data: any) => void} [answer]
   */
  #begin(request, isKept, listener, answer) {
    const id = ++this.#lastId;
    const open = { ...request, id, listener, isKept, wasSent: false, hasEnded: false, hasWorked: false };
    if (this.state !== 'open' && this.state !== 'connecting' && !isKept) {
      queueMicrotask(() => listener.end?.(away()));
      return id;
    }
    this.#open.set(id, open);
    if (answer) this.#answers.set(id, answer);
    if (this.state === 'open') this.#send(open);
    return id;
  }

  /** @param {Open} open */
  #send(open) {
    const { id, path, body } = open;
    const method = open.method ?? (body === undefined ? 'GET' : 'POST');
    this.#socket?.send(JSON.stringify({ id, method, path, body }));
    open.wasSent = true;
    open.hasEnded = false;
    this.#noteCutOff(open, false);
  }

  /** @param {Open} open @param {boolean} isCutOff */
  #noteCutOff(open, isCutOff) {
    if (Boolean(open.isCutOff) === isCutOff) return;
    open.isCutOff = isCutOff;
    this.changed(this);
  }

  #opened() {
    this.#pause = FIRST_PAUSE;
    this.#heard = this.#openedAt = Date.now();
    clearInterval(this.#check);
    this.#check = setInterval(() => this.#checkLink(), CHECK_INTERVAL);
    this.#become('open');
    for (const open of [...this.#open.values()]) {
      if (open.wasSent) open.listener.again?.();
      this.#send(open);
    }
  }

  /** A network that is gone closes no socket. */
  #checkLink() {
    if (Date.now() - this.#heard > 2 * CHECK_INTERVAL && this.#socket) {
      const socket = this.#socket;
      socket.close();
      this.#lost(socket);
    } else {
      this.ask('/v1/ready').catch(() => {});
    }
  }

  /** @param {{id: number, data: any, status?: number, end?: boolean, cut_off?: object | null}} message */
  #heardOf({ id, data, status = 200, end, cut_off }) {
    this.#heard = Date.now();
    const open = this.#open.get(id);
    if (!open) return;
    if (cut_off !== undefined) {
      this.#noteCutOff(open, cut_off !== null);
      return;
    }
    if (!end) {
      open.hasWorked = true;
      open.listener.event(data);
      return;
    }
    this.#noteCutOff(open, false);
    const isPassing = status < 400 || data?.code === 'stopping'
      || (PASSING.includes(data?.code) && Date.now() - this.#openedAt < START);
    if (open.isKept && (open.hasWorked || status < 400) && isPassing) {
      // A node that stops ends its streams first.
      open.hasEnded = true;
      setTimeout(() => this.#resume(open), RETRY);
      return;
    }
    const answer = this.#answers.get(id);
    this.#open.delete(id);
    this.#answers.delete(id);
    if (status === 401) this.#become('refused');
    if (status < 400) answer?.(data);
    open.listener.end?.(status < 400 ? null : new Failure(data ?? {}));
  }

  /** @param {Open} open */
  #resume(open) {
    if (!open.hasEnded || this.state !== 'open' || !this.#open.has(open.id)) return;
    open.listener.again?.();
    this.#send(open);
  }

  /** @param {WebSocket} socket */
  async #lost(socket) {
    if (this.#socket !== socket) return;
    this.#socket = null;
    clearInterval(this.#check);
    const wasOpen = this.state === 'open';
    this.#timer = setTimeout(() => this.connect(), this.#pause);
    this.#pause = Math.min(this.#pause * 2, LONGEST_PAUSE);
    this.#become('away');
    for (const open of [...this.#open.values()]) {
      if (open.isKept) continue;
      this.#open.delete(open.id);
      this.#answers.delete(open.id);
      open.listener.end?.(away());
    }
    // Browsers do not say why a WebSocket did not open.
    if (!wasOpen && (await this.#isRefused())) {
      clearTimeout(this.#timer);
      this.#become('refused');
    }
  }

  async #isRefused() {
    try {
      const headers = { Authorization: `Bearer ${this.token}` };
      return (await fetch(`${this.base}/v1/ready`, { headers })).status === 401;
    } catch {
      return false;
    }
  }

  /** @param {State} state */
  #become(state) {
    this.state = state;
    this.changed(this);
  }
}
