// @ts-check
/** Opens the page at an address, and prints the text of its `output` whenever that changes, until SIGTERM. */

import { launch } from './browser.js';

const browser = await launch();
const page = await browser.newPage();
page.on('pageerror', (error) => console.log(`error: ${error}`));
await page.goto(process.argv[2]);
for (let shown = ''; ; ) {
  const changed = (/** @type {string} */ old) => document.querySelector('output')?.textContent !== old;
  if (!(await page.waitForFunction(changed, shown, { timeout: 0 }).catch(() => false))) break;
  shown = await page.locator('output').innerText();
  console.log(shown);
}
