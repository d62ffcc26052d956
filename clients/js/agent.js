// @ts-check
/**
 * Agents in a page: Prolog programs that a browser runs with SWI-Prolog, and that handle the events of a space.
 *
 * @module synod-agent
 */

import { SynodError, checkBindings } from './synod.js';

/** @typedef {import('./synod.js').Problem} Problem */
/** @typedef {Record<string, any>} Answer The values of a goal's variables, as in `{ Name: 'ann', Age: 7 }`. */
/** @typedef {Record<string, string | number>} Bindings Values for variables of a goal. Text stays text, whatever it contains. */
/**
 * @typedef {object} AgentOptions
 * @property {string} program The address of a Prolog program.
 * @property {string} name What its events have as their `From`, and under which the browser keeps its state.
 * @property {'now' | 'beginning' | number} [from] Where in the space's log a new agent begins.
 * @property {string} [space]
 * @property {string} [url] The node, if it has not served this module.
 * @property {string} [token] By default that in the page's address, after `#`.
 * @property {string} [swipl] The address of `swipl-web.js`, if it is not in `node_modules` beside the page.
 * @property {(problem: Problem) => void} [onproblem] Told of what is wrong in the program, or has not worked.
 * @property {() => void} [onwait] Called if another tab runs the agent, which begins here when that has ended.
 * @property {(error: SynodError) => void} [onend] Called when the agent has ended, as by a token that was revoked.
 */

/** The node that has served this module. */
const HOME = new URL(import.meta.url).origin;
const SWIPL = 'node_modules/swipl-wasm/dist/swipl/swipl-web.js';

/**
 * Runs a program as an agent. It goes on where it was when the page was left.
 *
 * @param {AgentOptions} options
 * @returns {Promise<Agent>}
 */
export async function runAgent({ program, name, from = 'now', space, url = HOME, token = pageToken(), ...rest }) {
  const { swipl = SWIPL, onproblem = () => {}, onwait = () => {}, onend = () => {} } = rest;
  if (!token) {
    const message = 'this takes a token: open the page with one behind #, from `synod web token --role write`';
    throw new SynodError({ code: 'unauthorized', message });
  }
  const worker = new Worker(workerScript(), { name });
  const agent = new Agent(worker);
  return new Promise((resolve, reject) => {
    const refuse = (/** @type {any} */ body) => {
      worker.terminate();
      body.problems?.forEach(print);
      reject(new SynodError(body));
    };
    const fail = (/** @type {ErrorEvent} */ { message = 'the Worker cannot run' }) => refuse({ code: 'internal', message });
    worker.addEventListener('error', fail);
    worker.addEventListener('message', ({ data: { event, problem, error } }) => {
      if (event === 'started') (worker.removeEventListener('error', fail), resolve(agent));
      else if (event === 'refused') refuse(error);
      else if (event === 'waiting') onwait();
      else if (event === 'problem') (print(problem), onproblem(problem));
      else if (event === 'ended') (console.error(error.message), onend(new SynodError(error)));
    });
    const [{ origin }, { href }] = [new URL(url, location.href), new URL(swipl, document.baseURI)];
    const settings = { name, from, space, url: origin, token, swipl: href };
    textOf(program).then((text) => worker.postMessage({ ...settings, program: { name: program, text } }), refuse);
  });
}

/** A Worker's script has to be of the page's origin. For a page of another server, a blob is, and loads the real one. */
function workerScript() {
  const [worker, runner] = ['worker.js', 'runner.js'].map((file) => new URL(`./agent/${file}`, import.meta.url).href);
  if (HOME === location.origin) return worker;
  const text = `self.runnerUrl = ${JSON.stringify(runner)}; importScripts(${JSON.stringify(worker)});`;
  return URL.createObjectURL(new Blob([text], { type: 'text/javascript' }));
}

/** @param {string} program */
async function textOf(program) {
  const response = await fetch(program);
  if (response.ok) return response.text();
  throw new SynodError({ code: 'program', message: `${program} cannot be read: HTTP status ${response.status}` });
}

/** An agent that this page runs. */
export class Agent {
  #worker;
  #last = 0;
  /** @type {Map<number, { take: (answer: any) => void, fail: (error: Error) => void, isLive: boolean }>} */
  #asked = new Map();

  /** @param {Worker} worker */
  constructor(worker) {
    this.#worker = worker;
    worker.addEventListener('message', ({ data: { id, answer, error } }) => {
      const asked = this.#asked.get(id);
      if (!asked) return;
      if (!asked.isLive || error) this.#asked.delete(id);
      if (error) asked.fail(new SynodError({ code: 'threw', ...error }));
      else asked.take(answer);
    });
  }

  /**
   * Runs a goal once, as a handler is run: what it adds is kept, and what it broadcasts is sent once, also if the page is
   * reloaded at once. Returns the values of its variables, or `false`.
   *
   * @param {string} goal
   * @param {Bindings} [bindings]
   * @returns {Promise<Answer | false>}
   */
  run(goal, bindings) {
    return this.#ask('run', goal, bindings);
  }

  /**
   * Returns all answers of a goal, which changes nothing.
   *
   * @param {string} goal
   * @param {Bindings} [bindings]
   * @returns {Promise<Answer[]>}
   */
  query(goal, bindings) {
    return this.#ask('query', goal, bindings);
  }

  /**
   * Calls `show` with all answers of a goal, now and whenever they have changed. Returns what ends that.
   *
   * @param {string} goal
   * @param {(answers: Answer[]) => void} show
   * @param {Bindings} [bindings]
   */
  live(goal, show, bindings) {
    const fail = (/** @type {Error} */ error) => console.error(`${goal}: ${error.message}`);
    const id = this.#send('live', goal, bindings, { take: show, fail, isLive: true });
    return () => {
      this.#asked.delete(id);
      this.#worker.postMessage({ id, does: 'leave' });
    };
  }

  /** Ends the agent in this tab. It goes on where it was when it is run again. */
  stop() {
    this.#worker.terminate();
    for (const { fail, isLive } of this.#asked.values()) {
      if (!isLive) fail(new SynodError({ code: 'closed', message: 'the agent was stopped' }));
    }
    this.#asked.clear();
  }

  /** @param {string} does @param {string} goal @param {Bindings} [bindings] @returns {Promise<any>} */
  #ask(does, goal, bindings) {
    return new Promise((take, fail) => this.#send(does, goal, bindings, { take, fail, isLive: false }));
  }

  /**
   * @param {string} does
   * @param {string} goal
   * @param {Bindings} bindings
   * @param {{ take: (answer: any) => void, fail: (error: Error) => void, isLive: boolean }} asked
   */
  #send(does, goal, bindings = {}, asked) {
    checkBindings(bindings);
    // The goal reaches Prolog as a string, too.
    checkBindings({ 'the goal': goal });
    const id = ++this.#last;
    this.#asked.set(id, asked);
    this.#worker.postMessage({ id, does, goal, bindings: Object.entries(bindings) });
    return id;
  }
}

/**
 * The token of this page. It is taken out of the page's address, and kept for as long as the tab is open, as the
 * console does.
 */
export function pageToken() {
  const key = `synod-token ${location.origin}`;
  const given = location.hash.slice(1);
  if (given.startsWith('synod_')) {
    history.replaceState(null, '', location.pathname + location.search);
    sessionStorage.setItem(key, given);
  }
  return sessionStorage.getItem(key) ?? '';
}

// Another link to the page that is open does not load it.
addEventListener('hashchange', () => {
  if (location.hash.startsWith('#synod_')) location.reload();
});

/** @param {Problem} problem */
function print({ severity, file, line, text }) {
  const place = line > 0 ? `${file}:${line}: ` : '';
  console[severity === 'error' ? 'error' : 'warn'](place + text);
}
