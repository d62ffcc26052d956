// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Peer } from '../../examples/gateway/client.js';
import { openTab } from './browser.js';
import { EXAMPLE, TestGateway } from './gateway.js';
import { Socket } from './page.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('node:test').TestContext} TestContext */
/** @typedef {import('../../examples/gateway/client.js').Stream} Stream */

const CHAT = '/x/synod-chat';
const patient = { timeout: 50_000 };

/** @param {TestContext} t @param {TestGateway} gateway @param {string} name @param {import('playwright-core').BrowserContextOptions} [options] */
async function join(t, gateway, name, options) {
  const tab = await openTab(t, gateway.link, options);
  await tab.getByLabel('Your name').fill(name);
  return tab;
}

/** @param {Page} tab @param {string} label @param {string} text */
async function enter(tab, label, text) {
  await tab.getByLabel(label).fill(text);
  await tab.keyboard.press('Enter');
}

/** @param {Page} tab */
const connectString = (tab) => tab.getByLabel('Your connect string').inputValue();

/** @param {Stream} stream */
async function all(stream) {
  const texts = [];
  for await (const data of stream) texts.push(Buffer.from(data).toString());
  return texts;
}

test('a page chats with a Node program at another gateway', patient, async (t) => {
  const [here, there] = await Promise.all([TestGateway.start(t, '-files', EXAMPLE), TestGateway.start(t)]);
  const tab = await join(t, here, 'Ann');
  const program = await Peer.start(there.socketUrl, { WebSocket: Socket });
  await program.listen(CHAT, async (stream) => {
    // The page passes over what is no line.
    for (const junk of ['{', 'null', '{"name": 1, "text": {}}']) stream.send(junk);
    for await (const frame of stream) {
      const { name, text } = JSON.parse(Buffer.from(frame).toString());
      stream.send(JSON.stringify({ name: '<i>Echo</i>', text: `${name} said ${text}` }));
    }
  });
  await enter(tab, 'That of a friend', 'nobody');
  await tab.getByText('Not connected').waitFor();
  await enter(tab, 'That of a friend', program.address);
  await tab.getByText('1 peer is connected').waitFor();
  await enter(tab, 'Message', 'Grüße <b>🐟</b>');
  await tab.getByText('Ann said').waitFor();
  assert.deepEqual(await tab.locator('.mine, .theirs').allTextContents(), ['Ann Grüße <b>🐟</b>', '<i>Echo</i> Ann said Grüße <b>🐟</b>']);

  (await program.connect(await connectString(tab), CHAT)).send(JSON.stringify({ name: 'Echo', text: 'I can call, too' }));
  await tab.getByText('I can call, too').waitFor();
  await program.close();
  await tab.getByText('Nobody is connected').waitFor();
});

test('two tabs chat, one on a phone, and one is the same peer after a reload', patient, async (t) => {
  const gateway = await TestGateway.start(t, '-files', EXAMPLE);
  const [ann, bob] = [await join(t, gateway, 'Ann'), await join(t, gateway, 'Bob', { viewport: { width: 360, height: 640 } })];
  await enter(bob, 'That of a friend', await connectString(ann));
  await ann.getByText('1 peer is connected').waitFor();
  await enter(ann, 'Message', 'Hello');
  await bob.getByText('Ann Hello').waitFor();
  await enter(bob, 'Message', 'w'.repeat(200));
  await ann.getByText('Bob www').waitFor();
  assert.equal(await bob.evaluate(() => document.documentElement.scrollWidth <= innerWidth), true);

  await ann.reload();
  await bob.getByText('has left').waitFor();
  await enter(ann, 'That of a friend', await connectString(bob));
  await bob.getByText('1 peer is connected').waitFor();
  const [before, after] = await bob.getByText('has come').allTextContents();
  assert.equal(after, before);
});

test("the example's client gives each answer to its request", patient, async (t) => {
  const gateway = await TestGateway.start(t);
  const start = (key = '') => Peer.start(gateway.socketUrl, { WebSocket: Socket, key });
  await assert.rejects(start('AAAA'), /key/);
  const [ann, bob, eve] = await Promise.all([start(), start(), start()]);
  await assert.rejects(bob.listen('chat', () => {}), /chat/);
  await bob.listen('/x/a', (stream) => {
    stream.send('from Bob');
    stream.close();
  });
  const asked = [eve.address, bob.address, '/addrs/junk', bob.id, `${bob.addresses[0]}/p2p/${bob.id}`];
  const answers = await Promise.all(asked.map((to) => ann.connect(to, '/x/a').then(all, () => 'refused')));
  assert.deepEqual(answers, ['refused', ['from Bob'], 'refused', ['from Bob'], ['from Bob']]);
  await bob.stop('/x/a');
  await assert.rejects(ann.connect(bob.id, '/x/a'));

  await eve.listen('/x/b', () => {});
  const stream = await ann.connect(eve.id, '/x/b');
  assert.throws(() => stream.send(new Uint8Array(2 << 20)), RangeError);
  await ann.close();
  assert.deepEqual([await all(stream), stream.reason], [[], 'no connection with the gateway']);
  await assert.rejects(ann.connect(eve.id, '/x/b'), /no connection/);
});
