// @ts-check
/** The events whose handlers have thrown. They are kept in the agent's state, and tried again at each start. */

/** @typedef {import('./prolog.js').Trigger} Trigger */
/** @typedef {import('./prolog.js').Effect} Effect */

const PREFIX = 'letter ';

/** @param {Trigger | Effect} about */
const keyOf = ([, index, n]) => `${PREFIX}${index}-${n}`;

/**
 * Returns the letters of a state as triggers, in the order of the log.
 *
 * @param {Record<string, any>} state
 * @returns {Trigger[]}
 */
export function lettersIn(state) {
  const letters = Object.entries(state).filter(([key]) => key.startsWith(PREFIX)).map(([, trigger]) => trigger);
  return letters.sort((a, b) => a[1] - b[1] || a[2] - b[2]);
}

/**
 * Returns what handled triggers change of the state: the new letters, and `undefined` for those that are done.
 *
 * @param {Trigger[]} triggers
 * @param {Effect[]} effects
 * @returns {Record<string, unknown>}
 */
export function letterChanges(triggers, effects) {
  const kept = new Set(effects.filter(([kind]) => kind === 'letter').map(keyOf));
  /** @type {Record<string, unknown>} */
  const changes = {};
  for (const trigger of triggers) {
    const [kind, ...event] = trigger;
    if (kind === 'event' && kept.size > 0 && kept.has(keyOf(trigger))) changes[keyOf(trigger)] = ['letter', ...event];
    else if (kind === 'letter' && !kept.has(keyOf(trigger))) changes[keyOf(trigger)] = undefined;
  }
  return changes;
}
