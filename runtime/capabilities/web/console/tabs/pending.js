// @ts-check
/** The activities and scheduled events that are pending in a space. */

import { remember } from '../address.js';
import { fill, h, sync } from '../dom.js';
import { carefulButton, notice, repeated, spaceChoice } from '../parts.js';
import { foldedReport } from '../report.js';

const MOST = 100;

/** @typedef {{kind: string, term: string, due?: string, repeats?: string, agent?: string, result_at?: string, attempts?: number, last_error?: string, report?: string}} Entry */

/** @type {import('./list.js').TabModule['create']} */
export function create(panel, api) {
  const [error, result] = [notice(), notice()];
  const spaces = spaceChoice(api, () => refresh(), (it) => it.schedules || it.activities);
  const typed = h('input', { type: 'text', placeholder: 'charge(_)', spellcheck: false });
  /** @type {string | undefined} */
  let pattern;
  /** A search reads all entries, so it is repeated only on request. */
  let searched = '';
  let requests = 0;
  const refresh = () => {
    requests += 1;
    searched = '';
    remember('pending', { space: spaces.value(), pattern });
    void poll.now();
  };
  const form = h('form', { class: 'card row', onsubmit: (/** @type {Event} */ event) => {
    event.preventDefault();
    pattern = typed.value.trim() || undefined;
    refresh();
  } }, spaces.element, h('label', { class: 'field grow' }, h('span', {}, 'Pattern'), typed), h('button', { type: 'submit' }, 'Find'));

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

  /** @param {string} space @param {Entry} entry */
  async function run(space, { term, repeats }) {
    try {
      const { total } = await api.ask('/v1/pending/run', { space, pattern: term });
      result.say(total ? `${term} was sent. ${repeats ? 'Its schedule keeps its times.' : 'Its schedule is used up.'}` : `${term} has ended meanwhile.`);
      refresh();
    } catch (why) {
      result.fail(why);
    }
  }

  const cards = [card('Activities', 'activity', cancel), card('Schedules', 'schedule', cancel, run)];
  fill(panel, form, error.element, result.element, ...cards.map((it) => it.element));

  const poll = repeated(1000, async () => {
    try {
      const space = await spaces.load();
      if (pattern && searched === space) return;
      const asked = requests;
      for (const { kind, show } of cards) show(space, await api.ask('/v1/pending', { space, kind, pattern, limit: MOST }));
      if (asked === requests) searched = space;
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
  return {
    show(params) {
      spaces.want(params.space);
      [pattern, typed.value, searched] = [params.pattern, params.pattern ?? '', ''];
      poll.show();
    },
    hide: poll.hide,
  };
}

/**
 * @param {string} title
 * @param {string} kind
 * @param {(space: string, entry: Entry) => void} cancel
 * @param {(space: string, entry: Entry) => void} [run]
 */
function card(title, kind, cancel, run) {
  const count = h('span', { class: 'muted' });
  const list = h('ul', { class: 'letters', 'aria-label': title });
  return {
    kind,
    element: h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h2', {}, title), count), list),
    /** @param {string} space @param {{entries: Entry[], total: number}} pending */
    show(space, { entries, total }) {
      count.textContent = total > entries.length ? `the first ${entries.length} of ${total}` : String(total || 'none');
      const row = (/** @type {Entry} */ entry) => h('li', {}, h('code', {}, entry.term),
        h('div', { class: 'reason' }, h('span'), entry.last_error && foldedReport(entry.report, entry.last_error)),
        h('span', { class: 'buttons' },
          run && carefulButton('Run now', entry.repeats ? 'Run it now?' : 'Run it now, and not later?', () => run(space, entry)),
          carefulButton('Cancel', 'Cancel it?', () => cancel(space, entry))));
      sync(list, entries, (it) => JSON.stringify([space, it.agent, it.term, it.repeats, it.last_error]), row, (element, entry) => {
        element.children[1].children[0].textContent = describe(entry);
      });
    },
  };
}

/** @param {Entry} entry */
function describe({ agent, due, repeats, attempts, result_at: result, last_error: error }) {
  const when = due ? `due ${new Date(due).toLocaleString()}` : result ? 'its result is not handled yet' : 'first attempt';
  return [agent, when, repeats, error && `attempt ${attempts} failed:`].filter(Boolean).join(' · ');
}
