// @ts-check
/** The form that calls a typed export. Its JSON stays text in both directions, so that every number keeps its digits. */

import { refusal } from '/client/synod/errors.js';
import { unique } from '/client/synod/json.js';
import { queryFor } from './acting.js';
import { cellOfJson } from './cells.js';
import { h } from './dom.js';
import { form } from './form.js';
import { fieldsOf, inputFor, objectOf } from './inputs.js';
import { sheet } from './sheet.js';
import { functor, itemsOf, membersOf } from './syntax.js';

const PATIENCE = 60_000;

/** The keys of writes that have not been seen to commit, by their requests. @type {Map<string, string>} */
const keys = new Map();

/** Returns the answers as text. @param {import('./link.js').Link} api @param {string} path @param {string} body @param {boolean} writes */
async function call(api, path, body, writes) {
  const request = path + body;
  const key = keys.get(request) ?? unique();
  if (writes) keys.set(request, key);
  const headers = { authorization: `Bearer ${api.token}`, 'content-type': 'application/json', ...(writes && { 'idempotency-key': key }) };
  const doubt = writes ? '\nThe call may have committed. Call again with the same values, without reloading the page: it happens only once.' : '';
  const lost = () => Promise.reject(new Error(`The node does not answer.${doubt}`));
  const response = await fetch(api.base + path, { method: 'POST', headers, body, signal: AbortSignal.timeout(PATIENCE) }).catch(lost);
  const text = await response.text().catch(lost);
  const why = response.ok ? null : refusal(text, response.status);
  if (!why || why.code === 'exists') keys.delete(request);
  if (why) throw response.status >= 500 && doubt ? new Error(why.message + doubt) : why;
  return itemsOf(membersOf(text).get('answers') ?? '[]');
}

/**
 * @param {import('./link.js').Link} api
 * @param {import('./whole.js').Agent} agent
 * @param {import('./whole.js').Export} exported
 * @param {() => import('./acting.js').ActAs | undefined} [readUser] for an export to users
 */
export function exportForm(api, { route }, { predicate, about, writes = false, fields = [] }, readUser) {
  const { name } = functor(predicate);
  const inputs = fields.filter((it) => it.input).map(inputFor);
  const outputs = fields.filter((it) => !it.input).map((it) => it.name);
  const table = sheet('Answers', 'answer');

  /** @param {string[]} values */
  async function send(values) {
    table.clear();
    const body = objectOf(inputs.map((it) => it.name), values);
    const as = readUser?.();
    const path = `/v1/rpc/${encodeURIComponent(route)}/${encodeURIComponent(name)}${queryFor(as)}`;
    const answers = await call(api, path, body, writes).catch(blame);
    if (!answers) return '';
    const hint = readUser && !as ? ' The export is for users: name one above.' : '';
    if (answers.length === 0) throw new Error((writes ? 'The call has failed. Nothing was written.' : 'There is no answer.') + hint);
    const rows = answers.map(membersOf).map((answer) => outputs.map((output) => cellOfJson(answer.get(output) ?? '')));
    if (outputs.length > 0) table.show(name, outputs, rows);
    return writes ? 'Committed.' : 'Succeeded.';
  }

  /** The node begins the message about a wrong input with its name. @param {any} why */
  function blame(why) {
    const input = inputs.flatMap(fieldsOf).find((it) => [':', '[', ' is missing'].some((after) => why.message.startsWith(it.name + after)));
    if (why.status !== 400 || !input) throw why;
    input.mark(why.message);
    return null;
  }

  return h('div', { class: 'detail' }, about && h('p', {}, about),
    h('p', { class: 'muted' }, writes ? 'It writes, as one transaction.' : 'It only reads.'), form('Call', inputs, send), table.element);
}
