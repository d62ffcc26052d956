// @ts-check
/** What a user does on the application's page. */

import { after } from 'node:test';
import { launch, open } from '../console/browser.js';
/** @import { Page } from 'playwright-core' */

const browser = await launch();
after(() => browser.close());

/** @param {import('node:test').TestContext} t @param {string} link */
export const follow = (t, link) => open(t, browser, link);

/** @param {import('node:test').TestContext} t @param {string} url @param {string} token */
export const visit = (t, url, token) => follow(t, `${url}/files/#${token}`);

/** @param {Page} page */
export const titles = (page) => page.locator('li .title').allTextContents();

/** Adds an item, and waits until it is shown. @param {Page} page @param {string} title @param {string} [tags] */
export async function add(page, title, tags) {
  if (tags) await page.locator('#tags').fill(tags);
  await page.locator('#title').fill(title);
  await page.keyboard.press('Enter');
  await page.getByText(title, { exact: true }).or(page.locator('#problem:not(:empty)')).first().waitFor();
  const problem = await page.locator('#problem').textContent();
  if (problem) throw new Error(`${title}: ${problem}`);
}
