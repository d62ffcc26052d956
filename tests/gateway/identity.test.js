// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DIALECTS, V11, V2 } from './dialects.js';
import { TestGateway, freePort, takePort } from './gateway.js';
import { ed25519, rsa } from './keys.js';
import { talk } from './page.js';

for (const dialect of DIALECTS) {
  test(`${dialect.name}: a page gets a key, and has its id again by it`, async (t) => {
    const gateway = await TestGateway.start(t);
    const [first, other] = [await gateway.page({ dialect }), await gateway.page({ dialect })];
    const { isPublic, addresses, key } = first.identity;
    assert.match(first.id, /^12D3KooW/);
    assert.notEqual(first.id, other.id);
    assert.equal(isPublic, true);
    assert.match(addresses.join(' '), /^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]\d*$/);

    // As in a reload, the new page does not wait for the end of the old one.
    first.socket.close();
    const again = await gateway.page({ dialect, key });
    assert.deepEqual([again.id, again.identity.key], [first.id, key]);
    await again.listen('/x/test');
    await talk(other, again, await other.connect(again, '/x/test'));
  });
}

test('keys that were made elsewhere, Ed25519 and RSA, give their ids in all dialects', async (t) => {
  const gateway = await TestGateway.start(t);
  const other = await gateway.page();
  await other.listen('/x/test');
  for (const { key, id } of [ed25519(), rsa()]) {
    for (const dialect of DIALECTS) {
      const page = await gateway.page({ dialect, key });
      assert.deepEqual([page.id, page.identity.key], [id, key]);
      await page.listen('/x/test');
      const streams = [await page.connect(other, '/x/test'), (await other.connect(page, '/x/test')).reverse()];
      for (const [here, there] of streams) await talk(page, other, [here, there]);
      page.socket.close();
      for (const _ of streams) await other.expect('closed');
    }
  }
});

test('a second tab with the same key is another peer, and the first goes on', async (t) => {
  const gateway = await TestGateway.start(t);
  const first = await gateway.page();
  const second = await gateway.page({ key: first.identity.key });
  assert.notEqual(second.id, first.id);
  assert.notEqual(second.identity.key, first.identity.key);
  await first.listen('/x/test');
  await talk(second, first, await second.connect(first, '/x/test'));
});

test('-key is for one page at a time that brings none', async (t) => {
  const [given, own] = [ed25519(), ed25519()];
  const gateway = await TestGateway.start(t, '-key', given.key);
  assert.equal((await gateway.page({ key: own.key })).id, own.id);
  const first = await gateway.page();
  assert.equal(first.id, given.id);
  assert.notEqual((await gateway.page()).id, given.id);
  first.socket.close();
  await first.ended();
  assert.equal((await gateway.page()).id, given.id);
});

for (const dialect of [V11, V2]) {
  test(`${dialect.name}: Start names the port, which has to be free`, async (t) => {
    const gateway = await TestGateway.start(t);
    const port = await freePort();
    const page = await gateway.page({ dialect, port });
    assert.ok(page.identity.addresses.includes(`/ip4/127.0.0.1/tcp/${port}`), page.identity.addresses.join(' '));

    const taken = await takePort();
    t.after(taken.free);
    // That of another page too, though the system would let both listen.
    for (const wanted of [taken.port, port]) {
      const late = await gateway.open({ dialect });
      late.send({ type: 'start', port: wanted });
      await late.expect('error', { message: new RegExp(String(wanted)) });
      await late.ended();
    }
  });
}

test('v1.1: ports that look like the beginning of a map or of a key are ports', async (t) => {
  // At 127.0.0.1 a connection of another test may have had such a port.
  const gateway = await TestGateway.startWith(t, '-port', '0', '-listen', '/ip4/127.0.0.2/tcp/0');
  // 0x81 and 0xde begin maps, and "AA" is base64.
  for (const port of [0x8101, 0xde00, 0x4141]) {
    for (const key of ['', ed25519().key]) {
      const page = await gateway.page({ dialect: V11, port: key ? port + 1 : port, key });
      assert.deepEqual(page.identity.addresses, [`/ip4/127.0.0.2/tcp/${key ? port + 1 : port}`]);
    }
  }
});
