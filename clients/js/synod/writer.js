/** Puts writes in order, and numbers them in sessions. */

import { SynodError, codeOf } from './errors.js';
import { PerIdentity } from './identity.js';
import { waitFor } from './tasks.js';
import { inTime, persist } from './time.js';
import { Write, isOver, unknown, waitingTime } from './write.js';
/** @import { Once, Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */

/** The node keeps 4096 outcomes of a session. */
const MAX_UNSETTLED = 4000;

/** The writers of a client, one for each identity, and the order of their writes. */
export class Writers {
  #http;
  #label;
  #patience;
  /** @type {PerIdentity<Writer>} */
  #writers = new PerIdentity();
  /** Fulfilled when all writes so far have ended. @type {Promise<unknown>} */
  #earlier = Promise.resolve();

  /**
   * @param {Http} http
   * @param {string} label
   * @param {number} patience
   */
  constructor(http, label, patience) {
    this.#http = http;
    this.#label = label;
    this.#patience = patience;
  }

  /** Returns the writer of the identity whose token the client has now. @param {AbortSignal} signal */
  async current(signal) {
    const http = this.#http.forCall();
    await http.bearer.token(signal);
    return this.#writers.get(http.bearer.identity, () => new Writer(http, this.#label, this.#patience));
  }

  /**
   * Writes when all earlier writes have ended. Requests overtake each other, and an older edit would replace a newer one.
   *
   * @param {AbortSignal} signal
   * @param {(writer: Writer) => Promise<any>} write Gets the writer of now, since the user may have changed by its turn.
   */
  inTurn(signal, write) {
    const written = Promise.all([this.current(signal), waitFor(this.#earlier, signal)]).then(([writer]) => write(writer));
    // One that is stopped while it waits ends before those ahead of it.
    this.#earlier = Promise.allSettled([this.#earlier, written]).then(() => {});
    return written;
  }
}

/** Sends the writes of one identity until their outcome is known. Their numbers keep them from being done twice. */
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

  /**
   * @param {Http} node
   * @param {string} label
   * @param {number} patience
   */
  constructor(node, label, patience) {
    this.#node = node;
    this.#label = label;
    this.#patience = patience;
  }

  /**
   * @param {Request} request
   * @param {Once | false | undefined} once
   * @param {() => Promise<string | undefined>} spaceOf
   * @param {AbortSignal} signal
   * @returns {Promise<any>}
   */
  async write(request, once, spaceOf, signal) {
    if (once === false) return this.#writeUnnumbered(request, signal);
    const until = Date.now() + this.#patience + waitingTime(request);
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

/** @param {unknown} error */
function isForbidden(error) {
  return error instanceof SynodError && error.status === 403;
}
