// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, node, openTab } from './shared.js';

/** @param {import('playwright-core').Page} page */
const parts = (page) => ({
  goal: page.getByLabel('Goal', { exact: true }),
  ask: page.getByRole('button', { name: 'Ask', exact: true }),
  stop: page.getByRole('button', { name: 'Stop' }),
  cell: (/** @type {string} */ text) => page.getByRole('cell', { name: text, exact: true }),
});

test('answers are there as they come, and no more after a stop', async (t) => {
  const page = await openTab(t, 'Ask');
  const { goal, ask, stop, cell } = parts(page);
  await goal.fill('member(X, [first, second]) ; repeat, fail');
  await ask.click();
  await cell('second').waitFor();
  await page.getByText('Asking …').waitFor();
  await stop.click();
  await page.getByText('Stopped.').waitFor();
  assert.ok(await stop.isDisabled());
  // The agent is free again.
  await goal.fill('X = third.');
  await ask.click();
  await page.getByText('1 answer ·').waitFor();
  assert.deepEqual(await page.getByRole('cell').allTextContents(), ['third']);
  await goal.fill('fail');
  await ask.click();
  await page.getByText('false ·').waitFor();
  await goal.fill('between(1, 150, X)');
  await ask.click();
  await page.getByText('100 answers, and there are more').waitFor();
  await page.getByRole('button', { name: 'More answers' }).click();
  await page.getByText('150 answers ·').waitFor();
});

test('what is wrong in a goal is said and marked', async (t) => {
  const page = await openTab(t, 'Ask');
  const { goal } = parts(page);
  await goal.fill('X = 1,\nY = = 2');
  await goal.press('Enter');
  await page.locator('.notice.bad').waitFor();
  const marked = await goal.evaluate((field) => /** @type {HTMLTextAreaElement} */ (field).selectionStart);
  assert.ok(marked > 'X = 1,\n'.length, `${marked}`);
});

test('earlier goals come back, and names of predicates are completed', async (t) => {
  const page = await openTab(t, 'Ask');
  const { goal, cell } = parts(page);
  for (const asked of ['X = one', 'X = two']) {
    await goal.fill(asked);
    await goal.press('Enter');
    await cell(asked.slice(4)).waitFor();
  }
  await goal.fill('begun');
  for (const [key, shown] of [['ArrowUp', 'X = two'], ['ArrowUp', 'X = one'], ['ArrowUp', 'X = one'], ['ArrowDown', 'X = two'], ['ArrowDown', 'begun']]) {
    await goal.press(key);
    assert.equal(await goal.inputValue(), shown);
  }
  await goal.fill('');
  // The names come a moment after the tab.
  await page.waitForFunction(() => {
    const field = /** @type {HTMLTextAreaElement} */ (document.getElementById('goal'));
    field.value = 'X = 1, acc';
    field.dispatchEvent(new Event('input'));
    return document.querySelector('[role=option]');
  });
  await page.getByRole('option', { name: 'account/2 facts' }).waitFor();
  await goal.press('Tab');
  assert.equal(await goal.inputValue(), 'X = 1, account(');
  assert.equal(await page.getByRole('listbox', { name: 'Predicates' }).count(), 0);
});

test('live answers go on when the node was killed and has started again', async (t) => {
  await node.broadcast('set(live, 1)');
  await answered('account(live, 1)');
  const page = await openTab(t, 'Ask');
  const { goal, cell } = parts(page);
  await goal.fill('account(live, Balance)');
  await page.getByLabel('Live').check();
  await goal.press('Enter');
  await cell('1').waitFor();
  await node.broadcast('set(live, 2)');
  await cell('2').waitFor();
  await cell('1').waitFor({ state: 'detached' });
  await node.kill();
  const away = page.getByRole('alert').filter({ hasText: 'The node does not answer.' });
  await away.waitFor();
  assert.ok(await cell('2').isVisible(), 'what was known stays');
  await node.start();
  await away.waitFor({ state: 'hidden' });
  await node.broadcast('set(live, 3)');
  await cell('3').waitFor();
  await cell('2').waitFor({ state: 'detached' });
  assert.deepEqual(await page.getByRole('cell').allTextContents(), ['3']);
  await page.getByRole('button', { name: 'Stop' }).click();
  await node.broadcast('set(live, 4)');
  await answered('account(live, 4)');
  assert.deepEqual(await page.getByRole('cell').allTextContents(), ['3']);
});

test('asking writes nothing, and a transaction all or nothing', async (t) => {
  await node.broadcast('set(payee, 100)');
  await answered('account(payee, 100)');
  const balance = async () => (await node.ask('/v1/facts', { pattern: 'account(payee, _)' })).facts[0]?.args[1];
  const page = await openTab(t, 'Ask');
  const { goal, ask } = parts(page);
  const half = 'retract(account(payee, B)), B > 500';
  for (const asked of ['between(1, 150, _), pay(payee, 1)', half, 'transaction(pay(payee, 1))']) {
    await goal.fill(asked);
    await ask.click();
    await page.getByText('Asking …').waitFor({ state: 'hidden' });
    assert.equal(await balance(), 100);
    await page.getByText('Asking only reads').waitFor();
  }
  for (const [asked, told] of [[half, 'false · nothing was written'], ['between(1, 150, _), pay(payee, 1)', 'Committed · at index']]) {
    await goal.fill(asked);
    await page.getByRole('button', { name: 'Run as transaction' }).click();
    await page.getByRole('button', { name: 'Commit its writes?' }).click();
    await page.getByText(told).waitFor();
  }
  assert.equal(await balance(), 101);
  assert.ok(await page.getByRole('button', { name: 'More answers' }).isHidden());
  await goal.fill('X = 1 ; throw(later)');
  await ask.click();
  await page.locator('.notice.bad').filter({ hasText: 'later' }).waitFor();
});

test('a transaction whose answer is lost is committed once, and none is sent to a node that is away', async (t) => {
  await node.broadcast('set(lost, 0)');
  await answered('account(lost, 0)');
  const page = await openTab(t, 'Ask');
  const run = async (/** @type {string} */ goal, /** @type {string} */ told) => {
    await parts(page).goal.fill(goal);
    await page.getByRole('button', { name: 'Run as transaction' }).click();
    await page.getByRole('button', { name: 'Commit its writes?' }).click();
    await page.getByText(told).waitFor();
  };
  await run('write(hello), X = shown', 'Committed · at index');
  assert.equal(await page.getByLabel('Output').textContent(), 'hello');
  assert.deepEqual(await page.getByRole('cell').allTextContents(), ['shown']);
  await page.route('**/v1/transact', (route) => route.fetch().then(() => route.abort()), { times: 1 });
  await run('pay(lost, 1)', 'Committed · at index');
  await node.kill();
  try {
    await page.getByRole('button', { name: 'Try now' }).waitFor();
    await run('pay(lost, 1)', 'Nothing was written.');
  } finally {
    await node.start();
  }
  assert.equal((await node.ask('/v1/facts', { pattern: 'account(lost, _)' })).facts[0].args[1], 1);
});

test('the page says that the node is cut off as long as a stream does', async (t) => {
  const page = await openTab(t, 'Ask');
  let tell = (/** @type {object | null} */ why) => void why;
  await page.routeWebSocket('**/v1/live', (socket) => socket.onMessage((message) => {
    const { id, path } = JSON.parse(String(message));
    if (path !== '/v1/live') return;
    tell = (why) => void socket.send(JSON.stringify({ id, cut_off: why }));
    tell({ code: 'no_quorum', message: 'why' });
  }));
  await page.reload();
  const { goal, ask, stop } = parts(page);
  const banner = page.getByText('The node is cut off');
  await goal.fill('true');
  await page.getByLabel('Live').check();
  for (const end of [() => tell(null), () => stop.click()]) {
    await ask.click();
    await banner.waitFor();
    await end();
    await banner.waitFor({ state: 'hidden' });
  }
});
