import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { account, balance, client, missing, required, token, url } from './help.js';

const chromium = required('playwright-core')?.chromium;
const executablePath = process.env.CHROMIUM ?? '/usr/bin/chromium';
const skip = chromium ? !existsSync(executablePath) && 'name a Chromium in CHROMIUM' : missing('playwright-core');

/** What the page does. */
async function follow({ token, bindings }) {
  const { Synod } = await import(`${location.origin}/client/synod.js`);
  const synod = new Synod(location.origin, token);
  const options = { agent: 'bank', bindings };
  const streams = [1, 2, 3, 4, 5, 6, 7, 8].map(() => synod.live('account(Name, X)', options));
  await Promise.all(streams.map((live) => live.next()));
  await synod.transact('retract(account(Name, _)), assertz(account(Name, 8))', options);
  const changes = await Promise.all(streams.map((live) => live.next()));
  const answers = [];
  for await (const { bindings } of synod.query('account(Name, X)', options)) answers.push(bindings.X);
  synod.close();
  return [answers, changes.map(({ value }) => value.added[0].bindings.X)];
}

test('a page follows more than a browser has connections, by one WebSocket', { skip }, async (t) => {
  // It is to ask nobody but the node.
  const args = ['--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'];
  const browser = await chromium.launch({ executablePath, args });
  t.after(() => browser.close());
  const page = await browser.newPage();
  let sockets = 0;
  page.on('websocket', () => (sockets += 1));
  // Any answer of the node gives the page its origin.
  await page.goto(`${url}/v1/status`);
  const { bindings } = await account(client(t), 1);
  assert.deepEqual(await page.evaluate(follow, { token, bindings }), [[8], Array(8).fill(8)]);
  assert.equal(sockets, 1);
  assert.equal(await balance(client(t), { bindings }), 8);
});
