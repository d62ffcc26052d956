// @ts-check
/** The dialog that shows what a rollback would mean, and does it once that is confirmed. */

import { dialog } from './dialog.js';
import { fill, h } from './dom.js';
import { notice } from './parts.js';

/**
 * @typedef {{migrations?: string[], missing_grants?: string[], refusal?: string,
 *   schedules?: {event: string, before?: string, after?: string}[]}} Plan
 * @typedef {{version: number, is_new: boolean, warnings?: {file: string, line: number, text: string}[], plan?: Plan}} Deployed
 */

/** The warnings include the other parts of the plan. @param {Deployed} deployed */
const remarksOf = ({ warnings = [], plan: { migrations = [], schedules = [], missing_grants: grants = [] } = {} }) => [
  ...migrations.map((it) => `Migration: ${it}`),
  ...schedules.map(({ event, before, after }) => `Schedule ${event}: ${before ?? 'none'} → ${after ?? 'none'}`),
  ...grants,
  ...warnings.map(({ file, line, text }) => (line ? `${file}:${line}: ${text}` : text)),
];

/**
 * @param {import('./link.js').Link} api
 * @param {{route: string, space: string}} agent
 * @param {number} version
 * @param {(text: string) => void} done
 */
export async function rollBack(api, { route, space }, version, done) {
  /** @param {boolean} isDry @returns {Promise<Deployed>} */
  const ask = (isDry) => api.ask(`/v1/deployments/${encodeURIComponent(route)}/rollback`, { space, version, author: 'console', dry_run: isDry });
  const box = dialog(`Roll ${route} back to version ${version}?`);
  const problem = notice();
  const plan = h('div', { class: 'muted' }, 'Checking …');
  const confirm = h('button', { type: 'button', class: 'danger', disabled: true, async onclick() {
    confirm.disabled = box.cancel.disabled = true;
    try {
      const { version: now, is_new: isNew } = await ask(false);
      done(isNew ? `${route} runs the program of version ${version} again, as version ${now}.` : `${route} has this program already.`);
      box.close();
    } catch (why) {
      const isAway = /** @type {{code?: string}} */ (why).code === 'away';
      problem.fail(isAway ? 'The node does not answer. The list of deployments will show whether it has rolled back.' : why);
      if (!box.body.isConnected) box.open();
      box.cancel.disabled = false;
    }
  } }, 'Roll back');
  fill(box.body, h('p', {}, 'That program is deployed again, as a new version. No write is undone.'), plan, problem.element,
    h('div', { class: 'row' }, confirm, box.cancel));
  box.open();
  try {
    const planned = await ask(true);
    const remarks = remarksOf(planned);
    fill(plan, remarks.length > 0 && h('ul', { class: 'warnings', 'aria-label': 'Plan' }, ...remarks.map((it) => h('li', {}, it))));
    if (planned.plan?.refusal) problem.fail(planned.plan.refusal);
    else confirm.disabled = false;
  } catch (why) {
    fill(plan);
    problem.fail(why);
  }
}
