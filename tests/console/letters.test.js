// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, node, openTab } from './shared.js';

test('a letter is retried, and another one dropped', async (t) => {
  // Nobody has these accounts.
  await node.broadcast('pay(late, 5)');
  await node.broadcast('pay(never, 5)');
  const page = await openTab(t, 'Agents');
  const letter = (/** @type {string} */ event) => page.locator('.letters li').filter({ hasText: event });
  const [late, never] = [letter('pay(late,5)'), letter('pay(never,5)')];
  await late.getByRole('button', { name: 'Trace' }).click();
  await page.locator('.proof code').filter({ hasText: 'retract(account(late,' }).waitFor();
  await late.getByRole('button', { name: 'Retry' }).click();
  await page.getByText('1 letter could not be handled again').waitFor();
  assert.ok(await late.isVisible());

  await node.broadcast('set(late, 10)');
  await answered('account(late, 10)');
  await late.getByRole('button', { name: 'Retry' }).click();
  await page.getByText('1 letter handled.').waitFor();
  await late.waitFor({ state: 'detached' });
  assert.equal((await answered('account(late, X)'))[0].text, 'X = 15');

  await never.getByRole('button', { name: 'Drop' }).click();
  assert.ok(await never.isVisible(), 'it asks first');
  await never.getByRole('button', { name: 'Drop it?' }).click();
  await page.getByText('1 letter dropped.').waitFor();
  await never.waitFor({ state: 'detached' });
  const left = await node.ask('/v1/agents/bank/letters');
  assert.deepEqual(left.filter((/** @type {{event: string}} */ it) => it.event.startsWith('pay')), []);
});
