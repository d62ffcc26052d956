// @ts-check
/** The versions of a deployed agent, the newest first. */

import { h } from './dom.js';
import { number, time } from './format.js';
import { table } from './table.js';

/** @typedef {{version: number, main: string, author: string, at: string, repeats?: number, index?: number, failed?: string}} Version */

/** @param {import('./link.js').Link} api */
export function deployments(api) {
  /** @type {Version | undefined} */
  let current;
  let path = '';
  const versions = table('Deployments', (/** @type {Version} */ it) => String(it.version), {
    Version: (it) => `${it.version}${it.repeats ? ` (rollback to ${it.repeats})` : ''}`,
    State(it) {
      if (it.index === undefined) return it.failed === undefined ? 'pending' : `failed: ${it.failed}`;
      return `${it === current ? 'current' : 'ran'} from index ${number(it.index)}`;
    },
    File: (it) => it.main,
    By: (it) => it.author,
    When: (it) => time(Date.parse(it.at) * 1000),
  });
  versions.element.classList.add('wide');
  const element = h('section', { class: 'detail', hidden: true }, h('h3', {}, 'Deployments'), versions.element);
  return {
    element,
    /** @param {import('./whole.js').Agent} agent */
    choose({ route, space, version }) {
      const now = version ? `/v1/deployments/${encodeURIComponent(route)}?space=${encodeURIComponent(space)}` : '';
      if (now !== path) element.hidden = true;
      path = now;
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
