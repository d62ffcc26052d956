// @ts-check
/** A reverse proxy that serves a node under a path, and nothing beside it. */

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';

/** @param {import('node:test').TestContext} t @param {string} prefix @param {() => string} target the node's address */
export async function proxy(t, prefix, target) {
  /** What was asked for outside of the path. @type {string[]} */
  const strays = [];
  /** @param {import('node:http').IncomingMessage} asked */
  function pathOf({ url = '' }) {
    if (url.startsWith(`${prefix}/`)) return url.slice(prefix.length);
    strays.push(url);
    return null;
  }
  const server = createServer((asked, response) => {
    const path = pathOf(asked);
    if (!path) return void response.writeHead(404).end();
    asked.pipe(request(target() + path, { method: asked.method, headers: asked.headers }, (answer) => {
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {});
    }).on('error', () => response.destroy()));
  }).on('upgrade', (asked, socket) => {
    const path = pathOf(asked);
    if (!path) return void socket.destroy();
    const node = connect(Number(new URL(target()).port), '127.0.0.1');
    node.write(`GET ${path} HTTP/1.1\r\n${Object.entries(asked.headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`);
    pipeline(socket, node, socket, () => {});
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return { origin: `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`, strays };
}
