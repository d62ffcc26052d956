// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { amend } from './amend.js';
import { node, openTab } from './shared.js';

test('a schedule and an activity are shown as text, found and cancelled', async (t) => {
  const goal = "schedule_event(every(3600), job('<b>1</b>')), start_activity(job(2), throw(busy), [backoff(600, 600)])";
  await node.ask('/v1/transact', { goal, agent: 'bank' });
  const page = await openTab(t, 'Pending');
  await page.getByRole('list', { name: 'Activities' }).getByRole('listitem').filter({ hasText: /attempt 1 failed:.*busy/s }).waitFor();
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

test('a schedule is run now, once that is confirmed', async (t) => {
  await node.ask('/v1/transact', { goal: 'schedule_event(after(3600), say(early))', agent: 'bank' });
  t.after(() => node.ask('/v1/pending/cancel', { pattern: 'say(early)' }));
  const page = await openTab(t, 'Pending');
  /** @type {unknown[]} */
  const asked = [];
  await amend(page, { '/v1/pending/run'(_, body) {
    asked.push(body);
    return { total: 1, entries: [] };
  } });
  const row = page.getByRole('listitem').filter({ hasText: 'say(early)' });
  await row.getByRole('button', { name: 'Run now' }).dblclick();
  await row.getByRole('button', { name: 'Run it now, and not later?' }).click();
  await page.getByText('say(early) was sent. Its schedule is used up.').waitFor();
  assert.deepEqual(asked, [{ space: 'local', pattern: 'say(early)' }]);
});
