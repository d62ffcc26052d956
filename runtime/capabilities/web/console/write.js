// @ts-check
/** Sends a transaction or an event so that it happens once, and says after a failure whether it may be repeated. */

import { Synod } from '/client/synod.js';

/**
 * @template T
 * @param {import('./link.js').Link} api
 * @param {'transaction' | 'event'} what
 * @param {string | undefined} space
 * @param {(client: Synod) => Promise<T>} send
 */
export async function writeOnce(api, what, space, send) {
  const notTaken = new Error(`The node has not taken the ${what}. Nothing was written.`);
  if (api.state === 'away') throw notTaken;
  // A new client opens a session first, so a node that cannot write fails before the outcome is in doubt.
  return send(new Synod(api.base, api.token, { label: 'console' })).catch((why) => {
    if (!['unknown', 'stopping', 'unreachable'].includes(why.code)) throw why;
    if (!why.once && !why.id) throw notTaken;
    const command = `synod outcome ${why.id}${space ? ` --space ${space}` : ''}`;
    throw new Error(`It is not known whether the ${what} was committed. Before you repeat it, ask: ${command}`);
  });
}
