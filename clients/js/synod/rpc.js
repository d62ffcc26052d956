/** Calls typed exports. Their keys keep writes from being done twice. */

import { SynodError, isUnsettled } from './errors.js';
import { stringify, unique } from './json.js';
import { inTime, persist } from './time.js';
/** @import { Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */

/** Codes that settle a call, whatever has become of earlier attempts. */
const VERDICTS = new Set(['refused', 'threw', 'exists', 'bad_request']);

/**
 * @param {string} agent
 * @param {string} name
 * @param {object} inputs
 * @param {string} [suffix]
 * @returns {Request}
 */
export function route(agent, name, inputs, suffix = '') {
  return { method: 'POST', path: `/v1/rpc/${encodeURIComponent(agent)}/${encodeURIComponent(name)}${suffix}`, json: stringify(inputs) };
}

/**
 * @param {Http} http
 * @param {Request} request
 * @param {number} patience
 * @param {AbortSignal} signal
 * @param {string} [key]
 */
export async function call(http, request, patience, signal, key = unique()) {
  if (!/^[!-~]([ -~]*[!-~])?$/.test(key)) throw new TypeError('a key is to be printable ASCII, such as a UUID');
  const until = Date.now() + patience;
  let mayBeDone = false;
  const attempt = () => inTime((signal) => http.send({ ...request, key }, signal), signal, Math.max(until - Date.now(), 1000));
  const isTransient = (/** @type {unknown} */ error) => isUnsettled(error) && (mayBeDone = true);
  try {
    const { answers, index } = await persist(attempt, until, signal, isTransient, http.nodes.longestPause);
    return Object.defineProperty(answers, 'index', { value: index });
  } catch (error) {
    // A browser may have sent it twice by itself, so every error has the key.
    if (error instanceof SynodError) error.key = key;
    if (signal.aborted || !mayBeDone || (error instanceof SynodError && VERDICTS.has(error.code))) throw error;
    const message = `it is not known whether the call with the key ${key} was done: ${/** @type {Error} */ (error).message}`;
    throw new SynodError({ code: 'unknown', message, key }, { cause: error });
  }
}
