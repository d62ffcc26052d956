// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeFrame, noticeOf, topicOf } from '../../clients/js/gossip.js';
import { addressOf, ECHO, echoed, guestOf, packages, startNode, startPeer, startStock, until, WS } from './shared.js';

const FRAME = encodeFrame([{ from: 'me', node: '', term: 1 }]);

test('peers that speak something else are told so', async (t) => {
  const node = await startNode(t, [WS]);
  await node.agent('echo', ECHO);
  const address = await addressOf(node);
  const problemOf = (/** @type {unknown} */ id) => until('the node knows a problem', () => guestOf(node, id)?.problem);

  await t.test('other data gets one notice of each kind', async (t) => {
    const { id, pubsub, heard, join } = await startStock(t, address);
    await join(topicOf('news'));
    const noTerm = FRAME.map((byte, i) => (i === FRAME.length - 1 ? 0xff : byte));
    for (const data of [Buffer.from('hello'), Buffer.from('{"a": 1}'), noTerm]) await pubsub.publish(topicOf('news'), data);
    await until('the notices come', () => heard.length >= 2);
    const notices = heard.map(({ data }) => noticeOf(data));
    assert.deepEqual(notices.map((notice) => notice?.peer), [id, id]);
    assert.notEqual(notices[0]?.text, notices[1]?.text);
    assert.ok(node.run('peer', 'connections').includes(await problemOf(id)));
  });

  await t.test('a notice reaches the callback of the peer that it is for, which stays connected', async (t) => {
    /** @type {import('../../clients/js/peer.js').Notice[][]} */
    const [mine, others] = [[], []];
    const peer = await startPeer(t, { peers: { peers: [address] }, onnotice: (notice) => mine.push(notice) });
    const other = await startPeer(t, { peers: { peers: [address] }, onnotice: (notice) => others.push(notice) });
    await Promise.all([echoed(peer), echoed(other)]);
    await other.libp2p.services.pubsub.publish(topicOf('ping'), Buffer.from(`synod: ${peer.id}: not from a node`));
    await peer.libp2p.services.pubsub.publish(topicOf('ping'), Buffer.from('hello'));
    await until('the notice comes', () => mine.length > 0);
    await Promise.all([echoed(peer, 'again'), echoed(other, 'once more')]);
    assert.deepEqual(mine.map(({ topic, peer }) => [topic, peer]), [['ping', address.split('/').at(-1)]]);
    assert.deepEqual(others, []);
  });

  await t.test('unsigned messages', async (t) => {
    const { id, pubsub, join } = await startStock(t, address, { globalSignaturePolicy: 'StrictNoSign' });
    await join(topicOf('news'));
    await pubsub.publish(topicOf('news'), FRAME);
    assert.match(await problemOf(id), /sign/i);
  });

  await t.test("a topic that is not Synod's", async (t) => {
    const { id, pubsub } = await startStock(t, address);
    pubsub.subscribe('chat');
    assert.match(await problemOf(id), /synod\/topic\/synod\/agents\/1\//);
  });

  await t.test('no gossipsub', async (t) => {
    const { createLibp2p, webSockets, noise, yamux, identify, multiaddr } = packages;
    const services = { identify: identify() };
    const bare = await createLibp2p({ transports: [webSockets()], connectionEncrypters: [noise()], streamMuxers: [yamux()], services });
    t.after(() => bare.stop());
    await bare.dial(multiaddr(address));
    assert.match(await problemOf(bare.peerId), /gossipsub/i);
  });

  await t.test('a node without --relay reserves nothing', async (t) => {
    /** @type {Error[]} */
    const problems = [];
    const peer = await startPeer(t, { peers: { signallers: [address] }, onproblem: (error) => problems.push(error) });
    assert.match((await until('the peer is refused', () => problems[0])).message, /does not relay.*--relay/);
    assert.deepEqual(peer.signallers, []);
    await echoed(peer);
  });
});
