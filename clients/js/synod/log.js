/** Reads and follows the log of a space, without gaps or repeats. */

import { SynodError, codeOf } from './errors.js';
import { get, post } from './requests.js';
import { inTime } from './time.js';
import { withWarnings } from './warnings.js';
/** @import { ChangesOptions, Command, FactChange, LogOptions, Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */
/** @import { Streams } from './streams.js' */
/** @import { Warn } from './warnings.js' */

/** A place in a log, a command or a change. @typedef {Partial<FactChange> & { index: number, micros?: number }} Seen */

/** What the log shows of a fact whose subject is forgotten. */
const FORGOTTEN = 'forgotten';

export class LogReader {
  #http;
  #streams;
  #warn;

  /**
   * @param {Http} http
   * @param {Streams} streams
   * @param {Warn} warn
   */
  constructor(http, streams, warn) {
    this.#http = http;
    this.#streams = streams;
    this.#warn = warn;
  }

  /**
   * @param {LogOptions} rest
   * @param {LogOptions['onresume']} onresume
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<Command, void, void>}
   */
  async *commands(rest, onresume, signal) {
    if (!rest.follow || rest.to !== undefined || rest.until !== undefined) {
      return yield* this.#http.events(get('/v1/log', rest), signal, this.#warn);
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
   * @param {number | undefined} after
   * @param {ChangesOptions} rest
   * @param {AbortSignal} signal
   * @returns {AsyncGenerator<FactChange, void, void>}
   */
  async *changes(after, rest, signal) {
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
    for await (const effect of this.#http.events(request, signal, this.#warn)) effects.push({ ...effect, n: effects.length });
    return { ...exchange, effects };
  }

  /**
   * The place at which a log ends.
   *
   * @param {string} space
   * @param {AbortSignal} signal
   * @returns {Promise<{ index: number, micros: number }>}
   */
  #end(space, signal) {
    return this.#http.read(get('/v1/log/place', { at: 'now', space }), signal);
  }

  /**
   * The space that the node would choose now.
   *
   * @param {AbortSignal} signal
   */
  async #defaultSpace(signal) {
    /** @type {{ name: string, default?: boolean }[]} */
    const spaces = await this.#http.read(get('/v1/spaces'), signal);
    const chosen = spaces.find((space) => space.default);
    if (chosen) return chosen.name;
    throw new SynodError({ code: 'not_found', message: 'the node does not have its default space: name a space' }, { status: 404 });
  }

  /**
   * Follows a stream that goes on at an index, which means something in only one history of one space.
   *
   * @param {(space: string, end: number) => Request} ask Gets the index at which the log ended at first. What is followed
   *   from there on has no gap if it breaks before its first event.
   * @param {string | undefined} named
   * @param {AbortSignal} signal
   * @param {object} [how]
   * @param {() => Promise<void>} [how.onresume]
   * @param {(event: any, space: string) => any} [how.complete] As for `Streams.follow`.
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
    for await (const event of this.#streams.follow(() => ask(space, end), signal, this.#warn, how)) {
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
      const facts = await this.#http.read(post('/v1/facts', { pattern: 'synod_place(_)', space }), signal);
      if (index > withWarnings(facts, this.#warn).index) return false;
    }
    try {
      for await (const command of this.commands({ space, from: index, to: index }, undefined, signal)) {
        if (micros !== undefined) return command.micros === micros;
        return changesOf(command).some((it) => it.n === n && it.event === event && [fact, FORGOTTEN].includes(it.fact));
      }
    } catch (error) {
      if (codeOf(error) !== 'not_found') throw error;
    }
    // The node has removed the beginning of its log.
    return true;
  }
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
