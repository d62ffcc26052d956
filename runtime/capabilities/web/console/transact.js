// @ts-check
/** Runs a goal as one transaction. */

import { Failure } from './api.js';

/** Errors after which a transaction may have been committed. */
const UNSETTLED = ['away', 'unknown', 'stopping', 'unreachable'];

/**
 * Returns the events of the goal. It has a number, so that a lost outcome can be asked for.
 * @param {import('./api.js').Api} api
 * @param {{goal: string, agent?: string, space?: string}} request
 * @returns {Promise<any[]>}
 */
export async function transact(api, request) {
  const { space } = request;
  const { session, proof } = await api.ask('/v1/session', { label: 'console', space }).catch((why) => {
    throw UNSETTLED.includes(why.code) ? new Error('The node has not taken the transaction. Nothing was written.') : why;
  });
  /** @type {any[]} */
  const events = [];
  try {
    await new Promise((resolve, reject) => api.follow({ path: '/v1/transact', body: { ...request, once: { session, seq: 1, proof } } }, {
      event: (event) => (event.event === 'error' ? reject(new Failure(event)) : events.push(event)),
      end: (why) => (why ? reject(why) : resolve(null)),
    }, false));
  } catch (why) {
    if (!(why instanceof Failure && UNSETTLED.includes(why.code))) throw why;
    const command = `synod outcome ${session}-1${space ? ` --space ${space}` : ''}`;
    throw new Error(`It is not known whether the transaction was committed. Before you repeat it, ask: ${command}`);
  }
  return events;
}
