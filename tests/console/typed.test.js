// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { goTo, openAt, ownNode } from './shared.js';

const PROGRAM = `:- use_module(library(synod)).
:- replicated(item(id:integer, title:optional(string), tags:list(atom), at:optional(point(x:number, y:number)), rule:term)).
:- exported(add(+id:integer = 20, +title:optional(string), +tags:list(atom) = [a, b], +at:optional(point(x:number, y:number = 0)), +rule:term), [writes]).
:- exported(count(+of:atom, -n:integer)).
add(Id, Title, Tags, At, Rule) :- assertz(item(Id, Title, Tags, At, Rule)).
count(Of, N) :- N is Of + 1.
`;
const BIG = '9007199254740993';

test('a typed program has its names in forms, in a live table, and in the figures of its calls', async (t) => {
  const node = await ownNode(t);
  await node.agent('a', PROGRAM);
  const [facts, page] = [await openAt(t, node, 'Facts'), await openAt(t, node, 'Forms')];
  await facts.getByLabel('Predicate').selectOption('item/5');
  await facts.getByText('0 facts', { exact: true }).waitFor();
  assert.deepEqual(await facts.locator('th button').allTextContents(), ['id', 'title', 'tags', 'at', 'rule']);

  const input = (/** @type {string} */ name) => page.getByLabel(name, { exact: true });
  const call = () => page.getByRole('button', { name: 'Call', exact: true }).click();
  await input('rule').fill('f(x)');
  await call();
  await facts.getByText('1 fact', { exact: true }).waitFor();
  for (const [name, text] of Object.entries({ id: BIG, tags: '[]', 'at.x': 'true' })) await input(name).fill(text);
  await input('What to send as title').selectOption('this value');
  await call();
  await input('at.x').and(page.locator('[aria-invalid=true]')).waitFor();
  await input('at.x').fill(BIG);
  await call();
  await facts.getByText('2 facts', { exact: true }).waitFor();
  assert.deepEqual(await facts.locator('#panel-facts td:not(.action)').allTextContents(),
    ['20', 'null', '["a","b"]', 'null', 'f(x)', BIG, '""', '[]', `{"x":${BIG},"y":0}`, 'f(x)']);

  for (const of of ['<b>', '<b>']) await assert.rejects(node.ask('/v1/rpc/a/count', { of }));
  await goTo(page, 'Agents');
  await page.getByText('5 calls, 2 with an error').waitFor();
  await page.getByRole('row', { name: /^add\/5 3 0 0 1 rejected ≤/ }).waitFor();
  await page.getByRole('row', { name: /^count\/2 2 2 / }).locator('path.bad[d^=M]').waitFor();
  await page.getByLabel('Recent failures').getByRole('listitem').filter({ hasText: /2 times.*<b>.*a\.pl:6/s }).waitFor();

  await goTo(page, 'Log');
  const own = page.getByText('$invariant').filter({ visible: true });
  await page.locator('.timeline').getByText('$invariant').first().waitFor({ state: 'attached' });
  assert.equal(await own.count(), 0);
  await page.getByLabel('Internal').check();
  await own.and(page.getByRole('button')).waitFor();

  assert.equal(await page.getByRole('tab', { name: /Files|Tunnels|Gossip/ }).count(), 0);
  await node.ask('/v1/files?name=a&open=true', {});
  await page.reload();
  await page.getByRole('tab', { name: 'Files' }).waitFor();

  // The page that somebody reads stays through changes, and through a restart.
  node.run('transact', 'forall(between(101, 300, N), assertz(item(N, null, [], null, x)))');
  await facts.getByRole('button', { name: 'Next' }).click();
  await node.kill();
  await node.start();
  node.run('transact', 'retract(item(20, _, _, _, _))');
  await facts.getByText('101–200 of 201 facts').waitFor();
});
