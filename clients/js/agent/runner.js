// @ts-check
/** Runs an agent in its Worker: brings events to its handlers, and what these have done to the browser and to others. */

import { Synod, SynodError } from '../synod.js';
import { letterChanges, lettersIn } from './letters.js';
import { Outbox } from './outbox.js';
import { PassingError, Prolog, ProgramError } from './prolog.js';
import { isKnown, resume } from './resume.js';

/** @typedef {import('./prolog.js').Trigger} Trigger */
/** @typedef {import('./prolog.js').Effect} Effect */
/** @typedef {import('../synod.js').Problem} Problem */
/**
 * @typedef {object} Settings
 * @property {string} url
 * @property {string} token
 * @property {string} name
 * @property {string} [space]
 * @property {'now' | 'beginning' | number} from
 * @property {string} swipl
 * @property {{ name: string, text: string }} program
 */
/** @typedef {Awaited<ReturnType<typeof resume>>} Kept */
/** @typedef {[string, string | number][]} Bindings */
/**
 * What the page sends.
 * @typedef {{ id: number, does: 'run' | 'query' | 'live' | 'leave', goal: string, bindings: Bindings }} Request
 */
/** @typedef {{ goal: string, bindings: Bindings, known?: string, isWaiting?: boolean }} Live */

/** How many triggers are handled between two writes to the store. */
const BATCH = 256;
/** How many events may wait. The stream is ended by then, and continued later. */
const MAX_WAITING = 4 * BATCH;
/** How many batches are written to the store at once. */
const MAX_KEEPING = 4;
/** After how many commands without events the position is noted. */
const PASSED = 1000;
const PAUSE_MS = 500;
/** How long Prolog waits for the node. */
const LONGEST_ANSWER_MS = 30_000;
/** How long live goals wait at most while there is more to do. */
const REFRESH_MS = 100;
/** When live goals that wait for the node are tried again. A try holds up the whole Worker, for seconds if there is no leader. */
const RETRY_MS = 3000;
const OTHER_LOG = "the node's log is not the one that the agent has read";

/** @param {any} message */
const tell = (message) => self.postMessage(message);

/** @param {Settings} settings */
export async function begin(settings) {
  try {
    const { name, space, url, token } = settings;
    const synod = new Synod(url, token, { label: name });
    const ask = (/** @type {string} */ path, /** @type {string} */ body) => askNow(url + path, token, body);
    const key = `synod agent ${JSON.stringify([space ?? null, name])}`;
    const [kept, prolog] = await Promise.all([
      lock(key).then(() => resume(settings, synod, key)),
      Prolog.start(settings.swipl, name, ask),
    ]);
    await new Runner(settings, synod, prolog, kept).start();
  } catch (error) {
    tell({ event: 'refused', error: described(error) });
  }
}

class Runner {
  #space;
  #synod;
  #prolog;
  #store;
  #outbox;
  /** What the program has brought. */
  #begun;
  /** @type {Trigger[]} */
  #waiting;
  /** @type {Set<Promise<void>>} */
  #keeping = new Set();
  /** Wakes who waits for triggers, or for room for them. */
  #wake = () => {};
  #hasRoom = () => {};
  /** The event to handle next. @type {[number, number]} */
  #next;
  /** The event to read next. */
  #read;
  /** The last index that was seen. */
  #index;
  /** Where the log ended at first. */
  #end;
  /** The last place of the log that it knows. @type {import('./resume.js').Place} */
  #place;
  /** The number of the last write. */
  #last;
  /** @type {Map<number, Live>} */
  #live = new Map();
  #refreshed = 0;
  #retry = 0;
  /** @type {Map<string, AbortController>} */
  #topics = new Map();
  /** The topics on which strangers are heard. @type {Set<string>} */
  #openTopics = new Set();
  /** @type {{ term: string, timer: number, isPeriodic: boolean }[]} */
  #timers = [];
  #isOver = false;

  /**
   * @param {Settings} settings
   * @param {Synod} synod
   * @param {Prolog} prolog
   * @param {Kept} kept
   */
  constructor({ name, space, program }, synod, prolog, { store, state, clauses, writes, isAnew }) {
    this.#space = space;
    this.#synod = synod;
    this.#prolog = prolog;
    this.#store = store;
    const { problems, dynamic, effects } = prolog.load(program.name, program.text, clauses, state.dynamic ?? []);
    problems.forEach((problem) => this.#report(problem));
    this.#begun = { effects, state: { ...state, dynamic } };
    this.#waiting = lettersIn(state);
    this.#next = state.next;
    this.#last = state.last ?? 0;
    this.#read = state.next;
    this.#index = state.next[0] - 1;
    this.#end = state.place.index;
    this.#place = state.place;
    if (isAnew) this.#report({ severity: 'warning', file: '', line: 0, column: 0, text: `${OTHER_LOG}: it begins anew` });
    const report = (/** @type {string} */ text) => this.#report({ severity: 'error', file: '', line: 0, column: 0, text });
    this.#outbox = new Outbox({ synod, store, space, label: name, session: state.opened, writes, last: this.#last, report });
  }

  async start() {
    let started = this.#prolog.handle([['start']], this.#index);
    while (started.count === 0) {
      await pause();
      started = this.#prolog.handle([['start']], this.#index);
    }
    await this.#keep([...this.#begun.effects, ...started.effects], this.#begun.state);
    self.onmessage = ({ data }) => this.#serve(data);
    tell({ event: 'started' });
    Promise.all([this.#outbox.run(), this.#follow(), this.#handle()]).catch((error) => this.#stop(error));
    setTimeout(() => this.#prolog.undefined().forEach((problem) => this.#report(problem)));
  }

  /** Brings the events of the space. @returns {Promise<void>} */
  async #follow() {
    const space = this.#space;
    try {
      return await this.#bring(space);
    } catch (error) {
      if (!(error instanceof SynodError) || (error.status !== 404 && error.code !== 'unreachable')) throw error;
      await this.#checkLog();
      // The node went away before the stream had begun.
      if (error.code === 'unreachable') return pause().then(() => this.#follow());
    }
    // The node has removed the beginning of its log, or is behind another one that was there before.
    for await (const { index } of this.#synod.log({ space })) {
      if (index <= this.#read[0]) break;
      this.#put(['gap', this.#read[0], index - 1]);
      this.#read = [index, 0];
      return this.#follow();
    }
    await pause();
    return this.#follow();
  }

  /** @param {string} [space] */
  async #bring(space) {
    // What waits for the agent comes faster by a request of its own than by the socket of all streams.
    if (this.#end - this.#read[0] > BATCH) await this.#take(this.#synod.log({ space, from: this.#read[0], to: this.#end }));
    await this.#take(this.#synod.log({ space, from: this.#read[0], follow: true, onresume: () => this.#checkLog() }));
  }

  /** Fails if the node has come back with another data folder, or with an older copy. */
  async #checkLog() {
    if (await isKnown(this.#place, this.#synod, this.#space)) return;
    throw new SynodError({ code: 'other_log', message: `${OTHER_LOG}: run it again, and it begins anew` }, { status: 410 });
  }

  /** @param {AsyncIterable<import('../synod.js').Command>} commands */
  async #take(commands) {
    let noted = this.#read[0];
    for await (const command of commands) {
      const [index, n] = this.#read;
      if (command.index < index) continue;
      this.#index = command.index;
      if (command.index > this.#place.index) this.#place = { index: command.index, micros: command.micros };
      for (const effect of command.effects ?? []) {
        if (effect.what !== 'emit' || (command.index === index && effect.n < n)) continue;
        this.#put(['event', command.index, effect.n, command.by, effect.term]);
        noted = command.index;
      }
      this.#read = [command.index + 1, 0];
      if (command.index - noted > PASSED) {
        this.#put(['passed', command.index + 1]);
        noted = command.index;
      }
      while (this.#waiting.length > MAX_WAITING) await new Promise((resolve) => (this.#hasRoom = () => resolve(undefined)));
      if (this.#live.size > 0) this.#wake();
    }
  }

  /** @param {Trigger} trigger */
  #put(trigger) {
    this.#waiting.push(trigger);
    this.#wake();
  }

  /** Has the program handle what comes. */
  async #handle() {
    for (;;) {
      this.#refresh();
      if (this.#waiting.length === 0) await new Promise((resolve) => (this.#wake = () => resolve(undefined)));
      const triggers = this.#waiting.slice(0, BATCH);
      if (triggers.length === 0) continue;
      const { count, effects } = this.#prolog.handle(triggers, this.#index);
      const before = this.#next;
      for (const [kind, index, n] of triggers.slice(0, count)) {
        if (kind === 'event') this.#next = [Number(index), Number(n) + 1];
        else if (kind === 'passed') this.#next = [Number(index), 0];
        else if (kind === 'gap') this.#next = [Number(n) + 1, 0];
      }
      const state = letterChanges(this.#waiting.splice(0, count), effects);
      if (this.#next !== before) Object.assign(state, { next: this.#next, place: this.#place });
      const keeping = this.#keep(effects, state).catch((error) => this.#stop(error))
        .finally(() => this.#keeping.delete(keeping));
      if (this.#keeping.add(keeping).size === MAX_KEEPING) await Promise.race(this.#keeping);
      if (this.#waiting.length <= MAX_WAITING) this.#hasRoom();
      if (count < triggers.length) await pause();
    }
  }

  /**
   * Keeps what handlers have done, and then does what others see of it.
   *
   * @param {Effect[]} effects
   * @param {Record<string, unknown>} state
   */
  async #keep(effects, state) {
    /** @type {import('./store.js').Changes} */
    const clauses = [];
    const writes = [];
    for (const [kind, ...args] of effects) {
      if (kind === 'put') clauses.push([args[0], args[1]]);
      else if (kind === 'drop') clauses.push([args[0], undefined]);
      else if (kind === 'broadcast') writes.push({ seq: ++this.#last, term: args[0] });
    }
    if (writes.length > 0) state = { ...state, last: this.#last };
    if (clauses.length + writes.length + Object.keys(state).length > 0) {
      await this.#store.commit({ state, clauses, writes });
    }
    if (writes.length > 0) this.#outbox.add(writes);
    for (const effect of effects) this.#do(effect);
  }

  /** @param {Effect} effect */
  #do([kind, ...args]) {
    switch (kind) {
      case 'answer': return tell({ id: args[0], answer: args[1] === 'false' ? false : Object.fromEntries(args[1]) });
      case 'threw': return tell({ id: args[0], error: { message: args[1] } });
      case 'problem': return this.#report(this.#prolog.problem(args));
      // Messages may be lost, also when the node is away.
      case 'publish': return void this.#synod.publish(args[0], args[1]).catch((error) => this.#doubt(error));
      case 'subscribe': return void this.#subscribe(args[0], args[1] === 'anyone').catch((error) => this.#doubt(error));
      case 'unsubscribe': return this.#topics.get(args[0])?.abort();
      case 'after': return this.#time(args[0], args[1], false);
      case 'every': return this.#time(args[0], args[1], true);
      case 'cancel': return this.#cancel(({ term }) => term === args[0]);
    }
  }

  /** @param {string} topic @param {boolean} isOpen */
  async #subscribe(topic, isOpen) {
    if (isOpen) this.#openTopics.add(topic);
    else this.#openTopics.delete(topic);
    if (this.#topics.has(topic)) return;
    const task = new AbortController();
    this.#topics.set(topic, task);
    try {
      for await (const message of this.#synod.subscribe(topic, { signal: task.signal, space: this.#space })) {
        if (message.event !== 'message') continue;
        const { from, stranger, term } = message;
        if (stranger === undefined) this.#put(['message', topic, from, term]);
        else if (this.#openTopics.has(topic)) this.#put(['message', topic, from, term, stranger]);
      }
    } catch (error) {
      if (!task.signal.aborted) throw error;
    } finally {
      this.#topics.delete(topic);
    }
  }

  /** @param {number} seconds @param {string} term @param {boolean} isPeriodic */
  #time(seconds, term, isPeriodic) {
    if (isPeriodic) this.#cancel((known) => known.isPeriodic && known.term === term);
    const entry = { term, isPeriodic, timer: 0 };
    const due = () => {
      if (!isPeriodic) this.#timers.splice(this.#timers.indexOf(entry), 1);
      // Who is slow gets one of several that are due.
      const isThere = this.#waiting.some(([kind, text]) => kind === 'timer' && text === term);
      if (!isThere) this.#put(['timer', term]);
    };
    entry.timer = isPeriodic ? self.setInterval(due, seconds * 1000) : self.setTimeout(due, seconds * 1000);
    this.#timers.push(entry);
  }

  /** @param {(entry: { term: string, isPeriodic: boolean }) => boolean} isMeant */
  #cancel(isMeant) {
    for (const entry of this.#timers.filter(isMeant)) clearTimeout(entry.timer);
    this.#timers = this.#timers.filter((entry) => !isMeant(entry));
  }

  /** @param {Request} request */
  #serve({ id, does, goal, bindings }) {
    if (does === 'run') return this.#put(['goal', id, goal, bindings]);
    if (does === 'leave') return void this.#live.delete(id);
    try {
      if (does === 'query') return tell({ id, answer: this.#prolog.solve(goal, bindings) });
      const live = { goal, bindings };
      this.#show(id, live);
      this.#live.set(id, live);
    } catch (error) {
      tell({ id, error: described(error) });
    }
  }

  /** Tells the page how the answers of its live goals have changed. */
  #refresh() {
    if (this.#waiting.length > 0 && performance.now() - this.#refreshed < REFRESH_MS) return;
    for (const [id, live] of this.#live) {
      try {
        this.#show(id, live);
      } catch (error) {
        this.#doubt(error);
      }
    }
    this.#refreshed = performance.now();
  }

  /** Tells the page the answers of a live goal, unless it has them. @param {number} id @param {Live} live */
  #show(id, live) {
    try {
      const answers = this.#prolog.solve(live.goal, live.bindings);
      const text = comparable(answers);
      if (text !== live.known) tell({ id, answer: answers });
      live.known = text;
      live.isWaiting = false;
    } catch (error) {
      if (!(error instanceof PassingError)) throw error;
      if (!live.isWaiting) this.#doubt(error);
      live.isWaiting = true;
      // The node may come back without a new command, which would wake the agent.
      clearTimeout(this.#retry);
      if (!this.#isOver) this.#retry = self.setTimeout(() => this.#wake(), RETRY_MS);
    }
  }

  /** @param {Problem} problem */
  #report(problem) {
    tell({ event: 'problem', problem });
  }

  /** Reports what has not worked, and ends the agent if its token is not valid any more. @param {any} error */
  #doubt(error) {
    if (this.#isOver) return;
    if (error instanceof SynodError && error.status === 401) this.#stop(error);
    else this.#report({ severity: 'warning', file: '', line: 0, column: 0, text: error.message });
  }

  /** @param {unknown} error */
  #stop(error) {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#synod.close();
    tell({ event: 'ended', error: described(error) });
  }
}

/** Waits until no other tab runs the agent. The lock ends with this Worker. @param {string} key */
async function lock(key) {
  if (!navigator.locks) throw new ProgramError('browsers run agents only in pages that come by HTTPS, or from localhost');
  const forever = new Promise(() => {});
  const isMine = await new Promise((resolve) => {
    navigator.locks.request(key, { ifAvailable: true }, (it) => (resolve(it !== null), it && forever));
  });
  if (isMine) return;
  tell({ event: 'waiting' });
  await new Promise((resolve) => void navigator.locks.request(key, () => (resolve(undefined), forever)));
}

/**
 * Sends a request, and does nothing else until there is an answer, as Prolog does.
 *
 * @param {string} url
 * @param {string} token
 * @param {string} body
 */
function askNow(url, token, body) {
  const request = new XMLHttpRequest();
  request.open('POST', url, false);
  request.timeout = LONGEST_ANSWER_MS;
  request.setRequestHeader('authorization', `Bearer ${token}`);
  request.setRequestHeader('accept', 'application/json');
  request.setRequestHeader('content-type', 'application/json');
  try {
    request.send(body);
    return request.responseText;
  } catch {
    return JSON.stringify({ code: 'unreachable', message: 'the node cannot be reached' });
  }
}

/** Answers as text, with their variables numbered: Prolog names them anew each time. @param {unknown} answers */
function comparable(answers) {
  /** @type {Map<string, number>} */
  const numbers = new Map();
  return JSON.stringify(answers, (key, value) => {
    if (key !== 'variable') return value;
    if (!numbers.has(value)) numbers.set(value, numbers.size);
    return numbers.get(value);
  });
}

/** @param {any} error */
function described(error) {
  const { code = error instanceof ProgramError ? 'program' : 'internal', message, problems = [] } = error;
  return { code, message, problems };
}

function pause() {
  return new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
}
