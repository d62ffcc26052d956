// @ts-check
/** What the tests share: nodes that serve pages with SWI-Prolog, a browser, and the way to an agent. */

import { once } from 'node:events';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after } from 'node:test';
import { fileURLToPath } from 'node:url';
import { launch, open } from '../console/browser.js';
import { TestNode } from '../console/node.js';

/** @typedef {import('playwright-core').Page} Page */
/** @typedef {import('node:test').TestContext} TestContext */

/** The folder that the nodes serve: the examples, and what a test adds. */
const folder = mkdtempSync(join(tmpdir(), 'synod-pages-'));
cpSync(fileURLToPath(new URL('../../examples/browser', import.meta.url)), folder, { recursive: true });
const swipl = dirname(createRequire(import.meta.url).resolve('swipl-wasm/package.json'));
cpSync(join(swipl, 'dist/swipl'), join(folder, 'node_modules/swipl-wasm/dist/swipl'), { recursive: true });

// A page that runs the agent that its address names, and has it as `agent`.
writeFileSync(join(folder, 'agent.html'), '<!doctype html><link rel="icon" href="data:,"><script type="module" src="agent.js"></script>');
writeFileSync(join(folder, 'agent.js'), `
import { runAgent } from '/client/agent.js';
const told = [];
const program = new URLSearchParams(location.search).get('program');
const options = { program, name: program, from: 'beginning', onproblem: (it) => told.push(it), onwait: () => told.push('waits'),
  onend: ({ code }) => told.push(code) };
const began = performance.now();
const started = runAgent(options).then((agent) => Object.assign(window, { agent, took: performance.now() - began }));
Object.assign(window, { told, started });
`);

const browser = await launch();
after(async () => {
  await browser.close();
  rmSync(folder, { recursive: true, force: true });
});

/** Starts a node that ends with the test. @param {TestContext} t */
export async function startNode(t) {
  const node = await new TestNode('--web-files', folder).start();
  t.after(() => node.remove());
  return node;
}

/**
 * Runs a program as the agent of a page that another server has served.
 *
 * @param {TestContext} t
 * @param {string} program
 */
export async function openElsewhere(t, program) {
  writeFileSync(join(folder, 'elsewhere.pl'), program);
  const server = createServer((request, response) => {
    const { pathname } = new URL(request.url ?? '', origin);
    const file = readFileSync(join(folder, pathname));
    const types = { html: 'text/html', js: 'text/javascript', wasm: 'application/wasm' };
    response.setHeader('content-type', /** @type {any} */ (types)[pathname.split('.')[1]] ?? 'text/plain');
    response.end(pathname === '/agent.js' ? String(file).replace('/client/', `${node.url}/client/`) : file);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const origin = `http://127.0.0.1:${/** @type {import('node:net').AddressInfo} */ (server.address()).port}`;
  const node = await new TestNode('--web-origin', origin).start();
  t.after(() => node.remove());
  const page = await open(t, browser, `${origin}/agent.html?program=elsewhere.pl#${node.run('web', 'token', '--role', 'write')}`);
  await started(page);
  return page;
}

/**
 * Opens a page as somebody who may write.
 *
 * @param {TestContext} t
 * @param {TestNode} node
 * @param {string} path
 * @param {import('playwright-core').BrowserContextOptions} [options]
 * @param {RegExp} [expected] errors that the test is about
 */
export function openPage(t, node, path, options, expected) {
  return open(t, browser, `${node.url}/files/${path}#${node.run('web', 'token', '--role', 'write')}`, options, expected);
}

/**
 * Runs a program as the agent of a page.
 *
 * @param {TestContext} t
 * @param {TestNode} node
 * @param {string} name
 * @param {string} program
 * @param {RegExp} [expected]
 * @returns {Promise<Page>}
 */
export async function openAgent(t, node, name, program, expected) {
  const page = await openProgram(t, node, name, program, expected);
  await started(page);
  return page;
}

/** The same for a program that may not run. @type {typeof openAgent} */
export async function openProgram(t, node, name, program, expected) {
  writeFileSync(join(folder, name), program);
  return openPage(t, node, `agent.html?program=${name}`, {}, expected);
}

/** Waits until the agent of a page runs. @param {Page} page */
export async function started(page) {
  await page.waitForFunction(() => 'started' in window);
  await page.evaluate('started.then(() => true)');
}

/**
 * Waits until a page was told of a problem.
 * @param {Page} page @param {RegExp} text
 * @returns {Promise<import('../../clients/js/synod.js').Problem>}
 */
export async function problem(page, text) {
  const find = (/** @type {string} */ source) =>
    /** @type {any} */ (window).told.find((/** @type {any} */ { text = '' }) => new RegExp(source).test(text));
  return (await page.waitForFunction(find, text.source)).jsonValue();
}

/** Waits until a page was told something else. @param {Page} page @param {string} what */
export function told(page, what) {
  return page.waitForFunction((what) => /** @type {any} */ (window).told.includes(what), what);
}

/** The answers of a goal in the agent of a page. @param {Page} page @param {string} goal @returns {Promise<any[]>} */
export function query(page, goal) {
  return page.evaluate((goal) => /** @type {any} */ (window).agent.query(goal), goal);
}

/** Waits until a goal has an answer in the agent of a page. @param {Page} page @param {string} goal */
export async function answered(page, goal) {
  for (;;) {
    const answers = await query(page, goal);
    if (answers.length > 0) return answers;
  }
}

/** The events of a space, as text. @param {TestNode} node @param {string} functor */
export async function events(node, functor) {
  /** @type {{ effects: { term: string }[] }[]} */
  const commands = await node.ask(`/v1/log?from=0&functor=${functor}`);
  return commands.flatMap(({ effects }) => effects.map(({ term }) => term));
}
