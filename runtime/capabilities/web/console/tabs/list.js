// @ts-check
/** The tabs, from left to right. The module of a tab exports `create(panel, api)`. */

import * as overview from './overview.js';

/** @typedef {{show?: () => void, hide?: () => void}} Tab */
/** @typedef {{create: (panel: HTMLElement, api: import('../link.js').Link) => Tab}} TabModule */
/** A tab with `isUsed` is folded away until that says yes. @typedef {{id: string, title: string, isUsed?: (api: import('../link.js').Link) => Promise<boolean>, load: () => Promise<TabModule>}} Entry */

/** Those that the node's capabilities add, as its page says. @type {{id: string, title: string, list: string}[]} */
const added = JSON.parse(document.querySelector('meta[name=tabs]')?.getAttribute('content') || '[]');

/** @type {Entry[]} */
export const TABS = [
  { id: 'overview', title: 'Overview', load: async () => overview },
  { id: 'agents', title: 'Agents', load: () => import('./agents.js') },
  { id: 'pending', title: 'Pending', load: () => import('./pending.js') },
  { id: 'log', title: 'Log', load: () => import('./log.js') },
  { id: 'facts', title: 'Facts', load: () => import('./facts.js') },
  { id: 'ask', title: 'Ask', load: () => import('./ask.js') },
  { id: 'forms', title: 'Forms', load: () => import('./forms.js') },
  // Topics leave no trace that would tell of their use.
  { id: 'gossip', title: 'Gossip', isUsed: async () => false, load: () => import('./gossip.js') },
  ...added.map(/** @returns {Entry} */ ({ id, title, list }) => ({ id, title, isUsed: async (api) => (await api.ask(list)).length > 0, load: () => import(`./${id}.js`) })),
];
