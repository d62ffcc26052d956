// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, events, openAgent, problem, query, startNode, started, told } from './shared.js';

const COUNT = 300;

const PROGRAM = `
:- use_module(library(synod)).
:- dynamic seen/1.
on(event(_, _, ask(N))) :- assertz(seen(N)), broadcast(reply(N)).
`;

const numbers = Array.from({ length: COUNT }, (_, i) => i + 1);

test('each event is handled and answered once, whatever is reloaded or killed meanwhile', async (t) => {
  const node = await startNode(t);
  const page = await openAgent(t, node, 'once.pl', PROGRAM);
  const { session } = await node.ask('/v1/session', { label: 'test' });
  let isSent = false;
  const send = async () => {
    for (const seq of numbers) {
      const body = { term: `ask(${seq})`, once: { session, seq } };
      for (;;) {
        const { outcome } = await node.ask('/v1/broadcast', body).catch(() => ({ outcome: 'unknown' }));
        if (outcome === 'committed') break;
      }
    }
    isSent = true;
  };
  const disturb = async () => {
    for (let round = 1; !isSent || round < 4; round++) {
      await page.reload();
      await started(page);
      await answered(page, `seen(${Math.min(COUNT, round * 50)})`);
      await node.kill();
      await node.start();
    }
  };
  await Promise.all([send(), disturb()]);
  await answered(page, `seen(${COUNT})`);
  assert.deepEqual((await query(page, 'seen(N)')).map(({ N }) => N), numbers);
  let replies = await events(node, 'reply/1');
  while (replies.length < COUNT) replies = await events(node, 'reply/1');
  assert.deepEqual(replies, numbers.map((n) => `reply(${n})`));
});

test('what a page has broadcast is sent once, also if the page is left at once', async (t) => {
  const node = await startNode(t);
  const page = await openAgent(t, node, 'leave.pl', ':- use_module(library(synod)).');
  await node.kill();
  await page.evaluate(`agent.run('between(1, 3, N), broadcast(late(N)), N = 3')`);
  await node.start();
  await page.reload();
  await started(page);
  let late = await events(node, 'late/1');
  while (late.length < 3) late = await events(node, 'late/1');
  assert.deepEqual(late, ['late(1)', 'late(2)', 'late(3)']);
});

test('an agent runs in one tab, and goes on in the next one', async (t) => {
  const node = await startNode(t);
  const first = await openAgent(t, node, 'tabs.pl', PROGRAM);
  await node.broadcast('ask(1)');
  await answered(first, 'seen(1)');
  const second = await first.context().newPage();
  await second.goto(`${node.url}/files/agent.html?program=tabs.pl#${node.run('web', 'token', '--role', 'write')}`);
  await told(second, 'waits');
  await first.close();
  await started(second);
  await node.broadcast('ask(2)');
  await answered(second, 'seen(2)');
  assert.deepEqual((await query(second, 'seen(N)')).map(({ N }) => N), [1, 2]);
});

test('an agent begins anew if the node comes back with an older copy of its folder', async (t) => {
  const node = await startNode(t);
  const page = await openAgent(t, node, 'copy.pl', PROGRAM.replace(', broadcast(reply(N))', ''), /begins anew/);
  const putBack = await node.copy();
  await node.broadcast('ask(1)');
  await answered(page, 'seen(1)');
  // Its answer comes when all before it is kept.
  await page.evaluate(`agent.run('assertz(seen(0))')`);
  await putBack();
  await told(page, 'other_log');
  for (const n of [2, 3]) await node.broadcast(`ask(${n})`);
  await page.reload();
  await started(page);
  await problem(page, /begins anew/);
  await answered(page, 'seen(3)');
  assert.deepEqual((await query(page, 'seen(N)')).map(({ N }) => N), [2, 3]);
});

test('an agent that was away for too long is told which events are gone', async (t) => {
  const node = await startNode(t);
  const program = `${PROGRAM}\non(gap(From, To)) :- assertz(seen(From-To)).\n`;
  const page = await openAgent(t, node, 'gap.pl', program);
  await node.broadcast('ask(1)');
  await answered(page, 'seen(1)');
  const address = page.url();
  await page.goto('about:blank');
  await node.ask('/v1/spaces/local/retain', { retain: '1MiB' });
  const text = 'x'.repeat(40_000);
  for (let n = 0; n < 120; n++) await node.broadcast(`large("${text}")`);
  let first = 0;
  while (first < 10) [{ first }] = await node.ask('/v1/spaces');
  await node.broadcast('ask(2)');
  await page.goto(address);
  await started(page);
  await answered(page, 'seen(2)');
  const [{ To }] = await answered(page, 'seen(_-To)');
  assert.ok(To >= first - 1);
});
