// @ts-check
/** The groups on the network. */

import { fill, h } from '/console/dom.js';
import { number } from '/console/format.js';
import { notice, repeated } from '/console/parts.js';
import { table } from '/console/table.js';

/** @typedef {{group: string, members: number, joined: boolean, address?: string}} Group */

/** @type {import('/console/tabs/list.js').TabModule['create']} */
export function create(panel, api) {
  const error = notice();
  const empty = h('p', { class: 'empty', hidden: true }, 'No node is in a group. Join one on the node: ',
    h('code', {}, 'synod group join NAME'));
  const all = table('Groups', (/** @type {Group} */ it) => it.group, {
    Name: (it) => it.group,
    Members: (it) => number(it.members),
    'This node': (it) => (it.joined ? it.address ?? 'is a member' : ''),
  });
  fill(panel, error.element, empty, all.element);
  return repeated(1000, async () => {
    try {
      const groups = await api.ask('/v1/groups');
      empty.hidden = groups.length > 0;
      all.show(groups);
      error.clear();
    } catch (why) {
      error.fail(why);
    }
  });
}
