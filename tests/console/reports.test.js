// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { amend } from './amend.js';
import { goTo, openAt, ownNode } from './shared.js';

const PROGRAM = `:- use_module(library(synod)).
:- agent(letters(errors)).
:- exported(count(+of:atom, -n:integer)).
count(Of, N) :- N is Of + 1.
on(event(_, _, bad)) :- throw(raw_ball).
`;
const report = 'It <b>broke</b>.\na.pl:4\nhelp: mend it';
const mark = (/** @type {any} */ it) => void Object.assign(it, { report });
/** @param {string} name @param {number} engine @param {object} [more] */
const insight = (name, engine, more) =>
  ({ agent: 'a', name, kind: 'export', runs: 100, seconds: { queue: 0.1, engine, commit: 0.3 }, scanned: 900, used: 3, scans: [], conflicts: 2, hot_keys: [], ...more });

test('an agent has its reports, insights and rollback', async (t) => {
  const node = await ownNode(t);
  for (const n of [1, 2]) node.run('deploy', node.file('a.pl', `${PROGRAM}version(${n}).\n`));
  await node.broadcast('bad');
  await assert.rejects(node.ask('/v1/rpc/a/count', { of: 'x' }));
  await node.ask('/v1/transact', { goal: 'start_activity(job, throw(raw_ball), [backoff(600, 600)])' });
  const page = await openAt(t, node, 'Agents');
  await amend(page, {
    '/v1/agents/a/letters': (letters) => letters.forEach(mark),
    '/v1/pending': ({ entries }) => entries.forEach(mark),
    '/v1/query': mark,
    '/v1/why': mark,
    '/v1/calls'(calls) {
      calls.failures.forEach(mark);
      calls.insights = [insight('cheap/1', 0.2), insight('dear/1', 2, {
        scans: [{ predicate: 'item/2', scanned: 900, used: 3, advice: 'Declare a key.' }], hot_keys: [{ key: 'item(1)', conflicts: 2 }],
      })];
    },
  });
  const panel = page.getByRole('tabpanel');

  await t.test('insights are ordered by total time', async () => {
    const table = panel.getByRole('table', { name: 'Insights' });
    await table.getByText('advice · 1 scan · 1 hot key').click();
    assert.match(await table.innerText(),
      /dear\/1\s+export\s+100\s+2.4 s\s+1 ms\s+20 ms\s+3 ms\s+900 \/ 3\s+2\s.*3 used. Declare a key.\s+Hot key item\(1\): 2 conflicts\s+cheap\/1/s);
  });

  await t.test('a rollback waits for its confirmation', async () => {
    const versions = async () => (await node.ask('/v1/deployments/a')).versions;
    await panel.getByRole('button', { name: 'Roll back to version 1' }).click();
    const confirm = page.getByRole('dialog').getByRole('button', { name: 'Roll back', disabled: false });
    await confirm.waitFor();
    assert.equal((await versions()).length, 2);
    await confirm.click();
    await panel.getByText('a runs the program of version 1 again, as version 3.').waitFor();
    assert.equal((await versions())[2].repeats, 1);
  });

  await t.test('a report stands in place of the raw term', async () => {
    /** @param {import('playwright-core').Locator} place @param {boolean} isFolded */
    async function check(place, isFolded) {
      const first = place.getByText('It <b>broke</b>.');
      await first.waitFor();
      assert.equal(await place.getByText('help: mend it').isHidden(), isFolded);
      if (isFolded) await first.click();
      assert.doesNotMatch(await place.locator('.report').innerText(), /raw_ball/);
      await place.getByText('Raw term').click();
      assert.match(await place.locator('.report').innerText(), /help: mend it\s+Raw term\s+\S/);
    }
    await assert.rejects(node.ask('/v1/rpc/a/count', { of: 'x' }));
    await check(panel.locator('.letters'), true);
    await check(panel.getByLabel('Recent failures').getByRole('listitem').first(), true);
    await goTo(page, 'Pending');
    await check(panel.getByRole('list', { name: 'Activities' }), true);
    await goTo(page, 'Ask');
    await panel.getByLabel('Goal', { exact: true }).fill('throw(raw_ball)');
    await panel.getByRole('button', { name: 'Ask' }).click();
    await check(panel.locator('.notice'), false);
    await panel.getByRole('button', { name: 'Why?' }).click();
    await check(panel.locator('.proof'), false);
  });
});
