/** The answers of a goal: once, or as they change. */

import { FINAL, SynodError, unreachable } from './errors.js';
import { stringify } from './json.js';
import { post } from './requests.js';
import { withWarnings } from './warnings.js';
/** @import { Answer, End, GoalOptions, LiveChange, QueryOptions, Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */
/** @import { Streams } from './streams.js' */
/** @import { Warn } from './warnings.js' */

/** Codes among those that end when the program or the facts change, which a live goal waits for once it has begun. */
const MENDABLE = new Set(['program', 'too_large']);

/**
 * @param {Http} http
 * @param {string} goal
 * @param {QueryOptions} options
 * @param {AbortSignal} signal
 * @param {Warn} warn
 * @returns {AsyncGenerator<Answer, End, void>}
 */
export async function* solve(http, goal, { output, ...rest }, signal, warn) {
  const request = post('/v1/query', { goal, ...rest });
  const told = new Set();
  for await (const { event, ...data } of http.events(request, signal, warn)) {
    withWarnings(data, warn, told);
    if (event === 'answer') yield data;
    else if (event === 'output') output?.(data.text);
    else if (event === 'error') throw new SynodError(data);
    else if (event === 'end') return data;
  }
  throw unreachable('the answers broke off');
}

/**
 * @param {Streams} streams
 * @param {string} goal
 * @param {GoalOptions} rest
 * @param {AbortSignal} signal
 * @param {Warn} warn
 * @returns {AsyncGenerator<LiveChange, void, void>}
 */
export async function* followGoal(streams, goal, rest, signal, warn) {
  yield* followAnswers(streams, post('/v1/live', { goal, ...rest }), signal, warn);
}

/**
 * @param {Streams} streams
 * @param {Request} request
 * @param {AbortSignal} signal
 * @param {Warn} warn
 * @returns {AsyncGenerator<LiveChange<any>, void, void>}
 */
export async function* followAnswers(streams, request, signal, warn) {
  const answers = new Answers();
  let seen = 0;
  const complete = (/** @type {{ index?: number }} */ event) => {
    const { index = seen } = event;
    // A single node goes back only by a restore, which its readers are to see.
    if (streams.nodes.areSeveral && index < seen) throw new SynodError({ code: 'behind', message: `the node has not reached index ${seen}` });
    seen = index;
    return event;
  };
  const ask = () => {
    answers.isWhole = true;
    return request;
  };
  // An agent starts after its node, and the facts may not suit the goal just then.
  const isFinal = (/** @type {SynodError} */ error) => FINAL.has(error.status ?? 0) && !MENDABLE.has(error.code);
  const how = { isFinal, complete, tellsFailures: true, isPatient: true };
  for await (const { event, agent, ...data } of streams.follow(ask, signal, warn, how)) {
    // After a break other agents may run, too.
    if (agent) request = post('/v1/live', { ...request.body, agent });
    if (event === 'change') yield* answers.take(data);
    else if (event === 'error' || event === 'failure') yield answers.fail(data.error ?? new SynodError(data));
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
  const key = stringify(answer);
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
  const key = stringify(answer);
  const same = answers.get(key);
  same?.pop();
  if (same?.length === 0) answers.delete(key);
  return same !== undefined;
}
