// @ts-check
/** What the tests share: nodes, peers in Node, a browser, and waiting. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { launch } from '../console/browser.js';
import { TestNode } from '../console/node.js';
import { stock } from './stock.js';

/** @typedef {import('node:test').TestContext} TestContext */

export const TCP = '/ip4/127.0.0.1/tcp/0';
export const WS = `${TCP}/ws`;
/** Milliseconds for what has to happen, on a machine that may be busy. */
export const PATIENCE = 40_000;

export const packages = await stock();

const scratch = mkdtempSync(join(tmpdir(), 'synod-libp2p-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 10 }));

export function newFolder() {
  return mkdtempSync(join(scratch, 'it-'));
}

/** @type {ReturnType<typeof launch> | undefined} */
let launched;
after(async () => (await launched)?.close());

export function browser() {
  return (launched ??= launch());
}

/**
 * Waits until a condition holds, and returns its value.
 *
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} condition
 * @returns {Promise<Exclude<T, false | undefined | null>>}
 */
export async function until(what, condition) {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await setTimeout(50)) {
    const value = await condition();
    if (value) return /** @type {any} */ (value);
  }
  throw new Error(`waited in vain until ${what}`);
}

/** Starts a node that ends with the test. @param {TestContext} t @param {string[]} listen @param {...string} args */
export async function startNode(t, listen, ...args) {
  const node = new TestNode(...listen.flatMap((address) => ['--listen', address]), ...args);
  t.after(() => node.remove());
  return node.start();
}

/** An address of a node, with its id. @param {TestNode} node @param {RegExp} [kind] @returns {Promise<string>} */
export function addressOf(node, kind = /\/ws$/) {
  return until(`the node listens at ${kind}`, async () => {
    const { peer, listening } = await node.ask('/v1/peers/id');
    const address = listening.find((/** @type {string} */ it) => kind.test(it));
    return address && `${address}/p2p/${peer}`;
  });
}

/** What `synod peer connections` says of a guest. @param {TestNode} node @param {unknown} id */
export function guestOf(node, id) {
  const entries = node.run('peer', 'connections', '--json').split('\n').filter(Boolean).flatMap((line) => JSON.parse(line));
  return entries.find(({ peer }) => peer === String(id))?.guest;
}

/**
 * Starts Synod's peer, which ends with the test.
 *
 * @param {TestContext} t
 * @param {import('../../clients/js/peer.js').PeerOptions} options
 */
export async function startPeer(t, options) {
  const peer = await packages.startPeer({ onproblem: () => {}, ...options });
  t.after(() => peer.stop());
  return peer;
}

/**
 * Connects a peer with a node that has nothing of Synod's.
 *
 * @param {TestContext} t
 * @param {string} address
 * @param {Parameters<typeof packages.gossipsub>[0]} [options]
 */
export async function startStock(t, address, options) {
  const { createLibp2p, webSockets, noise, yamux, identify, gossipsub, multiaddr } = packages;
  const libp2p = await createLibp2p({
    transports: [webSockets()], connectionEncrypters: [noise()], streamMuxers: [yamux()],
    services: { identify: identify(), pubsub: gossipsub(options) },
  });
  t.after(() => libp2p.stop());
  const { pubsub } = libp2p.services;
  /** @type {import('@libp2p/gossipsub').Message[]} */
  const heard = [];
  pubsub.addEventListener('message', ({ detail }) => heard.push(detail));
  await libp2p.dial(multiaddr(address));
  /** @param {string} topic */
  const join = (topic) => (pubsub.subscribe(topic), until(`the node takes ${topic}`, () => pubsub.getSubscribers(topic).length > 0));
  return { id: String(libp2p.peerId), pubsub, heard, join };
}

/** Answers `ping` on `pong`. */
export const ECHO = `
:- use_module(library(synod)).
on(start) :- subscribe(ping, [from(anyone)]).
on(message(ping, From, Term)) :- publish(pong, heard(From, Term)).
`;

/**
 * Publishes until ECHO answers: gossip is lost while the nodes do not know each other's topics yet.
 *
 * @param {import('../../clients/js/peer.js').Peer} peer
 * @param {string} [text]
 */
export async function echoed(peer, text = 'hello') {
  /** @type {import('../../clients/js/peer.js').Heard[]} */
  const heard = [];
  const end = peer.subscribe('pong', (message) => heard.push(message));
  const answer = await until('the agent answers', async () => {
    await peer.publish('ping', text);
    return heard.find(({ term }) => /** @type {any} */ (term).args[1] === text);
  });
  end();
  return answer;
}
