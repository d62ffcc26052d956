/** The members that a client may ask, whose turn it is, and how far the client has seen their log. */

import { codeOf, isUnsettled } from './errors.js';
import { PerIdentity } from './identity.js';
import { LONGEST_ATTEMPT, LONGEST_PAUSE, SILENCE } from './time.js';
/** @import { Request, Urls } from '../synod.d.ts' */

const INDEX_FIELDS = new Map([['/v1/query', 'seen_index'], ['/v1/transact', 'seen_index'], ['/v1/facts', 'min_index']]);

export class Nodes {
  #urls;
  #turn = 0;
  /** One index for each is enough, since a token that holds at several nodes is for one space. @type {PerIdentity<{ index: number }>} */
  #seen = new PerIdentity();

  /** @param {Urls} urls */
  constructor(urls) {
    const all = Array.isArray(urls) ? urls : String(urls).split(/,(?=\s*[^/,]*:)/);
    // `URL` would take the host of `localhost:7600` for a scheme.
    if (all.length === 0 || !all.every((url) => /^\s*https?:\/\//i.test(String(url)))) {
      throw new TypeError('the address of the node has to begin with http:// or https://: `synod web url` prints it');
    }
    this.#urls = [...new Set(all.map((url) => new URL(url).href.replace(/\/+$/, '')))];
    this.count = this.#urls.length;
    this.areSeveral = this.count > 1;
    // Giving up on a node costs little if there is another.
    this.silence = this.areSeveral ? 3000 : SILENCE;
    // Browsers delay a WebSocket by up to 5 s after others have failed.
    this.socketSilence = this.areSeveral ? 9000 : SILENCE;
    this.longestProbe = this.areSeveral ? 3000 : LONGEST_ATTEMPT;
    this.longestPause = this.areSeveral ? 1000 : LONGEST_PAUSE;
  }

  get current() {
    return this.#urls[this.#turn];
  }

  /**
   * Turns to the next node if that may help. Requests that fail together turn only once.
   *
   * @param {string} url
   * @param {unknown} error
   */
  failed(url, error) {
    if (url === this.current && isUnsettled(error) && codeOf(error) !== 'no_token') this.#turn = (this.#turn + 1) % this.count;
  }

  /**
   * @param {string} identity
   * @param {unknown} index
   */
  saw(identity, index) {
    if (!this.areSeveral || typeof index !== 'number') return;
    const seen = this.#seenBy(identity);
    if (index > seen.index) seen.index = index;
  }

  /**
   * The body of a request, which asks for no older state than the client has seen.
   *
   * @param {string} identity
   * @param {Request} request
   */
  bodyOf(identity, { path, body }) {
    const { index } = this.#seenBy(identity);
    const { min_index = 0, as_of } = /** @type {{ min_index?: number, as_of?: number }} */ (body ?? {});
    const field = INDEX_FIELDS.get(path);
    return field && as_of === undefined && index > min_index ? { ...body, [field]: index } : body;
  }

  /** @param {string} identity */
  #seenBy(identity) {
    return this.#seen.get(identity, () => ({ index: 0 }));
  }
}
