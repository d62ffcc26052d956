import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Synod } from '../synod.js';
import { account, balance, client, proxy, token, until, upTo, url, ways } from './help.js';

const pay = (synod, { bindings }, to) =>
  synod.transact(`retract(account(Name, _)), assertz(account(Name, ${to}))`, { agent: 'bank', bindings });
const texts = (answers) => answers.map(({ bindings }) => bindings.X);
const amount = ({ fact }) => Number(/(\d+)\)$/.exec(fact)[1]);

/** Options of a client that notes the addresses that have answered. */
function noting(opened, WebSocket) {
  const noted = async (address, init) => {
    const response = await fetch(address, init);
    opened.push(address);
    return response;
  };
  if (!WebSocket) return { fetch: noted, WebSocket };
  class Noted extends WebSocket {
    constructor(address, protocols) {
      super(address, protocols);
      this.addEventListener('open', () => opened.push(address));
    }
  }
  return { fetch: noted, WebSocket: Noted };
}

for (const { way, WebSocket, skip } of ways) {
  test(`live answers come by ${way}, and after a break only what is different`, { skip }, async (t) => {
    const between = await proxy(t);
    const [synod, direct] = [client(t, { WebSocket }, between.url), client(t)];
    const [mine, yours] = [await account(direct, 1), await account(direct, 2)];
    const bindings = { A: mine.name, B: yours.name };
    const live = synod.live('member(N, [A, B]), account(N, X)', { agent: 'bank', bindings });
    const { value: all } = await live.next();
    assert.deepEqual([texts(all.added), all.removed], [[1, 2], []]);

    await pay(direct, mine, 10);
    const { value: change } = await live.next();
    assert.deepEqual([texts(change.added), texts(change.removed)], [[10], [1]]);
    assert.ok(change.index > all.index);

    between.isDown = true;
    between.cut();
    assert.equal((await live.next()).value.error.code, 'unreachable');
    const next = live.next();
    await pay(direct, yours, 20);
    between.isDown = false;
    const { value: difference } = await next;
    assert.deepEqual([texts(difference.added), texts(difference.removed)], [[20], [2]]);
    const { ended } = between;
    await live.return();
    await until(() => between.ended > ended);
  });

  test(`live answers and messages by ${way} wait for a node that is away at first`, { skip }, async (t) => {
    const between = await proxy(t);
    const [synod, direct] = [client(t, { WebSocket }, between.url), client(t)];
    const { name, agent, bindings } = await account(direct, 1);
    between.isDown = true;
    let isOver = false;
    const both = Promise.all([synod.live('account(Name, X)', { agent, bindings }).next(), synod.subscribe(name).next()]);
    both.catch(() => {}).then(() => (isOver = true));
    await until(() => isOver || between.refused > 4);
    between.isDown = false;
    await until(async () => (await direct.publish(name, 'hello'), isOver));
    const [change, message] = await both;
    assert.deepEqual([texts(change.value.added), message.value.term], [[1], 'hello']);
  });

  test(`return() ends what waits for its next item, by ${way}`, { skip, timeout: 60_000 }, async (t) => {
    const synod = client(t, { WebSocket });
    const { name, agent, bindings, index } = await account(synod, 1);
    const streams = [
      [synod.live('account(Name, X)', { agent, bindings }), true],
      [synod.query('true ; repeat, fail', { agent }), true],
      [synod.changes({ predicate: 'nothing/1', after: index }), false],
      [synod.log({ functor: 'nothing/1', follow: true }), false],
      [synod.subscribe(name), false],
    ];
    const done = { done: true, value: undefined };
    for (const [stream, hasFirst] of streams) {
      if (hasFirst) assert.equal((await stream.next()).done, false);
      assert.deepEqual(await Promise.all([stream.next(), stream.return()]), [done, done]);
    }
  });

  test(`a live goal with too many answers goes on after a break, by ${way}`, { skip }, async (t) => {
    const between = await proxy(t);
    const [synod, direct] = [client(t, { WebSocket }, between.url), client(t)];
    const mine = await account(direct, 1);
    const { agent, bindings } = mine;
    const live = synod.live('account(Name, N), between(1, N, X)', { agent, bindings });
    assert.deepEqual(texts((await live.next()).value.added), [1]);
    between.isDown = true;
    between.cut();
    await pay(direct, mine, 10_001);
    between.isDown = false;
    await upTo(live, ({ error }) => error?.code === 'too_large');
    await pay(direct, mine, 2);
    const { added, removed } = (await upTo(live, ({ error }) => !error)).at(-1);
    assert.deepEqual([texts(added), texts(removed)], [[1, 2], [1]]);
  });

  test(`a live goal that throws keeps its answers, by ${way}`, { skip }, async (t) => {
    const synod = client(t, { WebSocket });
    const mine = await account(synod, 1);
    const { agent, bindings } = mine;
    const live = synod.live('account(Name, N), X is 8 // N', { agent, bindings });
    assert.deepEqual(texts((await live.next()).value.added), [8]);
    await pay(synod, mine, 0);
    const { value: failed } = await live.next();
    assert.deepEqual([failed.error.code, failed.added, failed.removed], ['threw', [], []]);
    await pay(synod, mine, 2);
    const { value: change } = await live.next();
    assert.deepEqual([texts(change.added), texts(change.removed)], [[4], [8]]);
  });

  test(`changes come by ${way}, each once, whatever breaks`, { skip }, async (t) => {
    const between = await proxy(t);
    const [synod, direct] = [client(t, { WebSocket }, between.url), client(t)];
    const mine = await account(direct, 0);
    const { index: after } = await pay(direct, mine, 1);
    const changes = synod.changes({ predicate: 'account/2', after });
    const isMine = ({ fact }) => fact.includes(mine.name);
    const seen = [];
    for (let to = 2; to < 12; to += 1) {
      await pay(direct, mine, to);
      if (to % 3 === 0) between.cut();
      seen.push(...(await upTo(changes, (it) => isMine(it) && it.event === 'asserted')).filter(isMine));
    }
    const wanted = Array.from({ length: 10 }, (_, i) => [`retracted ${i + 1}`, `asserted ${i + 2}`]).flat();
    assert.deepEqual(seen.map((change) => `${change.event} ${amount(change)}`), wanted);
  });

  test(`a slow reader by ${way} misses no change`, { skip }, async (t) => {
    const synod = client(t, { WebSocket });
    const { bindings, agent, name } = await account(synod);
    const { index: after } = await synod.transact('true', { agent });
    // More than the client keeps for a reader, in one index.
    const deposit = 'findall(I, (between(1, 2500, I), assertz(account(Name, I))), _)';
    const { index } = await synod.transact(deposit, { agent, bindings });
    const changes = synod.changes({ predicate: 'account/2', after });
    const first = await upTo(changes, (change) => change.index === index);
    await synod.transact('retractall(account(Name, _))', { agent, bindings });
    const isLast = ({ event, fact }) => event === 'retracted' && fact.includes(name) && fact.endsWith(',2500)');
    const seen = [...first, ...(await upTo(changes, isLast))].filter(({ fact }) => fact.includes(name));
    const asserted = seen.filter(({ event }) => event === 'asserted').map(amount);
    assert.deepEqual(asserted, Array.from({ length: 2500 }, (_, i) => i + 1));
    assert.equal(seen.length, 2 * 2500 + 1);
  });

  test(`the log is followed by ${way}, beyond a break`, { skip }, async (t) => {
    const between = await proxy(t);
    const [synod, direct] = [client(t, { WebSocket }, between.url), client(t)];
    const mine = await account(direct);
    const { bindings } = mine;
    const { index: from } = await direct.broadcast('deposit(Name, 1)', { bindings });
    const log = synod.log({ from, functor: 'deposit/2', follow: true });
    const isMine = ({ effects }) => effects[0].term.includes(mine.name);
    assert.equal((await upTo(log, isMine)).at(-1).index, from);
    between.cut();
    const { index } = await direct.broadcast('deposit(Name, 2)', { bindings });
    assert.equal((await upTo(log, isMine)).at(-1).index, index);
  });

  for (const what of ['log', 'changes']) {
    test(`the ${what} by ${way} has no gap if it breaks before anything has come`, { skip }, async (t) => {
      const between = await proxy(t);
      const direct = client(t);
      const { name, agent, bindings } = await account(direct);
      const opened = [];
      const synod = client(t, noting(opened, WebSocket), between.url);
      const stream = what === 'log' ? synod.log({ follow: true }) : synod.changes();
      const next = upTo(stream, (item) => JSON.stringify(item).includes(name));
      await until(() => opened.some((path) => /\/(log|changes|live)(\?|$)/.test(path)));
      between.isDown = true;
      between.cut();
      const { index } = await direct.transact('assertz(account(Name, 1))', { agent, bindings });
      between.isDown = false;
      assert.equal((await next).at(-1).index, index);
    });
  }

  test(`a request that the node cannot take fails, and disturbs no other, by ${way}`, { skip }, async (t) => {
    const opened = [];
    const synod = client(t, noting(opened, WebSocket));
    const live = (Text) => synod.live('X = Text', { agent: 'bank', bindings: { Text } }).next();
    await live('other');
    await assert.rejects(live('🐟'.slice(0, 1)), { code: 'bad_request' });
    await assert.rejects(synod.live('🐟'.slice(0, 1), { agent: 'bank' }).next(), { code: 'bad_request', status: 400 });
    // The node may close the connection before all is sent.
    await assert.rejects(live('x'.repeat(1 << 20)), ({ code }) => ['too_large', 'unreachable'].includes(code));
    await live('other');
    if (WebSocket) assert.equal(opened.filter((address) => address.startsWith('ws')).length, 1);
  });

  test(`messages come by ${way}`, { skip }, async (t) => {
    const synod = client(t, { WebSocket, label: 'tester' });
    const messages = synod.subscribe('js');
    const next = messages.next();
    let isThere = false;
    next.finally(() => (isThere = true));
    // Messages before the subscription are lost.
    await until(async () => (await synod.publish('js', 'hello(world)'), isThere));
    const { value } = await next;
    assert.deepEqual([value.topic, value.from, value.term], ['js', 'tester', 'hello(world)']);
  });

  test(`a wrong token is told by ${way}`, { skip }, async () => {
    const live = new Synod(url, 'synod_wrong', { WebSocket }).live('true', { agent: 'bank' });
    await assert.rejects(live.next(), { code: 'unauthorized' });
  });
}

test('a live goal stays with the agent that the node has chosen, and tells when a break is over', async (t) => {
  const between = await proxy(t);
  const asked = [];
  const noted = (address, init) => (asked.push(JSON.parse(init.body).agent), fetch(address, init));
  const live = client(t, { fetch: noted }, between.url).live('X = 1');
  await live.next();
  between.isDown = true;
  between.cut();
  assert.equal((await live.next()).value.error.code, 'unreachable');
  between.isDown = false;
  const { value } = await live.next();
  assert.deepEqual([value.error, value.added, value.removed], [undefined, [], []]);
  assert.deepEqual([asked[0], asked.at(-1)], [undefined, 'bank']);
});

test('a live goal waits for an agent that starts, but not for one that does not exist', async (t) => {
  const refusals = [[503, 'stopping'], [404, 'not_found'], [409, 'stopped']];
  const starting = async (address, init) => {
    const [status, code] = refusals.shift() ?? [];
    return status ? Response.json({ code, message: code }, { status }) : fetch(address, init);
  };
  const { value } = await client(t, { fetch: starting }).live('X = 1', { agent: 'bank' }).next();
  assert.deepEqual(texts(value.added), [1]);
  await assert.rejects(client(t, { patience: Infinity }).live('true', { agent: 'nobody' }).next(), { code: 'not_found' });
});

test('changes that the node has not at hand any more come from the log', async (t) => {
  const direct = client(t);
  const mine = await account(direct, 0);
  const asked = [];
  const forgetful = async (address, init) => {
    const { pathname, searchParams } = new URL(address);
    const isFollowed = ['/v1/changes', '/v1/log'].includes(pathname) && !searchParams.has('to');
    if (!isFollowed || asked.push(pathname) > 1) return fetch(address, init);
    return new Response(`data: {"event":"missed","after":${mine.index}}\n\n: end\n\n`);
  };
  const read = async (options, last) => {
    const changes = client(t, options).changes({ predicate: 'account/2', after: mine.index });
    const seen = await upTo(changes, ({ fact }) => fact.includes(mine.name) && fact.endsWith(`,${last})`));
    return [seen.filter(({ fact }) => fact.includes(mine.name)), changes];
  };
  for (const to of [1, 2, 3]) await pay(direct, mine, to);
  const [seen, changes] = await read({ fetch: forgetful }, 3);
  assert.equal(seen.length, 6);
  assert.deepEqual(seen, (await read({}, 3))[0]);
  await pay(direct, mine, 4);
  await upTo(changes, ({ fact }) => fact.includes(mine.name) && fact.endsWith(',4)'));
  assert.deepEqual(asked.slice(0, 3), ['/v1/changes', '/v1/log', '/v1/changes']);
});

test('changes tell what a rebuild has exchanged, also beyond a break', async (t) => {
  const events = (...all) => new Response(all.map((it) => `data: ${JSON.stringify(it)}\n\n`).join('') + ': end\n\n');
  const effect = (what, term) => ({ what, functor: 'p/1', term });
  const log = [
    { index: 1, micros: 1, kind: 'exchange', by: 'a' },
    { index: 2, micros: 2, kind: 'transaction', by: 'a', effects: [{ n: 0, ...effect('retract', 'p(2)') }] },
  ];
  let diffs = 0;
  const exchanged = async (address) => {
    const { pathname, searchParams: query } = new URL(address);
    if (pathname === '/v1/log/place') return Response.json(log[1]);
    if (pathname === '/v1/changes') return events({ event: 'missed', after: 0 });
    if (pathname === '/v1/log') return events(...log.slice(query.get('from') - 1, query.get('to') ?? undefined));
    assert.equal(`${pathname}?${query}`, '/v1/log/diff?space=local&from=0&to=1&fact=p%2F1');
    if (diffs++ === 0) throw new TypeError('fetch failed');
    return events(effect('retract', 'p(1)'), effect('assert', 'p(2)'));
  };
  const changes = client(t, { fetch: exchanged }).changes({ predicate: 'p/1', space: 'local', after: 0 });
  const told = (await upTo(changes, ({ index }) => index === 2)).map((it) => `${it.index}.${it.n} ${it.event} ${it.fact}`);
  assert.deepEqual(told, ['1.0 retracted p(1)', '1.1 asserted p(2)', '2.0 retracted p(2)']);
});

/** A node that has these spaces. Its log has the commands of one history for the first stream, and then those of another. */
function changing(before, after, spaces = [['local'], ['local']]) {
  let streams = 0;
  const events = (all) => new Response(all.map((it) => `data: ${JSON.stringify(it)}\n\n`).join('') + ': end\n\n');
  return async (address) => {
    const { pathname, searchParams: query } = new URL(address);
    const log = (streams === 0 ? before : after).map(([micros, term], i) => {
      return { index: i + 1, micros, kind: 'transaction', effects: [{ n: 0, what: 'assert', functor: 'p/1', term }] };
    });
    if (pathname === '/v1/spaces') return Response.json(spaces[Math.min(streams, 1)].map((name, i, all) => ({ name, default: i === all.length - 1 })));
    if (pathname === '/v1/facts') return Response.json({ index: log.length });
    assert.equal(query.get('space'), 'local');
    if (pathname === '/v1/log/place') return Response.json(log.at(-1));
    if (query.has('to')) return events([log[query.get('to') - 1]]);
    streams += 1;
    if (pathname === '/v1/log') return events(log.slice(query.get('from') - 1));
    const change = ({ index, effects }) => ({ event: 'asserted', index, n: 0, fact: effects[0].term });
    return events(log.slice(query.get('after')).map(change));
  };
}

for (const what of ['log', 'changes']) {
  const before = [[1, 'p(1)'], [2, 'p(2)']];
  const third = async (t, ...history) => {
    const synod = client(t, { fetch: changing(before, ...history) });
    const stream = what === 'log' ? synod.log({ from: 1, follow: true }) : synod.changes({ after: 0 });
    await upTo(stream, ({ index }) => index === 2);
    return (await stream.next()).value.index;
  };

  test(`the ${what} of a space that went back ends`, async (t) => {
    await assert.rejects(third(t, [[1, 'p(1)']]), { code: 'other_log' });
    await assert.rejects(third(t, [[1, 'p(1)'], [5, 'p(5)'], [6, 'p(6)']]), { code: 'other_log' });
  });

  test(`the ${what} goes on in its space, beyond a new space and a forgotten subject`, async (t) => {
    assert.equal(await third(t, [[1, 'p(1)'], [2, 'forgotten'], [3, 'p(3)']], [['local'], ['local', 'shop']]), 3);
  });
}

const { WebSocket, skip } = ways[1];

test('a proxy that passes no WebSockets on is named', { skip }, async (t) => {
  const between = await proxy(t);
  between.losesRequest = (request) => /^upgrade: websocket/im.test(request);
  const live = client(t, { WebSocket, patience: Infinity }, between.url).live('true', { agent: 'bank' });
  await assert.rejects(live.next(), { code: 'unreachable', message: /have the proxy before it pass WebSockets on/ });
});

test('all that is followed shares one WebSocket, as long as the node takes it', { skip }, async (t) => {
  const between = await proxy(t);
  const synod = new Synod(between.url, token, { WebSocket });
  t.after(() => synod.close());
  const mine = await account(client(t), 3);
  const { agent, bindings } = mine;
  const live = () => synod.live('account(Name, X)', { agent, bindings });
  const follow = async (count) => {
    const all = Array.from({ length: count }, live);
    for (const { value } of await Promise.all(all.map((it) => it.next()))) assert.deepEqual(texts(value.added), [3]);
  };
  await follow(20);
  assert.equal(between.open(), 1);
  await follow(60);
  assert.equal(between.open(), 2);
  assert.equal(await balance(client(t), mine), 3);
});
