// @ts-check
/** The application on three replicas, while they are changed, restarted, killed and wiped. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { Synod } from '../../clients/js/synod.js';
import { App, ready, source, stop, until } from './app.js';
import { add, titles, visit } from './page.js';

const NAMES = ['alpha', 'beta', 'gamma'];
const URLS = NAMES.map((_, n) => `http://127.0.0.1:${7601 + n}`);
const PEERS = NAMES.map((_, n) => `127.0.0.1:${4001 + n}`);
/** For a client with a token of the space, whose writes have sessions in place of keys. */
const TICKS = ':- replicated(ticked/1).\n:- exported(tick/0, [writes]).\ntick :- assertz(ticked(once)).\n';
const VERSION = ':- exported(version(-n:integer), [to(users)]).\nversion(2).\n';

test('no request fails and none happens twice through a deploy, restarts, a kill and a wiped volume', { timeout: 300_000 }, async (t) => {
  const app = await App.create(t);
  app.write('cluster.secret', randomBytes(32).toString('hex'));
  const settings = { cluster: 'todo', 'cluster-secret': 'cluster.secret', 'cluster-peer': PEERS, 'web-origin': URLS };
  app.edit('synod.toml', (text) => text + Object.entries(settings).map(([name, it]) => `${name} = ${JSON.stringify(it)}\n`).join(''));
  app.edit('web/app.js', (text) => text.replace('MEMBERS = []', `MEMBERS = ${JSON.stringify(URLS)}`));
  app.edit('todo.pl', (text) => text + TICKS);
  // They differ only in what a host of their own would give them.
  const start = (/** @type {number} */ n) => app.up('--data', NAMES[n], '--node', NAMES[n], '--listen', PEERS[n], '--web', new URL(URLS[n]).host);
  const allReady = () => Promise.all(URLS.map(ready));
  const command = (/** @type {string[]} */ ...args) => app.synod('--data', 'alpha', ...args);
  const nodes = NAMES.map((_, n) => start(n));
  await until('alpha answers', () => command('status').then(() => true, () => false));
  await command('space', 'create', 'todo');
  await allReady();
  await command('deploy', 'todo.pl');
  const tokens = [await command('web', 'jwt', 'ada'), await command('web', 'jwt', 'bob')];
  const member = await command('web', 'token', '--role', 'write', '--space', 'todo');
  const pages = await Promise.all(tokens.map((token, n) => visit(t, URLS[n], token)));

  /** What was acknowledged to Ada's page, to Bob's, and to Python, which writes as Ada. @type {string[][]} */
  const written = [[], [], []];
  let isWriting = true;
  const python = app.start('python3', source('tests/service/writer.py'), URLS.join(), tokens[0], member);
  createInterface({ input: python.stdout }).on('line', (title) => written[2].push(title));
  const writers = Promise.all([
    once(python, 'close').then(([status]) => assert.equal(status, 0, 'the Python client has failed')),
    ...pages.map(async (page, n) => {
      while (isWriting) {
        const title = `page ${n}, item ${written[n].length}`;
        await add(page, title);
        written[n].push(title);
      }
    }),
  ]);
  writers.catch(() => {});
  const progress = (/** @type {string} */ when) => {
    const before = written.map(({ length }) => length);
    t.diagnostic(`${when}: ${before} writes`);
    return Promise.race([writers, until(`all write ${when}`, () => written.every(({ length }, n) => length >= before[n] + 2))]);
  };
  /** @param {number} n @param {NodeJS.Signals} signal @param {boolean} [isWiped] */
  const restart = async (n, signal, isWiped = false) => {
    await stop(nodes[n], signal);
    await progress(`after ${signal} to ${NAMES[n]}`);
    if (isWiped) rmSync(app.path(NAMES[n]), { recursive: true, maxRetries: 10 });
    nodes[n] = start(n);
    await allReady();
  };

  await progress('at first');
  app.edit('todo.pl', (text) => text + VERSION);
  await command('deploy', 'todo.pl');
  await progress('after the deploy');
  // Clients move on in this order, so each blow hits the node that they use.
  for (const n of NAMES.keys()) await restart(n, 'SIGTERM');
  await restart(0, 'SIGKILL');
  await restart(1, 'SIGKILL', true);
  await progress('in the end');
  isWriting = false;
  python.stdin.end();
  await writers;

  for (const [n, expected] of [[...written[0], ...written[2]].sort(), written[1].sort()].entries()) {
    await until('the page has all items', async () => (await titles(pages[n])).length >= expected.length);
    assert.deepEqual((await titles(pages[n])).sort(), expected);
    assert.equal(await pages[n].locator('#problem').textContent(), '');
    for (const client of URLS.map((url) => new Synod(url, tokens[n]))) {
      assert.deepEqual((await client.rpc('todo', 'items')).map(({ title }) => title).sort(), expected);
      assert.deepEqual(await client.rpc('todo', 'version'), [{ n: 2 }]);
    }
  }
});
