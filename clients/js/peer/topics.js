// @ts-check
/** Terms on the topics of agents, by gossipsub. */

import { decodeFrame, encodeFrame, GossipError, nameOf, noticeOf, topicOf } from '../gossip.js';
import { sleep } from './wait.js';

/** `peer` has signed it: a node for its agents, or a guest. @typedef {import('../gossip.js').Message & { topic: string, peer: string }} Heard */
/** `peer` is the node that says it. @typedef {{ topic: string, peer: string, text: string }} Notice */
/** @typedef {{ take: (message: Heard) => void, form?: import('../gossip.js').Form }} Taker */
/**
 * @typedef {{ id: string, name: string, nodes: { id: string }[], onnotice: (notice: Notice) => void,
 *   onproblem: (error: Error) => void }} Settings
 */

/** A node follows so many topics for a guest. */
const MAX_TOPICS = 64;
// Times are in milliseconds.
const PATIENCE = 10_000;
const PAUSE = 20;

export class Topics {
  #pubsub;
  #settings;
  #end = new AbortController();
  /** The topics that are subscribed to, the last used one last. @type {Map<string, Set<Taker>>} */
  #takers = new Map();
  /** The last message of each topic that waits to be sent. @type {Map<string, Promise<void>>} */
  #waiting = new Map();

  /** @param {import('@libp2p/gossipsub').GossipSub} pubsub @param {Settings} settings */
  constructor(pubsub, settings) {
    this.#pubsub = pubsub;
    this.#settings = settings;
    pubsub.addEventListener('message', ({ detail }) => this.#hear(detail));
  }

  /** @param {string} name @param {Taker['take']} take @param {Taker['form']} [form] */
  subscribe(name, take, form) {
    const [topic, taker] = [topicOf(name), { take, form }];
    const takers = this.#join(topic).add(taker);
    return () => {
      if (takers.delete(taker) && this.#isIdle(topic) && !this.#end.signal.aborted) this.#leave(topic);
    };
  }

  /** @param {string} name @param {import('../gossip.js').Term} term */
  async publish(name, term) {
    const topic = topicOf(name);
    const data = encodeFrame([{ from: this.#settings.name, node: this.#settings.id, term }]);
    // A node passes on only the topics that its guest subscribes to.
    this.#join(topic);
    const until = Date.now() + PATIENCE;
    const send = async () => {
      while (!this.#isTaken(topic)) {
        if (this.#end.signal.aborted) throw new Error('the peer was stopped');
        if (Date.now() > until) throw new Error(`no node takes the topic ${name}: none is connected, or it has too many topics`);
        await sleep(PAUSE, this.#end.signal);
      }
      await this.#pubsub.publish(topic, data);
    };
    // Messages leave in their order, also those that had to wait.
    const sent = (this.#waiting.get(topic) ?? Promise.resolve()).then(send, send);
    this.#waiting.set(topic, sent);
    try {
      await sent;
    } finally {
      if (this.#waiting.get(topic) === sent) this.#waiting.delete(topic);
    }
  }

  stop() {
    this.#end.abort();
  }

  /** @param {string} topic */
  #isTaken(topic) {
    // Each direction has a stream of its own, and what is published before ours is open gets lost.
    const { streamsOutbound } = /** @type {{ streamsOutbound?: Map<string, unknown> }} */ (this.#pubsub);
    const takes = (/** @type {string} */ id) => this.#isNode(id) && (streamsOutbound?.has(id) ?? true);
    return !this.#end.signal.aborted && this.#pubsub.getSubscribers(topic).map(String).some(takes);
  }

  /** @param {string} peer */
  #isNode(peer) {
    return this.#settings.nodes.some(({ id }) => id === peer);
  }

  /** @param {string} topic */
  #isIdle(topic) {
    return this.#takers.get(topic)?.size === 0 && !this.#waiting.has(topic);
  }

  /** @param {string} topic */
  #join(topic) {
    if (this.#end.signal.aborted) throw new Error('the peer was stopped');
    const takers = this.#takers.get(topic) ?? new Set();
    if (!this.#takers.delete(topic)) {
      if (this.#takers.size >= MAX_TOPICS) {
        const idle = [...this.#takers.keys()].find((known) => this.#isIdle(known));
        if (idle === undefined) throw new Error(`a peer has at most ${MAX_TOPICS} topics at a time`);
        this.#leave(idle);
      }
      this.#pubsub.subscribe(topic);
    }
    this.#takers.set(topic, takers);
    return takers;
  }

  /** @param {string} topic */
  #leave(topic) {
    this.#takers.delete(topic);
    this.#pubsub.unsubscribe(topic);
  }

  /** @param {import('@libp2p/gossipsub').Message} message */
  #hear(message) {
    const topic = nameOf(message.topic);
    if (topic === undefined || message.type !== 'signed') return;
    const peer = String(message.from);
    const notice = noticeOf(message.data);
    if (notice) {
      if (notice.peer === this.#settings.id && this.#isNode(peer)) this.#settings.onnotice({ topic, peer, text: notice.text });
      return;
    }
    for (const { take, form } of [...(this.#takers.get(message.topic) ?? [])]) {
      try {
        for (const heard of decodeFrame(message.data, form)) take({ ...heard, topic, peer });
      } catch (cause) {
        const what = cause instanceof GossipError ? 'cannot be read' : 'was not handled';
        this.#settings.onproblem(new Error(`what ${peer} has published on ${topic} ${what}: ${cause}`, { cause }));
      }
    }
  }
}
