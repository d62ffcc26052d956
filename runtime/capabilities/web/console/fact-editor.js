// @ts-check
/** The dialog that adds, edits or deletes a fact, with a field for each column. */

import { textOf } from './cells.js';
import { dialog } from './dialog.js';
import { fill, h } from './dom.js';
import { changeFact } from './fact-change.js';
import { form } from './form.js';
import { number } from './format.js';
import { carefulButton, notice } from './parts.js';
import { argumentsOf, atom } from './syntax.js';
import { NUMBER, bound, valueField } from './values.js';

/** @typedef {import('./values.js').Shape} Shape */

/** The kinds of fields for declared types. All others are typed as terms. @type {Record<string, string>} */
const KINDS = { string: 'text', date: 'text', atom: 'atom', oneof: 'atom', boolean: 'atom', integer: 'integer', number: 'number', time: 'time' };
/** @type {Record<string, string>} */
const EXAMPLES = { date: '2027-01-31', time: '2027-01-31T09:00:00Z', list: '[a, "b", 3]', json: 'object([a=array([1])])', term: 'f(a)' };
const QUOTED = /^(["'])(?:(?!\1)[^\\]|\\x[\da-f]+\\|\\[^x])*\1$/i;

/** A text area would drop a carriage return, so such text is edited with its escapes. @param {string} shown */
const isTypable = (shown) => !shown.includes('\r');

/** @param {string} [written] the value as Prolog text @param {string} [shown] as in the table @returns {Shape} */
function untyped(written, shown = '') {
  if (written === undefined) return {};
  if (NUMBER.test(written)) return { kind: 'number', text: written };
  const isPlain = isTypable(shown) && (QUOTED.test(written) || /^\p{Ll}[\p{L}\w]*$/u.test(written));
  return isPlain ? { kind: written.startsWith('"') ? 'text' : 'atom', text: shown } : { kind: 'term', text: written };
}

/** @param {import('./relations.js').Column} column @param {string} [written] @param {string} [shown] @returns {Shape} */
function typed({ type, schema }, written, shown = '') {
  const [, optional, base = '', fields] = /^(optional\()?(\w+)?(\(.*:)?/.exec(type) ?? [];
  // A record may have the name of a type.
  const isRecord = !!fields && !!schema.properties;
  const kind = (!isRecord && isTypable(shown) && Object.hasOwn(KINDS, base) && KINDS[base]) || 'term';
  const options = schema.type === 'boolean' ? ['false', 'true'] : schema.enum?.flatMap((it) => it ?? []);
  const example = isRecord ? `${base}(${Object.keys(schema.properties ?? {}).map(() => '…').join(', ')})` : EXAMPLES[base];
  const shape = { kinds: optional ? [kind, 'null'] : [kind], kind, options, type, example };
  if (optional && (written === undefined ? (schema.default ?? null) === null : written === 'null')) return { ...shape, kind: 'null' };
  if (written === undefined) return { ...shape, text: kind === 'term' ? '' : String(schema.default ?? '') };
  // Prolog writes [a, b] as "ab".
  if (schema.items && written.startsWith('"')) return { ...shape, text: `[${JSON.parse(shown).map(atom).join(', ')}]` };
  return { ...shape, text: kind === 'term' || kind === 'number' ? written : shown };
}

/**
 * @param {import('./link.js').Link} api
 * @param {import('./fact-change.js').Target} target
 * @param {string[]} names of the columns
 * @param {import('./sheet.js').Row | null} row null for a new fact
 * @param {(text: string) => void} done
 */
export function editFact(api, target, names, row, done) {
  const old = row?.source;
  const written = (old && argumentsOf(old)) || [];
  const fields = names.map((name, i) => {
    const [column, shown] = [target.relation?.columns[i], row ? textOf(row[i]) : ''];
    return valueField(name, column ? typed(column, written[i], shown) : untyped(written[i], shown));
  });
  const isKept = (/** @type {number} */ i) => !!old && !fields[i].isChanged();
  const box = dialog(`${old ? 'Edit' : 'Add'} a fact of ${target.predicate}`);
  const problem = notice();

  /** @param {string} what @param {import('./fact-change.js').Change} change */
  async function commit(what, change) {
    problem.clear();
    // A second request could hide the outcome of the first.
    controls.disabled = true;
    try {
      done(`The fact was ${what} at index ${number(await changeFact(api, target, change))}.`);
      box.close();
    } catch (why) {
      problem.fail(why);
      // Escape closes the dialog also while it waits.
      if (!box.body.isConnected) box.open();
      problem.element.scrollIntoView({ block: 'nearest' });
    }
    controls.disabled = false;
  }

  /** @param {string[]} values */
  async function save(values) {
    const { args, bindings } = bound(fields, values);
    const change = {
      old,
      // What was not touched keeps the node's own spelling, and so its type and all its digits.
      args: args.map((arg, i) => (isKept(i) ? written[i] : arg)),
      typed: args.filter((_, i) => !isKept(i) && fields[i].kind() === 'term'),
      bindings: Object.fromEntries(Object.entries(bindings).filter(([name]) => !isKept(args.indexOf(name)))),
    };
    if (old && fields.every((_, i) => isKept(i))) box.close();
    else await commit(old ? 'changed' : 'added', change);
    return '';
  }

  const remove = old && h('span', { class: 'buttons' }, carefulButton('Delete', 'Delete it?', () => void commit('deleted', { old })));
  const controls = h('fieldset', {}, form(old ? 'Save' : 'Add', fields, save, box.cancel, remove));
  fill(box.body, controls, problem.element);
  box.open();
}
