/** Ends what is under way: by a signal, by `return()`, or with the client. */

import { closed } from './errors.js';

/** The tasks that end with a signal. @type {WeakMap<AbortSignal, Set<AbortController>>} */
const tasksOf = new WeakMap();

export class Tasks {
  /** @type {Set<AbortController>} */
  #tasks = new Set();
  #isClosed = false;

  /**
   * Begins something that ends with the client, or by the caller's signal. It is aborted at its end, too, so that
   * nothing of it stays.
   *
   * @param {AbortSignal} [signal]
   */
  begin(signal) {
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
  async within(signal, run) {
    const task = this.begin(signal);
    try {
      return await run(task.signal);
    } finally {
      task.abort();
    }
  }

  close() {
    this.#isClosed = true;
    for (const task of this.#tasks) task.abort(closed());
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
export function returnable(signal, begin) {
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
export function endWith(task, signal) {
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
export function waitFor(promise, signal) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    signal.addEventListener('abort', () => reject(signal.reason));
    promise.then(resolve, reject);
  });
}
