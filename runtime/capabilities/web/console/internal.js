// @ts-check
/** Tells Synod's own predicates and events from those of a program. */

import { split } from './syntax.js';

const STEP = "'$workflow'(";
/** So many characters of an event are searched for its key. */
const LONGEST = 300;

/** @param {string} text a term or `name/arity`, as Prolog writes it */
export const isInternal = (text) => /^('?\$|'workflow:)/.test(text);

/** Whether a text quotes an event of a workflow. @param {string} text */
export const hasStep = (text) => text.includes(STEP);

/** Names the workflow in place of its event, and leaves other events as they are. @param {string} event */
export function eventText(event) {
  if (!hasStep(event)) return event;
  const rest = event.slice(event.indexOf(STEP) + STEP.length).slice(0, LONGEST);
  // The event may be cut short or be part of another term, so only its beginning is read.
  const key = [...rest.matchAll(/,/g)].map(({ index }) => split(rest.slice(0, index))?.[1]).find(Boolean);
  return key ? `a step of the workflow ${key}` : 'a step of a workflow';
}
