/** The errors of the client, and what they say about trying again. */

/** @import { Committed, Once, Problem, Reply } from '../synod.d.ts' */

/** Codes of the client itself and of the node after which a write may have been done, or may be done later. */
const UNSETTLED = new Set([
  'unreachable', 'unknown', 'busy', 'stopping', 'no_quorum', 'behind', 'rebuilding', 'slow', 'internal', 'no_token',
]);
/** Statuses that another attempt would get, too. */
export const FINAL = new Set([400, 401, 403, 405, 410, 413, 421]);

/** An error of the API, or `unreachable`, `closed`, `unknown`, `other_log`, `other_user` or `no_token` from the client itself. */
export class SynodError extends Error {
  /**
   * @param {{ code: string, message: string, report?: string, reason?: string, data?: unknown, problems?: Problem[], id?: string, once?: Once, key?: string, reply?: Reply, index?: number }} body
   * @param {{ status?: number, cause?: unknown }} [more]
   */
  constructor(body, { status, cause } = {}) {
    super(body.message, cause === undefined ? undefined : { cause });
    this.name = 'SynodError';
    /** What programs should look at; docs/reference/api.md lists the codes. */
    this.code = body.code;
    /** What tells errors of one code apart, if anything does. */
    this.reason = body.reason;
    /** What has gone wrong and where, in several lines for people, if the node has told that. */
    this.report = body.report;
    /** The argument of `refuse/1`, if that is a JSON object or array. */
    this.data = body.data;
    /** What is wrong in a text. @type {Problem[]} */
    this.problems = body.problems ?? [];
    /** The HTTP status, if the node has answered. */
    this.status = status;
    /** The transaction whose outcome is unknown, for `outcome`. */
    this.id = body.id;
    /** Its number, to send it again. */
    this.once = body.once;
    /** The key of a call by `rpc`, to send it again. */
    this.key = body.key;
    /** From `waitRpc`: the answer of the call, if that has committed. @type {any} */
    this.started = undefined;
    /** From `waitRpc`: what to wait for again. @type {{ name: string, inputs: object } | undefined} */
    this.pending = undefined;
    /** With the code `event`: what has become of the event, and where it is committed. */
    this.reply = body.reply;
    this.index = body.index;
  }
}

/**
 * Returns the result of an event that was waited for, if a handler has committed.
 *
 * @param {Committed | { outcome: 'unknown', id: string }} result
 */
export function handled(result) {
  if (result.outcome === 'unknown') throw new SynodError({ code: 'unknown', message: 'there is no result yet', id: result.id });
  /** @type {Reply} */
  const reply = result.reply ?? { status: 'unknown', text: 'the event is committed, and its reply got lost' };
  if (reply.status === 'replied' || reply.status === 'handled') return result;
  throw new SynodError({ code: 'event', reason: reply.status, message: `${reply.status}: ${reply.text}`, reply, index: result.index });
}

/**
 * @param {string} text
 * @param {number} status
 */
export function refusal(text, status) {
  try {
    const body = JSON.parse(text);
    if (typeof body.code === 'string') return new SynodError(body, { status });
  } catch {
    // Something between the client and the node has answered.
  }
  const code = status >= 500 ? 'unreachable' : 'http';
  return new SynodError({ code, message: `HTTP status ${status}: ${text.slice(0, 200)}` }, { status });
}

/**
 * @param {string} message
 * @param {unknown} [cause]
 */
export function unreachable(message, cause) {
  return new SynodError({ code: 'unreachable', message }, { cause });
}

export function noAnswer() {
  return new SynodError({ code: 'unreachable', message: 'the node does not answer', reason: 'no_answer' });
}

export function closed() {
  return new SynodError({ code: 'closed', message: 'the client was closed' });
}

/** @param {unknown} error */
export function isUnsettled(error) {
  return UNSETTLED.has(codeOf(error));
}

/** @param {unknown} error */
export function isSilence(error) {
  return error instanceof SynodError && error.reason === 'no_answer';
}

/** @param {unknown} error */
export function codeOf(error) {
  return error instanceof SynodError ? error.code : '';
}
