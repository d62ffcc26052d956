import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Outbox } from '../agent/outbox.js';
import { Synod } from '../synod.js';
import { account, balance, client, proxy, until } from './help.js';

/** Returns a condition that holds for the first request to a path, and counts them all. */
function first(path) {
  const condition = (request) => request.startsWith(`POST ${path}`) && ++condition.count === 1;
  condition.count = 0;
  return condition;
}

/** The deposits to an account that are in the log. */
async function deposits(synod, { name, index: from }) {
  let count = 0;
  for await (const { effects = [] } of synod.log({ from, functor: 'deposit/2' })) {
    count += effects.filter(({ term }) => term.includes(name)).length;
  }
  return count;
}

for (const lost of ['losesAnswer', 'losesRequest']) {
  test(`an event happens once if the connection breaks (${lost})`, async (t) => {
    const between = await proxy(t);
    const synod = client(t, {}, between.url);
    const mine = await account(synod);
    between[lost] = first('/v1/broadcast');
    const { outcome, index } = await synod.broadcast('deposit(Name, 100)', { bindings: mine.bindings });
    assert.equal(outcome, 'committed');
    assert.ok(index > 0);
    assert.equal(between[lost].count, 2);
    assert.equal(await deposits(synod, mine), 1);
    await until(async () => (await balance(synod, mine)) === 100);
  });

  test(`a transaction happens once if the connection breaks (${lost})`, async (t) => {
    const between = await proxy(t);
    const synod = client(t, {}, between.url);
    const [mine, yours] = [await account(synod, 100), await account(synod)];
    between[lost] = first('/v1/transact');
    const bindings = { From: mine.name, To: yours.name };
    const result = await synod.transact('transfer(From, To, 100)', { agent: 'bank', bindings });
    assert.equal(between[lost].count, 2);
    // A second time there would not be enough money.
    assert.ok(result.succeeded);
    assert.deepEqual([result.answers.length, result.is_repeat], [1, undefined]);
    assert.equal(await balance(synod, mine), 0);
    assert.equal(await balance(synod, yours), 100);
  });
}

for (const [how, goal] of [['fails', 'transfer(From, To, 30)'], ['throws', '(transfer(From, To, 30) -> true ; throw(poor))']]) {
  test(`a transaction that ${how} when it is sent again is not committed by its first request`, async (t) => {
    let deliver;
    const holding = async (address, init) => {
      if (deliver || !String(address).endsWith('/v1/transact')) return fetch(address, init);
      deliver = () => fetch(address, { ...init, signal: undefined });
      throw new TypeError('the connection has closed');
    };
    const synod = client(t, { fetch: holding });
    const [mine, yours] = [await account(client(t)), await account(client(t))];
    const bindings = { From: mine.name, To: yours.name };
    const result = await synod.transact(goal, { agent: 'bank', bindings }).catch((error) => error);
    assert.equal(result.succeeded ?? result.code, how === 'fails' ? false : 'threw');
    await client(t).transact('retract(account(Name, _)), assertz(account(Name, 100))', { agent: 'bank', bindings: mine.bindings });
    assert.match(await (await deliver()).text(), /aborted/);
    assert.equal(await balance(synod, yours), 0);
  });
}

test('a transaction that the browser has sent twice by itself has its first answer', async (t) => {
  const twice = async (url, init) => {
    if (String(url).endsWith('/v1/transact')) await (await fetch(url, init)).text();
    return fetch(url, init);
  };
  const synod = client(t, { fetch: twice });
  const [mine, yours] = [await account(synod, 100), await account(synod)];
  const bindings = { From: mine.name, To: yours.name };
  const result = await synod.transact('transfer(From, To, 10)', { agent: 'bank', bindings });
  assert.deepEqual([result.succeeded, result.answers.length], [true, 1]);
  assert.equal(await balance(synod, yours), 10);
});

test('a write whose token ends between two sendings of the browser can be sent again', async (t) => {
  const turnedAway = async (url, init) => {
    const answer = await fetch(url, init);
    if (!String(url).endsWith('/v1/broadcast')) return answer;
    await answer.text();
    return fetch(url, { ...init, headers: { ...init.headers, authorization: 'Bearer over' } });
  };
  const synod = client(t);
  const mine = await account(synod);
  const write = (by, once) => by.broadcast('deposit(Name, 1)', { bindings: mine.bindings, once });
  const error = await write(client(t, { fetch: turnedAway })).catch((error) => error);
  assert.equal(error.code, 'unauthorized');
  await write(synod, error.once);
  assert.equal(await deposits(synod, mine), 1);
});

test('a goal that fails changes nothing, and is no error', async (t) => {
  const synod = client(t);
  const [mine, yours] = [await account(synod, 1), await account(synod)];
  const bindings = { From: mine.name, To: yours.name };
  const { succeeded } = await synod.transact('transfer(From, To, 2)', { agent: 'bank', bindings });
  assert.equal(succeeded, false);
  assert.equal(await balance(synod, mine), 1);
});

test('many writes at once all happen', async (t) => {
  const synod = client(t);
  const mine = await account(synod);
  const { bindings } = mine;
  await Promise.all(Array.from({ length: 50 }, () => synod.broadcast('deposit(Name, 1)', { bindings })));
  assert.equal(await deposits(synod, mine), 50);
  await until(async () => (await balance(synod, mine)) === 50);
});

const SET = 'retract(account(Name, _)), assertz(account(Name, N))';

test('a write that is sent again is not overtaken by later ones', async (t) => {
  const between = await proxy(t);
  const synod = client(t, {}, between.url);
  const mine = await account(synod);
  const set = (N, signal) => synod.transact(SET, { agent: 'bank', bindings: { ...mine.bindings, N }, signal });
  between.losesRequest = first('/v1/transact');
  const stop = new AbortController();
  const writes = [set(1), set(2, stop.signal), synod.broadcast('no term('), set(3)];
  stop.abort();
  const ends = await Promise.allSettled(writes);
  assert.deepEqual(ends.map(({ reason }) => reason?.name), [undefined, 'AbortError', 'SynodError', undefined]);
  assert.equal(await balance(synod, mine), 3);
});

test('a write that waits for its turn ends with its signal, and with the client', async (t) => {
  const silent = (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const synod = client(t, { fetch: silent });
  const stop = new AbortController();
  const [ahead, stopped, behind] = [undefined, stop.signal, undefined].map((signal) => synod.broadcast('a', { signal }));
  stop.abort();
  await assert.rejects(stopped, { name: 'AbortError' });
  synod.close();
  await Promise.all([ahead, behind].map((write) => assert.rejects(write, { code: 'closed' })));
});

test('a write has the bindings that it was called with', async (t) => {
  const synod = client(t);
  const mine = await account(synod);
  const bindings = { ...mine.bindings, N: 1 };
  const written = synod.transact(SET, { agent: 'bank', bindings });
  bindings.N = 2;
  await written;
  assert.equal(await balance(synod, mine), 1);
});

test('a write whose outcome is unknown tells its number, and can be sent again by another client', async (t) => {
  const between = await proxy(t);
  const synod = client(t, { patience: 300 }, between.url);
  const mine = await account(synod);
  const { bindings } = mine;
  between.losesAnswer = (request) => request.startsWith('POST /v1/broadcast');
  const error = await synod.broadcast('deposit(Name, 5)', { bindings }).catch((error) => error);
  assert.equal(error.code, 'unknown');
  const other = client(t);
  assert.equal((await other.outcome(error.id)).outcome, 'committed');
  const { index } = await other.broadcast('deposit(Name, 5)', { bindings, once: error.once });
  assert.equal(index, (await other.outcome(error.once)).index);
  assert.equal(await deposits(other, mine), 1);
  between.losesAnswer = () => false;
  await synod.broadcast('deposit(Name, 5)', { bindings });
  assert.equal(await deposits(other, mine), 2);
});

test('a reserved number makes a write happen once, whatever is written in between', async (t) => {
  const synod = client(t);
  const mine = await account(synod, 10);
  const { bindings, agent } = mine;
  const once = JSON.parse(JSON.stringify(await synod.number({ agent })));
  const goal = 'retract(account(Name, X)), Y is X - 1, assertz(account(Name, Y))';
  assert.equal((await synod.transact(goal, { agent, bindings, once })).answers[0].bindings.Y, 9);
  await synod.transact(goal, { agent, bindings });
  const again = await client(t).transact(goal, { agent, bindings, once });
  assert.equal(again.answers[0].bindings.Y, 9);
  assert.equal(await balance(synod, mine), 8);
});

test('what was done is known, also when the agent does not run', async (t) => {
  const synod = client(t);
  const { agent, bindings } = await account(synod);
  const once = await synod.number({ agent });
  const done = await synod.transact('assertz(account(Name, 1))', { agent, bindings, once });
  const again = await synod.transact('assertz(account(Name, 1))', { agent: 'nobody', bindings, once });
  assert.deepEqual([again.succeeded, again.is_repeat, again.index], [true, true, done.index]);
  await assert.rejects(synod.transact('true', { agent: 'nobody' }), { code: 'not_found' });
});

test('a token for one agent writes once, too', async (t) => {
  const wanted = { role: 'write', agent: 'bank', space: 'local', valid_ms: 60_000 };
  const { token } = await client(t).request('POST', '/v1/web/tokens', wanted);
  const between = await proxy(t);
  const synod = new Synod(between.url, token, { WebSocket: null });
  t.after(() => synod.close());
  const { bindings, ...mine } = await account(client(t), 5);
  between.losesAnswer = first('/v1/transact');
  const goal = 'retract(account(Name, X)), Y is X - 1, assertz(account(Name, Y))';
  assert.equal((await synod.transact(goal, { bindings })).answers[0].bindings.Y, 4);
  assert.equal(await balance(client(t), { ...mine, bindings }), 4);
});

test('a session whose number has become that of another one is given up', async (t) => {
  const other = client(t);
  const mine = await account(other);
  const { bindings } = mine;
  const once = await other.number();
  await other.broadcast('deposit(Name, 1)', { bindings, once });
  // So it is after an older copy of the data folder was put back.
  const stale = [{ session: once.session, proof: '00'.repeat(16) }];
  const rolledBack = (address, init) =>
    address.endsWith('/v1/session') && stale.length > 0 ? Promise.resolve(Response.json(stale.pop())) : fetch(address, init);
  await client(t, { fetch: rolledBack }).broadcast('deposit(Name, 1)', { bindings });
  assert.equal(await deposits(other, mine), 2);
});

test('a write without a number is sent a single time', async (t) => {
  const between = await proxy(t);
  const synod = client(t, {}, between.url);
  between.losesAnswer = first('/v1/transact');
  await assert.rejects(synod.transact('true', { agent: 'bank', once: false }), { code: 'unknown', id: undefined });
  assert.equal(between.losesAnswer.count, 1);
});

/** A `fetch` whose first transaction arrives. A proxy answers it, and then all requests, with these statuses. */
function refusing(...statuses) {
  let hasBegun = false;
  return async (address, init) => {
    if (!hasBegun && address.endsWith('/v1/transact')) {
      hasBegun = true;
      await (await fetch(address, init)).text();
    }
    return hasBegun && statuses.length > 0 ? new Response('<h1>Sorry</h1>', { status: statuses.shift() }) : fetch(address, init);
  };
}

for (const status of [500, 502]) {
  test(`a transaction happens once if a proxy answers it with ${status}`, async (t) => {
    const { agent, bindings } = await account(client(t));
    const synod = client(t, { fetch: refusing(status) });
    assert.equal((await synod.transact('retract(account(Name, _))', { agent, bindings })).answers.length, 1);
  });
}

test('a write that is turned away when it is sent again may have happened', async (t) => {
  const { agent, bindings } = await account(client(t));
  const synod = client(t, { fetch: refusing(502, 404, 404) });
  const error = await synod.transact('retract(account(Name, _))', { agent, bindings }).catch((error) => error);
  assert.equal(error.code, 'unknown');
  assert.equal((await synod.outcome(error.once)).outcome, 'committed');
});

test('the agent of a page keeps an event that a proxy turns away', async (t) => {
  const mine = await account(client(t));
  const { session, proof } = await client(t).number();
  const statuses = [429, 429];
  const limited = async (address, init) => (statuses.length > 0 ? new Response('', { status: statuses.pop() }) : fetch(address, init));
  const synod = client(t, { fetch: limited });
  const writes = [{ seq: 1, term: `deposit("${mine.name}", 1)` }];
  await new Promise((settle, report) => {
    const store = { settle: async () => settle() };
    new Outbox({ synod, store, label: 'page', session: { session, proof }, writes, last: 1, report }).run().catch(report);
  });
  assert.equal(await deposits(synod, mine), 1);
});

test('a transaction is given up if its connection leads nowhere', async (t) => {
  const realTimeout = setTimeout;
  const silent = async (address, { signal }) => {
    if (address.endsWith('/v1/session')) return Response.json({ session: 1, proof: '00' });
    return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  };
  t.mock.method(globalThis, 'setTimeout', (run, delay, ...args) => realTimeout(run, delay >= 15_000 ? 1 : delay, ...args));
  const synod = client(t, { fetch: silent, patience: 0 });
  await assert.rejects(synod.transact('true', { space: 'local' }), { code: 'unknown', id: '1-1' });
});

test('a sender hears the reply, also after a break, and a refusal is an error', async (t) => {
  const between = await proxy(t);
  const synod = client(t, {}, between.url);
  between.losesAnswer = first('/v1/broadcast');
  const { reply } = await synod.broadcast('echo(X)', { bindings: { X: 'a "b"' }, wait: true });
  assert.deepEqual([reply.status, reply.value], ['replied', 'a "b"']);
  const refused = await synod.broadcast('deny(7)', { wait: { agent: 'bank' } }).catch((error) => error);
  assert.deepEqual([refused.code, refused.reason, refused.reply.value], ['event', 'refused', 7]);
  await assert.rejects(synod.broadcast('deposit(nobody, 1)', { wait: true }), { code: 'event', reason: 'failed' });
});
