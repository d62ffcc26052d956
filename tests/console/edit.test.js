// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { amend } from './amend.js';
import { goTo, openAt, ownNode } from './shared.js';

const PROGRAM = `:- use_module(library(synod)).
:- replicated(user(name:atom) + unique(name)).
:- replicated(item(id:integer, owner:atom, title:optional(string), price:number, tags:list(atom), at:optional(time), state:oneof([open, done]) = done)
              + unique(id) + references(owner, user(name)) + ordered(price)).
:- replicated(loose/2).
`;
const BIG = '9007199254740993';
const HOSTILE = '"), halt, (<b>\\';

test('facts are edited, and their relations are shown', async (t) => {
  const node = await ownNode(t);
  await node.agent('a', PROGRAM);
  const transact = (/** @type {string} */ goal) => node.ask('/v1/transact', { goal });
  await transact(`assertz(user(ada)), assertz(user(bob)), assertz(item(${BIG}, ada, "null", 1.0, [a, b], null, open)),
    assertz(loose(same, '7')), assertz(loose(same, "7")), assertz(loose(twice, 1)), assertz(loose(twice, 1)), assertz(loose(_, wide)), assertz(loose(narrow, wide))`);
  const page = await openAt(t, node, 'Facts', node.url, 'write');
  const dialog = page.getByRole('dialog');
  const input = (/** @type {string} */ name) => dialog.getByLabel(name, { exact: true });
  const press = (/** @type {string} */ name) => dialog.getByRole('button', { name, exact: true }).click();
  const edit = (/** @type {string} */ text, nth = 0) => page.getByRole('row').filter({ hasText: text }).nth(nth).getByRole('button', { name: 'Edit' }).click();
  /** @param {string} pattern @returns {Promise<string[]>} */
  const stored = async (pattern) => (await node.ask('/v1/facts', { pattern })).facts.map((/** @type {any} */ it) => it.text);
  const items = () => stored('item(_, _, _, _, _, _, _)');
  const commit = async (/** @type {string} */ name) => {
    await press(name);
    await dialog.waitFor({ state: 'detached' });
  };

  await t.test('an edit is one transaction, and keeps types and text', async () => {
    await page.getByRole('link', { name: 'item/7' }).click();
    await edit(BIG);
    assert.equal(await input('tags').inputValue(), '[a, b]');
    await input('owner').fill('bob');
    await commit('Save');
    assert.deepEqual(await items(), [`item(${BIG},bob,"null",1.0,"ab",null,open)`]);
    const [last] = (await node.ask('/v1/log?functor=item/7')).slice(-1);
    assert.deepEqual(last.effects.map((/** @type {any} */ it) => it.what), ['retract', 'assert']);

    await page.getByRole('button', { name: 'Add a fact' }).click();
    for (const [name, text] of Object.entries({ id: '2', owner: 'ada', title: HOSTILE, price: '-3', at: '2027-01-31T10:00:00+01:00' })) await input(name).fill(text);
    for (const text of ['[]), halt, ([]', '[] /* ( */ ), halt, ( /* ) */ []', "0'(), halt, (0')"]) {
      await input('tags').fill(text);
      await press('Add');
      await dialog.getByText('Expected a Prolog term').waitFor();
    }
    await input('tags').fill('[Ada]');
    await press('Add');
    await dialog.getByText('A term has a variable').waitFor();
    await input('tags').fill('[]');
    await commit('Add');
    assert.equal((await items())[1], `item(2,ada,${JSON.stringify(HOSTILE)},-3,[],1801386000.0,done)`);
    await edit(HOSTILE);
    await input('Type of title').selectOption('null');
    await commit('Save');
    assert.equal((await items())[1], 'item(2,ada,null,-3,[],1801386000.0,done)');
  });

  await t.test('a refusal and a concurrent change write nothing', async () => {
    await edit(BIG);
    await input('id').fill('2');
    await press('Save');
    await dialog.getByText(/Nothing was written. The change was refused/).waitFor();
    await transact(`retract(item(${BIG}, O, T, _, G, A, S)), assertz(item(${BIG}, O, T, 5, G, A, S))`);
    const before = await items();
    await input('id').fill('3');
    await press('Save');
    await dialog.getByText('changed or deleted meanwhile').waitFor();
    await commit('Cancel');
    assert.deepEqual(await items(), before);
  });

  await t.test('the order and the filter are in the address', async () => {
    await page.getByRole('button', { name: 'price' }).click();
    await page.getByLabel('Column').selectOption('price');
    await page.getByLabel('Condition').selectOption('>');
    await page.getByLabel('Filter').fill('-1');
    await page.reload();
    await page.getByText('1 match in 2 facts').waitFor();
    await page.getByRole('cell', { name: BIG }).waitFor();
    assert.equal(await page.locator('[aria-sort=ascending] button').textContent(), 'price');
  });

  await t.test('without columns, only the chosen one of facts that look alike is changed', async () => {
    await page.getByLabel('Predicate').selectOption('loose/2');
    await edit('same', 1);
    await input('Arg2').fill('8');
    await commit('Save');
    await edit('twice');
    await press('Delete');
    await commit('Delete it?');
    await edit('narrow');
    await press('Delete');
    await press('Delete it?');
    await dialog.getByText('An earlier fact unifies').waitFor();
    await commit('Cancel');
    assert.deepEqual(await stored('loose(_, _)'), ["loose(same,'7')", 'loose(twice,1)', 'loose(_0,wide)', 'loose(narrow,wide)', 'loose(same,"8")']);
    await page.goBack();
    await page.getByText('1 match in 2 facts').waitFor();
  });

  await t.test('the schema has keys and references, which lead to facts', async () => {
    await amend(page, { '/v1/schema'(relations) {
      const item = relations.find((/** @type {any} */ it) => it.name === 'item');
      item.references ??= [{ columns: ['owner'], target: 'user', target_columns: ['name'] }];
      item.ordered ??= [['price']];
    } });
    await goTo(page, 'Schema');
    const [item, user] = ['item/7', 'user/1'].map((name) => page.getByRole('region', { name }));
    assert.match(await item.locator('dl').innerText(), /^Unique\s+id\s+Ordered\s+price\s+References\s+owner → user\(name\)$/);
    await item.getByRole('row', { name: 'state oneof([open,done]) "done"' }).waitFor();
    await page.getByRole('link', { name: 'loose/2' }).waitFor();
    await user.getByRole('link', { name: 'item(owner)' }).click();
    await item.and(page.locator('.chosen')).getByRole('link', { name: 'Show facts' }).click();
    await page.getByRole('link', { name: 'bob' }).click();
    await page.getByText('1 fact', { exact: true }).waitFor();
    assert.equal(await page.getByLabel('Pattern').inputValue(), 'user(bob)');
  });
});
