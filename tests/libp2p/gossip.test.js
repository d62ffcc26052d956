// @ts-check
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { compound, decodeFrame, encodeFrame, topicOf } from '../../clients/js/gossip.js';
import { addressOf, ECHO, echoed, guestOf, newFolder, packages, startNode, startPeer, startStock, TCP, until, WS } from './shared.js';
import { webSocketWith } from './stock.js';
import { TERMS } from './terms.js';

const BY_TCP = /tcp\/\d+$/;

/**
 * Starts a node for guests, and behind it another one with an agent.
 * @param {import('node:test').TestContext} t @param {string[]} listen @param {string[]} [own] @param {string[]} [both]
 */
async function startTwo(t, listen, own = [], both = []) {
  const near = await startNode(t, [TCP, ...listen], '--node', 'near', ...own, ...both);
  const far = await startNode(t, [TCP], '--node', 'far', '--peer', await addressOf(near, BY_TCP), ...both);
  await far.agent('echo', ECHO);
  return { near, far };
}

/** Makes a certificate that WebSockets trust during a test, as by NODE_EXTRA_CA_CERTS. @param {import('node:test').TestContext} t */
function certificate(t) {
  const folder = newFolder();
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
    '-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1', '-out', cert, '-keyout', key], { stdio: 'ignore' });
  const before = globalThis.WebSocket;
  globalThis.WebSocket = webSocketWith({ ca: readFileSync(cert) });
  t.after(() => void (globalThis.WebSocket = before));
  return ['--listen-cert', cert, '--listen-key', key];
}

test('a peer and an agent on another node hear each other by TCP, ws and wss', async (t) => {
  const { near, far } = await startTwo(t, [WS, `${TCP}/tls/ws`], certificate(t));
  const { peer: author } = await far.ask('/v1/peers/id');
  for (const [name, kind] of Object.entries({ tcp: BY_TCP, ws: /\d\/ws$/, wss: /(tls\/ws|wss)$/ })) {
    await t.test(name, async (t) => {
      const peer = await startPeer(t, { peers: { peers: [await addressOf(near, kind)] }, name, transports: [packages.tcp()] });
      // A text of its own, since answers to the peer before it may still be under way.
      const text = `hello by ${name}`;
      const sender = compound('stranger', peer.id, name);
      assert.deepEqual(await echoed(peer, text), { topic: 'pong', peer: author, from: 'echo', node: 'far', term: compound('heard', sender, text) });
      const { program, topics, problem } = guestOf(near, peer.id);
      assert.match(program, /js-libp2p/);
      assert.ok(topics.includes('ping'));
      assert.equal(problem, undefined);
    });
  }
});

test('a private network takes the peers that have its key', async (t) => {
  const keyOf = (/** @type {string} */ digit) => Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${digit.repeat(64)}`);
  const file = join(newFolder(), 'swarm.key');
  writeFileSync(file, keyOf('a'), { mode: 0o600 });
  const { near } = await startTwo(t, [WS], [], ['--private', file]);
  for (const kind of [BY_TCP, /ws$/]) {
    const options = { peers: { peers: [await addressOf(near, kind)] }, transports: [packages.tcp()] };
    await echoed(await startPeer(t, { ...options, protector: packages.preSharedKey({ psk: keyOf('a') }) }), kind.source);
  }
  const peers = { peers: [await addressOf(near)] };
  await assert.rejects(startPeer(t, { peers, protector: packages.preSharedKey({ psk: keyOf('b') }) }), /no node can be reached/);
});

test('guests of two nodes hear each other, on more topics than they have at a time', async (t) => {
  const one = await startNode(t, [TCP, WS]);
  const two = await startNode(t, [TCP, WS], '--peer', await addressOf(one, BY_TCP));
  const ann = await startPeer(t, { peers: { peers: [await addressOf(one)] }, name: 'ann' });
  const bob = await startPeer(t, { peers: { peers: [await addressOf(two)] } });
  for (let i = 0; i < 70; i++) await ann.publish(`once ${i}`, i);
  /** @type {import('../../clients/js/peer.js').Heard | undefined} */
  let heard;
  bob.subscribe('news', (message) => (heard = message));
  await until('bob hears ann', async () => (await ann.publish('news', 1), heard));
  assert.deepEqual(heard, { topic: 'news', peer: ann.id, from: 'ann', node: ann.id, term: 1 });
  assert.equal(guestOf(one, ann.id).problem, undefined);
});

test('a node and the module give each term the same bytes', async (t) => {
  const node = await startNode(t, [WS], '--node', 'alpha');
  await node.agent('echo', ECHO);
  const { id, pubsub, heard, join } = await startStock(t, await addressOf(node));
  await Promise.all(['terms', 'ping', 'pong'].map((name) => join(topicOf(name))));
  const on = (/** @type {string} */ name) => heard.filter(({ topic }) => topic === topicOf(name)).map(({ data }) => data);
  const publish = (/** @type {string} */ term) => node.ask('/v1/publish', { topic: 'terms', term, from: 'bank' });
  await until('the peer hears the node', async () => (await publish('7'), on('terms').length > 0));
  assert.match(Buffer.from(on('terms')[0]).toString('hex'), /^01(0000000f84016462616e6b65616c7068614107)+$/);

  // The exact form is read only from the bytes that the module itself would write.
  const termsOn = (/** @type {string} */ name) => on(name).flatMap((data) => decodeFrame(data, { exact: true })).map(({ term }) => term);
  const all = TERMS.map(([, term]) => term);
  await publish(`[${TERMS.map(([text]) => text)}]`);
  assert.deepEqual(await until('the terms come', () => termsOn('terms').find(Array.isArray)), all);
  await pubsub.publish(topicOf('ping'), encodeFrame([{ from: 'me', node: '', term: all }]));
  assert.deepEqual(await until('the agent answers', () => termsOn('pong')[0]), compound('heard', compound('stranger', { atom: id }, { atom: 'me' }), all));
});
