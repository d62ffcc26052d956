// @ts-check
/** Finds out where an agent was, or where a new one begins. */

import { SynodError } from '../synod.js';
import { Store } from './store.js';

/** @typedef {import('../synod.js').Synod} Synod */
/** @typedef {import('./runner.js').Settings} Settings */
/** @typedef {{ index: number, micros: number, chain?: string }} Place A command's index and time, and a hash of all up to it. */

const PAUSE_MS = 500;

/**
 * Returns the store of an agent, and what is in it. `state.next` is the event to handle next, and `state.place` the end of
 * the log. With `isAnew` it has lost what it had.
 *
 * @param {Settings} settings
 * @param {Synod} synod
 * @param {string} key
 */
export async function resume({ from, space }, synod, key) {
  const store = await Store.open(key);
  const kept = await store.read();
  const { state } = kept;
  const goesOn = state.place && (await isKnown(state.place, synod, space));
  const place = await find('now', synod, space);
  if (goesOn) return { store, ...kept, isAnew: false, state: { ...state, place } };
  // With another data folder, or an older copy, the position means nothing.
  await store.clear();
  const first = from === 'now' ? place.index + 1 : from === 'beginning' ? 1 : from;
  return { store, ...(await store.read()), isAnew: 'place' in state, state: { place, next: [first, 0] } };
}

/**
 * Whether the log still has a place that it had.
 *
 * @param {Place} place
 * @param {Synod} synod
 * @param {string} [space]
 */
export async function isKnown({ index, micros, chain }, synod, space) {
  if (index > (await find('now', synod, space)).index) {
    // The node may only be behind. A read of any facts waits until it is not.
    if (index > (await insist(() => synod.facts('synod_place(_)', { space }))).index) return false;
  }
  try {
    const found = await find(index, synod, space);
    return chain === undefined ? found.micros === micros : found.chain === chain;
  } catch (error) {
    // The node may have removed the beginning of its log.
    if (error instanceof SynodError && error.status === 404) return true;
    throw error;
  }
}

/**
 * @param {string | number} at
 * @param {Synod} synod
 * @param {string} [space]
 * @returns {Promise<Place>}
 */
function find(at, synod, space) {
  const query = new URLSearchParams({ at: String(at), ...(space !== undefined && { space }) });
  return insist(() => synod.request('GET', `/v1/log/place?${query}`));
}

/**
 * @template T
 * @param {() => Promise<T>} ask
 */
async function insist(ask) {
  for (;;) {
    try {
      return await ask();
    } catch (error) {
      // The node may be about to start again.
      if (!(error instanceof SynodError) || error.code === 'closed' || (error.status ?? 503) < 500) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
