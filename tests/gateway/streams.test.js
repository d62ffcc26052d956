// @ts-check
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { DIALECTS, V1, V11, V2 } from './dialects.js';
import { TestGateway } from './gateway.js';
import { ed25519 } from './keys.js';
import { talk } from './page.js';

const protocol = '/x/test';

/** Two pages, of which the second listens. @param {import('node:test').TestContext} t @param {import('./dialects.js').Dialect} dialect */
async function pair(t, dialect, frames = true) {
  const gateway = await TestGateway.start(t);
  const [ann, bob] = await Promise.all([gateway.page({ dialect }), gateway.page({ dialect })]);
  await bob.listen(protocol, frames);
  return [ann, bob];
}

for (const dialect of DIALECTS) {
  test(`${dialect.name}: frames arrive whole and in order, both ways`, async (t) => {
    const [ann, bob] = await pair(t, dialect);
    const [atAnn, atBob] = await ann.connect(bob, protocol);
    assert.deepEqual([atAnn, atBob], [0, 0]);
    const frames = [1, 2, 255, 65_535, 65_537, 1 << 20, 3].map((length) => randomBytes(length));
    for (const data of frames) {
      ann.send({ type: 'data', id: atAnn, data });
      bob.send({ type: 'data', id: atBob, data });
    }
    for (const data of frames) {
      assert.ok(data.equals((await bob.expect('data', { id: atBob })).data));
      assert.ok(data.equals((await ann.expect('data', { id: atAnn })).data));
    }
  });

  test(`${dialect.name}: without frames the bytes arrive in chunks, both ways`, async (t) => {
    const [ann, bob] = await pair(t, dialect, false);
    const [atAnn, atBob] = await ann.connect(bob, protocol, { frames: false });
    const [there, back] = [randomBytes(300_000), randomBytes(200_000)];
    ann.send({ type: 'data', id: atAnn, data: there });
    bob.send({ type: 'data', id: atBob, data: back });
    assert.ok(there.equals(await bob.read(atBob, there.length)));
    assert.ok(back.equals(await ann.read(atAnn, back.length)));
  });

  test(`${dialect.name}: a stream closes after what was sent, and others go on`, async (t) => {
    const [ann, bob] = await pair(t, dialect);
    const [[atAnn, atBob], other] = [await ann.connect(bob, protocol), await ann.connect(bob, protocol)];
    const data = randomBytes(100_000);
    for (let i = 0; i < 10; i++) ann.send({ type: 'data', id: atAnn, data });
    ann.send({ type: 'close', id: atAnn });
    for (let i = 0; i < 10; i++) await bob.expect('data', { id: atBob, data });
    await bob.expect('closed', { id: atBob, reason: 'EOF' });
    await ann.expect('closed', { id: atAnn, reason: '' });
    ann.send({ type: 'data', id: atAnn, data: 'late' });
    await ann.expect('closed', { id: atAnn, reason: 'unknown connection' });
    await talk(ann, bob, other);
  });

  test(`${dialect.name}: Stop with RETAIN keeps the streams, and takes no new ones`, async (t) => {
    const [ann, bob] = await pair(t, dialect);
    const ids = await ann.connect(bob, protocol);
    bob.send({ type: 'stop', protocol, retain: true });
    await bob.expect('listenerClosed', { protocol });
    await talk(ann, bob, ids);
    ann.send({ type: 'connect', peer: bob.id, protocol, frames: true });
    const refused = await ann.expect('refused', { peer: bob.id, protocol, reason: /./ });
    if (dialect === V2) assert.equal(refused.reaon, refused.reason);
    await bob.listen(protocol);
    await talk(ann, bob, await ann.connect(bob, protocol));
  });

  test(`${dialect.name}: Stop without RETAIN closes the streams of that listener only`, async (t) => {
    const [ann, bob] = await pair(t, dialect);
    await bob.listen('/x/other');
    await ann.listen(protocol);
    const [atAnn, atBob] = await ann.connect(bob, protocol);
    const [other, dialed] = [await ann.connect(bob, '/x/other'), await bob.connect(ann, protocol)];
    bob.send({ type: 'stop', protocol, retain: false });
    const told = [await bob.next(), await bob.next()].map(({ type, id, protocol }) => `${type} ${id ?? protocol}`);
    assert.deepEqual(told.sort(), [`closed ${atBob}`, `listenerClosed ${protocol}`]);
    await ann.expect('closed', { id: atAnn });
    await talk(ann, bob, other);
    await talk(bob, ann, dialed);
  });

  test(`${dialect.name}: Listen twice, and for what is no protocol`, async (t) => {
    const [ann, bob] = await pair(t, dialect);
    bob.send({ type: 'listen', protocol, frames: true });
    await bob.expect(dialect === V2 ? 'listenRefused' : 'listening', { protocol });
    bob.send({ type: 'listen', protocol: 'chat', frames: true });
    await bob.expect('listenRefused', { protocol: 'chat' });
    await talk(ann, bob, await ann.connect(bob, protocol));
  });
}

test('pages of all dialects talk with each other, by a protocol that is not ASCII', async (t) => {
  const gateway = await TestGateway.start(t);
  const pages = await Promise.all([V1, V11, V2].map((dialect) => gateway.page({ dialect })));
  for (const page of pages) await page.listen('/x/grüße');
  for (const from of pages) {
    for (const to of pages) if (from !== to) await talk(from, to, await from.connect(to, '/x/grüße'));
  }
});

test('a frame is its length in four bytes and its data, however the stream cuts it', async (t) => {
  const [ann, bob] = await pair(t, V1);
  const [raw, framed] = await ann.connect(bob, protocol, { frames: false });
  bob.send({ type: 'data', id: framed, data: 'abc' });
  assert.equal((await ann.read(raw, 7)).toString('hex'), '00000003616263');
  for (const part of ['00', '000002', '68', '6900000001', '21']) ann.send({ type: 'data', id: raw, data: Buffer.from(part, 'hex') });
  for (const text of ['hi', '!']) await bob.expect('data', { id: framed, data: Buffer.from(text) });
});

test('the side that listens may speak first', async (t) => {
  const [ann, bob] = await pair(t, V1);
  const [atAnn, atBob] = await ann.connect(bob, protocol);
  await talk(bob, ann, [atBob, atAnn]);
});

test('streams end with the page at their other end', { timeout: 20_000 }, async (t) => {
  const [ann, bob] = await pair(t, V1);
  const [id] = await ann.connect(bob, protocol);
  bob.socket.terminate();
  await ann.expect('closed', { id, reason: /./ });
  // Its host may agree to one more while it ends.
  for (;;) {
    ann.send({ type: 'connect', peer: bob.address, protocol });
    const answer = await ann.next();
    if (answer.type === 'refused') break;
    await ann.expect('closed', { id: answer.id });
  }
});

test('what a page sends just before it closes its socket still arrives', async (t) => {
  const gateway = await TestGateway.start(t);
  const bob = await gateway.page();
  await bob.listen(protocol);
  // The end of the connection races with the data.
  for (let round = 0; round < 50; round++) {
    const ann = await gateway.page();
    const [atAnn, atBob] = await ann.connect(bob, protocol);
    ann.send({ type: 'data', id: atAnn, data: 'bye' });
    if (round % 2) ann.send({ type: 'close', id: atAnn });
    ann.socket.close();
    await bob.expect('data', { id: atBob, data: Buffer.from('bye') });
    await bob.expect('closed', { id: atBob });
  }
});

test('v2: Friends has no answer, unless an id is none', async (t) => {
  const page = await (await TestGateway.start(t)).page({ dialect: V2 });
  page.send({ type: 'friends', add: [ed25519().id], remove: [ed25519().id] });
  await page.expectNothing();
  page.send({ type: 'friends', add: ['nobody'] });
  await page.expect('error', { message: /./ });
  await page.expectNothing();
});
