// @ts-check
/**
 * Measures the gateway, and prints one figure a line.
 *
 *     NODE_PATH=target/npm/node_modules node tests/gateway/speed.js [MIB] [PAGES]
 *
 * SYNOD names the program, if it is not that of the debug build.
 */

import { after, test } from 'node:test';
import { openTab } from './browser.js';
import { EXAMPLE, TestGateway } from './gateway.js';
import { talk } from './page.js';

const RUNS = 3;
const ANSWERS = 500;
const [mebibytes, pageCount] = [Number(process.argv[2] ?? 256), Number(process.argv[3] ?? 500)];

/** @param {number[]} values */
const median = (values) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)];

/** @type {string[]} */
const figures = [];
/** @param {string} what @param {string} value */
const note = (what, value) => figures.push(`${what.padEnd(56)} ${value}`);
after(() => console.log(figures.join('\n')));

/** In a page: tells the sender of each `step` bytes that have come. @param {{ frames: boolean, step: number }} options */
async function receive({ frames, step }) {
  const { Peer } = /** @type {typeof import('../../examples/gateway/client.js')} */ (await import(`${location.origin}/client.js`));
  const peer = await Peer.start(`ws://${location.host}/libp2p`);
  await peer.listen('/x/speed', async (stream) => {
    let untold = 0;
    for await (const data of stream) {
      for (untold += data.length; untold >= step; untold -= step) stream.send('.');
    }
  }, { frames });
  return peer.address;
}

/**
 * In a page: sends so many steps, and returns the milliseconds until all have arrived. A browser would queue without
 * end, so only `ahead` of them are on their way.
 * @param {{ to: string, frames: boolean, size: number, step: number, steps: number, ahead: number }} options
 */
async function send({ to, frames, size, step, steps, ahead }) {
  const { Peer } = /** @type {typeof import('../../examples/gateway/client.js')} */ (await import(`${location.origin}/client.js`));
  const peer = await Peer.start(`ws://${location.host}/libp2p`);
  const stream = await peer.connect(to, '/x/speed', { frames });
  const data = new Uint8Array(size);
  let [sent, arrived] = [0, 0];
  const fill = () => {
    for (; sent < Math.min(steps, arrived + ahead); sent++) for (let at = 0; at < step; at += size) stream.send(data);
  };
  const began = performance.now();
  fill();
  for await (const told of stream) {
    if ((arrived += told.length) === steps) break;
    fill();
  }
  const took = performance.now() - began;
  await peer.close();
  if (arrived < steps) throw new Error(`the stream has ended: ${stream.reason}`);
  return took;
}

test('between two pages in Chromium', async (t) => {
  const gateway = await TestGateway.start(t, '-files', EXAMPLE);
  const [ann, bob] = [await openTab(t, gateway.link), await openTab(t, gateway.link)];
  for (const frames of [true, false]) {
    const options = { frames, size: 65_536, step: 1 << 20, steps: mebibytes, ahead: 8 };
    const to = await bob.evaluate(receive, options);
    const took = [];
    for (let i = 0; i < RUNS; i++) took.push(await ann.evaluate(send, { ...options, to }));
    note(`${mebibytes} MiB in messages of 64 KiB, ${frames ? 'with' : 'without'} frames`,
      `${Math.round(mebibytes * 2 ** 20 * 8 / median(took) / 1000)} Mbit/s`);
  }
  const options = { frames: true, size: 1, step: 1, steps: ANSWERS, ahead: 1 };
  const took = await ann.evaluate(send, { ...options, to: await bob.evaluate(receive, options) });
  note('one byte there and back, mean', `${(took / ANSWERS).toFixed(2)} ms`);
});

test('many pages', async (t) => {
  const gateway = await TestGateway.startWith(t, '-port', '0');
  const began = performance.now();
  const pages = [];
  while (pages.length < pageCount) pages.push(await gateway.page());
  note(`until ${pageCount} pages have started, one after another`, `${((performance.now() - began) / 1000).toFixed(1)} s`);
  for (const page of pages) await page.listen('/x/speed');
  for (const [n, page] of pages.entries()) {
    const next = pages[(n + 1) % pageCount];
    await talk(page, next, await page.connect(next, '/x/speed'));
  }
  note("the gateway's memory, when each has a stream to the next", `${Math.round(gateway.peakMemory)} MiB`);
});
