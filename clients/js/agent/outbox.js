// @ts-check
/** Sends the events of an agent to its space, each once and in their order, however often the page is reloaded. */

import { SynodError } from '../synod.js';

/** @typedef {import('./store.js').Store} Store */
/** @typedef {import('./store.js').Write & { isNew?: boolean }} Write */
/** @typedef {{ session: number, proof: string }} Session */

/** What another attempt may do. */
const PASSING = new Set(['behind', 'busy', 'internal', 'no_quorum', 'rebuilding', 'slow', 'stopping', 'unknown', 'unreachable']);
/** Refusals of a token, which another token would not get. */
const OF_TOKEN = new Set(['unauthorized', 'forbidden', 'closed']);
const PAUSE_MS = 500;

export class Outbox {
  #synod;
  #store;
  #space;
  #label;
  #report;
  /** @type {Session | undefined} */
  #session;
  /** @type {Write[]} */
  #writes;
  /** The last write that the store has forgotten. */
  #acked;
  #wake = () => {};

  /**
   * @param {object} it
   * @param {import('../synod.js').Synod} it.synod
   * @param {Store} it.store
   * @param {string} [it.space]
   * @param {string} it.label
   * @param {Session} [it.session] The session of earlier writes.
   * @param {Write[]} it.writes Those that an earlier page has left.
   * @param {number} it.last The number of the last write.
   * @param {(text: string) => void} it.report
   */
  constructor({ synod, store, space, label, session, writes, last, report }) {
    this.#synod = synod;
    this.#store = store;
    this.#space = space;
    this.#label = label;
    this.#session = session;
    this.#writes = writes;
    this.#acked = (writes[0]?.seq ?? last + 1) - 1;
    this.#report = report;
  }

  /** Adds writes that the store has. @param {import('./store.js').Write[]} writes */
  add(writes) {
    this.#writes.push(...writes.map((write) => ({ ...write, isNew: true })));
    this.#wake();
  }

  /** Sends what is added, until the node refuses the token. */
  async run() {
    for (;;) {
      const [write] = this.#writes;
      if (!write) {
        await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
        continue;
      }
      try {
        await this.#send(write);
      } catch (error) {
        if (!(error instanceof SynodError) || OF_TOKEN.has(error.code)) throw error;
        // A proxy may refuse anything while the node is away. Only what is too large for it stays so.
        if (PASSING.has(error.code) || (error.code === 'http' && error.status !== 413)) {
          await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
          continue;
        }
        this.#report(`${write.term} was not broadcast: ${error.message}`);
      }
      this.#writes.shift();
      // The node forgets outcomes up to `acked`, so these must not be sent again.
      this.#store.settle(write.seq).then(() => (this.#acked = write.seq), () => {});
    }
  }

  /** @param {Write} write @returns {Promise<void>} */
  async #send(write) {
    const session = (this.#session ??= await this.#open());
    const { seq, term, isNew } = write;
    write.isNew = false;
    const once = { ...session, seq, acked: this.#acked };
    try {
      await this.#synod.broadcast(term, { space: this.#space, once });
    } catch (error) {
      const { reason } = /** @type {SynodError} */ (error);
      // Only what was settled is outside of the numbers that the node knows.
      if (reason === 'out_of_window') return;
      if (reason !== 'no_session') throw error;
      this.#session = undefined;
      // The space forgets a session that was not used for long. What an earlier page has sent may have arrived.
      if (isNew) return this.#send({ seq, term, isNew });
      throw new SynodError({ code: 'lost', message: 'it may have been, long ago, but the space does not know any more' });
    }
  }

  /** @returns {Promise<Session>} */
  async #open() {
    const body = { label: this.#label, space: this.#space };
    const { session, proof } = await this.#synod.request('POST', '/v1/session', body);
    await this.#store.commit({ state: { opened: { session, proof } } });
    return { session, proof };
  }
}
