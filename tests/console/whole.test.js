// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openAt, ownNode } from './shared.js';

const PROGRAM = `
:- use_module(library(synod)).
:- agent(letters(errors)).
:- replicated(seen/1).
:- exported(answer(-n:integer)).
:- exported(see/1, [writes]).
answer(42).
see(It) :- assertz(seen(It)).
on(event(_, _, bad)) :- throw(no_good).
`;

test('a member without agents shows those of the others, and their loss', async (t) => {
  const [alpha, beta, gamma] = await Promise.all([['alpha', 'none'], ['beta', 'members'], ['gamma', 'members']]
    .map(([name, accept]) => ownNode(t, '--node', name, '--accept', accept)));
  alpha.run('space', 'create', 'shop');
  const { ticket } = await alpha.ask('/v1/spaces/tickets?space=shop', {});
  for (const it of [beta, gamma]) it.run('space', 'join', ticket);
  beta.run('run', '--detach', '--space', 'shop', beta.file('far.pl', PROGRAM));
  for (const n of [1, 2]) gamma.run('deploy', '--space', 'shop', gamma.file('app.pl', `version(${n}).\n`));

  const page = await openAt(t, alpha, 'Overview');
  const panel = page.getByRole('tabpanel');
  const row = (/** @type {RegExp} */ name) => panel.getByRole('row', { name }).waitFor();
  const go = (/** @type {string} */ name) => page.getByRole('tab', { name }).click();
  const press = (/** @type {string} */ name) => panel.getByRole('button', { name }).click();
  for (const name of [/beta up shop voter/, /gamma up shop voter/, /far running shop beta/, /app running shop (gamma beta|beta gamma) 2 0/]) await row(name);

  await go('Ask');
  await panel.getByLabel('Agent').selectOption('far');
  await panel.getByLabel('Goal', { exact: true }).fill('answer(N)');
  await press('Ask');
  await row(/42/);
  await press('Why?');
  await panel.getByText('open the console of beta').waitFor();
  await panel.getByLabel('Goal', { exact: true }).fill('see(it)');
  await press('Run as transaction');
  await press('Commit its writes?');
  await panel.getByText('Committed').waitFor();

  await go('Facts');
  await panel.getByLabel('Space').selectOption('shop');
  await panel.getByLabel('Predicate').selectOption('seen/1');
  await row(/^it Edit$/);

  await go('Forms');
  await panel.getByLabel('Agent').selectOption('far');
  await press('Call');
  await row(/42/);
  await press('Send');
  await panel.getByText(/Sent .* failed/).waitFor();

  await go('Agents');
  await press('app running');
  await row(/^2 current from index/);
  await row(/^1 ran from index/);
  await press('far running');
  await row(/^answer\/1 2 0 /);
  await panel.getByRole('log').getByText('no_good').first().waitFor();
  await panel.locator('.letters li').filter({ hasText: 'no_good' }).waitFor();
  await press('Drop all');
  await press('Drop all of them?');
  await panel.getByText('1 letter dropped').waitFor();

  await go('Overview');
  await beta.kill();
  await row(/beta missing/);
  await row(/far nowhere/);
  await row(/app running shop gamma –/);
  assert.match(await panel.getByLabel('Warnings').innerText(), /beta is missing.*far runs nowhere/s);
  await panel.getByText(/, \d+ warnings$/).waitFor();
  await alpha.kill();
  await panel.getByText('The present state is not known').waitFor();
});
