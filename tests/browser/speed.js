// @ts-check
/**
 * Measures an agent in a page, and prints one figure a line.
 *
 *     NODE_PATH=target/npm/node_modules node tests/browser/speed.js [EVENTS]
 *
 * SYNOD names the program, if it is not that of the debug build.
 */

import { after, test } from 'node:test';
import { Synod } from '../../clients/js/synod.js';
import { openAgent, startNode, started } from './shared.js';

const RUNS = 5;
const ANSWERS = 200;
const AT_ONCE = 64;
const count = Number(process.argv[2] ?? 20_000);

const PROGRAM = `
:- use_module(library(synod)).
:- dynamic handled/1.
handled(0).
on(event(_, _, tick(N))) :- retract(handled(_)), assertz(handled(N)).
on(event(_, _, ask(N))) :- broadcast(reply(N)).
`;

/** @param {number[]} values */
const median = (values) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)];

/** @type {string[]} */
const figures = [];
/** @param {string} what @param {string} value */
const note = (what, value) => figures.push(`${what.padEnd(56)} ${value}`);
after(() => console.log(figures.join('\n')));

test('speed', async (t) => {
  const node = await startNode(t);
  const synod = new Synod(/** @type {string} */ (node.url), node.run('web', 'token', '--role', 'write'));
  t.after(() => synod.close());

  const page = await openAgent(t, node, 'speed.pl', PROGRAM);
  const took = [];
  for (let i = 0; i < RUNS; i++) {
    await page.reload();
    await started(page);
    took.push(await page.evaluate(() => /** @type {any} */ (window).took));
  }
  note('from runAgent() until the agent runs', `${Math.round(median(took))} ms`);

  const delays = [];
  const log = synod.log({ functor: 'reply/1', follow: true });
  let next = log.next();
  for (let n = 0; n < ANSWERS; n++) {
    const began = performance.now();
    await synod.broadcast(`ask(${n})`);
    await next;
    delays.push(performance.now() - began);
    next = log.next();
  }
  note('from an event until its answer is in the log', `${median(delays).toFixed(1)} ms`);

  // The page is away meanwhile, so that all of them wait for it.
  const address = page.url();
  await page.goto('about:blank');
  for (let n = 1; n <= count; n += AT_ONCE) {
    const terms = Array.from({ length: Math.min(AT_ONCE, count - n + 1) }, (_, i) => `tick(${n + i})`);
    await Promise.all(terms.map((term) => synod.request('POST', '/v1/broadcast', { term })));
  }
  await synod.broadcast(`tick(${count + 1})`);
  await page.goto(address);
  await started(page);
  const began = performance.now();
  await page.evaluate((last) => new Promise((resolve) => {
    const { agent } = /** @type {any} */ (window);
    agent.live('handled(N)', (/** @type {{ N: number }[]} */ [{ N }]) => N === last && resolve(undefined));
  }), count + 1);
  note(`events into its handler, of ${count} that wait`, `${Math.round(count / (performance.now() - began) * 1000)} a second`);
});
