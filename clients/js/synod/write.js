/** Finds out what has become of one write. */

import { SynodError, codeOf, isUnsettled } from './errors.js';
import { getOutcome } from './requests.js';
import { LONGEST_ATTEMPT, inTime, persist } from './time.js';
/** @import { Committed, Once, Request, Wait } from '../synod.d.ts' */
/** @import { Http } from './http.js' */

/** Codes of refusals that come before the node looks at the number of a write: those of a proxy, and of the token. */
const TURNED_AWAY = new Set(['http', 'unauthorized', 'other_user']);
/** Codes of an agent that may be starting, which it does after its node. */
const STARTING = new Set(['not_found', 'stopped']);

/** How long a node waits for a handler, unless it is told. */
const DEFAULT_WAIT = 30_000;

/**
 * How long the node may wait for the handler of an event.
 *
 * @param {Request} request
 */
export function waitingTime({ body }) {
  const { wait } = /** @type {{ wait?: Wait }} */ (body);
  return wait ? (wait.timeout_ms ?? DEFAULT_WAIT) : 0;
}

/** A write with its number, which is sent until its outcome is known. */
export class Write {
  #node;
  #request;
  #once;
  #spaceOf;
  /** Whether an earlier request may have done it. */
  #mayBeDone;
  #wasAway = false;

  /**
   * @param {Http} node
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
      const { longestPause } = this.#node.nodes;
      return await persist(() => this.#attempt(until, signal), until, signal, (error) => this.#isTransient(error), longestPause);
    } catch (error) {
      const isTurnedAway = this.#wasAway && TURNED_AWAY.has(codeOf(error));
      const isOpen = this.#isTransient(error) && this.#mayBeDone;
      const isUnknown = isOpen || isTurnedAway || (this.#mayBeDone && isOver(error));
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
    // Only goals and handlers may take long.
    const limit = Math.max(LONGEST_ATTEMPT + waitingTime(this.#request), this.#isGoal ? until - Date.now() : 0);
    return inTime((signal) => this.#node.request(method, path, body, { signal }), signal, limit);
  }

  /** @param {AbortSignal} signal */
  async #outcome(signal) {
    const space = await this.#spaceOf();
    return inTime((signal) => this.#node.read(getOutcome(this.#once(), space), signal), signal).catch((error) => {
      if (codeOf(error) !== 'not_found') throw error;
    });
  }

  /** @param {unknown} error */
  #isTransient(error) {
    // Without a token nothing was sent.
    if (isUnsettled(error) && codeOf(error) !== 'no_token') this.#mayBeDone = this.#wasAway = true;
    return isUnsettled(error) || (this.#wasAway && STARTING.has(codeOf(error)));
  }
}

/**
 * @param {Once | undefined} number
 * @param {unknown} cause
 */
export function unknown(number, cause) {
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

/**
 * Whether a write was refused because the space does not know its session any more, or its number.
 *
 * @param {unknown} error
 */
export function isOver(error) {
  const reason = ['refused', 'threw'].includes(codeOf(error)) && /** @type {SynodError} */ (error).reason;
  return reason === 'no_session' || reason === 'out_of_window';
}
