// A network that dies without a word, by a clock that the tests move.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { client } from './help.js';

const CHANGE = { event: 'change', index: 1, added: [], removed: [] };

/** A client of a made-up node, whose streams have one change. `within` gives the result or error of a promise, or 'waits'. */
function world(t, hasSockets) {
  const net = { isDead: false, isSlow: false, refusals: 0, probes: 0, streams: [] };
  let now = 0;
  const timers = new Set();
  for (const kind of ['Timeout', 'Interval']) {
    t.mock.method(globalThis, `set${kind}`, (run, ms) => {
      const timer = { run, at: now + ms, every: kind === 'Interval' ? ms : Infinity };
      timers.add(timer);
      return timer;
    });
    t.mock.method(globalThis, `clear${kind}`, (timer) => timers.delete(timer));
  }
  t.mock.method(Date, 'now', () => now);
  const within = async (seconds, promise) => {
    let result = 'waits';
    promise.then((it) => (result = it), (error) => (result = error));
    for (const end = now + seconds * 1000; ; now += 1000) {
      for (const timer of timers) {
        if (timer.at > now) continue;
        timer.at += timer.every;
        timer.run();
      }
      await new Promise(setImmediate);
      if (result !== 'waits' || now === end) return result;
    }
  };
  const fetch = async (address, { signal }) => {
    const silence = () => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
    if (net.isDead) return silence();
    if (address.endsWith('/v1/agents')) return (net.probes++, Response.json([]));
    if (net.isSlow) return silence();
    net.streams.push(signal);
    const start = (stream) => stream.enqueue(Buffer.from(`data: ${JSON.stringify(CHANGE)}\n\n`));
    const pull = async (stream) => {
      await new Promise((resolve) => setTimeout(resolve, 10_000));
      return net.isDead ? silence() : stream.enqueue(Buffer.from(': alive\n\n'));
    };
    return new Response(new ReadableStream({ start, pull }));
  };
  class Socket extends EventTarget {
    constructor() {
      super();
      net.socket = this;
      this.tell(net.refusals-- > 0 ? 'error' : 'open');
    }
    tell(type, data) {
      if (!net.isDead) queueMicrotask(() => this.dispatchEvent(new MessageEvent(type, { data })));
    }
    send(text) {
      this.tell('message', JSON.stringify({ id: JSON.parse(text).id, data: CHANGE }));
    }
    close() {}
  }
  return { net, within, synod: client(t, { fetch, WebSocket: hasSockets ? Socket : null }) };
}

for (const [way, hasSockets] of [['fetch', false], ['a WebSocket', true]]) {
  test(`a live goal by ${way} tells of silence within a minute, and goes on`, async (t) => {
    const { net, within, synod } = world(t, hasSockets);
    const live = synod.live('true');
    await live.next();
    const next = live.next();
    assert.equal(await within(300, next), 'waits');
    net.isDead = true;
    assert.equal((await within(60, next)).value?.error.code, 'unreachable');
    assert.ok(net.streams.every(({ aborted }) => aborted));
    const mended = live.next();
    assert.equal(await within(100, mended), 'waits');
    net.isDead = false;
    assert.deepEqual((await within(60, mended)).value, { index: 1, added: [], removed: [] });
  });

  test(`no call waits for a silent node beyond a minute, with ${way}`, async (t) => {
    const { net, within, synod } = world(t, hasSockets);
    net.isDead = true;
    const streams = [synod.live('true'), synod.subscribe('a'), synod.query('true'), synod.log(), synod.changes()];
    for (const stream of streams) assert.equal((await within(60, stream.next())).code, 'unreachable');
    assert.equal((await within(60, synod.facts('a'))).code, 'unreachable');
    assert.equal((await within(60, synod.publish('a', 'b'))).code, 'unreachable');
    assert.equal((await within(60, synod.broadcast('a', { once: false }))).code, 'unknown');
  });
}

test('slow goals are waited for, and ask together whether the node is there', async (t) => {
  const { net, within, synod } = world(t, false);
  net.isSlow = true;
  assert.equal(await within(100, Promise.race([synod.query('a').next(), synod.query('b').next()])), 'waits');
  assert.equal(net.probes, 3);
});

test('a proxy that has passed a WebSocket on is not said to pass none', async (t) => {
  const { net, within, synod } = world(t, true);
  const live = synod.live('true');
  await live.next();
  net.refusals = 1;
  net.socket.tell('close');
  assert.equal((await within(5, live.next())).value.error.message, 'the WebSocket was closed');
});
