// What streams say about themselves, and warnings.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { client } from './help.js';

const MARKED = 'text/event-stream; marks=1';
const COMMAND = 'data: {"index":1}\n\n';

/**
 * A client whose requests all get this answer, and the codes of its warnings.
 * @param {import('node:test').TestContext} t @param {string} body
 */
function answered(t, body) {
  /** @type {string[]} */
  const codes = [];
  const fetch = async () => new Response(body, { headers: { 'content-type': MARKED } });
  return { codes, synod: client(t, { fetch, onwarning: ({ code }) => codes.push(code) }) };
}

/** @param {AsyncIterable<unknown>} stream */
async function count(stream) {
  const items = [];
  for await (const item of stream) items.push(item);
  return items.length;
}

test('a stream is whole only with its end', async (t) => {
  assert.equal(await count(answered(t, `${COMMAND}: alive\n\n: news\n\n: end\n\n`).synod.log()), 1);
  for (const body of ['', COMMAND, `${COMMAND}: en`, `${COMMAND}: broken {"code":"disk","message":"why"}\n\n`]) {
    await assert.rejects(count(answered(t, body).synod.log()), { code: 'unreachable' });
  }
});

test('a node that is cut off and a stale answer are told', async (t) => {
  const cut = answered(t, ': cut_off {"code":"no_quorum","message":"why"}\n\n: connected\n\n: end\n\n');
  await count(cut.synod.log());
  assert.deepEqual(cut.codes, ['no_quorum', 'connected']);
  const stale = answered(t, 'data: {"event":"answer","stale_ms":0}\n\ndata: {"event":"end","stale_ms":1}\n\n: end\n\n');
  await count(stale.synod.query('true'));
  assert.deepEqual(stale.codes, ['stale']);
});
