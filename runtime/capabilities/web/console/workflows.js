// @ts-check
/** The workflows of a space: where each one waits, and what an operator can do about it. */

import { fill, h, sync } from './dom.js';
import { carefulButton, choice, notice } from './parts.js';

const MOST = 50;
const PENDING = ['parked', 'compensating', 'cancelling', 'running'];

/**
 * @typedef {{predicate: string, place: string, bindings: Record<string, string>}} Clause
 * @typedef {{depth: number, phase: string, waits_for: string, place?: string, due?: string, attempts?: number, last_error?: string,
 *   is_over: boolean, parked?: string, decided?: string, clauses: Clause[]}} Branch
 * @typedef {{agent: string, key: string, status: string, goal: string, compensates_for?: string,
 *   result?: {text: string, untaken_signals?: string[]}, dead_letters?: {position: string, reason: string}[],
 *   branches: Branch[], compensations: string[], signals: string[], mail: string[], is_cut: boolean,
 *   timeline: {time: string, place?: string, what: string, outcome?: string}[]}} Workflow
 */

/**
 * @param {import('./link.js').Link} api
 * @param {ReturnType<typeof notice>} result tells of a workflow that may have left the list
 * @param {() => void} refresh
 */
export function workflows(api, result, refresh) {
  const count = h('span', { class: 'muted' });
  const list = h('div');
  const shown = choice('Status', refresh);
  shown.offer(['pending', ...PENDING, 'ended']);
  const element = h('section', { class: 'card flush', 'aria-label': 'Workflows', hidden: true },
    h('div', { class: 'head' }, h('h2', {}, 'Workflows'), count, shown.element), list);
  /** @type {WeakMap<Element, (it: Workflow) => Promise<void>>} */
  const updates = new WeakMap();

  /** @param {string} space @param {Workflow} first */
  function row(space, { agent, key }) {
    const [summary, body, problem] = [h('summary'), h('div'), notice()];
    /** @param {string} command @param {string} [term] */
    async function act(command, term) {
      problem.clear();
      result.clear();
      try {
        const { workflow, setback, is_read: isRead } = await api.ask('/v1/workflows/command', { space, agent, key, command, term });
        if (term) typed.value = '';
        if (setback) problem.fail(setback);
        else if (!isRead && workflow.dead_letters?.length) result.say('The command is stored, and waits behind a dead letter.');
        else if (!isRead) result.say(`The command is stored, and takes effect when ${agent} reads it.`);
        else result.say(workflow.result ? `${key} has ended with ${workflow.result.text}.` : `${key} is ${workflow.status}.`);
        refresh();
      } catch (why) {
        problem.fail(why);
      }
    }
    const typed = h('input', { type: 'text', placeholder: 'approved(ada)', spellcheck: false, required: true });
    const resume = h('button', { type: 'button', onclick: () => act('resume') }, 'Resume');
    const skip = carefulButton('Skip', 'Skip this step?', () => act('skip'));
    const cancel = carefulButton('Cancel', 'Cancel it?', () => act('cancel'));
    const form = h('form', { class: 'row', onsubmit: (/** @type {Event} */ event) => {
      event.preventDefault();
      void act('signal', typed.value);
    } }, h('label', { class: 'field' }, h('span', {}, 'Signal'), typed), h('button', { type: 'submit' }, 'Send'), resume, skip, cancel);
    const made = h('details', { class: 'workflow', ontoggle: refresh }, summary, body, form, problem.element);
    let last = '';
    updates.set(made, async (listed) => {
      /** @type {Workflow} */
      const it = made.open && listed.is_cut ? await api.ask('/v1/workflows/show', { space, agent, key }).catch(() => listed) : listed;
      // New elements would end a selection of text.
      const now = JSON.stringify({ ...it, index: 0 });
      if (now === last) return;
      last = now;
      const main = it.branches.find((branch) => branch.parked) ?? it.branches.find((branch) => branch.last_error) ?? it.branches[0];
      const letter = it.dead_letters?.[0];
      const doing = letter ? `waits for the dead letter at ${letter.position}` : main && wait(main);
      fill(summary, h('code', {}, key), ' ', h('strong', {}, it.status),
        h('span', { class: 'muted' }, ` · ${agent} · ${it.result?.text ?? doing ?? 'not started yet'}`));
      fill(body, ...details(it));
      form.hidden = Boolean(it.result);
      resume.hidden = it.status !== 'parked';
      cancel.hidden = Boolean(it.compensates_for) || main?.phase === 'ending';
      skip.hidden = resume.hidden || !cancel.hidden;
    });
    return made;
  }

  return {
    element,
    /** @param {string} space @param {string} [pattern] */
    async load(space, pattern) {
      const status = shown.select.value === 'pending' ? PENDING : [shown.select.value];
      /** @type {{workflows: Workflow[], agents: string[], more: boolean, total?: number}} */
      const { workflows: all, agents, more, total } = await api.ask('/v1/workflows', { space, pattern, status, limit: MOST });
      element.hidden = agents.length === 0;
      count.textContent = more ? `the first ${all.length} of ${total ?? 'more'}` : String(all.length || 'none');
      sync(list, all, (it) => JSON.stringify([space, it.agent, it.key]), (it) => row(space, it));
      await Promise.all(all.map((it, n) => updates.get(list.children[n])?.(it)));
    },
  };
}

const local = (/** @type {string} */ time) => new Date(time).toLocaleString();

/** @param {Branch} it */
function wait(it) {
  return [
    it.parked ? `parked after ${it.parked}` : `waits for ${it.waits_for}`,
    it.place,
    it.last_error && `attempt ${it.attempts} failed: ${it.last_error}`,
    it.due && `${it.last_error ? 'next at' : 'until'} ${local(it.due)}`,
    it.decided && `ends with ${it.decided} once these have stopped`,
    it.is_over && 'the wait is over, and the agent has yet to go on',
  ].filter(Boolean).join(' · ');
}

/** @param {Workflow} it */
function details(it) {
  const code = (/** @type {string} */ text) => h('li', {}, h('code', {}, text));
  const clause = (/** @type {Clause} */ { predicate, place, bindings }) => h('li', {}, h('span', { class: 'muted' }, `in ${predicate} at ${place} `),
    h('code', {}, Object.entries(bindings).map((pair) => pair.join(' = ')).join(', ')));
  const lists = {
    Goal: [code(it.goal)],
    'Compensates after': it.compensates_for ? [code(it.compensates_for)] : [],
    'Dead letters': (it.dead_letters ?? []).map(({ position, reason }) => code(`${position}: ${reason}`)),
    Branches: it.branches.map((branch) => {
      const item = h('li', {}, wait(branch), h('ul', {}, ...branch.clauses.map(clause)));
      item.style.marginLeft = `${Math.min(branch.depth, 6)}em`;
      return item;
    }),
    Compensations: it.compensations.map(code),
    'Kept signals': it.result ? [] : it.signals.map(code),
    'Untaken signals': (it.result?.untaken_signals ?? []).map(code),
    'Unread mail': it.mail.map(code),
    Timeline: it.timeline.map(({ time, place, what, outcome }) => h('li', {}, h('span', { class: 'muted' }, `${local(time)} ${place ?? ''} `),
      h('code', {}, outcome ? `${what}: ${outcome}` : what))),
  };
  const filled = Object.entries(lists).filter(([, items]) => items.length > 0);
  return [...filled.flatMap(([title, items]) => [h('h3', {}, title), h('ul', { 'aria-label': title }, ...items)]),
    it.is_cut && h('p', { class: 'muted' }, 'Long lists are cut short.')];
}
