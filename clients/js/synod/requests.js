/** Requests as values, which HTTP and the WebSocket both carry. */

import { checkBindings } from './terms.js';
/** @import { Bindings, Once, Request } from '../synod.d.ts' */

/**
 * @param {string} path
 * @param {Record<string, unknown>} [query]
 * @returns {Request}
 */
export function get(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== undefined);
  const text = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return { method: 'GET', path: text ? `${path}?${text}` : path };
}

/**
 * @param {string} path
 * @param {object} body
 * @returns {Request}
 */
export function post(path, body) {
  const { bindings } = /** @type {{ bindings?: Bindings }} */ (body);
  checkBindings(bindings);
  // The request is sent later, and again, when the caller may have changed its object.
  return { method: 'POST', path, body: { ...body, bindings: bindings && { ...bindings } } };
}

/**
 * Whether a request does no harm if it arrives twice.
 *
 * @param {Request} request
 */
export function isRepeatable({ method, path, body }) {
  if (path === '/v1/query') return /** @type {{ read_only?: boolean } | undefined} */ (body)?.read_only === true;
  return method === 'GET' || /^\/v1\/(facts|session|live|rpc\/[^/]+\/[^/]+\/live)$/.test(path);
}

/**
 * @param {string | Once} id
 * @param {string} [space]
 */
export function getOutcome(id, space) {
  const name = typeof id === 'string' ? id : `${id.session}-${id.seq}`;
  const proof = typeof id === 'string' ? undefined : id.proof;
  return get(`/v1/outcome/${encodeURIComponent(name)}`, { space, proof });
}
