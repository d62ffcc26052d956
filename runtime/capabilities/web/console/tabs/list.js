// @ts-check
/** The tabs, from left to right. The module of a tab exports `create(panel, api)`. */

import * as overview from './overview.js';

/** @typedef {{show?: () => void, hide?: () => void}} Tab */
/** @typedef {{create: (panel: HTMLElement, api: import('../link.js').Link) => Tab}} TabModule */
/** @typedef {{id: string, title: string, load: () => Promise<TabModule>}} Entry */

/** Those that the node's capabilities add, as its page says. @type {{id: string, title: string}[]} */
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
  { id: 'gossip', title: 'Gossip', load: () => import('./gossip.js') },
  ...added.map(({ id, title }) => ({ id, title, load: () => import(`./${id}.js`) })),
];
