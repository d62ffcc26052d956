// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openPage, startNode } from './shared.js';

/** @typedef {import('playwright-core').Page} Page */

/** @param {Page} page @param {string} name */
async function join(page, name) {
  await page.getByLabel('Your name').fill(name);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: `${name}: leave` }).waitFor();
}

test('two people chat, and find all lines again', async (t) => {
  const node = await startNode(t);
  const [ann, bob] = [await openPage(t, node, 'chat.html'), await openPage(t, node, 'chat.html')];
  await Promise.all([join(ann, 'Ann'), join(bob, 'Bob')]);
  const say = async (/** @type {Page} */ page, /** @type {string} */ text) => {
    await page.getByLabel('Message').fill(text);
    await page.keyboard.press('Enter');
  };
  const texts = ['Hello <b>Bob</b>', `"), halt, f('\\`, 'Grüße 🐟'];
  await say(ann, texts[0]);
  await bob.getByText(texts[0]).waitFor();
  await say(bob, texts[1]);
  await ann.getByText(texts[1]).waitFor();
  await say(ann, texts[2]);
  await bob.getByLabel('Message').pressSequentially('abc');
  await ann.getByText('Typing: Bob').waitFor();
  await ann.reload();
  await ann.getByText(texts[2]).waitFor();
  assert.deepEqual(await ann.getByRole('log').locator('p').allTextContents(), [`Ann ${texts[0]}`, `Bob ${texts[1]}`, `Ann ${texts[2]}`]);
});

test('two people move the tasks of a board, on a phone and by keyboard', async (t) => {
  const node = await startNode(t);
  const ann = await openPage(t, node, 'board.html', { viewport: { width: 360, height: 640 }, hasTouch: true, colorScheme: 'dark' });
  const bob = await openPage(t, node, 'board.html');
  // On a slow phone the first task is typed before the agent has named the columns.
  await ann.evaluate(() => {
    const { postMessage } = Worker.prototype;
    const submitted = new Promise((resolve) => addEventListener('submit', resolve));
    Worker.prototype.postMessage = function (/** @type {any} */ request) {
      const send = () => postMessage.call(this, request);
      if (request.does === 'query') submitted.then(send);
      else send();
    };
  });
  await Promise.all([join(ann, 'Ann'), join(bob, 'Bob')]);
  await ann.getByLabel('New task').fill('Paint <i>it</i>');
  await ann.getByRole('button', { name: 'Add' }).tap();
  await bob.getByRole('button', { name: 'Move on: Paint <i>it</i>' }).press('Enter');
  const doing = ann.locator('section', { hasText: 'Doing' });
  await doing.getByText('Paint <i>it</i>').waitFor();
  // The same button has the focus again.
  await bob.locator('section', { hasText: 'Doing' }).getByText('Paint').waitFor();
  await bob.keyboard.press('Enter');
  await ann.locator('section', { hasText: 'Done' }).getByText('Paint').waitFor();
  assert.equal(await ann.evaluate(() => document.documentElement.scrollWidth <= innerWidth), true);
  await ann.getByRole('button', { name: 'Remove: Paint <i>it</i>' }).tap();
  await bob.getByText('Paint').waitFor({ state: 'detached' });
});
