// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node, openTab } from './shared.js';

test('a schedule and an activity are shown as text, found and cancelled', async (t) => {
  const goal = "schedule_event(every(3600), job('<b>1</b>')), start_activity(job(2), throw(busy), [backoff(600, 600)])";
  await node.ask('/v1/transact', { goal, agent: 'bank' });
  const page = await openTab(t, 'Pending');
  await page.getByRole('list', { name: 'Activities' }).getByText('attempt 1 failed: busy').waitFor();
  await page.getByLabel('Pattern').fill('job(_)');
  await page.getByRole('button', { name: 'Find' }).click();
  for (const term of ["job('<b>1</b>')", 'job(2)']) {
    const row = page.getByRole('listitem').filter({ hasText: term });
    await row.getByRole('button', { name: 'Cancel' }).click();
    await row.getByRole('button', { name: 'Cancel it?' }).click();
    await row.waitFor({ state: 'detached' });
  }
  assert.equal((await node.ask('/v1/pending', { pattern: 'job(_)' })).total, 0);
});
