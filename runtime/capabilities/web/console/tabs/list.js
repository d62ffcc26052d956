// @ts-check
/** The tabs, from left to right. The module of a tab exports `create(panel, api)`. */

import * as overview from './overview.js';

/** `show` is called again when the address changes. @typedef {{show?: (params: import('../address.js').Params) => void, hide?: () => void}} Tab */
/** @typedef {{create: (panel: HTMLElement, api: import('../link.js').Link) => Tab}} TabModule */
/** A tab with `isUsed` is folded away until that says yes. @typedef {{id: string, title: string, group: string, isUsed?: (api: import('../link.js').Link) => Promise<boolean>, load: () => Promise<TabModule>}} Entry */

/** Those that the node's capabilities add, as its page says. @type {{id: string, title: string, list: string}[]} */
const added = JSON.parse(document.querySelector('meta[name=tabs]')?.getAttribute('content') || '[]');

/** @type {Entry[]} */
export const TABS = [
  { id: 'overview', title: 'Overview', group: 'Monitor', load: async () => overview },
  { id: 'agents', title: 'Agents', group: 'Monitor', load: () => import('./agents.js') },
  { id: 'log', title: 'Log', group: 'Monitor', load: () => import('./log.js') },
  { id: 'facts', title: 'Facts', group: 'Data', load: () => import('./facts.js') },
  { id: 'schema', title: 'Schema', group: 'Data', load: () => import('./schema.js') },
  { id: 'ask', title: 'Ask', group: 'Data', load: () => import('./ask.js') },
  { id: 'workflows', title: 'Workflows', group: 'Work', load: () => import('./workflows.js') },
  { id: 'pending', title: 'Pending', group: 'Work', load: () => import('./pending.js') },
  { id: 'forms', title: 'Forms', group: 'Work', load: () => import('./forms.js') },
  // Topics leave no trace that would tell of their use.
  { id: 'gossip', title: 'Gossip', group: 'Network', isUsed: async () => false, load: () => import('./gossip.js') },
  ...added.map(/** @returns {Entry} */ ({ id, title, list }) =>
    ({ id, title, group: 'Network', isUsed: async (api) => (await api.ask(list)).length > 0, load: () => import(`./${id}.js`) })),
];
