// @ts-check
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { stock } from '../libp2p/stock.js';
import { TestGateway } from './gateway.js';

const protocol = '/x/test';
const patient = { timeout: 50_000 };

/** A program of stock js-libp2p, which ends with the test. @param {import('node:test').TestContext} t @param {string} listen */
async function startProgram(t, listen) {
  const { createLibp2p, identify, noise, ping, tcp, webSockets, yamux } = await stock();
  const program = await createLibp2p({
    addresses: { listen: [listen] },
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: { identify: identify(), ping: ping() },
  });
  t.after(() => program.stop());
  return program;
}

/** @param {import('./page.js').TestPage} page */
async function addressOf(page) {
  return (await stock()).multiaddr(`${page.identity.addresses[0]}/p2p/${page.id}`);
}

/** All bytes until the other side closes. @param {AsyncIterable<{ subarray: () => Uint8Array }>} stream */
async function all(stream) {
  const chunks = [];
  for await (const chunk of stream) chunks.push(chunk.subarray());
  return Buffer.concat(chunks);
}

for (const listen of ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws']) {
  test(`a page has a raw stream to a stock program at ${listen}`, patient, async (t) => {
    const [program, gateway] = await Promise.all([startProgram(t, listen), TestGateway.start(t)]);
    const page = await gateway.page();
    /** @type {Promise<Buffer>} */
    const got = new Promise((resolve) => program.handle(protocol, (stream, { remotePeer }) => {
      stream.send(Buffer.from(`hello ${remotePeer}`));
      resolve(all(stream));
    }));
    const peer = String(program.getMultiaddrs()[0]);
    page.send({ type: 'connect', peer, protocol });
    const { id } = await page.expect('connected', { peer: String(program.peerId), protocol });
    assert.equal(String(await page.read(id, 6 + page.id.length)), `hello ${page.id}`);
    const data = randomBytes(600_000);
    page.send({ type: 'data', id, data });
    page.send({ type: 'close', id });
    assert.ok(data.equals(await got));
    await page.expect('closed', { id, reason: '' });

    page.send({ type: 'connect', peer, protocol: '/x/unknown' });
    await page.expect('refused', { protocol: '/x/unknown', reason: /./ });
  });
}

test('a stock program has streams to a page, raw and with frames', patient, async (t) => {
  const [program, gateway] = await Promise.all([startProgram(t, '/ip4/127.0.0.1/tcp/0'), TestGateway.start(t)]);
  const page = await gateway.page();
  await page.listen(protocol, false);
  await page.listen('/x/frames', true);
  const address = await addressOf(page);

  const raw = await program.dialProtocol(address, protocol);
  const data = randomBytes(200_000);
  raw.send(data);
  await raw.close();
  const { id } = await page.expect('accepted', { peer: String(program.peerId), protocol });
  assert.ok(data.equals(await page.read(id, data.length)));
  await page.expect('closed', { id, reason: 'EOF' });

  const framed = await program.dialProtocol(address, '/x/frames');
  const answer = all(framed);
  framed.send(Buffer.from('000000026869', 'hex'));
  const second = await page.expect('accepted', { protocol: '/x/frames' });
  await page.expect('data', { id: second.id, data: Buffer.from('hi') });
  page.send({ type: 'data', id: second.id, data: 'you' });
  page.send({ type: 'close', id: second.id });
  assert.equal((await answer).toString('hex'), '00000003796f75');

  await assert.rejects(program.dialProtocol(address, '/x/unknown'));
});

test("a page's host answers ping, and identify with the page's protocols", patient, async (t) => {
  const [program, gateway] = await Promise.all([startProgram(t, '/ip4/127.0.0.1/tcp/0'), TestGateway.start(t)]);
  const page = await gateway.page();
  await page.listen(protocol);
  /** @type {Promise<string[]>} */
  const told = new Promise((resolve) => program.addEventListener('peer:identify', ({ detail }) => resolve(detail.protocols)));
  assert.ok(await program.services.ping.ping(await addressOf(page)) >= 0);
  assert.ok((await told).includes(protocol));
});
