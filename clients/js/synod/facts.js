/** The facts of a space. */

import { codeOf, unreachable } from './errors.js';
import { post } from './requests.js';
/** @import { Fact, Facts } from '../synod.d.ts' */
/** @import { Http } from './http.js' */
/** @import { Warn } from './warnings.js' */

/**
 * Reads all facts of one moment that match, or the first `limit`, in parts if they are too many for one answer.
 *
 * @param {Http} http
 * @param {{ pattern: string, limit?: number }} body
 * @param {AbortSignal} signal
 * @param {Warn} warn
 * @returns {Promise<Facts>}
 */
export async function readFacts(http, body, signal, warn) {
  const limit = body.limit ?? Infinity;
  const request = (/** @type {object} */ body) => ({ ...post('/v1/facts', body), isExact: true });
  const first = await http.read(request(body), signal).catch((error) => (codeOf(error) === 'too_large' ? undefined : Promise.reject(error)));
  if (first && !(first.more && first.facts.length < limit)) return first;
  /** @type {Fact[]} */
  const facts = [];
  for await (const part of http.events(request({ ...body, all: true }), signal, warn)) {
    facts.push(...part.facts);
    if (!part.more || facts.length >= limit) return { ...part, facts: facts.slice(0, limit), more: part.more || facts.length > limit };
  }
  throw unreachable('the facts broke off');
}
