// @ts-check
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { V2 } from './dialects.js';
import { TestGateway, nodeAddress, startNode } from './gateway.js';
import { ed25519 } from './keys.js';
import { addrs, talk } from './page.js';

const protocol = '/x/test';

test('the tests write /addrs/ as the original does', () => {
  assert.equal(addrs({ peerID: 'QmPeer', addrs: ['/ip4/1.2.3.4/tcp/1'] }),
    '/addrs/HQmE?ATC@1,!$oFD,=eTE[!%Y@:WnhF!<YL+tmYL1bUR91+k@81bWr\\E%`pi?$u');
});

test('a page of another gateway is reached by /addrs/ and by a multiaddr, not by its id alone', async (t) => {
  const [here, there] = await Promise.all([TestGateway.start(t), TestGateway.start(t)]);
  const bob = await there.page();
  await bob.listen(protocol);
  const { addresses } = bob.identity;
  const ways = [bob.address, addrs({ PeerID: bob.id, ADDRS: addresses, more: [1] }), `${addresses[0]}/p2p/${bob.id}`];
  for (const peer of ways) {
    // A new page each time, which has no connection yet.
    const ann = await here.page();
    await talk(ann, bob, await ann.connect(bob, protocol, { peer }));
  }
  const stranger = await here.page();
  stranger.send({ type: 'connect', peer: bob.id, protocol });
  await stranger.expect('refused', { peer: bob.id, protocol, reason: /./ });
});

test('pages reach each other by QUIC', async (t) => {
  const gateway = await TestGateway.startWith(t, '-port', '0', '-listen', '/ip4/127.0.0.1/udp/0/quic-v1');
  const [ann, bob] = [await gateway.page(), await gateway.page()];
  assert.match(bob.identity.addresses.join(' '), /^\S+\/quic-v1$/);
  await bob.listen(protocol);
  await talk(ann, bob, await ann.connect(bob, protocol, { peer: bob.address }));
});

test('a peer that has another id than was asked for is refused', async (t) => {
  const gateway = await TestGateway.start(t);
  const [ann, bob] = [await gateway.page(), await gateway.page()];
  await bob.listen(protocol);
  ann.send({ type: 'connect', peer: addrs({ peerID: ed25519().id, addrs: bob.identity.addresses }), protocol });
  await ann.expect('refused', { protocol, reason: /./ });
  await bob.expectNothing();
});

test('Connect with RELAY opens no stream, and answers only if it fails', async (t) => {
  const gateway = await TestGateway.start(t);
  const [ann, bob] = [await gateway.page(), await gateway.page()];
  await bob.listen(protocol);
  ann.send({ type: 'connect', peer: bob.address, protocol, relay: true });
  await talk(ann, bob, await ann.connect(bob, protocol));
  await Promise.all([ann.expectNothing(), bob.expectNothing()]);
  const { id } = ed25519();
  ann.send({ type: 'connect', peer: id, protocol, relay: true });
  await ann.expect('refused', { peer: id, protocol });
});

test('a private page is reached through a node that relays', async (t) => {
  const relay = await nodeAddress(await startNode(t));
  const [hidden, plain, knowing] = await Promise.all([
    TestGateway.start(t, '-fakenatprivate', '-peer', relay), TestGateway.start(t), TestGateway.start(t, '-peer', relay)]);
  const bob = await hidden.page({ dialect: V2 });
  assert.equal(bob.identity.isPublic, false);
  assert.ok(bob.identity.addresses.includes(`${relay}/p2p-circuit`), bob.identity.addresses.join(' '));
  for (const address of bob.identity.addresses) assert.match(address, /\/p2p-circuit$/);
  await bob.listen(protocol);

  const ann = await plain.page();
  const [atAnn, atBob] = await ann.connect(bob, protocol, { peer: bob.address });
  await talk(ann, bob, [atAnn, atBob]);
  const data = randomBytes(50_000);
  ann.send({ type: 'data', id: atAnn, data });
  await bob.expect('data', { id: atBob, data });

  // With the same relay, the id is enough.
  for (const gateway of [knowing, hidden]) {
    const page = await gateway.page();
    await talk(page, bob, await page.connect(bob, protocol));
  }
});

test('a peer of -peer is reached by its id, unless -nopeers drops it', async (t) => {
  const bob = await (await TestGateway.start(t)).page();
  await bob.listen(protocol);
  const peer = `${bob.identity.addresses[0]}/p2p/${bob.id}`;
  const ann = await (await TestGateway.start(t, '-peer', peer)).page();
  await talk(ann, bob, await ann.connect(bob, protocol));
  const alone = await (await TestGateway.start(t, '-peer', peer, '-nopeers')).page();
  alone.send({ type: 'connect', peer: bob.id, protocol });
  await alone.expect('refused', { peer: bob.id });
});
