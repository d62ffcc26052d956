// @ts-check
/** One workflow: what it has done, where it waits, and what an operator can do about it. */

import { fill, h } from './dom.js';
import { carefulButton, notice } from './parts.js';
import { headline, wholeReport } from './report.js';
import { workflowChart } from './workflow-chart.js';

/**
 * @typedef {{predicate: string, place: string, bindings: Record<string, string>}} Clause
 * @typedef {{depth: number, phase: string, waits_for: string, place?: string, due?: string, attempts?: number, last_error?: string,
 *   is_over: boolean, parked?: string, report?: string, decided?: string, clauses: Clause[]}} Branch
 * @typedef {{agent: string, key: string, status: string, goal: string, compensates_for?: string,
 *   result?: {ok: boolean, text: string, time: string, report?: string, untaken_signals?: string[]},
 *   dead_letters?: {position: string, reason: string, report?: string}[],
 *   branches: Branch[], compensations: string[], signals: string[], mail: string[], is_cut: boolean,
 *   timeline: {time: string, place?: string, what: string, outcome?: string}[]}} Workflow
 */

/** The branch that tells most. @param {Workflow} it @returns {Branch | undefined} */
const mainOf = ({ branches }) => branches.find((it) => it.parked) ?? branches.find((it) => it.last_error) ?? branches[0];

/** @param {Branch} it */
function wait(it) {
  return [
    it.parked ? 'parked' : `waits for ${it.waits_for}`,
    it.place,
    it.last_error && `attempt ${it.attempts} failed`,
    it.due && `${it.last_error ? 'next at' : 'until'} ${new Date(it.due).toLocaleString()}`,
    it.decided && `ends with ${it.decided} once these have stopped`,
    it.is_over && 'the wait is over, and the agent has yet to go on',
  ].filter(Boolean).join(' · ');
}

/** What a workflow does, or how it has ended, in one line. @param {Workflow} it */
export function doing(it) {
  if (it.result) return headline(it.result.report, it.result.text);
  const [letter, main] = [it.dead_letters?.[0], mainOf(it)];
  if (letter) return `waits for the dead letter at ${letter.position}`;
  if (!main) return 'not started yet';
  const error = main.parked ?? main.last_error;
  return error ? `${wait(main)} · ${headline(main.report, error)}` : wait(main);
}

/** @param {Workflow} it */
export function badge({ status, result }) {
  const kind = status === 'parked' || result?.ok === false ? 'failed' : status === 'running' || result ? 'running' : '';
  return h('b', { class: `state ${kind}` }, status);
}

/** @param {Workflow} it */
function details(it) {
  const code = (/** @type {string} */ text) => h('li', {}, h('code', {}, text));
  const clause = (/** @type {Clause} */ { predicate, place, bindings }) => h('li', {}, h('span', { class: 'muted' }, `in ${predicate} at ${place} `),
    h('code', {}, Object.entries(bindings).map((pair) => pair.join(' = ')).join(', ')));
  const lists = {
    Goal: [code(it.goal)],
    Result: it.result ? [h('li', {}, wholeReport(it.result.report, it.result.text))] : [],
    'Compensates after': it.compensates_for ? [code(it.compensates_for)] : [],
    'Dead letters': (it.dead_letters ?? []).map(({ position, reason, report }) => h('li', {}, `at ${position}`, wholeReport(report, reason))),
    Branches: it.branches.map((branch) => {
      const error = branch.parked ?? branch.last_error;
      const item = h('li', {}, wait(branch), error && wholeReport(branch.report, error), h('ul', {}, ...branch.clauses.map(clause)));
      item.style.marginLeft = `${Math.min(branch.depth, 6)}em`;
      return item;
    }),
    Compensations: it.compensations.map(code),
    'Kept signals': it.result ? [] : it.signals.map(code),
    'Untaken signals': (it.result?.untaken_signals ?? []).map(code),
    'Unread mail': it.mail.map(code),
  };
  const filled = Object.entries(lists).filter(([, items]) => items.length > 0);
  return [...filled.flatMap(([title, items]) => [h('h3', {}, title), h('ul', { 'aria-label': title }, ...items)]),
    it.is_cut && h('p', { class: 'muted' }, 'Long lists are cut short.')];
}

/** @param {import('./link.js').Link} api @param {{space?: string, agent?: string, key: string}} which */
export function workflow(api, which) {
  const [head, body, result, chart] = [h('div', { class: 'head' }), h('div', { class: 'card workflow' }), notice(), workflowChart()];
  const typed = h('input', { type: 'text', placeholder: 'approved(ada)', spellcheck: false, required: true });
  const resume = h('button', { type: 'button', onclick: () => act('resume') }, 'Resume');
  const skip = carefulButton('Skip', 'Skip this step?', () => act('skip'));
  const cancel = carefulButton('Cancel', 'Cancel it?', () => act('cancel'));
  const form = h('form', { class: 'row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    void act('signal', typed.value);
  } }, h('label', { class: 'field' }, h('span', {}, 'Signal'), typed), h('button', { type: 'submit' }, 'Send'), resume, skip, cancel);
  const element = h('section', { class: 'detail', 'aria-label': 'Workflow', hidden: true }, head, form, result.element, body, chart.element);
  let last = '';

  /** @param {string} command @param {string} [term] */
  async function act(command, term) {
    result.clear();
    try {
      /** @type {{workflow: Workflow, setback?: string, is_read: boolean}} */
      const { workflow: it, setback, is_read: isRead } = await api.ask('/v1/workflows/command', { ...which, command, term });
      if (term) typed.value = '';
      draw(it);
      const main = mainOf(it);
      // The setback quotes the raw term, and the report is right below.
      if (setback) result.fail(main?.parked && main.report ? `${it.key} is parked${command === 'resume' ? ' again' : ''}.` : setback);
      else if (!isRead && it.dead_letters?.length) result.say('The command is stored, and waits behind a dead letter.');
      else if (!isRead) result.say(`The command is stored, and takes effect when ${it.agent} reads it.`);
      else result.say(it.result ? `${it.key} has ended: ${doing(it)}` : `${it.key} is ${it.status}.`);
    } catch (why) {
      result.fail(why);
    }
  }

  /** @param {Workflow} it */
  function draw(it) {
    element.hidden = false;
    chart.show(it);
    // New elements would end a selection of text.
    const now = JSON.stringify({ ...it, index: 0 });
    if (now === last) return;
    last = now;
    fill(head, h('h2', {}, it.key), badge(it), h('span', { class: 'muted' }, `a workflow of ${it.agent}`));
    fill(body, ...details(it));
    form.hidden = Boolean(it.result);
    resume.hidden = it.status !== 'parked';
    cancel.hidden = Boolean(it.compensates_for) || mainOf(it)?.phase === 'ending';
    skip.hidden = resume.hidden || !cancel.hidden;
  }

  return { element, load: async () => draw(await api.ask('/v1/workflows/show', which)) };
}
