// @ts-check
/** Requests with any path and any headers, which `fetch` would tidy. */

import { once } from 'node:events';
import { request } from 'node:http';
import { Socket } from './page.js';

/** @param {string} url the server's @param {string} path @param {Record<string, string>} [headers] */
export async function get(url, path, headers) {
  const [answer] = await once(request(url, { path, headers, agent: false }).end(), 'response');
  let text = '';
  for await (const part of answer.setEncoding('utf8')) text += part;
  return { status: answer.statusCode, headers: answer.headers, text };
}

/**
 * The status with which a WebSocket is answered: 101 if it opens.
 * @param {string} url @param {Record<string, string>} [headers] @param {string[]} [protocols]
 * @returns {Promise<number>}
 */
export function upgrade(url, headers, protocols) {
  const socket = new Socket(url, protocols, { headers });
  return new Promise((resolve, reject) => {
    socket.on('open', () => resolve(101));
    socket.on('unexpected-response', (/** @type {unknown} */ _, /** @type {{ statusCode: number }} */ answer) => resolve(answer.statusCode));
    socket.on('error', reject);
  }).finally(() => socket.terminate());
}
