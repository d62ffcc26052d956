/** Chooses the connections of streams, and continues them after a break. */

import { FINAL, SynodError, codeOf, isSilence, isUnsettled, noAnswer } from './errors.js';
import { rightsOf } from './identity.js';
import { Socket } from './socket.js';
import { waitFor } from './tasks.js';
import { SHORTEST_PAUSE, longer, sleep } from './time.js';
/** @import { Options, Request } from '../synod.d.ts' */
/** @import { Http } from './http.js' */
/** @import { Warn } from './warnings.js' */

/** Characters of a request that surely fit into a message. The node refuses one of more than 1 MiB. */
const MAX_ASKED = 300_000;
const NO_SOCKETS = 'the node answers, but not by WebSocket: have the proxy before it pass WebSockets on, '
  + 'or give the client the option {WebSocket: null}';

export class Streams {
  #http;
  #WebSocket;
  #patience;
  /** What all streams of a client share. */
  #pool = {
    /** With the URLs of their nodes, and whom they were opened for. @type {Map<Socket, { url: string, rights: string }>} */
    sockets: new Map(),
    hadSocket: false,
  };

  /**
   * @param {Http} http
   * @param {Options['WebSocket']} WebSocket
   * @param {number} patience
   */
  constructor(http, WebSocket, patience) {
    this.#http = http;
    this.#WebSocket = WebSocket;
    this.#patience = patience;
  }

  /** Returns what a new stream is followed by. It shares the WebSockets of its user. @param {Http} http */
  forCall(http) {
    const streams = new Streams(http, this.#WebSocket, this.#patience);
    streams.#pool = this.#pool;
    return streams;
  }

  get nodes() {
    return this.#http.nodes;
  }

  /**
   * Follows a stream beyond the ends of its connections. What cannot be had at first fails.
   *
   * @param {() => Request} ask
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {object} [how]
   * @param {(error: SynodError) => boolean} [how.isFinal]
   * @param {boolean} [how.tellsFailures] Whether the event `failure` tells each new reason why it cannot go on.
   * @param {boolean} [how.isPatient] Whether it waits for its beginning. What begins where the log ends would hide a gap by that.
   * @param {(signal: AbortSignal) => Promise<void>} [how.prepare] What is done before each request.
   * @param {(event: any) => any} [how.complete] Adds what an event lacks. A break in it is one of the stream.
   * @returns {AsyncGenerator<any, void, void>}
   */
  async *follow(ask, signal, warn, { isFinal = endsStream, tellsFailures = false, isPatient = false, prepare, complete } = {}) {
    const task = this.#http.tasks.begin(signal);
    const mayBegin = isPatient ? patiently(this.#patience) : () => false;
    let [isOpen, isFirst, pause, told] = [false, true, SHORTEST_PAUSE, ''];
    let [wasSilent, misses] = [false, 0];
    /** Since when the node has refused the token. @type {number | undefined} */
    let refusedAt;
    const { nodes, bearer } = this.#http;
    try {
      for (;;) {
        let [hasWorked, url] = [false, nodes.current];
        const attempt = this.#http.tasks.begin(task.signal);
        /** @type {Warn} */
        const heed = (warning) => {
          warn(warning);
          if (nodes.areSeveral && warning.code === 'no_quorum') attempt.abort(warning);
        };
        try {
          // A request that is lost now would pass for a slow one when the node is back.
          if (wasSilent && !(await this.#isThere(task.signal))) throw noAnswer();
          wasSilent = false;
          await prepare?.(task.signal);
          const request = ask();
          url = nodes.current;
          const carrier = this.#WebSocket && JSON.stringify(request).length <= MAX_ASKED ? this : this.#http;
          for await (const event of carrier.events(request, attempt.signal, heed, () => void (isOpen = true), url)) {
            const whole = complete ? await complete(event) : event;
            [isFirst, hasWorked, pause, told, misses, refusedAt] = [false, true, SHORTEST_PAUSE, '', 0, undefined];
            this.#http.saw(event.index);
            yield whole;
            if (nodes.areSeveral && event.event === 'error' && event.code === 'no_quorum') throw new SynodError(event);
          }
        } catch (error) {
          if (task.signal.aborted || !(error instanceof SynodError) || error.code === 'other_user') throw error;
          // A token function whose renewal is late gives the expired JWT once more.
          const awaitsRenewal = error.status === 401 && !isFirst && bearer.isRenewable
            && Date.now() - (refusedAt ??= Date.now()) < this.#patience;
          if (!awaitsRenewal && isFinal(error)) throw error;
          wasSilent = isSilence(error);
          nodes.failed(url, error);
          if (nodes.areSeveral && isUnsettled(error) && ++misses < nodes.count) {
            // All may be cut off, and are then not to be asked in a tight circle.
            await sleep(error.code === 'no_quorum' ? nodes.longestPause : SHORTEST_PAUSE, task.signal);
            continue;
          }
          if (isFirst && (!isOpen || error.status)) {
            if (!mayBegin(error, pause)) throw error;
            await sleep(pause, task.signal);
            [isOpen, pause] = [false, longer(pause, nodes.longestPause)];
            continue;
          }
          // The next attempt may mend a break at once, but after silence the answers are old already.
          if (tellsFailures && (!hasWorked || wasSilent) && told !== error.code) {
            told = error.code;
            yield { event: 'failure', error };
          }
        } finally {
          attempt.abort();
        }
        isFirst = false;
        await sleep(pause, task.signal);
        pause = longer(pause, nodes.longestPause);
      }
    } catch (error) {
      if (codeOf(error) !== 'closed') throw error;
    } finally {
      task.abort();
    }
  }

  /**
   * Sends a request once, by a WebSocket that has room: see `Socket.events`.
   *
   * @param {Request | null} request
   * @param {AbortSignal} signal
   * @param {Warn} warn
   * @param {() => void} [opened]
   * @param {string} [url]
   */
  async *events(request, signal, warn, opened, url = this.#http.nodes.current) {
    const token = await this.#http.bearer.token(signal);
    // The socket would wait for a signal that has come.
    signal.throwIfAborted();
    const socket = this.#socket(url, token);
    try {
      return yield* socket.events(request, signal, warn, opened);
    } catch (error) {
      if (!signal.aborted && !socket.wasOpen) await this.#checkRefusal(url, signal);
      throw error;
    }
  }

  /**
   * Fails with the reason why a WebSocket was refused, if a request finds one. The WebSocket does not tell it.
   *
   * @param {string} url
   * @param {AbortSignal} signal
   */
  async #checkRefusal(url, signal) {
    const isThere = await this.#http.probe(url, signal).then(() => true, (error) => {
      if (error.status === 401 || error.status === 421) throw error;
    });
    if (isThere && !this.#pool.hadSocket) throw new SynodError({ code: 'unreachable', message: NO_SOCKETS, reason: 'no_sockets' });
  }

  /** Browsers open few connections, so that all streams of a user share one. @param {string} url @param {string} token */
  #socket(url, token) {
    const [{ sockets }, rights] = [this.#pool, rightsOf(token)];
    for (const [socket, it] of sockets) if (it.url === url && it.rights === rights && socket.hasRoom) return socket;
    const connection = new this.#WebSocket(`${url.replace(/^http/, 'ws')}/v1/live`, ['synod-marks', 'synod', `synod-token.${token}`]);
    const socket = new Socket(connection, () => sockets.delete(socket), this.#http.nodes.socketSilence);
    socket.opened.then(() => (this.#pool.hadSocket = true));
    sockets.set(socket, { url, rights });
    return socket;
  }

  /** @param {AbortSignal} signal */
  #isThere(signal) {
    return this.#http.tasks.within(signal, (signal) => waitFor(this.#http.isThere(), signal));
  }
}

/**
 * Returns what says whether a stream that has not begun is asked for again, after a pause. A page may load while its node restarts.
 *
 * @param {number} patience
 * @returns {(error: SynodError, pause: number) => boolean}
 */
function patiently(patience) {
  const until = Date.now() + patience;
  let [wasAway, refusals] = [false, 0];
  return (error, pause) => {
    if (Date.now() + pause > until) return false;
    // Once it may be a node that has come back just after the WebSocket was refused.
    if (error.reason === 'no_sockets' && ++refusals > 1) return false;
    wasAway ||= isUnsettled(error);
    // An agent starts after its node.
    return isUnsettled(error) || error.code === 'stopped' || (wasAway && error.code === 'not_found');
  };
}

/** @param {SynodError} error */
function endsStream({ code, status = 0 }) {
  // Some proxies answer 404 while their node is away.
  return (status === 404 && code !== 'http') || FINAL.has(status);
}
