// @ts-check
/** The workflows, activities and scheduled events that are pending in a space. */

import { fill, h, sync } from '../dom.js';
import { carefulButton, choice, notice, repeated } from '../parts.js';
import { workflows } from '../workflows.js';

const MOST = 100;

/** @typedef {{kind: string, term: string, due?: string, repeats?: string, agent?: string, result_at?: string, attempts?: number, last_error?: string}} Entry */

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const [error, result] = [notice(), notice()];
  const spaces = choice('Space', () => void poll.now());
  const typed = h('input', { type: 'text', placeholder: 'charge(_)', spellcheck: false });
  /** @type {string | undefined} */
  let pattern;
  /** A search reads all entries, so it is repeated only on request. */
  let searched = '';
  let requests = 0;
  const refresh = () => {
    requests += 1;
    searched = '';
    void poll.now();
  };
  const form = h('form', { class: 'row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    pattern = typed.value.trim() || undefined;
    refresh();
  } }, spaces.element, h('label', { class: 'field' }, h('span', {}, 'Pattern'), typed), h('button', { type: 'submit' }, 'Find'));

  /** @param {string} space @param {Entry} entry */
  async function cancel(space, { kind, agent, term }) {
    try {
      const { total } = await api.ask('/v1/pending/cancel', { space, kind, agent, pattern: term });
      result.say(total ? `${term} is cancelled.` : `${term} has ended meanwhile.`);
      refresh();
    } catch (why) {
      result.fail(why);
    }
  }

  const cards = [card('Activities', 'activity', cancel), card('Schedules', 'schedule', cancel)];
  const flows = workflows(api, result, refresh);
  fill(panel, form, error.element, result.element, flows.element, ...cards.map((it) => it.element));

  const poll = repeated(1000, async () => {
    try {
      const all = await api.ask('/v1/spaces');
      const busy = all.find((/** @type {any} */ it) => it.schedules || it.activities || it.workflows);
      spaces.offer(all.map((/** @type {any} */ it) => it.name), spaces.select.value || busy?.name);
      const space = spaces.select.value;
      if (pattern && searched === space) return;
      const asked = requests;
      await flows.load(space, pattern);
      for (const { kind, show } of cards) show(space, await api.ask('/v1/pending', { space, kind, pattern, limit: MOST }));
      if (asked === requests) searched = space;
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
  return poll;
}

/**
 * @param {string} title
 * @param {string} kind
 * @param {(space: string, entry: Entry) => void} cancel
 */
function card(title, kind, cancel) {
  const count = h('span', { class: 'muted' });
  const list = h('ul', { class: 'letters', 'aria-label': title });
  return {
    kind,
    element: h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h2', {}, title), count), list),
    /** @param {string} space @param {{entries: Entry[], total: number}} pending */
    show(space, { entries, total }) {
      count.textContent = total > entries.length ? `the first ${entries.length} of ${total}` : String(total || 'none');
      const row = (/** @type {Entry} */ entry) => h('li', {}, h('code', {}, entry.term), h('span'),
        h('span', { class: 'buttons' }, carefulButton('Cancel', 'Cancel it?', () => cancel(space, entry))));
      sync(list, entries, (it) => JSON.stringify([space, it.agent, it.term]), row, (element, entry) => {
        element.children[1].className = entry.last_error ? 'reason' : 'muted';
        element.children[1].textContent = describe(entry);
      });
    },
  };
}

/** @param {Entry} entry */
function describe({ agent, due, repeats, attempts, result_at: result, last_error: error }) {
  const when = due ? `due ${new Date(due).toLocaleString()}` : result ? 'its result is not handled yet' : 'first attempt';
  return [agent, when, repeats, error && `attempt ${attempts} failed: ${error}`].filter(Boolean).join(' · ');
}
