// @ts-check
import { test } from 'node:test';
import { openAt, ownNode } from './shared.js';

const JOBS = `:- use_module(library(synod)).
:- replicated(fixed/0).
:- workflow(job/1).
job(Name) :- compensate(true), await_signal(go, []), ( fixed -> true ; _ is 1 / 0 ), await_signal(Name, []).
`;

test('a workflow is shown as text, signalled, resumed and cancelled', async (t) => {
  const own = await ownNode(t);
  await own.agent('jobs', JOBS);
  own.run('workflow', 'start', "'<b>1</b>'", "job('<i>')");
  const page = await openAt(t, own, 'Pending');
  const card = page.getByRole('region', { name: 'Workflows' });
  const press = (/** @type {string} */ name) => card.getByRole('button', { name }).click();
  await card.getByText("'<b>1</b>'").click();
  await card.getByText("in job/1 at jobs.pl:4 Name = '<i>'").waitFor();
  await card.getByRole('textbox', { name: 'Signal' }).fill('go');
  await press('Send');
  await press('Resume');
  await card.getByText('is parked again').waitFor();
  own.run('transact', 'assertz(fixed)');
  await press('Resume');
  await card.getByRole('list', { name: 'Branches' }).getByText("waits for signal '<i>'").waitFor();
  await card.getByRole('list', { name: 'Timeline' }).getByText('signal go: go').waitFor();
  await press('Cancel');
  await press('Cancel it?');
  await page.getByText("'<b>1</b>' has ended with error(cancelled).").waitFor();
});
