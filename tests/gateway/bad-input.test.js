// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DIALECTS, V1, V11, V2 } from './dialects.js';
import { TestGateway } from './gateway.js';
import { ed25519, wrap } from './keys.js';
import { pack } from './msgpack.js';
import { addrs, talk } from './page.js';

const protocol = '/x/test';

/** @param {string} text */
const hex = (text) => Buffer.from(text, 'hex');
/** @param {number} type @param {unknown} value */
const packed = (type, value) => Buffer.concat([Buffer.of(type), pack(value)]);

/** What no dialect takes: nothing, text, unknown types, and types without their fields. */
const NEVER = [hex(''), 'text', hex('07'), hex('ff00'), hex('01'), hex('02'), hex('03'), hex('04'), hex('05')];

/** Ids that are too short or too long, no data, lengths past the end, a name that is not UTF-8, and a message of v2 only. */
const NOT_BINARY = ['0300000000000000', '03000000000000000000', '04000000', '040000000000000000', '0501', '05010000', '0501000007' + '2f78',
  '050100ffff2f78', '01012fff', '0680'].map(hex);

const whole = V2.encode({ type: 'connect', peer: 'somebody', protocol });
const NOT_PACKED = [
  ...Array.from(whole.subarray(1), (_, length) => whole.subarray(0, length + 1)),
  packed(1, 'no map'), packed(1, { boolParam: true, protocol: 7 }), packed(3, { conID: 'seven' }), packed(3, { conID: '-1' }),
  packed(3, { conID: '18446744073709551616' }),
  // Lengths that promise gigabytes, and lists within lists that would overflow a stack.
  hex('01dfffffffff'), hex('0481a464617461c6ffffffff'), hex('0681a3616464ddffffffff'), hex(`0181a178${'91'.repeat(200_000)}c0`),
];

for (const dialect of DIALECTS) {
  test(`${dialect.name}: a malformed message is an error, and the page goes on`, async (t) => {
    const gateway = await TestGateway.start(t);
    const [ann, bob] = [await gateway.page({ dialect }), await gateway.page()];
    await bob.listen(protocol);
    const ids = await ann.connect(bob, protocol);
    for (const message of [...NEVER, ...(dialect === V2 ? NOT_PACKED : NOT_BINARY)]) {
      ann.socket.send(message);
      ann.send({ type: 'data', id: 77, data: '?' });
      assert.equal((await ann.next()).type, 'error', message.toString('hex').slice(0, 60));
      await ann.expect('closed', { id: 77 });
    }
    await talk(ann, bob, ids);
  });

  test(`${dialect.name}: ids that are unknown, and a second Start`, async (t) => {
    const page = await (await TestGateway.start(t)).page({ dialect });
    page.send({ type: 'close', id: 5 });
    page.send({ type: 'close', id: 2n ** 64n - 1n });
    page.send({ type: 'start' });
    await page.expectNothing();
  });

  test(`${dialect.name}: a message that is too large ends the page`, async (t) => {
    const gateway = await TestGateway.start(t);
    const page = await gateway.page({ dialect });
    page.send({ type: 'data', id: 0, data: Buffer.alloc(2 << 20) });
    await page.expect('error', { message: /./ });
    await page.ended();
    await gateway.page({ dialect });
  });

  test(`${dialect.name}: keys that are none`, async (t) => {
    const gateway = await TestGateway.start(t);
    const good = Buffer.from(ed25519().key, 'base64');
    const halves = Buffer.concat([good.subarray(0, -32), Buffer.from(ed25519().key, 'base64').subarray(-32)]);
    const keys = [Buffer.from('no key'), good.subarray(0, 39), halves, wrap(0, Buffer.alloc(200, 0x30)), wrap(9, Buffer.alloc(64))];
    // In v1, what is not base64 would be a port and a key.
    const texts = [...keys.map((bytes) => bytes.toString('base64')), ...(dialect === V1 ? [] : ['not base64!'])];
    await Promise.all(texts.map(async (key) => {
      const page = await gateway.open({ dialect });
      page.send({ type: 'start', key });
      await page.expect('error', { message: /key/i });
      await page.ended();
    }));
  });
}

test('anything but Start as the first message ends the page', async (t) => {
  const gateway = await TestGateway.start(t);
  await Promise.all([...NEVER, V11.encode({ type: 'listen', protocol }), hex('00ff')].map(async (message) => {
    const page = await gateway.open();
    page.socket.send(message);
    await page.expect('error', { message: /./ });
    await page.ended();
  }));
});

test('Connect to what is no peer, or by what is no protocol, is refused', async (t) => {
  const gateway = await TestGateway.start(t);
  const [page, other] = [await gateway.page(), await gateway.page()];
  const peers = ['', 'nobody', '/addrs/', '/addrs/~~~~~', '/addrs/uuuuu', '/addrs/zz', addrs([]), addrs({ peerID: 'nobody', addrs: [] }),
    addrs({ peerID: ed25519().id, addrs: ['nowhere'] }), other.identity.addresses[0], page.id];
  for (const peer of peers) {
    page.send({ type: 'connect', peer, protocol });
    await page.expect('refused', { protocol, reason: /./ });
  }
  for (const protocol of ['', 'chat', '/x/two\nlines']) {
    page.send({ type: 'connect', peer: other.id, protocol });
    await page.expect('refused', { peer: other.id, protocol, reason: /./ });
  }
  await page.expectNothing();
});

test('a frame that is too large, or cut off, ends only its stream', async (t) => {
  const gateway = await TestGateway.start(t);
  const [ann, bob] = [await gateway.page(), await gateway.page()];
  await bob.listen(protocol);
  const good = await ann.connect(bob, protocol);
  for (const length of ['00100001', 'ffffffff']) {
    const [raw, framed] = await ann.connect(bob, protocol, { frames: false });
    ann.send({ type: 'data', id: raw, data: hex(length) });
    await bob.expect('closed', { id: framed, reason: /frame/ });
    await ann.expect('closed', { id: raw });
  }
  const [raw, framed] = await ann.connect(bob, protocol, { frames: false });
  ann.send({ type: 'data', id: raw, data: hex('0000000561') });
  ann.send({ type: 'close', id: raw });
  await bob.expect('closed', { id: framed, reason: /./ });
  await ann.expect('closed', { id: raw });
  await talk(ann, bob, good);
});
