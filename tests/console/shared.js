// @ts-check
/** What the tests share: a node with the agent `bank`, a browser, and the way to a tab. */

import { after } from 'node:test';
import { launch, open } from './browser.js';
import { TestNode } from './node.js';

const BANK = `
:- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated(account/2).       % Name, Balance
on(event(_, _, set(Name, Balance))) :- retractall(account(Name, _)), assertz(account(Name, Balance)).
on(event(_, _, pay(Name, Amount))) :- pay(Name, Amount).
on(event(_, _, fill(Count))) :- forall(between(1, Count, N), assertz(account(N, N))).
on(event(_, _, say(Text))) :- write(Text), nl.
on(event(_, _, refuse(Why))) :- throw(Why).
pay(Name, Amount) :- retract(account(Name, Old)), New is Old + Amount, assertz(account(Name, New)).
`;

export const node = new TestNode();
const [browser] = await Promise.all([launch(), node.start().then(() => node.agent('bank', BANK))]);
after(async () => {
  await browser.close();
  await node.remove();
});

/**
 * Opens an address of the node.
 * @param {import('node:test').TestContext} t
 * @param {string} path
 * @param {import('playwright-core').BrowserContextOptions} [options]
 */
export const openPage = (t, path, options) => open(t, browser, node.url + path, options);

/** Opens a tab, which may be folded away. @param {import('playwright-core').Page} page @param {string} name */
export async function goTo(page, name) {
  const tab = page.getByRole('tab', { name });
  await page.getByRole('tab', { name: 'Overview' }).waitFor();
  if (!await tab.isVisible()) await page.getByRole('button', { name: 'All tabs' }).click();
  await tab.click();
}

/**
 * Signs in as the node's administrator, and goes to a tab.
 * @param {import('node:test').TestContext} t
 * @param {string} tab
 * @param {import('playwright-core').BrowserContextOptions} [options]
 */
export async function openTab(t, tab, options) {
  const page = await openPage(t, `/#${node.run('web', 'token', '--role', 'admin')}`, options);
  await goTo(page, tab);
  return page;
}

/** Starts a node that ends with the test. @param {import('node:test').TestContext} t @param {string[]} args */
export function ownNode(t, ...args) {
  const own = new TestNode(...args);
  t.after(() => own.remove());
  return own.start();
}

/** Like `openTab`, for such a node. @param {import('node:test').TestContext} t @param {TestNode} own @param {string} tab */
export async function openAt(t, own, tab, url = own.url, role = 'admin') {
  const page = await open(t, browser, `${url}/#${own.run('web', 'token', '--role', role)}`);
  await goTo(page, tab);
  return page;
}

/** Waits until the agent has done what was asked of it. @param {string} goal */
export async function answered(goal) {
  for (;;) {
    const { answers } = await node.ask('/v1/query', { goal, agent: 'bank' });
    if (answers.length > 0) return answers;
  }
}
