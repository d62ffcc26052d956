// Typed exports, and clients with several nodes.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { client, proxy, url, ways } from './help.js';

const VALUES = ['', [], ['a', 'b'], null, true, 'true', 0.1234567890123456, 1e20, -(10n ** 30n), '"12345678901234567890', '😀', { number: '1' }];

/** A client of made-up nodes, and then of the real one. */
function madeUp(t, ...nodes) {
  const ask = async (address, init) => (nodes[/\/made-up-(\d)/.exec(address)?.[1]] ?? fetch)(address, init);
  return client(t, { fetch: ask, onwarning() {} }, [...nodes.map((_, n) => `${url}/made-up-${n}/`), url]);
}

/** A node whose streams say this, and stay open. */
const saying = (text) => (_, { signal }) => new Response(new ReadableStream({
  start(stream) {
    stream.enqueue(Buffer.from(text));
    signal.onabort = () => stream.error(signal.reason);
  },
}));
const change = (index, added) => `data: ${JSON.stringify({ event: 'change', index, added, removed: [] })}\n\n`;

test('values come back as they were sent', async (t) => {
  const synod = client(t);
  for (const value of VALUES) assert.deepEqual(await synod.rpc('bank', 'same', { value }), [{ same: value }]);
  await assert.rejects(synod.rpc('bank', 'same', { value: NaN }), TypeError);
  await assert.rejects(synod.rpc('bank', 'notes', { topic: 1 }), { code: 'bad_request', message: /topic/ });
});

test('a write whose answer is lost happens once, and an unknown outcome has its key', async (t) => {
  const [first, note] = [await proxy(t), { topic: randomUUID(), value: 1 }];
  first.losesAnswer = () => true;
  assert.deepEqual(await client(t, {}, `${first.url}, ${url}`).rpc('bank', 'add_note', note), [{ count: 1 }]);
  const { code, key } = await client(t, { patience: 300 }, first.url).rpc('bank', 'add_note', note).catch((error) => error);
  assert.equal(code, 'unknown');
  assert.deepEqual(await client(t).rpc('bank', 'add_note', note, { key }), [{ count: 2 }]);
});

test('no copy of a refused call commits', async (t) => {
  const [first, key] = [await proxy(t), randomUUID()];
  first.losesAnswer = () => true;
  await assert.rejects(client(t, {}, [first.url, url]).rpc('bank', 'request', { topic: '' }, { key }), { code: 'refused' });
  await assert.rejects(client(t).rpc('bank', 'request', { topic: key }, { key }), { message: /aborted/ });
});

test('errors of a wait say whether the call has committed', async (t) => {
  const [synod, topic] = [client(t), randomUUID()];
  await assert.rejects(synod.waitRpc('bank', 'request', { topic: '' }), { code: 'refused', started: undefined });
  const pending = { name: 'verdict', inputs: { topic } };
  await assert.rejects(synod.waitRpc('bank', 'request', { topic }, { timeout: 0 }), { code: 'pending', started: { count: 1 }, pending });
  const later = assert.rejects(synod.waitRpc('bank', pending.name, pending.inputs), { message: 'declined' });
  await synod.rpc('bank', 'add_note', { topic, value: -1 });
  await later;
  await assert.rejects(synod.waitRpc('bank', 'request', { topic }), { code: 'refused', started: { count: 3 } });
});

test('a wait goes on at another node, and starts nothing twice', async (t) => {
  const [first, topic] = [await proxy(t), randomUUID()];
  await client(t).rpc('bank', 'add_note', { topic, value: 1 });
  first.losesAnswer = () => true;
  const answers = await client(t, {}, [first.url, url]).waitRpc('bank', 'request', { topic });
  assert.deepEqual([answers, answers.started], [[{ value: 1 }], { count: 2 }]);
});

test('a query passes a dead node, and is not sent twice', async (t) => {
  const [dead, losing] = [await proxy(t), await proxy(t)];
  dead.isDown = true;
  const synod = client(t, {}, [dead.url, losing.url, url]);
  for await (const { text } of synod.query('true')) assert.ok(text);
  losing.losesAnswer = (request) => request.includes('/v1/query');
  await assert.rejects(synod.query('true').next(), { code: 'unreachable' });
  assert.ok((await synod.query('true').next()).value);
});

test('a node that hangs is left', async (t) => {
  const hang = (_, { signal }) => new Promise((_, reject) => (signal.onabort = () => reject(signal.reason)));
  assert.equal((await madeUp(t, hang).rpc('bank', 'same', { value: 1 })).length, 1);
});

test('the next node is asked for what was seen', async (t) => {
  const answers = [Response.json({ answers: [] }, { headers: { 'synod-index': '7' } }), new Response('', { status: 504 })];
  const synod = madeUp(t, () => answers.shift(), (_, { body }) => Response.json(JSON.parse(body)));
  assert.equal((await synod.rpc('a', 'b')).index, 7);
  assert.equal((await synod.facts('a')).min_index, 7);
});

test('live answers leave nodes that are cut off or behind', async (t) => {
  const topic = randomUUID();
  for (const value of [1, 2]) await client(t).rpc('bank', 'add_note', { topic, value });
  const cutOff = '{"event":"error","code":"no_quorum","message":"why"}\n\n';
  const synod = madeUp(t, saying(`${change(2, [{ value: 1 }])}data: ${cutOff}`), saying(change(1, [])), saying(`: cut_off ${cutOff}`));
  const live = synod.liveRpc('bank', 'notes', { topic });
  for (const expected of [[{ value: 1 }], [], [{ value: 2 }]]) {
    const { added, removed } = (await live.next()).value;
    assert.deepEqual([added, removed], [expected, []]);
  }
});

for (const { way, WebSocket, skip } of ways) {
  test(`live answers by ${way} go on at the next node with only the difference`, { skip }, async (t) => {
    const [first, topic] = [await proxy(t), randomUUID()];
    await client(t).rpc('bank', 'add_note', { topic, value: VALUES });
    const live = client(t, { WebSocket }, [first.url, url]).liveRpc('bank', 'notes', { topic });
    assert.deepEqual((await live.next()).value.added, [{ value: VALUES }]);
    first.isDown = true;
    first.cut();
    await client(t).rpc('bank', 'add_note', { topic, value: 2 });
    const { added, removed } = (await live.next()).value;
    assert.deepEqual([added, removed], [[{ value: 2 }], []]);
  });
}
