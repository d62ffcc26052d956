// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, node, openTab } from './shared.js';

test('the slider shows the facts as of then', async (t) => {
  // Events that wait together are handled in one transaction, which the log shows as one change.
  for (const balance of [1, 2, 3]) {
    await node.broadcast(`set(slid, ${balance})`);
    await answered(`account(slid, ${balance})`);
  }
  const changes = await node.ask('/v1/log?fact=account(slid,_)');
  assert.equal(changes.length, 3);
  const page = await openTab(t, 'Log');
  const facts = page.locator('.facts li');
  await page.getByRole('button', { name: 'account(_, _)' }).waitFor();
  await page.getByLabel('Pattern').fill('account(slid, _)');
  await page.getByLabel('Pattern').press('Enter');
  await facts.filter({ hasText: 'account(slid,3)' }).waitFor();
  const [{ index: last }] = await node.ask('/v1/spaces');
  await page.waitForFunction((all) => document.querySelectorAll('.timeline li').length === all, Math.min(50, last));
  const slider = page.getByLabel('Place in the log');
  for (const i of [0, 1]) {
    await slider.fill(String(changes[i].index));
    await facts.filter({ hasText: `account(slid,${i + 1})` }).waitFor();
    assert.equal(await facts.count(), 1);
    await page.getByText(`as of ${changes[i].index}`).waitFor();
    const command = page.getByRole('listitem').filter({ has: page.locator('[aria-current]') });
    await command.getByText(`account(slid,${i + 1})`).waitFor();
  }
  await page.getByLabel('only what has changed since').check();
  await facts.and(page.locator('.assert')).filter({ hasText: 'account(slid,3)' }).waitFor();
  await facts.and(page.locator('.retract')).filter({ hasText: 'account(slid,2)' }).waitFor();

  await page.getByRole('button', { name: 'Now' }).click();
  await facts.filter({ hasText: 'account(slid,3)' }).waitFor();
  await node.broadcast('set(slid, 4)');
  await facts.filter({ hasText: 'account(slid,4)' }).waitFor();
  await page.locator('.timeline .assert').filter({ hasText: 'account(slid,4)' }).waitFor();

  await page.getByLabel('As of').fill(String(changes[0].index));
  await page.getByRole('button', { name: 'Go' }).click();
  await facts.filter({ hasText: 'account(slid,1)' }).waitFor();
  await page.reload();
  await page.getByText(`as of ${changes[0].index}`).waitFor();
  await page.getByLabel('As of').fill('when?');
  await page.getByRole('button', { name: 'Go' }).click();
  await page.locator('.notice.bad').waitFor();
});

test('of a command that changed many facts some are shown', async (t) => {
  await node.broadcast('fill(20)');
  const [{ text }] = await answered('account(20, 20), findall(N, (account(N, _), integer(N)), All), length(All, Count)');
  assert.match(text, /Count = 20/);
  const page = await openTab(t, 'Log');
  const command = page.locator('.timeline li').filter({ hasText: 'account(1,1)' });
  await command.getByText('and more').waitFor();
  assert.equal(await command.locator('.assert').count(), 12);
});

test('writes name their calls, and are selected by these', async (t) => {
  await node.ask('/v1/transact', { agent: 'bank', goal: 'asserta(account(called, 1))' });
  const page = await openTab(t, 'Log');
  await page.getByLabel('Calls of').fill('asserta');
  await page.getByLabel('Caller').press('Enter');
  await page.getByText('1 found').waitFor();
  assert.match(await page.locator('.timeline li').innerText(), /account\(called,1\)\s*in asserta\/1 for local/);
  await page.getByLabel('Caller').fill('nobody');
  await page.getByLabel('Caller').press('Enter');
  await page.getByText('0 found').waitFor();
});
