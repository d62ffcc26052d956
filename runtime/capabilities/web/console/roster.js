// @ts-check
/** Tables of all members and all agents of the node's spaces. */

import { h } from './dom.js';
import { number } from './format.js';
import { table } from './table.js';

/** @typedef {import('./whole.js').Agent} Agent */
/** @typedef {{node: string, role: string, up: boolean, version: string | null, index: number | null, sync_ms: number | null}} Member */

const NONE = '–';

export function roster() {
  const members = table('Members', (/** @type {Member & {space: string}} */ it) => `${it.space} ${it.node}`, {
    Member: (it) => it.node,
    State: (it) => (it.up ? 'up' : 'missing'),
    Space: (it) => it.space,
    Role: (it) => it.role,
    Index: (it) => (it.index === null ? NONE : number(it.index)),
    'Disk write': (it) => (it.sync_ms === null ? NONE : `${number(it.sync_ms)} ms`),
    Synod: (it) => it.version ?? NONE,
  });
  const agents = table('All agents', (/** @type {Agent} */ it) => `${it.space} ${it.name}`, {
    Agent: (it) => it.name,
    State: (it) => it.state,
    Space: (it) => it.space,
    Node: (it) => it.node ?? NONE,
    Standbys: (it) => it.standby.join(', ') || NONE,
    Version: (it) => String(it.version ?? NONE),
    Lag: (it) => number(it.lag),
    Calls: (it) => number(it.calls ?? 0),
    'Call errors': (it) => number(it.call_errors ?? 0),
  });
  for (const it of [members, agents]) it.element.classList.add('wide');
  const element = h('div', { class: 'detail', hidden: true }, members.element, agents.element);
  return {
    element,
    /** @param {{space: string, members: Member[]}[]} whole @param {Agent[]} all */
    show(whole, all) {
      members.show(whole.filter((it) => it.members.length > 1).flatMap((of) => of.members.map((it) => ({ ...it, space: of.space }))));
      agents.show(all);
      element.hidden = members.element.hidden && agents.element.hidden;
    },
  };
}
