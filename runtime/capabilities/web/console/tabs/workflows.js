// @ts-check
/** The workflows of a space, or the one that the address names. */

import { addressOf, remember } from '../address.js';
import { fill, h } from '../dom.js';
import { counted } from '../format.js';
import { choice, notice, repeated, spaceChoice } from '../parts.js';
import { table } from '../table.js';
import { badge, doing, workflow } from '../workflow.js';

/** @typedef {import('../workflow.js').Workflow} Workflow */

const MOST = 50;
const PENDING = ['parked', 'compensating', 'cancelling', 'running'];
/** @type {Record<string, string[]>} */
const STATUSES = { all: [], pending: PENDING, ...Object.fromEntries([...PENDING, 'ended'].map((it) => [it, [it]])) };

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const spaces = spaceChoice(api, search, (it) => it.workflows);
  const status = choice('Status', search);
  const typed = h('input', { type: 'text', placeholder: 'trip(_)', spellcheck: false, autocapitalize: 'off' });
  const form = h('form', { class: 'card row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    search();
  } }, spaces.element, status.element, h('label', { class: 'field grow' }, h('span', {}, 'Key'), typed), h('button', { type: 'submit' }, 'Find'));
  const count = h('p', { class: 'muted', role: 'status' });
  const list = table('Workflows', (/** @type {Workflow & {space: string}} */ it) => JSON.stringify([it.space, it.agent, it.key]), {
    Key: ({ space, agent, key }) => h('a', { href: addressOf('workflows', { space, agent, key }) }, key),
    Status: badge,
    Agent: (it) => it.agent,
    Now: doing,
  });
  list.element.classList.add('wide', 'keyed');
  const all = h('div', { class: 'detail' }, count, list.element);
  const [back, place] = [h('a', {}, '← All workflows'), h('div')];
  fill(panel, form, back, error.element, all, place);

  /** @type {ReturnType<typeof workflow> | null} */
  let one = null;
  let pattern = '';
  /** A search by pattern reads all workflows, so it is repeated only on request. */
  let [requests, answered] = [0, -1];
  const listed = () => ({ space: spaces.value(), status: status.select.value === 'all' ? '' : status.select.value, pattern });

  function search() {
    pattern = typed.value.trim();
    requests++;
    remember('workflows', listed());
    void poll.now();
  }

  async function load() {
    const space = await spaces.load();
    if (pattern && answered === requests) return;
    const asked = requests;
    /** @type {{workflows: Workflow[], agents: string[], more: boolean, total?: number}} */
    const { workflows, agents, more, total } = await api.ask('/v1/workflows', { space, pattern: pattern || undefined, status: STATUSES[status.select.value], limit: MOST });
    if (asked !== requests) return;
    answered = asked;
    count.textContent = more ? `The first ${workflows.length} of ${total ?? 'more'} workflows. Narrow them by status or key.` : counted(workflows.length, 'workflow');
    if (agents.length === 0) count.textContent = 'No agent of this space has workflows.';
    list.show(workflows.map((it) => ({ ...it, space })));
  }

  const poll = repeated(1000, () => (one ? one.load() : load()).then(error.clear, error.fail));
  status.offer(Object.keys(STATUSES));
  return {
    show(params) {
      const { space, agent, key } = params;
      one = key ? workflow(api, { space, agent, key }) : null;
      fill(place, one?.element);
      [form.hidden, all.hidden, back.hidden, place.hidden] = [!!one, !!one, !one, !one];
      error.clear();
      spaces.want(space);
      if (!one) {
        status.offer(Object.keys(STATUSES), params.status ?? 'all');
        typed.value = pattern = params.pattern ?? '';
        requests++;
      }
      back.href = addressOf('workflows', listed());
      poll.show();
    },
    hide: poll.hide,
  };
}
