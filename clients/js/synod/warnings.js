/** What a node says besides its answers. */

import { SynodError } from './errors.js';

/** @typedef {(warning: SynodError) => void} Warn */

/** The fields of answers that are warnings, with their codes. @type {[string, string, (value: any) => string][]} */
const WARNINGS = [
  ['stale_ms', 'stale', (ms) => `the answer may be stale: the node has followed no leader for ${ms} ms`],
  ['agent_behind', 'agent_behind', () => 'the agent has not handled all events that the client has seen'],
  ['has_written', 'has_written', () => 'the goal has failed, and what its transaction/1 had committed stays'],
];
export const CONNECTED = { code: 'connected', message: 'the node follows a leader again' };

/**
 * Passes on the warnings of an answer, and returns it.
 *
 * @param {any} answer
 * @param {Warn} warn
 * @param {Set<string>} [told] The codes that are not told again.
 */
export function withWarnings(answer, warn, told = new Set()) {
  for (const [field, code, message] of WARNINGS) {
    if (answer[field] === undefined || told.has(code)) continue;
    told.add(code);
    warn(new SynodError({ code, message: message(answer[field]) }));
  }
  return answer;
}
