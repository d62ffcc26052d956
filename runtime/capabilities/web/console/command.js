// @ts-check
/** One command of a log as an item of the timeline. The class `internal` shows only with Internal on, and `told` only with it off. */

import { callText } from './calls.js';
import { h } from './dom.js';
import { number, time } from './format.js';
import { eventText, hasStep, isInternal } from './internal.js';

/** A command can have changed very many facts. */
export const MOST_EFFECTS = 12;

/** @typedef {{n: number, what: string, functor: string, term: string, told?: string}} Effect */
/**
 * @typedef {object} Command
 * @property {number} index
 * @property {number} micros
 * @property {string} kind
 * @property {string} by
 * @property {string} [what]
 * @property {string} [summary]
 * @property {string[]} [triggers]
 * @property {string[]} [notes]
 * @property {Effect[]} [effects]
 * @property {import('./calls.js').Call[]} [calls]
 * @property {boolean} isCut whether it has more effects
 */

/** @param {any} command @returns {Command} */
export function shortened(command) {
  const effects = command.effects ?? [];
  return { ...command, effects: effects.slice(0, MOST_EFFECTS), notes: command.notes?.slice(0, MOST_EFFECTS), isCut: effects.length > MOST_EFFECTS };
}

/** @param {Effect} effect */
const isShown = ({ functor, told }) => !!told || !isInternal(functor);

/** Returns the effects of a command, each call after its own. @param {Command} command @param {boolean} isHidden whether all are internal */
function effectsOf({ effects = [], calls = [], isCut }, isHidden) {
  const last = isCut ? effects[effects.length - 1].n : Infinity;
  const parts = [
    ...effects.flatMap(({ n, what, functor, term, told }) => [
      ...(told && !isHidden ? [{ n, part: h('code', { class: `${isInternal(functor) ? 'emit' : what} told` }, told) }] : []),
      { n, part: h('code', { class: isHidden || told || isInternal(functor) ? `${what} internal` : what }, term) },
    ]),
    ...calls.filter(({ from }) => from <= last).map((call) => ({ n: call.to, part: h('span', { class: isHidden ? 'muted internal' : 'muted' }, callText(call)) })),
  ];
  return parts.sort((a, b) => a.n - b.n).map(({ part }) => part);
}

/** @param {Command} command @param {(index: number) => void} chosen */
export function commandItem(command, chosen) {
  const { index, micros, by, what, summary, triggers = [], effects = [], notes = [], isCut } = command;
  const kind = command.kind === 'transaction' ? '' : command.kind;
  const visible = effects.filter(isShown).length;
  // Synod's own effects may have taken the room of the program's.
  const isSummed = !!summary && (visible === 0 || (isCut && visible < effects.length));
  const [isHidden, lines] = [isSummed || visible === 0, isSummed ? summary.split('\n') : []];
  const heading = (/** @type {string[]} */ said) => [kind, said.join(', ')].filter(Boolean).join(': ');
  const raw = heading(what ? [what] : kind ? [] : triggers);
  const plain = heading(isSummed ? [] : what ? [hasStep(what) ? eventText(what) : what] : kind ? [] : [...new Set(triggers.map(eventText))]);
  const head = h('button', { type: 'button', onclick: () => chosen(index) },
    h('b', {}, number(index)), h('time', {}, time(micros)), by && h('span', { class: 'by' }, by),
    h('span', { class: raw === plain ? 'muted' : 'muted internal' }, raw), raw !== plain && h('span', { class: 'muted told' }, plain));
  return h('li', { class: isHidden && !isSummed ? 'quiet' : '' }, head, h('div', { class: 'effects' },
    ...lines.slice(0, MOST_EFFECTS).map((line) => h('span', { class: 'told' }, line)),
    lines.length > MOST_EFFECTS && h('span', { class: 'muted told' }, 'and more'),
    ...effectsOf(command, isHidden),
    isCut && h('span', { class: isSummed ? 'muted internal' : 'muted' }, visible > 0 ? 'and more' : 'more changes than are listed here'),
    ...notes.map((note) => h('code', { class: 'muted internal' }, note.length > 300 ? `${note.slice(0, 300)} …` : note))));
}
