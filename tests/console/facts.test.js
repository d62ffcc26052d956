// @ts-check
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { openAt, ownNode } from './shared.js';

/** @typedef {import('playwright-core').Page} Page */

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
/** @param {Page} page @param {number} n */
const column = (page, n) => page.locator(`#panel-facts td:nth-child(${n})`).allTextContents();

/** @param {Page} page */
async function csv(page) {
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, 'Download CSV')]);
  return readFileSync(await file.path(), 'utf8');
}

/** @param {Page} page @param {string} pattern */
async function read(page, pattern) {
  await page.getByLabel('Pattern').fill(pattern);
  await press(page, 'Read');
}

test('a table sorts numbers by value, and its file keeps text as text', async (t) => {
  const node = await ownNode(t);
  await node.agent('a', ':- use_module(library(synod)).\n:- replicated(item/2).\n');
  node.run('import', node.file('items.pl', String.raw`
item("=1+1", 10). item('a,"b"\nc', 9). item('007', -3). item(f(x, ')\x1\'), 1.0).
item('''@ü', 9007199254740993). item("<b>", 9007199254740992).
f(a) - g(9007199254740993).
`));
  const page = await openAt(t, node, 'Facts');
  await page.getByLabel('Predicate').selectOption('item/2');
  await press(page, 'Arg2');
  assert.deepEqual(await column(page, 2), ['-3', '1.0', '9', '10', '9007199254740992', '9007199254740993']);
  assert.deepEqual((await csv(page)).split('\r\n'), ['\ufeffArg1,Arg2', '"007",-3', String.raw`"f(x,')\x1\')",1.0`, '"a,""b""\nc",9',
    "'=1+1,10", '<b>,9007199254740992', "''@ü,9007199254740993", '']);
  await read(page, '_ - _');
  await page.getByRole('cell', { name: 'g(9007199254740993)', exact: true }).waitFor();
  await read(page, 'item(');
  await page.locator('.notice.bad').waitFor();
  assert.deepEqual(await column(page, 1), []);
});

test('filter, order and file cover all of 120,000 facts, and a broken read shows none', async (t) => {
  const node = await ownNode(t);
  node.run('import', node.file('rows.pl', Array.from({ length: 120_000 }, (_, i) => `row(${i + 1}, "name ${i + 1}").\n`).join('')));
  const page = await openAt(t, node, 'Facts');
  await read(page, 'row(Id, Name)');
  await page.getByText('1–100 of 120,000 facts').waitFor();
  await press(page, 'Id');
  await press(page, 'Id');
  await press(page, 'Next');
  assert.deepEqual(await column(page, 1), Array.from({ length: 100 }, (_, i) => String(119_900 - i)));
  assert.equal((await csv(page)).trimEnd().split('\r\n').length, 120_001);
  await page.getByLabel('Filter').fill('NAME 54321');
  await page.getByText('1 match in 120,000 facts').waitFor();
  assert.equal(await csv(page), '\ufeffId,Name\r\n54321,name 54321\r\n');

  await page.routeWebSocket(/live$/, (socket) => socket.connectToServer().onMessage((message) => {
    socket.send(message);
    if (message.includes('"more":true')) void socket.close();
  }));
  await page.reload();
  await page.getByText('The node has not sent all facts').waitFor();
  assert.equal(await page.getByRole('button', { name: 'Download CSV' }).count(), 0);
});
