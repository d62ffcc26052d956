/** Pauses and deadlines, in milliseconds. */

import { isUnsettled, noAnswer } from './errors.js';
import { endWith } from './tasks.js';

export const SHORTEST_PAUSE = 100;
export const LONGEST_PAUSE = 10_000;
export const LONGEST_ATTEMPT = 15_000;
/** A longer timer would end at once. */
const LONGEST_TIMER = 2 ** 31 - 1;
/** A node that is silent for so long is asked whether it is still there. */
export const SILENCE = 30_000;

/**
 * Tries again as long as the node cannot be reached, or cannot tell.
 *
 * @template T
 * @param {() => Promise<T>} attempt
 * @param {number} until
 * @param {AbortSignal} signal
 * @param {(error: unknown) => boolean} [isTransient]
 * @param {number} [longestPause]
 */
export async function persist(attempt, until, signal, isTransient = isUnsettled, longestPause = LONGEST_PAUSE) {
  for (let pause = SHORTEST_PAUSE; ; pause = longer(pause, longestPause)) {
    try {
      return await attempt();
    } catch (error) {
      if (signal.aborted || !isTransient(error) || Date.now() + pause > until) throw error;
    }
    await sleep(pause, signal);
  }
}

/**
 * Gives up an attempt that takes too long, as by a connection that leads nowhere.
 *
 * @template T
 * @param {(signal: AbortSignal) => Promise<T>} attempt
 * @param {AbortSignal} [signal]
 * @param {number} [limit]
 */
export async function inTime(attempt, signal, limit = LONGEST_ATTEMPT) {
  const task = new AbortController();
  if (signal) endWith(task, signal);
  const timer = setTimeout(() => task.abort(noAnswer()), Math.min(limit, LONGEST_TIMER));
  try {
    return await attempt(task.signal);
  } finally {
    clearTimeout(timer);
    task.abort();
  }
}

/**
 * Waits about so long, as many clients may wait for one node.
 *
 * @param {number} pause
 * @param {AbortSignal} signal
 */
export function sleep(pause, signal) {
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

/** @param {number} pause @param {number} [longest] */
export function longer(pause, longest = LONGEST_PAUSE) {
  return Math.min(pause * 2, longest);
}
