import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Synod, SynodError, term } from '../synod.js';
import { account, balance, client, proxy, token, until, url } from './help.js';

const bank = { agent: 'bank' };

test('answers come one by one, and the goal stops with the loop', async (t) => {
  const between = await proxy(t);
  const synod = client(t, {}, between.url);
  const seen = [];
  // It has answers without end.
  for await (const { bindings } of synod.query('repeat, X = 1', bank)) {
    seen.push(bindings.X);
    if (seen.length === 3) break;
  }
  assert.deepEqual(seen, [1, 1, 1]);
  await until(() => between.ended === 1);
});

test('a goal tells what it writes, and whether there is more', async (t) => {
  const output = [];
  const options = { ...bank, limit: 2, output: (text) => output.push(text) };
  const answers = client(t).query('member(X, [1, 2, 3]), write(X)', options);
  assert.deepEqual((await answers.next()).value, { text: 'X = 1', bindings: { X: 1 } });
  assert.equal((await answers.next()).value.text, 'X = 2');
  const { done, value } = await answers.next();
  assert.ok(done && value.succeeded && value.more);
  assert.equal(output.join(''), '12');
});

test('text stays text, whatever it contains', async (t) => {
  const synod = client(t);
  for (const text of [`O'Hara`, `"), halt, X = ("`, '\\', 'a\nb', 'Grüße 🐟', '']) {
    const answers = synod.query('atom_chars(Atom, Text), atom_length(Atom, N)', { ...bank, bindings: { Text: text } });
    const { value } = await answers.next();
    assert.equal(value.bindings.Atom, text);
    assert.equal(value.bindings.N, [...text].length);
    await answers.return();
  }
});

test('numbers stay numbers', async (t) => {
  const ask = (N) => client(t).query('X is 0-N', { ...bank, bindings: { N } }).next();
  for (const N of [5, -1, 0.5, -1e-7, 2 ** 53]) assert.equal((await ask(N)).value.bindings.X, -N);
  await assert.rejects(ask(1e30), { code: 'bad_request' });
});

test('a binding without a value is refused, since its variable would match anything', async (t) => {
  const synod = client(t);
  for (const bindings of [{ W: undefined }, { W: null }, { W: NaN }, { W: () => {} }, new Map([['W', 'a']])]) {
    await assert.rejects(synod.query('account(W, _)', { ...bank, bindings }).next(), TypeError);
    await assert.rejects(synod.live('account(W, _)', { ...bank, bindings }).next(), TypeError);
    await assert.rejects(synod.transact('account(W, _)', { ...bank, bindings }), TypeError);
    await assert.rejects(synod.broadcast('audit(W)', { bindings }), TypeError);
    await assert.rejects(synod.request('POST', '/v1/query', { ...bank, goal: 'account(W, _)', bindings }), TypeError);
  }
  assert.throws(() => term`f(${undefined})`, TypeError);
});

test('text with half of a character is refused, with what to do', async (t) => {
  const refusal = { code: 'bad_request', message: /half of a character.*toWellFormed/ };
  for (const W of ['a🐟'.slice(0, 2), '🐟a'.slice(1)]) {
    await assert.rejects(client(t).broadcast('audit(W)', { bindings: { W } }), refusal);
    assert.throws(() => term`f(${W})`, refusal);
  }
});

test('the change that ends an error has the index of the facts that ended it', async (t) => {
  const synod = client(t);
  const options = { ...bank, bindings: { Name: (await account(synod, 7)).name } };
  const changes = synod.live('account(Name, B), X is 1 // (B - 8)', options);
  assert.equal((await changes.next()).value.added.length, 1);
  await synod.transact('change(Name, 1)', options);
  assert.equal((await changes.next()).value.error.code, 'threw');
  const { index } = await synod.transact('change(Name, -1)', options);
  const { value: change } = await changes.next();
  assert.deepEqual([change.added, change.removed, change.error], [[], [], undefined]);
  assert.ok(change.index >= index, `${change.index} is before ${index}`);
});

test('terms are written with any text and number', async (t) => {
  const synod = client(t);
  const values = [`O'Hara`, '"), halt, f("', '\\', 'a\nb\u0000\u2028', 'Grüße 🐟', -1, 0.5, 1e21, -1e-7];
  for (const value of values) {
    const { value: answer } = await synod.query(term`X = f(${value})`, bank).next();
    assert.deepEqual(answer.bindings.X, { functor: 'f', args: [value] });
  }
  const { value: large } = await synod.query(term`X is 1-${-(2n ** 70n)}`, bank).next();
  assert.equal(large.bindings.X.number, String(2n ** 70n + 1n));
  assert.throws(() => term`f(${NaN})`, TypeError);
  const mine = await account(synod, 7);
  const { facts } = await synod.facts(term`account(${mine.name}, X)`);
  assert.deepEqual(facts.map(({ args }) => args), [[mine.name, 7]]);
});

test('errors have the code of the API, and what is wrong in a text', async (t) => {
  const synod = client(t);
  const syntax = await synod.query('account((', bank).next().catch((error) => error);
  assert.ok(syntax instanceof SynodError);
  assert.equal(syntax.code, 'syntax');
  assert.equal(syntax.status, 400);
  assert.equal(syntax.problems[0].column, 9);
  await assert.rejects(synod.live('account((', bank).next(), { code: 'syntax' });
  await assert.rejects(synod.facts('account('), { code: 'syntax' });
  await assert.rejects(synod.transact('throw(oops)', bank), { code: 'threw', message: 'oops' });
  await assert.rejects(new Synod(url, 'synod_wrong').status(), { code: 'unauthorized' });
  const late = synod.query('member(X, [1, 2]), (X = 2 -> throw(oops) ; true)', bank);
  assert.equal((await late.next()).value.text, 'X = 1');
  await assert.rejects(late.next(), { code: 'threw' });
});

test('a node that is not there is unreachable', async (t) => {
  const between = await proxy(t);
  between.isDown = true;
  const synod = client(t, { patience: 200 }, between.url);
  await assert.rejects(synod.status(), { code: 'unreachable' });
  await assert.rejects(synod.live('true', bank).next(), { code: 'unreachable' });
  await assert.rejects(synod.broadcast('audit'), { code: 'unreachable' });
});

test('facts are read as they are', async (t) => {
  const synod = client(t);
  const mine = await account(synod, 7);
  const { facts, is_known } = await synod.facts('account(Name, X)');
  assert.ok(is_known);
  assert.deepEqual(facts.find(({ args }) => args[0] === mine.name).args, [mine.name, 7]);
  assert.equal(await balance(synod, mine), 7);
});

test('more facts than one answer has all come', async (t) => {
  const synod = client(t);
  await synod.transact('fill', bank);
  for (const [limit, count, isMore] of /** @type {const} */ ([[undefined, 10_050, false], [10_010, 10_010, true], [3, 3, true]])) {
    const { facts, more } = await synod.facts('row(_)', { limit });
    assert.deepEqual([facts.length, facts.at(-1)?.args, more], [count, [count], isMore]);
  }
});

test('an event with a variable is refused', async (t) => {
  await assert.rejects(client(t).broadcast('deposit(Ann, 1)'), { code: 'bad_request', message: /Ann is a variable/ });
});

test('a signal and close end what is under way', async (t) => {
  const synod = client(t);
  const stop = new AbortController();
  const endless = synod.query('repeat, fail', { ...bank, signal: stop.signal }).next();
  stop.abort();
  await assert.rejects(endless, { name: 'AbortError' });
  const live = synod.live('account(_, _)', bank);
  await live.next();
  const next = live.next();
  const query = synod.query('repeat, fail', bank).next();
  synod.close();
  assert.deepEqual(await next, { done: true, value: undefined });
  await assert.rejects(query, { code: 'closed' });
  await assert.rejects(synod.status(), { code: 'closed' });
});

test('one signal serves many calls, without warnings', async (t) => {
  const warnings = [];
  const warn = (warning) => warnings.push(warning);
  process.on('warning', warn);
  t.after(() => process.off('warning', warn));
  const synod = client(t);
  const stop = new AbortController();
  const goals = Array.from({ length: 20 }, () => synod.query('repeat, fail', { ...bank, signal: stop.signal }).next());
  const ends = Promise.allSettled(goals);
  stop.abort();
  assert.ok((await ends).every(({ reason }) => reason.name === 'AbortError'));
  await synod.status();
  assert.deepEqual(warnings, []);
});

test('the node tells how it is', async (t) => {
  const synod = new Synod(`${url}/`, `${token}\n`);
  t.after(() => synod.close());
  const { agents } = await synod.status();
  assert.ok(agents.some(({ name }) => name === 'bank'));
});

test('an address without its scheme is refused at once', () => {
  for (const address of ['localhost:7600', '127.0.0.1:7600', 'ws://localhost:7600', '/', undefined]) {
    assert.throws(() => new Synod(address, token), { name: 'TypeError', message: /http:\/\/ or https:\/\// });
  }
  for (const address of [new URL(url), ` ${url}\n`, 'HTTPS://example.org/synod']) new Synod(address, token).close();
});

test('a token with more around it is refused, and not quoted', () => {
  for (const pasted of ['Bearer synod_secret', '"synod_secret"', 'synod_secret\nmore', 'synod_secret…']) {
    assert.throws(() => new Synod(url, pasted), (error) => error instanceof TypeError && !error.message.includes('secret'));
  }
});
