// @ts-check
/** The agents of the node's spaces, wherever they run, and their predicates. */

import { isInternal } from './internal.js';
import { atom } from './syntax.js';

/** @typedef {import('./link.js').Link} Link */
/** @typedef {{type?: string, format?: string, enum?: (string | null)[], nullable?: boolean, default?: unknown, items?: Schema, properties?: Record<string, Schema>}} Schema */
/** @typedef {{name: string, input: boolean, type: string, schema: Schema}} Field */
/** @typedef {{predicate: string, about?: string, to?: string[], writes?: boolean, fields?: Field[]}} Export */
/**
 * @typedef {object} Agent
 * @property {string} name `NAME@NODE` for an instance
 * @property {string} route its name in requests
 * @property {string} space
 * @property {string} state
 * @property {string | null} node
 * @property {string[]} standby
 * @property {number} lag
 * @property {number} handled_per_s
 * @property {number} letters
 * @property {number} [calls]
 * @property {number} [call_errors]
 * @property {number | null} [version]
 * @property {string} [why]
 * @property {string[]} [events]
 * @property {Export[]} [exports]
 * @property {any} [here] this node's copy, as in `/v1/agents`
 */

export const STATUS = '/v1/status?whole=true';
const ALIVE = ['running', 'starting', 'standby', 'waiting', 'unknown'];

/** @param {{node: string, agents: any[], whole?: {space: string, agents: any[]}[]}} status @returns {Agent[]} */
export function agentsIn({ node, agents, whole = [] }) {
  const all = whole.flatMap(({ space, agents: reported }) => reported.map((agent) => {
    const here = agents.find((it) => it.space === space && [it.name, `${it.name}@${node}`].includes(agent.name));
    return { ...agent, space, here, route: agent.name.split('@')[0] };
  }));
  // The log lacks an agent that has never started, and a token for one agent is not told of the space.
  const rest = agents.filter((it) => !all.some(({ here }) => here === it));
  return [...all, ...rest.map((it) => ({ ...it, node: it.holder ?? null, standby: [], here: it, route: it.name }))];
}

/** One agent of each name that requests can go to. Those that have ended count only if all have. @param {Agent[]} agents */
export function callable(agents) {
  const alive = agents.filter((it) => ALIVE.includes(it.state) || ALIVE.includes(it.here?.state));
  /** @type {Map<string, Agent>} */
  const named = new Map();
  // The node prefers its own copy.
  for (const it of alive.length > 0 ? alive : agents) if (it.here || !named.has(it.route)) named.set(it.route, it);
  return named;
}

/**
 * Tells the replicated predicates of each agent as soon as it answers: one that is slow or gone hides no others.
 * @param {Link} api
 * @param {string} space
 * @param {(functors: string[], agent: Agent) => void} tell gets `name/arity` as Prolog writes it, but none of Synod's own
 * @param {number} [most] agents to ask
 */
export async function predicates(api, space, tell, most) {
  const agents = callable(agentsIn(await api.ask(STATUS)).filter((it) => it.space === space));
  await Promise.allSettled([...agents].slice(0, most).map(async ([name, agent]) => {
    /** @type {import('./complete.js').Predicate[]} */
    const all = await api.ask(`/v1/agents/${encodeURIComponent(name)}/predicates`);
    tell(all.filter((it) => it.replicated).map((it) => `${atom(it.name)}/${it.arity}`).filter((it) => !isInternal(it)), agent);
  }));
}
