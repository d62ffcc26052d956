// @ts-check
/** Adds, replaces or removes one fact, in one transaction. */

import { SynodError } from '/client/synod/errors.js';
import { compound, functor } from './syntax.js';
import { writeOnce } from './write.js';

/** @typedef {{space: string, agent: string, predicate: string, relation?: import('./relations.js').Relation}} Target */
/**
 * @typedef {object} Change
 * @property {string} [old] the fact to remove, as the node has written it
 * @property {string[]} [args] those of the fact to add
 * @property {string[]} [typed] those of them that were typed as terms
 * @property {Record<string, string>} [bindings]
 */

/** @type {Record<string, string>} */
const SETBACKS = {
  changed: 'This fact was changed or deleted meanwhile. Close this, and look at the table again.',
  shadowed: 'An earlier fact unifies with this one, and would be removed in its place.',
  variable: 'A term has a variable. Put a name that begins with a capital in quotes.',
};

/** The old fact is named with all its values, so the goal finds none if somebody has changed it. @param {Target} target @param {Change} change */
function goalOf({ predicate, relation }, { old, args, typed = [] }) {
  const { name, arity } = functor(predicate);
  const cases = [];
  // It comes first, while no variable of the goal has a value that a typed one could take.
  if (typed.length > 0) cases.push(`\\+ ground([${typed.join(', ')}]) -> Outcome = variable`);
  const add = `${args ? `assertz(${compound(name, args)}), ` : ''}Outcome = done`;
  if (!old) cases.push(add);
  else if (relation) cases.push(`retract(${old}) -> ${add}`, 'Outcome = changed');
  else {
    // Without columns facts may have variables, and retract/1 takes the first that unifies.
    const any = compound(name, Array.from({ length: arity }, (_, i) => `_Stored${i}`));
    // Only administrators may call subsumes_term/2, so it is left to facts that may have a variable.
    const isSame = /\b_\d/.test(old) ? `subsumes_term(${any}, ${old}), subsumes_term(${old}, ${any})` : `${any} == ${old}`;
    cases.push(`${any}, \\+ ${any} \\= ${old} -> ( ${isSame} -> retract(${old}), ${add} ; Outcome = shadowed )`, 'Outcome = changed');
  }
  return `( ${cases.join(' ; ')} )`;
}

/** Returns the index of the commit. @param {import('./link.js').Link} api @param {Target} target @param {Change} change */
export async function changeFact(api, target, change) {
  const [space, agent] = [target.space || undefined, target.agent];
  const { succeeded, answers, index = 0 } = await writeOnce(api, 'transaction', space,
    (client) => client.transact(goalOf(target, change), { space, agent, bindings: change.bindings })).catch(refused);
  const setback = succeeded ? SETBACKS[String(answers[0]?.bindings.Outcome)] : 'The transaction has failed.';
  if (setback) throw new Error(`Nothing was written. ${setback}`);
  return index;
}

/** @param {unknown} why @returns {never} */
function refused(why) {
  if (!(why instanceof SynodError) || why.code === 'forbidden' || (why.status ?? 500) >= 500) throw why;
  const said = (/** @type {string} */ text) => `Nothing was written. The change was refused:\n${text}`;
  throw new SynodError({ code: why.code, message: why.report ? why.message : said(why.message), report: why.report && said(why.report) });
}
