// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, openAgent, openElsewhere, openProgram, problem, query, startNode, started, told } from './shared.js';

const BANK = `
:- use_module(library(synod)).
:- replicated(account/2).
on(event(_, _, open(Name, Balance))) :- assertz(account(Name, Balance)).
large(Name) :- account(Name, Balance), Balance > 100.
`;

const PROGRAM = `
:- use_module(library(synod)).
:- replicated(account/2).
:- dynamic seen/2.
on(start) :- subscribe(news), after(0.01, tick).
on(event(_, From, sum)) :- findall(B, account(_, B), Bs), sum_list(Bs, Sum), assertz(seen(From, Sum)).
on(event(_, _, large)) :- findall(Name, bank::large(Name), Names), assertz(seen(large, Names)).
on(event(_, _, many)) :- findall(N, bank::between(1, 300, N), Ns), length(Ns, Count), assertz(seen(many, Count)).
on(event(_, _, first)) :- once(( bank::length(_, N), N > 40 )), assertz(seen(first, N)).
on(event(_, _, write)) :- assertz(seen(write, no)), assertz(account(eve, 1)).
on(event(_, _, send)) :- send(bank, hello).
on(event(_, _, news)) :- publish(news, item("extra")).
on(message(news, From, Term)) :- assertz(seen(From, Term)).
on(timer(Term)) :- assertz(seen(timer, Term)).
`;

test('a program reads facts, asks agents, and hears messages', async (t) => {
  const node = await startNode(t);
  await node.agent('bank', BANK);
  await node.broadcast('open("Ann", 70)');
  await node.broadcast('open("Bob", 130)');
  while ((await node.ask('/v1/facts', { pattern: 'account(_, _)' })).facts.length < 2);
  const page = await openAgent(t, node, 'words.pl', PROGRAM);
  await answered(page, 'seen(timer, tick)');
  for (const event of ['sum', 'large', 'many', 'first', 'news']) await node.broadcast(event);
  await answered(page, `seen('words.pl', item("extra"))`);
  assert.deepEqual((await query(page, 'seen(large, X)'))[0].X, ['Bob']);
  assert.deepEqual((await query(page, 'seen(many, X)'))[0].X, 300);
  assert.deepEqual((await query(page, 'seen(first, X)'))[0].X, 41);
  assert.equal((await query(page, 'seen(_, 200)')).length, 1);
});

test('the lines of a program may end with carriage returns', async (t) => {
  const page = await openAgent(t, await startNode(t), 'old.pl', '% A comment.\rp(1).\r');
  assert.deepEqual(await query(page, 'p(X)'), [{ X: 1 }]);
});

test('floats reach the node and come back as they are', async (t) => {
  const node = await startNode(t);
  const program = `${PROGRAM}on(event(_, _, price(X))) :- assertz(seen(price, X)).`;
  const page = await openAgent(t, node, 'floats.pl', program);
  const prices = [1.5, -0.1, 0.1 + 0.2, 1e-7, Number.MAX_VALUE, Number.MIN_VALUE];
  for (const X of prices) await page.evaluate(`agent.run('broadcast(price(X))', { X: ${X} })`);
  await answered(page, `findall(X, seen(price, X), Xs), length(Xs, ${prices.length})`);
  assert.deepEqual((await query(page, 'seen(price, X)')).map(({ X }) => X), prices);
});

test('text is what it is on a node if the program says so, and otherwise a change is told of', async (t) => {
  const node = await startNode(t);
  await node.agent('bank', BANK);
  const handlers = `
on(event(_, _, pick(L))) :- forall(member(X, L), assertz(seen(pick, X))).
on(event(_, _, say(T))) :- ( T == "" -> assertz(seen(empty, yes)) ; assertz(seen(said, T)) ).`;
  const page = await openAgent(t, node, 'chars.pl', `:- set_prolog_flag(double_quotes, chars).\n${PROGRAM}${handlers}`);
  await page.evaluate(`agent.run('broadcast(pick([a,c])), broadcast(say(A)), broadcast(say(B))', { A: '', B: 'hi' })`);
  await answered(page, 'seen(said, "hi"), seen(empty, yes), findall(X, seen(pick, X), [a,c])');
  assert.deepEqual(await query(page, 'seen(said, T)'), [{ T: 'hi' }]);
  assert.deepEqual(await query(page, 'bank::(_L = [a,c]), member(X, _L)'), [{ X: 'a' }, { X: 'c' }]);
  const other = await openAgent(t, node, 'strings.pl', PROGRAM, /comes back as/);
  await other.evaluate(`agent.run('broadcast(fine("ac", [aa,c], [])), broadcast(other([a,c]))')`);
  assert.match((await problem(other, /comes back as/)).text, /^other\(\[a,c\]\) comes back as other\("ac"\)/);
});

test('what a page cannot do says so, and has changed nothing', async (t) => {
  const node = await startNode(t);
  const page = await openAgent(t, node, 'cannot.pl', PROGRAM, /has changed nothing/);
  await node.broadcast('write');
  const { line, file } = await problem(page, /account\/2 has facts of the space/);
  assert.deepEqual([file, line], ['cannot.pl', 10]);
  assert.deepEqual(await query(page, 'seen(write, _)'), []);
  await node.broadcast('send');
  await problem(page, /send\/2 works in agents on nodes/);
});

test('an event whose handler throws is handled once by the corrected program', async (t) => {
  const node = await startNode(t);
  const program = `${PROGRAM}on(event(_, _, vote(N))) :- ( seen(mended, _) -> true ; throw(wrong) ), assertz(seen(vote, N)).`;
  const page = await openAgent(t, node, 'votes.pl', program, /has changed nothing/);
  const reload = async (/** @type {number} */ starts) => {
    await page.reload();
    await started(page);
    await node.broadcast('sum');
    await answered(page, `aggregate_all(count, seen(_, 0), ${starts})`);
  };
  for (const event of ['vote(1)', 'vote(2)']) await node.broadcast(event);
  await reload(1);
  await page.evaluate(`agent.run('assertz(seen(mended, yes))')`);
  for (const starts of [2, 3]) await reload(starts);
  assert.deepEqual(await query(page, 'seen(vote, N)'), [{ N: 1 }, { N: 2 }]);
});

test('a clause that fails leaves nothing to the next, and after a cut there is none', async (t) => {
  const node = await startNode(t);
  const program = `${PROGRAM}
on(event(_, _, try(X))) :- assertz(seen(try, first)), ( X == cut -> ! ; true ), fail.
on(event(_, _, try(X))) :- assertz(seen(try, X)).`;
  const page = await openAgent(t, node, 'clauses.pl', program, /it failed/);
  for (const event of ['try(cut)', 'try(second)']) await node.broadcast(event);
  await answered(page, 'seen(try, second)');
  assert.deepEqual(await query(page, 'seen(try, X)'), [{ X: 'second' }]);
});

test('a program that is wrong tells where', async (t) => {
  const node = await startNode(t);
  const text = ':- use_module(library(synod)).\non(event(_, _, a)) :- b.\non(event(_, _, c) :- d.\n';
  const page = await openProgram(t, node, 'wrong.pl', text, /wrong\.pl/);
  await page.waitForFunction(() => 'started' in window);
  const error = await page.evaluate('started.catch(({ code, problems }) => ({ code, problems }))');
  assert.equal(error.code, 'program');
  assert.deepEqual(error.problems.map((/** @type {any} */ { file, line }) => [file, line]), [['wrong.pl', 3]]);
  assert.match(error.problems[0].text, /Syntax error/);

  const undefinedOne = await openAgent(t, node, 'undefined.pl', text.slice(0, 55), /b\/0/);
  const warning = await problem(undefinedOne, /b\/0 is not defined/);
  assert.deepEqual([warning.severity, warning.line], ['warning', 2]);
  await node.broadcast('a');
  assert.equal((await problem(undefinedOne, /Unknown procedure/)).line, 2);
  await assert.rejects(query(undefinedOne, 'a(('), /Syntax error/);
  await assert.rejects(query(undefinedOne, 'broadcast(a)'), /run\(\) may/);
});

test('a token that is revoked ends the agent, which goes on with another one', async (t) => {
  const node = await startNode(t);
  const page = await openAgent(t, node, 'revoked.pl', PROGRAM, /token/);
  const [{ id }] = await node.ask('/v1/web/tokens');
  node.run('web', 'revoke', id);
  await told(page, 'unauthorized');
  await page.evaluate(`agent.run('broadcast(sum)')`);
  const loaded = page.waitForEvent('load');
  await page.goto(`${node.url}/files/agent.html?program=revoked.pl#${node.run('web', 'token', '--role', 'write')}`);
  await loaded;
  await started(page);
  await answered(page, `seen('revoked.pl', 0)`);
});

test('a live goal that begins while the node is away has its answers when that is back', async (t) => {
  const node = await startNode(t);
  await node.agent('bank', BANK);
  await node.broadcast('open("Ann", 70)');
  const page = await openAgent(t, node, 'away.pl', PROGRAM);
  await answered(page, 'account(_, 70)');
  await node.kill();
  await page.evaluate(`void agent.live('account(Name, 70)', ([{ Name }]) => told.push(Name))`);
  await problem(page, /unreachable/);
  await node.start();
  await told(page, 'Ann');
});

test('live answers with unbound variables are shown only when they have changed', async (t) => {
  const page = await openAgent(t, await startNode(t), 'unbound.pl', PROGRAM);
  await page.evaluate(`window.shown = []; void agent.live('findall(N, seen(n, N), Ns)', ([{ Ns }]) => shown.push(Ns))`);
  for (const goal of ['true', 'assertz(seen(other, 0))', 'assertz(seen(n, 1))']) await page.evaluate(`agent.run('${goal}')`);
  await page.waitForFunction(() => /** @type {any} */ (window).shown.at(-1)?.length === 1);
  assert.deepEqual(await page.evaluate('shown'), [[], [1]]);
});

test('bindings are the same for run, query and live', async (t) => {
  const page = await openAgent(t, await startNode(t), 'bindings.pl', PROGRAM);
  const ask = async (/** @type {string | number} */ X) => {
    const { agent } = /** @type {any} */ (window);
    await agent.run('assertz(seen(given, X))', { X });
    const goal = 'seen(given, X), Found = yes';
    return [await agent.query(goal, { X }), await new Promise((show) => agent.live(goal, show, { X }))];
  };
  for (const X of [2 ** 31, -(2 ** 31) - 1, 1_700_000_000_000, Number.MAX_SAFE_INTEGER, 1e300, 0.1, '', 'a\0b', '"\\\n🐟']) {
    assert.deepEqual(await page.evaluate(ask, X), [[{ Found: 'yes' }], [{ Found: 'yes' }]], JSON.stringify(X));
  }
});

test('a page of another server runs an agent', async (t) => {
  const page = await openElsewhere(t, PROGRAM);
  await assert.rejects(page.evaluate(`agent.run('broadcast(a(W))', { W: undefined })`), /TypeError: W is to be text/);
  await assert.rejects(page.evaluate(`agent.run('broadcast(a(W))', { W: '🐟'.slice(0, 1) })`), /W has half of a character/);
  await assert.rejects(page.evaluate(`agent.run('X = "' + '🐟'.slice(0, 1) + '"')`), /the goal has half of a character/);
  for (const ask of ['run', 'query']) {
    await assert.rejects(page.evaluate(`agent.${ask}('member(Id, [1, 2])', { ID: 2 })`), /the goal has no variable ID/);
  }
  assert.deepEqual(await page.evaluate(`agent.run('X is N + 1', { N: 1 })`), { X: 2 });
  assert.deepEqual(await page.evaluate(`agent.query('X is N + 1', { N: -0.5 })`), [{ X: 0.5 }]);
  await page.evaluate(`agent.run('broadcast(sum)')`);
  await answered(page, `seen('elsewhere.pl', 0)`);
});
