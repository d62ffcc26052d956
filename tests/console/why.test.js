// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, node, openTab } from './shared.js';

test('a proof folds and unfolds, and its terms stay text', async (t) => {
  await node.broadcast("set('<b>why</b>', 1)");
  await answered("account('<b>why</b>', 1)");
  const page = await openTab(t, 'Ask');
  await page.getByLabel('Goal', { exact: true }).fill("\\+ account('<b>why</b>', _)");
  await page.getByRole('button', { name: 'Why?' }).click();
  await page.getByText('The goal failed').waitFor();
  const fact = page.locator('.proof .leaf');
  assert.match(await fact.innerText(), /account\('<b>why<\/b>',1\) written at \d+\.\d+, .* by bank/);
  assert.equal(await page.locator('.proof b').count(), 0);
  await page.locator('.proof summary').click();
  assert.ok(await fact.isHidden());
  await page.getByRole('button', { name: 'Unfold all' }).click();
  assert.ok(await fact.isVisible());
});
