// @ts-check
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { addressOf, ECHO, echoed, newFolder, startNode, startPeer, until, WS } from './shared.js';

test('a peer starts from what `synod peer files` writes, and goes on when its node has restarted', async (t) => {
  const [node, folder] = [await startNode(t, [WS], '--relay'), newFolder()];
  await node.agent('echo', ECHO);
  const address = await addressOf(node);
  const read = (/** @type {string} */ name) => readFileSync(join(folder, name), 'utf8');
  node.run('peer', 'files', '--out', folder);
  const [identity, peers] = [read('.identity.json'), read('.peers.json')];
  assert.deepEqual(JSON.parse(peers), { peers: [address], signallers: [address] });
  assert.equal(statSync(join(folder, '.identity.json')).mode & 0o777, 0o600);
  const ann = await startPeer(t, { identity, peers, name: 'ann' });
  assert.equal(ann.id, JSON.parse(identity).id);

  node.run('peer', 'files', '--out', folder, '--host', 'localhost');
  assert.equal(read('.identity.json'), identity);
  assert.match(read('.peers.json'), /\/dns4?\/localhost\/tcp/);
  const bob = await startPeer(t, { peers: read('.peers.json'), name: 'bob' });

  /** @type {unknown[]} */
  let said = [];
  const [hers] = [await ann.meet('room'), await bob.meet('room', { onmessage: ({ term }) => said.push(term) })];
  const talk = async () => {
    await until('both have a place', () => ann.signallers.length > 0 && bob.signallers.length > 0);
    await until('they meet', () => hers.others.length > 0);
    assert.deepEqual(hers.others, [{ peer: bob.id, name: 'bob', way: 'relay' }]);
    const terms = Array.from({ length: 50 }, (_, i) => (i % 10 ? i : 'x'.repeat(79_000)));
    said = [];
    await Promise.all(terms.map((term) => hers.send(bob.id, term)));
    await until('all has come', () => said.length === terms.length);
    assert.deepEqual(said, terms);
    await echoed(ann);
  };
  await talk();
  await node.kill();
  await until('they are parted', () => hers.others.length === 0 && ann.signallers.length === 0);
  await assert.rejects(hers.send(bob.id, 1), /is not connected/);
  node.args = ['--listen', address.replace(/\/p2p\/.*/, ''), '--relay'];
  await node.start();
  await talk();
});

test('files that cannot be used are refused with the reason', async (t) => {
  const id = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA';
  const peers = { peers: [`/ip4/127.0.0.1/tcp/1/ws/p2p/${id}`] };
  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey.export({ type: 'pkcs1', format: 'der' });
  const key = (/** @type {number[]} */ ...bytes) => Buffer.from(bytes).toString('base64');
  /** @type {[import('../../clients/js/peer.js').PeerOptions, RegExp][]} */
  const cases = [
    [{ peers: '{"peers": [' }, /\.peers\.json is no JSON object/],
    [{ peers: {} }, /names no node/],
    [{ peers: { peers: 'x' } }, /no list of addresses/],
    [{ peers: { peers: ['/ip4/127.0.0.1/tcp/1/ws'] } }, /no address like/],
    [{ peers: { peers: [7] } }, /no address like/],
    [{ peers: { signallers: ['/ip4/127.0.0.1/tcp/9090/ws/p2p-webrtc-star'] } }, /star server.*--relay/],
    [{ peers, identity: 'secret' }, /\.identity\.json is no JSON object/],
    [{ peers, identity: { id } }, /no private key/],
    [{ peers, identity: { privKey: key(8, 1, 18, 2, 0, 0) } }, /no private key/],
    [{ peers, identity: { privKey: key(8, 0, 18, (rsa.length & 127) | 128, rsa.length >> 7, ...rsa) } }, /type RSA/],
    [{ peers, identity: { id, privKey: key(8, 1, 18, 64, ...Array(64).fill(1)) } }, /`id` that is not that of its key/],
  ];
  for (const [options, reason] of cases) await assert.rejects(startPeer(t, options), reason);
});
