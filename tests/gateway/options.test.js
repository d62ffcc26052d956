// @ts-check
import assert from 'node:assert/strict';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXAMPLE, TestGateway, folderWith, freePort, refusal, takePort } from './gateway.js';
import { get } from './http.js';
import { ed25519 } from './keys.js';
import { TestPage } from './page.js';

test('options take one dash or two, and their value behind a space or an equals sign', async (t) => {
  for (const form of ['-port ', '-port=', '--port ', '--port=']) {
    const port = await freePort();
    const gateway = await TestGateway.startWith(t, ...`${form}${port}`.split(' '), '-addr', '127.0.0.1', '-noipfs', '-nobrowse', '--fakenatpublic');
    assert.equal(gateway.link, `http://127.0.0.1:${port}/`);
  }
});

test('the link is that of -browse', async (t) => {
  for (const page of ['chat.html', '/chat.html']) {
    const gateway = await TestGateway.start(t, '-browse', page);
    assert.equal(gateway.link, `${gateway.url}/chat.html`);
  }
});

test('the chat is built in, behind the files of -files', async (t) => {
  const example = (/** @type {string} */ name) => readFileSync(join(EXAMPLE, name), 'utf8');
  const { url } = await TestGateway.start(t, '--browse', 'chat.html');
  for (const path of ['/', '/chat.html']) assert.equal((await get(url, path)).text, example('index.html'));
  for (const name of ['chat.css', 'chat.js', 'client.js']) assert.equal((await get(url, `/${name}`)).text, example(name));
  assert.match((await get(url, '/chat.js')).headers['content-type'], /javascript/);
  const own = await TestGateway.start(t, '-files', folderWith(t, { 'chat.css': 'mine' }));
  assert.equal((await get(own.url, '/chat.css')).text, 'mine');
  assert.equal((await get(own.url, '/chat.html')).text, example('index.html'));
  assert.equal((await get(own.url, '/')).status, 404);
});

test('-listen and -peer take a host with a port', async (t) => {
  const peer = `127.0.0.1:1/p2p/${ed25519().id}`;
  const gateway = await TestGateway.startWith(t, '-port', '0', '-listen', '127.0.0.1:0', '-peer', peer, '-nopeers');
  assert.match((await gateway.page()).identity.addresses.join(' '), /^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]\d*$/);
});

test('options that cannot work are refused by name', async (t) => {
  assert.match(refusal('-port', '0', '-bogus'), /bogus/);
  assert.match(refusal('-port', 'many'), /many/);
  assert.match(refusal('-port', '0', '-key', 'none'), /key/);
  assert.match(refusal('-port', '0', '-listen', 'nowhere'), /nowhere/);
  assert.match(refusal('-port', '0', '-peer', '/ip4/127.0.0.1/tcp/1'), /p2p/);
  assert.match(refusal('-port', '0', '-files', join(folderWith(t, {}), 'missing')), /missing/);
  const { port, free } = await takePort();
  t.after(free);
  assert.match(refusal('-port', String(port)), new RegExp(String(port)));
});

test('pages listen by TCP and QUIC unless -listen says otherwise', async (t) => {
  const { identity: { addresses } } = await (await TestGateway.startWith(t, '-port', '0')).page();
  assert.match(addresses.join(' '), /\/ip4\/127\.0\.0\.1\/tcp\/[1-9]/);
  assert.match(addresses.join(' '), /\/ip4\/127\.0\.0\.1\/udp\/[1-9]\d*\/quic-v1/);
  assert.doesNotMatch(addresses.join(' '), /0\.0\.0\.0|\/p2p\//);
});

test('a fixed port of -listen goes to the first page', async (t) => {
  const address = `/ip4/127.0.0.1/tcp/${await freePort()}`;
  const gateway = await TestGateway.startWith(t, '-port', '0', '-listen', address);
  assert.deepEqual((await gateway.page()).identity.addresses, [address]);
  const { addresses } = (await gateway.page()).identity;
  assert.equal(addresses.length, 1);
  assert.notEqual(addresses[0], address);
});

test('-files serves the first folder that has a file, and nothing hidden or outside', async (t) => {
  const root = folderWith(t, {
    'a/index.html': 'first', 'a/both.js': 'first', 'a/.secret': 'secret', 'a/.git/config': 'secret', 'a/two words.css': 'spaced',
    'b/both.js': 'second', 'b/only.txt': 'second', 'b/deep/index.html': 'deep', 'outside': 'secret',
  });
  symlinkSync(join(root, 'outside'), join(root, 'a/link'));
  const { url } = await TestGateway.start(t, '-files', join(root, 'a'), '-files', join(root, 'b'));
  const served = { '/': 'first', '/both.js': 'first', '/only.txt?x=1': 'second', '/deep/': 'deep', '/two%20words.css': 'spaced' };
  for (const [path, text] of Object.entries(served)) assert.equal((await get(url, path)).text, text, path);
  assert.match((await get(url, '/both.js')).headers['content-type'], /javascript/);
  for (const path of ['/missing', '/.secret', '/%2esecret', '/.git/config', '/../outside', '/%2e%2e/outside', '/..%2foutside', '/link']) {
    assert.equal((await get(url, path)).status, 404, path);
  }
});

test('the other paths of the original', async (t) => {
  const { url, port } = await TestGateway.start(t);
  const { id } = ed25519();
  assert.equal((await get(url, `/peerID/${id}`)).status, 200);
  assert.equal((await get(url, '/peerID/nobody')).status, 400);
  assert.equal((await get(url, `/peerCID/${id}/tree/file`)).status, 501);
  await TestPage.start(t, `ws://127.0.0.1:${port}/ipfswsrelay`);
});

for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) {
  test(`${signal} ends it, though pages are open`, { timeout: 20_000 }, async (t) => {
    const gateway = await TestGateway.start(t);
    const pages = [await gateway.page(), await gateway.open()];
    gateway.process.kill(signal);
    assert.deepEqual(await gateway.exited, [0, null]);
    for (const page of pages) await page.ended();
  });
}
