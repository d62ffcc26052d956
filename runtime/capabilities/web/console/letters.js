// @ts-check
/** The dead letters of an agent: events that it could not handle. */

import { h, sync } from './dom.js';
import { counted } from './format.js';
import { eventText } from './internal.js';
import { carefulButton, notice } from './parts.js';
import { proof } from './proof.js';
import { foldedReport, headline } from './report.js';

const MOST = 100;

/** @param {import('./link.js').Link} api */
export function letters(api) {
  const result = notice();
  const count = h('span', { class: 'muted' });
  const list = h('ul', { class: 'letters' });
  const tree = proof();
  let name = '';

  const path = () => `/v1/agents/${encodeURIComponent(name)}/letters`;

  /** @param {'retry' | 'drop'} what @param {unknown} which */
  async function act(what, which) {
    tree.clear();
    try {
      const done = await api.ask(`${path()}/${what}`, which);
      const kept = done.filter((/** @type {any} */ letter) => letter.outcome === 'kept');
      const left = await load();
      const reportOf = (/** @type {string} */ position) => left?.find((/** @type {any} */ it) => it.position === position)?.report;
      if (what === 'drop') result.say(`${counted(done.length, 'letter')} dropped.`);
      else if (kept.length === 0) result.say(`${counted(done.length, 'letter')} handled.`);
      else result.fail(`${counted(kept.length, 'letter')} could not be handled again: ${headline(reportOf(kept[0].position), kept[0].why ?? '')}`);
    } catch (why) {
      result.fail(why);
    }
  }

  /** @param {string} position */
  async function trace(position) {
    const asked = name;
    result.clear();
    tree.clear();
    try {
      const told = await api.ask(`/v1/agents/${encodeURIComponent(name)}/trace`, { position });
      if (asked !== name) return;
      tree.show(told);
      tree.element.scrollIntoView({ block: 'nearest' });
    } catch (why) {
      result.fail(why);
    }
  }

  async function load() {
    const asked = name;
    if (!asked) return;
    const all = await api.ask(path());
    if (asked !== name) return;
    count.textContent = all.length > MOST ? `the first ${MOST} of ${all.length}` : String(all.length || 'none');
    buttons.hidden = all.length === 0;
    sync(list, all.slice(0, MOST), (letter) => `${letter.position} ${letter.reason}`, (letter) => h('li', {},
      h('code', {}, eventText(letter.event)),
      h('div', { class: 'reason' }, foldedReport(letter.report, letter.place ? `${letter.reason} at ${letter.place}` : letter.reason)),
      h('span', { class: 'buttons' },
        h('button', { type: 'button', onclick: () => trace(letter.position) }, 'Trace'),
        h('button', { type: 'button', onclick: () => act('retry', { positions: [letter.position] }) }, 'Retry'),
        carefulButton('Drop', 'Drop it?', () => act('drop', { positions: [letter.position] })))));
    return all;
  }

  const buttons = h('span', { class: 'buttons' },
    h('button', { type: 'button', onclick: () => act('retry', { all: true }) }, 'Retry all'),
    carefulButton('Drop all', 'Drop all of them?', () => act('drop', { all: true })));
  const element = h('section', { class: 'card flush' }, h('div', { class: 'head' }, h('h3', {}, 'Letters'), count, buttons), result.element, tree.element, list);
  return {
    element,
    load,
    /** @param {string} agent */
    choose(agent) {
      name = agent;
      result.clear();
      tree.clear();
      sync(list, [], () => 0, () => h('li'));
    },
  };
}
