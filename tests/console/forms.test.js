// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openAt, ownNode } from './shared.js';

const PROGRAM = `
:- use_module(library(synod)).
:- replicated(got/1).
:- exported(add(+title:string, +n:integer, +tags:list(string), +size:oneof([s, m]), +done:boolean, +extra:json, -next:integer, -same:json), [writes]).
add(Title, N, _, Size, Done, Extra, Next, Extra) :- Next is N + 1, assertz(got(f(Title, Size, Done))).
on(event(_, _, 'take it'(A, B, C, D))) :- assertz(got(f(A, B, C, D))).
on(event(_, _, no)) :- refuse(closed).
`;
const BIG = '123456789012345678901234567890';

/** Opens the forms. The first write that the node answers at `path` loses its answer. @param {import('node:test').TestContext} t @param {string} path */
async function begin(t, path) {
  const node = await ownNode(t);
  await node.agent('a', PROGRAM);
  const page = await openAt(t, node, 'Forms');
  let answered = 0;
  await page.route(node.url + path, async (route) => {
    const response = await route.fetch();
    await (response.ok() && answered++ === 0 ? route.abort() : route.fulfill({ response }));
  });
  return { page, got: () => node.run('facts', 'got(_)').split('\n'), answered: () => answered };
}

test('an event has the values of its fields, and happens once', async (t) => {
  const { page, got, answered } = await begin(t, '/v1/broadcast');
  const argument = (/** @type {number} */ n) => page.getByLabel(`Argument ${n}`, { exact: true });
  const send = page.getByRole('button', { name: 'Send' });
  await page.getByLabel('Type of Argument 3').selectOption('atom');
  await page.getByLabel('Type of Argument 4').selectOption('term');
  for (const [i, text] of ['"), X', BIG, "O'Hara", 'a), (b'].entries()) await argument(i + 1).fill(text);
  await send.click();
  await argument(4).and(page.locator('[aria-invalid=true]:focus')).waitFor();
  await argument(4).fill('[1.0, x-y]');
  const [sent] = await Promise.all([page.waitForRequest(/broadcast$/), send.dblclick()]);
  assert.deepEqual(sent.postDataJSON().bindings, { Argument1: '"), X' });
  await page.getByText(/Sent .* handled/).waitFor();
  assert.equal(answered(), 2);
  assert.deepEqual(got(), [String.raw`got(f("\"), X",${BIG},'O\'Hara',[1.0,x-y])).`]);
  await page.getByLabel('Event').selectOption('no/0');
  await send.click();
  await page.locator('.notice.bad').getByText(/Sent .* refused: closed/).waitFor();
});

test('a call shows errors at their fields, keeps all digits, and happens once', async (t) => {
  const { page, got } = await begin(t, '/v1/rpc/a/add');
  const input = (/** @type {string} */ name) => page.getByLabel(name, { exact: true });
  const problem = (/** @type {string} */ name) => page.locator('.argument', { has: input(name) }).getByRole('alert').innerText();
  const call = () => page.getByRole('button', { name: 'Call' }).click();
  const extra = `{"a":[${BIG},1.0,"],\\""]}`;
  for (const [name, text] of Object.entries({ title: '007', n: 'seven', tags: '["a", 1]', extra })) await input(name).fill(text);
  await input('size').selectOption('m');
  await call();
  assert.match(await problem('n'), /Expected integer/);
  await input('n').fill(BIG);
  await call();
  assert.match(await problem('tags'), /tags\[1\]: expected string/);
  await input('tags').fill('[]');
  await call();
  await page.getByText('The call may have committed').waitFor();
  // The repeat after the lost answer is the same write, and the call after that is a new one.
  for (const count of [1, 2]) {
    await call();
    await page.getByText('Committed.', { exact: true }).waitFor();
    assert.deepEqual(await page.getByRole('cell').allTextContents(), [String(BigInt(BIG) + 1n), extra]);
    assert.deepEqual(got(), Array(count).fill('got(f("007",m,false)).'));
  }
});
