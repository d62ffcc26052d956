// What the tests share: the node they ask, accounts of their own, and a proxy that breaks connections.

import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { connect, createServer } from 'node:net';
import { Synod } from '../synod.js';

export const url = process.env.SYNOD_URL;
export const token = process.env.SYNOD_TOKEN;
if (!url || !token) throw new Error('set SYNOD_URL and SYNOD_TOKEN to those of a node that runs clients/bank.pl');

/** The ways by which streams come. `ws` is found by NODE_PATH, as the client itself depends on nothing. */
export const ways = [
  { way: 'fetch', WebSocket: null },
  { way: 'a WebSocket', WebSocket: globalThis.WebSocket ?? required('ws') },
].map((it) => ({ ...it, skip: it.WebSocket === undefined && missing('ws') }));

/** Why a test is skipped. */
export function missing(name) {
  return `install ${name} somewhere, and name its node_modules in NODE_PATH`;
}

export function required(name) {
  try {
    return createRequire(import.meta.url)(name);
  } catch {
    return undefined;
  }
}

/** Returns a client that ends with the test. */
export function client(t, options = {}, at = url) {
  const synod = new Synod(at, token, { WebSocket: null, ...options });
  t.after(() => synod.close());
  return synod;
}

/** Opens an account with a name that no other test has. */
export async function account(synod, amount = 0) {
  const name = `js-${randomUUID()}`;
  const bindings = { Name: name };
  const { index } = await synod.transact(`assertz(account(Name, ${amount}))`, { agent: 'bank', bindings });
  return { name, bindings, agent: 'bank', index };
}

export async function balance(synod, { bindings }) {
  for await (const answer of synod.query('account(Name, X)', { agent: 'bank', bindings })) return answer.bindings.X;
}

/** Waits for an item that a stream is to have, and returns all up to it. */
export async function upTo(stream, isLast) {
  const items = [];
  for (;;) {
    const { done, value } = await stream.next();
    if (done) throw new Error(`the stream has ended after ${JSON.stringify(items)}`);
    items.push(value);
    if (isLast(value)) return items;
  }
}

export async function until(condition) {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, 10));
}

/**
 * Passes connections on to the node. `cut` breaks them, `isDown` refuses new ones, and `losesAnswer(request)` says
 * whether the connection breaks when the node has answered.
 */
export async function proxy(t) {
  const sockets = new Set();
  const it = { isDown: false, losesAnswer: () => false, losesRequest: () => false, accepted: 0, refused: 0, ended: 0 };
  const server = createServer((near) => {
    if (it.isDown) {
      it.refused += 1;
      return near.destroy();
    }
    it.accepted += 1;
    const far = connect(new URL(url).port, new URL(url).hostname);
    const end = () => {
      near.destroy();
      far.destroy();
      if (sockets.delete(end)) it.ended += 1;
    };
    sockets.add(end);
    let isLost = false;
    near.on('data', (data) => {
      if (it.losesRequest(String(data))) return far.write(data.subarray(0, -5), end);
      isLost ||= it.losesAnswer(String(data));
      far.write(data);
    });
    far.on('data', (data) => (isLost ? end() : near.write(data)));
    for (const socket of [near, far]) socket.on('error', end).on('close', end);
  });
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  it.url = `http://127.0.0.1:${server.address().port}`;
  it.cut = () => sockets.forEach((end) => end());
  it.open = () => sockets.size;
  t.after(() => (it.cut(), server.close()));
  return it;
}
