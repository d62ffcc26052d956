// The orders of `synod bench workflows` as a workflow of Restate. Prints the port of its endpoint.

import { Agent, request } from 'node:http';
import { createServer } from 'node:http2';
import { createRequire } from 'node:module';
import { json } from 'node:stream/consumers';

// Unlike `import`, `require` looks in NODE_PATH.
const restate = createRequire(import.meta.url)('@restatedev/restate-sdk');
const agent = new Agent({ keepAlive: true });

/**
 * This takes less processor time than `fetch`.
 * @param {string} url
 * @param {number} n
 * @returns {Promise<number>}
 */
async function ask(url, n) {
  const response = await new Promise((resolve, reject) => {
    request(url, { method: 'POST', agent }, resolve).on('error', reject).end(JSON.stringify({ n }));
  });
  return (await json(response)).next;
}

/**
 * @param {{ run(name: string, step: () => number | Promise<number>): Promise<number> }} context
 * @param {{ id: number, url: string }} order
 * @returns {Promise<{ total: number }>}
 */
async function run(context, { id, url }) {
  let total = id;
  for (const name of ['reserve', 'charge', 'ship']) {
    total = await context.run(name, () => (url ? ask(url, total) : total + 1));
  }
  return { total };
}

const orders = restate.workflow({ name: 'order', handlers: { run, ping: async () => ({}) } });
const server = createServer(restate.createEndpointHandler({ services: [orders], logger: () => {} }));
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
