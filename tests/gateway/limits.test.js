// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestGateway } from './gateway.js';
import { upgrade } from './http.js';
import { talk } from './page.js';

const protocol = '/x/test';

test('a page that never reads holds up only who writes to it, in bounded memory, and loses nothing', async (t) => {
  const gateway = await TestGateway.start(t);
  const [writer, deaf, ann, bob] = await Promise.all([1, 2, 3, 4].map(() => gateway.page()));
  await Promise.all([deaf.listen(protocol), bob.listen(protocol)]);
  const [[from, to], others] = [await writer.connect(deaf, protocol), await ann.connect(bob, protocol)];
  const before = gateway.peakMemory;
  deaf.socket.pause();

  // 128 MiB, which is much more than all sockets on the way hold.
  const [MOST, data] = [2048, Buffer.alloc(65_536)];
  let [sent, isWanted] = [0, true];
  const writing = (async () => {
    for (; isWanted && sent < MOST; sent++) {
      data.writeUInt32BE(sent);
      await writer.send({ type: 'data', id: from, data });
    }
  })();
  // It is held up once the others have talked for long, and it has got no further.
  for (let seen = -1; seen !== sent;) {
    seen = sent;
    for (let i = 0; i < 200; i++) await talk(ann, bob, others);
  }
  assert.ok(sent < MOST, 'the gateway has taken all');
  assert.ok(gateway.peakMemory - before < 48, `it has grown by ${gateway.peakMemory - before} MiB`);

  isWanted = false;
  deaf.socket.resume();
  await writing;
  for (let n = 0; n < sent; n++) assert.equal((await deaf.expect('data', { id: to })).data.readUInt32BE(), n);
  await talk(writer, deaf, [from, to]);
});

test('a page has at most 64 listeners', async (t) => {
  const page = await (await TestGateway.start(t)).page();
  for (let n = 0; n < 64; n++) await page.listen(`/x/${n}`);
  page.send({ type: 'listen', protocol });
  await page.expect('listenRefused', { protocol });
  page.send({ type: 'stop', protocol: '/x/0' });
  await page.expect('listenerClosed');
  await page.listen(protocol);
});

test('a page has at most 256 streams, whoever opens them', async (t) => {
  const gateway = await TestGateway.start(t);
  const [ann, bob, late] = await Promise.all([1, 2, 3].map(() => gateway.page()));
  await Promise.all([bob.listen(protocol), late.listen(protocol)]);
  const streams = [];
  for (let n = 0; n < 256; n++) streams.push(await ann.connect(bob, protocol));
  ann.send({ type: 'connect', peer: late.id, protocol });
  await ann.expect('refused', { reason: /256/ });

  // The protocol may be agreed on before the stream is counted.
  late.send({ type: 'connect', peer: bob.id, protocol });
  const answer = await late.next();
  if (answer.type !== 'refused') await late.expect('closed', { id: answer.id });
  await talk(ann, bob, streams[255]);

  ann.send({ type: 'close', id: streams[0][0] });
  await Promise.all([ann.expect('closed'), bob.expect('closed')]);
  await talk(ann, bob, await ann.connect(bob, protocol));
});

test('streams that are asked for at once all open', async (t) => {
  const gateway = await TestGateway.start(t);
  const [ann, bob] = [await gateway.page(), await gateway.page()];
  await bob.listen(protocol);
  for (let n = 0; n < 100; n++) ann.send({ type: 'connect', peer: bob.id, protocol });
  for (let n = 0; n < 100; n++) await Promise.all([ann.expect('connected'), bob.expect('accepted')]);
});

test('a gateway has at most 1,024 pages', { timeout: 50_000 }, async (t) => {
  const gateway = await TestGateway.start(t);
  const pages = [];
  while (pages.length < 1024) pages.push(...await Promise.all(Array.from({ length: 32 }, () => gateway.open())));
  assert.equal(await upgrade(gateway.socketUrl), 503);
  await pages[0].start();
  pages[1].socket.close();
  while (await upgrade(gateway.socketUrl) !== 101) t.signal.throwIfAborted();
});

test('the hosts of pages take at most a quarter of the files', async (t) => {
  const gateway = await TestGateway.started(new TestGateway(t, ['-port', '0', '-listen', '/ip4/127.0.0.1/tcp/0'], 100));
  for (let n = 0; n < 5; n++) await gateway.page();
  const late = await gateway.open();
  late.send({ type: 'start' });
  assert.match(JSON.stringify(await late.next()), /no file descriptors left/);
});
