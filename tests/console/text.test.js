// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, goTo, node, openTab } from './shared.js';

const markup = '<img src="/none" onerror="document.title = 1"><b>bold</b>';

test('text of users stays text wherever it is shown', async (t) => {
  const atom = `'${markup}'`;
  for (const event of [`set(${atom}, 1)`, `say(${atom})`, `refuse(${atom})`]) await node.broadcast(event);
  await answered(`account(${atom}, 1)`);
  const page = await openTab(t, 'Agents');
  /** Waits for the text in the open tab, and sees that none of it became elements. @param {...string} selectors */
  const isText = async (...selectors) => {
    for (const selector of selectors) {
      await page.locator(`[role=tabpanel]:not([hidden]) ${selector}`).filter({ hasText: markup }).first().waitFor();
    }
    assert.equal(await page.locator('img, main b:text-is("bold")').count(), 0);
  };
  await isText('.log-line.output', '.log-line.error', '.letters code', '.letters .reason');

  await page.getByRole('tab', { name: 'Log' }).click();
  await page.getByLabel('Pattern').fill(`account(${atom}, _)`);
  await page.getByLabel('Pattern').press('Enter');
  await isText('.facts code', '.timeline code');

  await page.getByRole('tab', { name: 'Ask' }).click();
  const goal = page.getByLabel('Goal', { exact: true });
  await goal.fill(`write(${atom}), account(X, 1), X = ${atom}`);
  await goal.press('Enter');
  await isText('td', '.printed');
  await goal.fill(`throw(${atom})`);
  await goal.press('Enter');
  await isText('.notice');

  await goTo(page, 'Gossip');
  await page.getByLabel('Topic').fill(markup);
  await page.getByRole('button', { name: 'Hear' }).click();
  await isText('.chips button');
  await page.getByLabel('Term').fill(atom);
  await page.getByRole('button', { name: 'Send' }).click();
  await isText('.log-line b', '.log-line span', '.notice');
  assert.equal(await page.title(), 'Synod');
});
