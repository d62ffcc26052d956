// @ts-check
/** The application under `synod dev`, and then deployed on one node, behind nginx under a sub-path. */

import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { Synod } from '../../clients/js/synod.js';
import { App, ready, source, stop, until } from './app.js';
import { add, follow, titles, visit } from './page.js';

const require = createRequire(import.meta.url);
const ORIGIN = 'http://127.0.0.1:8080';
const BASE = `${ORIGIN}/apps/todo`;

/** Starts nginx with the very lines of the documentation. @param {App} app */
function startNginx(app) {
  const [, location] = /```nginx\n(.*?)```/s.exec(readFileSync(source('docs/guides/web.md'), 'utf8')) ?? [];
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((name) => `${name}_temp_path ${name};`).join(' ');
  app.write('nginx.conf', `daemon off; master_process off; user root; pid nginx.pid; events {}
    http { access_log off; ${folders} server { listen 127.0.0.1:8080; ${location} } }`);
  app.start('nginx', '-p', app.path('.'), '-c', 'nginx.conf', '-e', 'stderr');
}

test('the application behind nginx', { timeout: 240_000 }, async (t) => {
  const app = await App.create(t);
  symlinkSync('web', app.path('current'));
  app.up('--web-files', 'current', '--web-origin', ORIGIN);
  await ready('http://127.0.0.1:7600');
  startNginx(app);
  await ready(BASE);
  const admin = await app.synod('web', 'token', '--role', 'admin');

  await t.test('is developed beside the real node, with test users and the console', async (t) => {
    const taken = createServer().listen(7700, '127.0.0.1');
    t.after(() => void taken.close());
    const { child, line } = app.dev();
    const links = [await line(/^console +(.*)/), await line(/^ada +(.*)/), await line(/^bob +(.*)/)];
    assert.equal(new URL(links[0]).port, '7701');
    assert.match(await line(/^\[dev\] (.*)/), /version 1 of todo runs.*2 passed/);
    const [panel, ada, bob] = await Promise.all(links.map((link) => follow(t, link)));
    await add(ada, 'Tea');

    app.edit('todo.pl', (text) => text.replace('    item(User', '    item(Usr'));
    assert.equal(await line(/^\[dev\] (.*;.*)/), 'check failed; version 1 keeps running');
    await bob.reload();
    await bob.getByText('Nothing to do').waitFor();
    const count = ':- exported(count(-n:integer), [to(users)]).\ncount(N) :- caller_claim(n, N).\n';
    app.edit('todo.pl', (text) => text.replace('Usr', 'User') + count);
    assert.match(await line(/^\[dev\] (.*;.*)/), /version 2 of todo runs/);

    const box = (/** @type {string} */ name) => panel.getByRole('textbox', { name, exact: true });
    await panel.getByRole('tab', { name: 'Forms' }).click();
    await panel.getByLabel('Export').selectOption('count/1');
    await box('As user').fill('bob');
    await box('Claims').fill('{"n": 417}');
    await panel.getByRole('button', { name: 'Call', exact: true }).click();
    await panel.getByRole('cell', { name: '417' }).waitFor();
    await panel.getByRole('tab', { name: 'Ask' }).click();
    await box('As user').fill('bob');
    await panel.getByLabel('Goal', { exact: true }).fill('add("Jam", [], _)');
    await panel.getByRole('button', { name: 'Run as transaction' }).click();
    await panel.getByRole('button', { name: 'Commit its writes?' }).click();
    await bob.getByText('Jam', { exact: true }).waitFor();
    assert.deepEqual([await titles(ada), await titles(bob)], [['Tea'], ['Jam']]);

    const headers = { authorization: `Bearer ${new URL(links[1]).hash.slice(1)}` };
    assert.equal((await fetch(`${BASE}/v1/rpc/todo/openapi.json`, { headers })).status, 401);
    await stop(child, 'SIGINT');
  });

  await app.remote(BASE, admin, 'deploy');
  const jwt = (/** @type {string} */ user, valid = '1h') => app.synod('web', 'jwt', user, '--valid', valid);

  await t.test('passes its own tests on both engines', async () => {
    await Promise.all(['scryer', 'swi'].map((engine) => app.synod('test', 'todo.pl', '--engine', engine)));
  });

  await t.test('lets a user add, mark and remove, and keeps text as text', async (t) => {
    const token = await jwt('ada');
    const [page, other] = [await visit(t, BASE, token), await visit(t, BASE, token)];
    const title = '<b>"Tea"</b> 😀';
    await add(page, title, 's, <i>m</i>');
    assert.equal(page.url(), `${BASE}/files/`);
    assert.deepEqual(await page.locator('.tags span').allTextContents(), ['s', '<i>m</i>']);
    assert.match(await app.remote(BASE, admin, 'query', 'item(User, _, _, _, _)'), /User = ada/);
    await page.getByRole('checkbox', { name: title }).check();
    await other.getByRole('checkbox', { checked: true }).waitFor();
    await page.reload();
    await page.getByRole('button', { name: `Remove ${title}` }).click();
    await other.getByText('Nothing to do').waitFor();
    assert.deepEqual(await titles(other), []);
  });

  await t.test('says when a token is missing or has expired', async (t) => {
    const page = await visit(t, BASE, '');
    await page.getByRole('alert').getByText('not signed in').waitFor();
    await page.goto(`${BASE}/files/#${await jwt('ada', '2s')}`);
    await page.getByRole('alert').getByText('has expired').waitFor();
  });

  await t.test('keeps live answers going with a renewed token', async (t) => {
    await Promise.all([null, require('ws')].map(async (WebSocket, n) => {
      let made = 0;
      const client = new Synod(BASE, () => jwt(`user${n}`, made++ ? '1h' : '4s'), { WebSocket });
      t.after(() => client.close());
      const live = client.liveRpc('todo', 'items');
      await live.next();
      const next = live.next();
      await until('the token is renewed', () => made > 1);
      const [{ id }] = await client.rpc('todo', 'add', { title: '', tags: [] });
      assert.deepEqual((await next).value?.added, [{ id, title: '', tags: [], done: false }]);
    }));
  });

  await t.test('answers the clients for Python and SWI-Prolog', async () => {
    const token = await jwt('cy');
    const goal = `synod_connect('${BASE}', '${token}', []), synod_rpc(todo, add, _{title:"Tea", tags:[]}, [_])`;
    await app.run('swipl', ['-g', goal, '-t', 'halt', source('clients/swi/prolog/synod.pl')]);
    const script = `import synod; print(next(synod.Client('${BASE}', '${token}').live_rpc('todo', 'items')).added[0]['title'])`;
    assert.equal(await app.run('python3', ['-c', script]), 'Tea');
  });

  await t.test('has a document from which a stock generator makes a typed client', async () => {
    const headers = { authorization: `Bearer ${await jwt('dee')}` };
    app.write('todo.json', await (await fetch(`${BASE}/v1/rpc/todo/openapi.json`, { headers })).text());
    symlinkSync(join(require.resolve('typescript/package.json'), '../..'), app.path('node_modules'));
    await app.run('node_modules/.bin/openapi-typescript', ['todo.json', '-o', 'todo.d.ts']);
    app.write('typed.mts', `import createClient from 'openapi-fetch';
      import type { paths } from './todo.js';
      const client = createClient<paths>(${JSON.stringify({ baseUrl: BASE, headers })});
      const { data } = await client.POST('/v1/rpc/todo/add', { body: { title: 'Tea', tags: ['s'] } });
      const id: number = data!.answers[0].id;
      // @ts-expect-error A title is text.
      const { error } = await client.POST('/v1/rpc/todo/add', { body: { title: 1, tags: [] } });
      const items = await client.POST('/v1/rpc/todo/items', { body: {} });
      console.log([id === items.data!.answers[0].id, error!.code, items.data!.answers[0].tags[0]].join());`);
    await app.run('node_modules/typescript-7/bin/tsc', ['--strict', '--skipLibCheck', '--module', 'nodenext', '--typeRoots', 'none', 'typed.mts']);
    assert.equal(await app.run('node', ['typed.mjs']), 'true,bad_request,s');
  });

  await t.test('serves the next release when its link is swapped', async () => {
    mkdirSync(app.path('release'));
    app.write('release/index.html', 'new');
    symlinkSync('release', app.path('next'));
    renameSync(app.path('next'), app.path('current'));
    assert.equal(await (await fetch(`${BASE}/files`)).text(), 'new');
  });
});
