// @ts-check
/** Asks goals, once or live. Asking only reads: a goal writes by a button of its own, as one transaction. */

import { SynodError } from '/client/synod.js';
import { acting } from '../acting.js';
import { answers } from '../answers.js';
import { completion } from '../complete.js';
import { fill, h } from '../dom.js';
import { counted, number } from '../format.js';
import { carefulButton, choice, notice } from '../parts.js';
import { past } from '../past.js';
import { proof } from '../proof.js';
import { STATUS, agentsIn, callable } from '../whole.js';
import { writeOnce } from '../write.js';

const PAGE = 100;

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const field = h('textarea', { id: 'goal', rows: 2, spellcheck: false, autocapitalize: 'off', placeholder: 'account(Name, Balance)', onkeydown: press });
  const complete = completion(field);
  const earlier = past();
  const agent = choice('Agent', () => void learn());
  const user = acting();
  const live = h('input', { type: 'checkbox', role: 'switch' });
  const start = h('button', { type: 'submit', class: 'primary' }, 'Ask');
  const whyButton = h('button', { type: 'button', onclick: () => submit(explain) }, 'Why?');
  const commit = carefulButton('Run as transaction', 'Commit its writes?', () => submit(write));
  const stopButton = h('button', { type: 'button', disabled: true, onclick: () => finish('Stopped.') }, 'Stop');
  const state = h('p', { class: 'muted', role: 'status' });
  const output = h('pre', { class: 'printed', hidden: true, 'aria-label': 'Output' });
  const found = answers();
  const tree = proof();
  const more = h('button', { type: 'button', hidden: true, onclick: () => ask(asked, limit * 10) }, 'More answers');
  const form = h('form', { class: 'card', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    submit();
  } },
  h('label', { for: 'goal', class: 'hidden' }, 'Goal'),
  h('div', { class: 'goal' }, field, complete.element),
  h('div', { class: 'row' }, start, whyButton, stopButton, commit, h('label', { class: 'check' }, live, 'Live'), agent.element,
    h('span', { class: 'muted hint' }, 'Enter asks, Shift+Enter begins a line, ↑ earlier goals, Tab completes')),
  user.element);
  fill(panel, form, error.element, state, output, found.element, tree.element, more);

  let agents = callable([]);
  let asked = '';
  /** The user of the last goal. @type {import('../acting.js').ActAs | undefined} */
  let as;
  let limit = PAGE;
  /** @type {(() => void) | null} */
  let stop = null;

  /** @param {KeyboardEvent} event */
  function press(event) {
    if (event.isComposing) return;
    if (complete.press(event)) {
      event.preventDefault();
    } else if (event.key === 'Enter' && !event.shiftKey) {
      event.preventDefault();
      submit();
    } else if (event.key === 'ArrowUp' && !field.value.slice(0, field.selectionStart).includes('\n')) {
      recall(event, -1);
    } else if (event.key === 'ArrowDown' && !field.value.slice(field.selectionEnd).includes('\n')) {
      recall(event, 1);
    }
  }

  /** @param {Event} event @param {-1 | 1} by */
  function recall(event, by) {
    const goal = earlier.go(by, field.value);
    if (goal === null) return;
    event.preventDefault();
    field.value = goal;
    field.setSelectionRange(goal.length, goal.length);
  }

  /** @param {(goal: string) => unknown} [run] */
  function submit(run = live.checked ? watch : (goal) => ask(goal, PAGE)) {
    const goal = field.value.trim().replace(/\.$/, '');
    complete.close();
    if (!goal || commit.disabled) return;
    try {
      as = user.read();
    } catch (why) {
      error.fail(why);
      return;
    }
    earlier.add(goal);
    run(goal);
  }

  function begin() {
    stop?.();
    found.clear();
    tree.clear();
    error.clear();
    output.hidden = true;
    output.textContent = '';
    more.hidden = true;
    stopButton.disabled = false;
    state.textContent = 'Asking …';
  }

  /** @param {string} text */
  function finish(text) {
    stop?.();
    stop = null;
    stopButton.disabled = true;
    state.textContent = text;
  }

  /** @param {any} why */
  function fail(why) {
    finish('');
    error.fail(why);
    const [problem] = why.problems ?? [];
    if (!problem) return;
    const before = field.value.split('\n').slice(0, problem.line - 1).join('\n');
    const at = before.length + (problem.line > 1 ? 1 : 0) + problem.column - 1;
    field.focus();
    field.setSelectionRange(at, at + 1);
  }

  const target = () => ({ ...(agent.select.value ? { agent: agent.select.value } : {}), ...(as && { as }) });

  /** @param {string} goal @param {number} most */
  function ask(goal, most) {
    begin();
    [asked, limit] = [goal, most];
    const began = performance.now();
    stop = api.follow({ path: '/v1/query', body: { goal, limit, read_only: true, ...target() } }, {
      event(event) {
        display(event);
        if (event.event === 'error') {
          refuse(new SynodError(event));
        } else if (event.event === 'end') {
          const count = found.count();
          const took = `${number(Math.round(performance.now() - began))} ms`;
          more.hidden = !event.more || most >= 10_000;
          finish(count ? `${counted(count, 'answer')}${event.more ? ', and there are more' : ''} · ${took} · at index ${number(event.index)}` : `false · ${took}`);
        }
      },
      end: (why) => why && refuse(why),
    }, false);
  }

  /** @param {string} goal */
  async function explain(goal) {
    begin();
    const chosen = agents.get(agent.select.value);
    if (chosen && !chosen.here) {
      fail(new Error(`Only a node that has ${chosen.route} can show a proof${chosen.node ? `: open the console of ${chosen.node}` : ''}.`));
      return;
    }
    let isWanted = true;
    stop = () => {
      isWanted = false;
    };
    try {
      const told = await api.ask('/v1/why', { goal, ...target() });
      if (!isWanted) return;
      tree.show(told);
      display(told);
      finish(`The goal ${told.result} · at index ${number(told.index)}`);
    } catch (why) {
      if (isWanted) fail(why);
    }
  }

  /** @param {SynodError} why */
  function refuse(why) {
    const hint = 'Asking only reads, and nothing was changed. To let the goal write, press “Run as transaction”.';
    fail(why.reason === 'would_write' ? new Error(`${hint} ${why.message}`) : why);
  }

  /** @param {any} event of a goal */
  function display(event) {
    if (event.event === 'answer') {
      found.add(event, false);
    } else if (event.event === 'output') {
      output.hidden = false;
      output.append(event.text);
    }
    if (event.stale_ms === undefined) return;
    error.fail(`This may be stale: the node has followed no leader for ${number(Math.ceil(event.stale_ms / 1000))} s.`);
  }

  /** @param {string} goal */
  async function write(goal) {
    begin();
    // Stopping would not take it back, and the next goal would hide its outcome.
    stopButton.disabled = start.disabled = commit.disabled = true;
    state.textContent = 'Running …';
    const space = agents.get(agent.select.value)?.space;
    try {
      const result = await writeOnce(api, 'transaction', space, (client) => client.transact(goal, { ...target(), space }));
      for (const answer of result.answers) found.add(answer, false);
      if (result.output) display({ event: 'output', text: result.output });
      display(result);
      const { succeeded, index = 0 } = result;
      finish(succeeded ? `Committed · at index ${number(index)}` : 'false · nothing was written');
    } catch (why) {
      fail(why);
    } finally {
      start.disabled = commit.disabled = false;
    }
  }

  /** @param {string} goal */
  function watch(goal) {
    begin();
    let isFirst = true;
    stop = api.follow({ path: '/v1/live', body: { goal, ...target() } }, {
      event(event) {
        if (event.event === 'error') {
          const said = (/** @type {string} */ text) => `The goal cannot be solved as the facts are now: ${text}`;
          error.fail(new SynodError({ code: event.code, message: said(event.message ?? ''), report: event.report && said(event.report) }));
          return;
        }
        error.clear();
        if (isFirst) found.clear();
        for (const answer of event.removed) found.remove(answer);
        for (const answer of event.added) found.add(answer, !isFirst);
        isFirst = false;
        const hidden = found.hidden();
        state.textContent = `Live · ${counted(found.count(), 'answer')}${hidden ? `, ${number(hidden)} not shown` : ''} · at index ${number(event.index)}`;
      },
      // What is shown stays until the node knows more.
      again() {
        isFirst = true;
      },
      end: fail,
    });
  }

  async function learn() {
    if (!agent.select.value) return;
    try {
      complete.know(await api.ask(`/v1/agents/${encodeURIComponent(agent.select.value)}/predicates`));
    } catch {
      // Goals can be asked without completion.
    }
  }

  async function show() {
    field.focus();
    try {
      agents = callable(agentsIn(await api.ask(STATUS)));
      agent.offer([...agents.keys()]);
    } catch {
      // A token for one agent may not list them, and needs no choice.
    }
    agent.element.hidden = agent.select.options.length === 0;
    await learn();
  }
  return { show };
}
