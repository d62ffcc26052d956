// @ts-check
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { open } from '../console/browser.js';
import { addressOf, browser, newFolder, startNode, until, WS } from './shared.js';
import { bundle } from './stock.js';

/** @typedef {import('playwright-core').Page} Page */

/** Starts a signaller that serves tab.js and its own files. @param {import('node:test').TestContext} t */
async function startSignaller(t) {
  const folder = newFolder();
  writeFileSync(join(folder, 'index.html'), '<!doctype html><link rel="icon" href="data:,"><script type="module" src="tab.js"></script>');
  bundle(new URL('tab.js', import.meta.url), join(folder, 'tab.js'));
  const node = await startNode(t, [WS], '--relay', '--web-files', folder);
  await addressOf(node);
  node.run('peer', 'files', '--out', folder);
  const link = (/** @type {string} */ query, role = 'write') => `${node.url}/files/?${query}#${node.run('web', 'token', '--role', role)}`;
  return { node, link, id: JSON.parse(readFileSync(join(folder, '.identity.json'), 'utf8')).id };
}

/** @param {Page} page @returns {Promise<string>} */
function idOf(page) {
  return until('the peer of a tab runs', () => page.evaluate('window.tab?.peer.id'));
}

/** @param {Page[]} pages @param {string} way */
async function meet(pages, way) {
  for (const page of pages) await until(`the tabs meet by ${way}`, () => page.evaluate(`window.tab?.room.others[0]?.way === '${way}'`));
}

/** Each of two tabs sends to the other. @param {Page} ann @param {Page} bob @param {string} text */
async function talk(ann, bob, text) {
  for (const [sender, from, receiver] of /** @type {const} */ ([[ann, 'ann', bob], [bob, 'bob', ann]])) {
    await sender.evaluate(`tab.room.send(tab.room.others[0].peer, '${text}')`);
    const said = await until('the other tab has the message', () => receiver.evaluate('tab.said.pop()'));
    assert.deepEqual(said, { peer: await idOf(sender), from, term: text });
  }
}

test('two tabs talk by relay, and the identity is not for those who may only read', async (t) => {
  const { link, id } = await startSignaller(t);
  const ann = await open(t, await browser(), link('name=ann&relay', 'read'));
  const bob = await open(t, await browser(), link('name=bob'));
  assert.notEqual(await idOf(ann), id);
  assert.equal(await idOf(bob), id);
  await meet([ann, bob], 'relay');
  await talk(ann, bob, 'hello');
  await bob.goto('about:blank');
  await until('the tab has gone', () => ann.evaluate('tab.room.others.length === 0'));
});

test('two tabs talk by WebRTC, after a reload, and when the signaller is killed', async (t) => {
  const { node, link, id } = await startSignaller(t);
  const ann = await open(t, await browser(), link('name=ann'));
  assert.equal(await idOf(ann), id);
  const bob = await ann.context().newPage();
  await bob.goto(link('name=bob'));
  assert.notEqual(await idOf(bob), id);
  await meet([ann, bob], 'webrtc');
  await talk(ann, bob, 'hello');

  await ann.reload();
  assert.equal(await idOf(ann), id);
  await meet([ann, bob], 'webrtc');
  await node.kill();
  for (const page of [ann, bob]) await until('the signaller is missed', () => page.evaluate('tab.peer.signallers.length === 0'));
  await talk(ann, bob, 'x'.repeat(70_000));
});
