// @ts-check
/** The one browser of all tests, started when the first needs it. */

import { after } from 'node:test';
import { launch, open } from '../console/browser.js';

/** @type {ReturnType<typeof launch> | undefined} */
let browser;
after(async () => (await browser)?.close());

/** @param {import('node:test').TestContext} t @param {string} url @param {import('playwright-core').BrowserContextOptions} [options] */
export async function openTab(t, url, options) {
  return open(t, await (browser ??= launch()), url, options);
}
