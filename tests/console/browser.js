// @ts-check
/** Opens pages in Chromium, each as if in a browser of its own. */

import assert from 'node:assert/strict';
import { accessSync, constants, existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';

/** @typedef {import('playwright-core').Page} Page */

/** Chromium shall ask nobody but the node. */
const QUIET = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
  '--disable-component-update', '--disable-sync'];

export function launch() {
  // An import would not look where NODE_PATH says.
  const { chromium } = /** @type {typeof import('playwright-core')} */ (createRequire(import.meta.url)('playwright-core'));
  return chromium.launch({ executablePath: found(['chromium-headless-shell', 'chromium']), args: QUIET });
}

/** @param {string[]} programs by preference; the headless shell opens a page sooner than the whole browser */
function found(programs) {
  const isThere = (/** @type {string} */ path) => {
    try {
      accessSync(path, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  };
  const folders = (process.env.PATH ?? '').split(delimiter);
  const path = programs.flatMap((program) => folders.map((folder) => join(folder, program))).find(isThere);
  if (!path) throw new Error(`${programs.join(' or ')} is not installed`);
  return path;
}

/**
 * Opens a page that ends with the test, which fails if the page has had an error.
 * @param {import('node:test').TestContext} t
 * @param {import('playwright-core').Browser} browser
 * @param {string} url
 * @param {import('playwright-core').BrowserContextOptions} [options]
 * @param {RegExp} [expected] errors that the test is about
 */
export async function open(t, browser, url, options, expected) {
  const context = await browser.newContext(options);
  const page = await context.newPage();
  /** @type {string[]} */
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => {
    // A node that is down, or refuses a token, is no error of the page.
    const isOfPage = !/WebSocket|Failed to load resource/.test(message.text()) && !expected?.test(message.text());
    if (message.type() === 'error' && isOfPage) errors.push(message.text());
  });
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  if (process.env.SYNOD_CONSOLE_FILES) await serveFiles(page);
  await page.goto(url);
  return page;
}

/** Serves the files of the console and the client as they are now, so that one need not build for each change. @param {Page} page */
async function serveFiles(page) {
  await page.route(/\/(console|client)\/.*\.(js|css)$/, (route) => {
    const { pathname } = new URL(route.request().url());
    const path = pathname.replace(/^\/console/, 'runtime/capabilities/web/console').replace(/^\/client/, 'clients/js');
    const file = new URL(`../../${path}`, import.meta.url);
    // The tabs of capabilities are in other folders.
    if (!existsSync(file)) return route.continue();
    const body = readFileSync(file, 'utf8');
    const contentType = pathname.endsWith('.css') ? 'text/css' : 'text/javascript';
    return route.fulfill({ body, contentType });
  });
}
