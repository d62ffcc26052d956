// @ts-check
/** The versions of a deployed agent, the newest first, and the way back to an earlier one. */

import { h } from './dom.js';
import { number, time } from './format.js';
import { notice } from './parts.js';
import { rollBack } from './rollback.js';
import { table } from './table.js';

/** @typedef {{version: number, hash: string, main: string, author: string, at: string, repeats?: number, index?: number, failed?: string}} Version */

/** @param {import('./link.js').Link} api */
export function deployments(api) {
  /** @type {Version | undefined} */
  let current;
  let path = '';
  let agent = { route: '', space: '' };
  const result = notice();
  const versions = table('Deployments', (/** @type {Version} */ it) => String(it.version), {
    Version: (it) => `${it.version}${it.repeats ? ` (rollback to ${it.repeats})` : ''}`,
    State(it) {
      if (it.index === undefined) return it.failed === undefined ? 'pending' : `failed: ${it.failed}`;
      return `${it === current ? 'current' : 'ran'} from index ${number(it.index)}`;
    },
    Rollback: ({ version, hash, index }) => (index === undefined || hash === current?.hash ? ''
      : h('button', { type: 'button', 'aria-label': `Roll back to version ${version}`, onclick: () => rollBack(api, agent, version, result.say) }, 'Roll back')),
    File: (it) => it.main,
    By: (it) => it.author,
    When: (it) => time(Date.parse(it.at) * 1000),
  });
  versions.element.classList.add('wide');
  const element = h('section', { class: 'detail', hidden: true }, h('h3', {}, 'Deployments'), result.element, versions.element);
  return {
    element,
    /** @param {import('./whole.js').Agent} chosen */
    choose(chosen) {
      const { route, space, version } = chosen;
      const now = version ? `/v1/deployments/${encodeURIComponent(route)}?space=${encodeURIComponent(space)}` : '';
      if (now === path) return;
      [path, agent, element.hidden] = [now, chosen, true];
      result.clear();
    },
    async load() {
      const asked = path;
      if (!asked) return;
      /** @type {Version[]} */
      const all = (await api.ask(asked)).versions.toReversed();
      if (asked !== path) return;
      current = all.find((it) => it.index !== undefined);
      versions.show(all);
      element.hidden = false;
    },
  };
}
