// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { open } from '../console/browser.js';
import { composeUp } from './compose.js';
import { browser, PATIENCE, until } from './shared.js';

test("the cluster example's page is an agent of the bank, and its tabs meet", async (t) => {
  const file = fileURLToPath(new URL('../../examples/cluster/compose.yaml', import.meta.url));
  const exec = await composeUp(t, file, ['alpha', 'synod', 'space', 'create', 'bank']);
  const link = `http://127.0.0.1:7600/files/#${await exec('alpha', 'synod', 'web', 'token', '--role', 'write')}`;
  const one = await open(t, await browser(), link, { viewport: { width: 1000, height: 480 } });
  one.context().setDefaultTimeout(PATIENCE);
  await one.getByText(/teller 1 .*from \.identity\.json/).waitFor();
  const two = await one.context().newPage();
  await two.goto(link);
  await two.getByText(/teller 2 .*a new identity/).waitFor();
  await two.locator('#deposit fieldset:enabled').waitFor();

  await one.getByLabel('Customer').fill('<b>Ann</b>');
  await one.getByLabel('Amount').fill('100');
  await one.getByRole('button', { name: 'Deposit' }).click();
  await two.locator('#accounts li', { hasText: '<b>Ann</b>100' }).waitFor();
  await two.locator('#asked li', { hasText: '100 for <b>Ann</b>teller 1' }).waitFor();
  await until('gamma has it', () => exec('gamma', 'synod', 'query', 'total(100)').then(() => true, () => false));

  for (const page of [one, two]) await page.locator('#others').getByText('by WebRTC').waitFor();
  await two.getByRole('textbox', { name: 'Message' }).fill('Lunch <i>now</i>?');
  await two.getByRole('button', { name: 'Send' }).click();
  await one.getByRole('log').getByText('Lunch <i>now</i>?').waitFor();
  if (process.env.SYNOD_SCREENSHOT) await one.screenshot({ path: process.env.SYNOD_SCREENSHOT });
  await two.setViewportSize({ width: 360, height: 640 });
  assert.equal(await two.evaluate(() => document.documentElement.scrollWidth <= innerWidth), true);
});
