/** Calls typed exports. Their keys keep writes from being done twice. */

import { SynodError, isUnsettled } from './errors.js';
import { stringify, unique } from './json.js';
import { SHORTEST_PAUSE, inTime, longer, persist, sleep } from './time.js';
/** @import { Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */

/** Codes that settle a call, whatever has become of earlier attempts. */
const VERDICTS = new Set(['refused', 'threw', 'exists', 'bad_request']);
/** For how many seconds one request waits for a result. Proxies end those that are silent for long. */
const MAX_WAIT = 20;
/** The newest keys whose outcomes were reported as unknown. Callers send such calls again. */
const unknownKeys = /** @type {string[]} */ ([]);
const MAX_UNKNOWN_KEYS = 1000;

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
export async function call(http, request, patience, signal, key) {
  const { answers, index } = await send(http, request, patience, signal, key);
  return Object.defineProperty(answers, 'index', { value: index });
}

/**
 * Makes a call, and then those that the node names as pending, until there is a result.
 *
 * @param {Http} http
 * @param {{ agent: string, name: string, inputs: object, key?: string, timeout?: number }} call
 * @param {number} patience
 * @param {AbortSignal} signal
 */
export async function callAndWait(http, { agent, key, timeout = Infinity, ...first }, patience, signal) {
  const until = Date.now() + timeout;
  let asked = 0;
  const ask = (/** @type {typeof first} */ { name, inputs }) => {
    asked = Date.now();
    const wait = Math.ceil(Math.max(0, Math.min(MAX_WAIT, (until - asked) / 1000)));
    return send(http, { ...route(agent, name, inputs), wait }, Math.max(patience, 1000) + wait * 1000, signal, key);
  };
  let answer = await ask(first);
  const { pending } = answer;
  const started = pending || answer.result ? answer.answers[0] : undefined;
  try {
    for (let gap = SHORTEST_PAUSE; pending && (answer.pending || answer.answers.length === 0); gap = longer(gap, 1000)) {
      if (Date.now() >= until) throw new SynodError({ code: 'pending', message: `${pending.name} has no answer yet: wait again` });
      // A node that stops, or has too many waiters, answers at once.
      await sleep(Math.max(0, asked + gap - Date.now()), signal);
      answer = await ask(pending).catch((error) => (isUnsettled(error) ? answer : Promise.reject(error)));
    }
    const { answers, error } = answer.result ?? answer;
    if (error) throw new SynodError(error);
    return Object.defineProperties(answers, { index: { value: answer.index }, started: { value: started } });
  } catch (error) {
    // The reason of a signal may be that of other calls, too.
    throw error instanceof SynodError && !signal.aborted ? Object.assign(error, { started, pending }) : error;
  }
}

/**
 * @param {Http} http
 * @param {Request} request
 * @param {number} patience
 * @param {AbortSignal} signal
 * @param {string} [key]
 */
async function send(http, request, patience, signal, key = unique()) {
  if (!/^[!-~]([ -~]*[!-~])?$/.test(key)) throw new TypeError('a key is to be printable ASCII, such as a UUID');
  const until = Date.now() + patience;
  let mayBeDone = unknownKeys.includes(key);
  // A repeat only has to settle the call, in the time that is left.
  const wait = () => (mayBeDone && request.wait ? 0 : request.wait);
  const ask = (/** @type {Request} */ sent) => inTime((signal) => http.send({ ...sent, key }, signal), signal, Math.max(until - Date.now(), 1000));
  const attempt = () => (mayBeDone ? settle(ask, { ...request, wait: wait() }) : ask(request));
  const isTransient = (/** @type {unknown} */ error) => isUnsettled(error) && (mayBeDone = true);
  try {
    return await persist(attempt, until, signal, isTransient, http.nodes.longestPause);
  } catch (error) {
    // A browser may have sent it twice by itself, so every error has the key.
    if (error instanceof SynodError) error.key = key;
    if (signal.aborted || !mayBeDone || (error instanceof SynodError && VERDICTS.has(error.code))) throw error;
    const message = `it is not known whether the call with the key ${key} was done: ${/** @type {Error} */ (error).message}`;
    if (unknownKeys.push(key) > MAX_UNKNOWN_KEYS) unknownKeys.shift();
    throw new SynodError({ code: 'unknown', message, key }, { cause: error });
  }
}

/**
 * Sends a call of which an earlier copy may be on its way. That is aborted after a no.
 *
 * @param {(request: Request) => Promise<any>} ask
 * @param {Request} request
 */
async function settle(ask, request) {
  const asked = ask(request);
  const isNo = await asked.then(({ answers, pending }) => answers.length === 0 && !pending, (error) => VERDICTS.has(error?.code));
  if (!isNo) return asked;
  const { outcome } = await ask({ method: 'POST', path: `${request.path}/abort`, json: '{}' });
  return outcome === 'committed' ? ask(request) : asked;
}
