// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { amend } from './amend.js';
import { goTo, openAt, ownNode } from './shared.js';

const JOBS = `:- use_module(library(synod)).
:- replicated(fixed/0).
:- workflow(job/1).
job(Name) :- compensate(true), await_signal(go, []), ( fixed -> true ; _ is 1 / 0 ), await_signal(Name, []).
`;

test('a workflow has an address and a timeline, and is signalled, resumed and cancelled', async (t) => {
  const own = await ownNode(t);
  await own.agent('jobs', JOBS);
  own.run('workflow', 'start', "'<b>1</b>'", "job('<i>')");
  const page = await openAt(t, own, 'Workflows');
  const card = page.getByRole('region', { name: 'Workflow', exact: true });
  const press = (/** @type {string} */ name) => card.getByRole('button', { name }).click();
  await page.getByRole('link', { name: "'<b>1</b>'" }).click();
  await amend(page, {
    '/v1/workflows/show'({ branches }) {
      for (const it of branches) if (it.parked) it.report = 'It has divided by zero.\njobs.pl:4';
    },
  });
  await card.getByText("in job/1 at jobs.pl:4 Name = '<i>'").waitFor();
  await card.getByRole('textbox', { name: 'Signal' }).fill('go');
  await press('Send');
  await card.locator('pre').getByText('It has divided by zero.').waitFor();
  await press('Resume');
  await card.getByText('is parked again').waitFor();
  own.run('transact', 'assertz(fixed)');
  await press('Resume');
  await card.getByRole('list', { name: 'Branches' }).getByText("waits for signal '<i>'").waitFor();
  await card.getByRole('list', { name: 'Timeline' }).getByText('signal go: go').waitFor();
  await card.locator('.steps').getByText("waits for signal '<i>'").waitFor();
  // The scale changes while the workflow waits, so all bars are measured at once.
  const bars = await card.locator('.track .mark').evaluateAll((all) => all.map((it) => it.getBoundingClientRect().toJSON()));
  const [start, signal, open] = [bars[0], bars[1], bars.at(-1)];
  assert.ok(signal.width > start.width && open.x >= signal.x + signal.width - 1, JSON.stringify([start, signal, open]));
  await press('Cancel');
  await press('Cancel it?');
  await page.getByText("'<b>1</b>' has ended: ").waitFor();
  await page.getByRole('link', { name: 'All workflows' }).click();
  await page.getByRole('row', { name: "'<b>1</b>' ended jobs" }).waitFor();

  await goTo(page, 'Log');
  const log = page.getByRole('tabpanel');
  for (const text of ["workflow '<b>1</b>': is started", "workflow '<b>1</b>': ends with", 'fixed']) await log.locator('.timeline').getByText(text).filter({ visible: true }).first().waitFor();
  await log.locator('.facts li').first().waitFor();
  assert.doesNotMatch(await log.innerText(), /\$|workflow:jobs/);
  await page.getByLabel('Internal').check();
  assert.match(await log.innerText(), /'\$workflow'.*'workflow:jobs'/s);
});
