// @ts-check
/** SWI-Prolog with library(synod), in the Worker that has loaded this. */

import { term } from '../synod.js';
import { readLibrary } from './library.js';

/** @typedef {import('../synod.js').Problem} Problem */
/** @typedef {[string, ...(string | number | [string, string | number][])[]]} Trigger What synod.pl handles, such as `['start']`. */
/** @typedef {[string, ...any[]]} Effect What synod.pl asks for, such as `['broadcast', 'said("hello")']`. */

/** The file as which a program is loaded. */
const PROGRAM = '/program.pl';

/** A program or a goal that cannot be used as it is. */
export class ProgramError extends Error {
  /** @param {string} message @param {Problem[]} [problems] */
  constructor(message, problems = []) {
    super(message);
    this.name = 'ProgramError';
    this.problems = problems;
  }
}

/** A goal cannot be solved for the moment, as while the node is away or cut off from its space. */
export class PassingError extends ProgramError {}

export class Prolog {
  #prolog;
  #files;
  /** What problems call the program. */
  #name = '';

  /** @param {any} swipl */
  constructor(swipl) {
    this.#prolog = swipl.prolog;
    this.#files = swipl.FS;
  }

  /**
   * @param {string} swipl The address of `swipl-web.js`.
   * @param {string} name The agent's name.
   * @param {(path: string, body: string) => string} ask Asks the node, and waits for its answer.
   */
  static async start(swipl, name, ask) {
    Object.assign(self, { synod: { ask } });
    const [load, module] = await Promise.all([readLibrary(), startSwipl(swipl)]);
    load(module);
    const prolog = new Prolog(module);
    prolog.#call('use_module(library(synod)), nb_setval(synod_self, Name)', { Name: name });
    return prolog;
  }

  /**
   * Loads a program, with the clauses that its agent has kept.
   *
   * @param {string} name
   * @param {string} text
   * @param {[number, string][]} clauses
   * @param {string[]} known The dynamic predicates whose clauses these are.
   */
  load(name, text, clauses, known) {
    this.#name = name;
    // SWI-Prolog ends a comment only at a line feed.
    this.#files.writeFile(PROGRAM, text.replace(/\r\n?/g, '\n'));
    const input = { File: PROGRAM, Kept: clauses, Known: known };
    const { Problems, Dynamic, New } = this.#call('synod:load(File, Kept, Known, Problems, Dynamic, New)', input);
    const problems = this.#problems(Problems);
    const isWrong = problems.some(({ severity }) => severity === 'error');
    if (isWrong) throw new ProgramError(`${name} cannot be loaded`, problems);
    return { problems, dynamic: /** @type {string[]} */ (Dynamic), effects: /** @type {Effect[]} */ (New) };
  }

  /** Looks for calls of predicates that do not exist. @returns {Problem[]} */
  undefined() {
    return this.#problems(this.#call('synod:undefined(Problems)').Problems);
  }

  /**
   * Has the program handle triggers. `count` is how many; the others have to wait until the node can be reached.
   *
   * @param {Trigger[]} triggers
   * @param {number} index What reads have to see at least.
   * @returns {{ count: number, effects: Effect[] }}
   */
  handle(triggers, index) {
    const { Count, Effects } = this.#call('synod:handle(Text, Count, Effects)', { Text: written([index, triggers]) });
    return { count: Count, effects: Effects };
  }

  /**
   * Returns all answers of a goal, which changes nothing.
   *
   * @param {string} goal
   * @param {[string, string | number][]} bindings
   * @returns {Record<string, any>[]}
   */
  solve(goal, bindings) {
    const { Result } = this.#call('synod:solve(Text, Result)', { Text: written([goal, bindings]) });
    if (Result[0] === 'waits') throw new PassingError(Result[1]);
    if (Result[0] === 'threw') throw new ProgramError(Result[1]);
    return Result[1].map(Object.fromEntries);
  }

  /** @param {any[]} effect */
  problem([severity, file, line, column, text]) {
    return { severity, file: file === PROGRAM ? this.#name : file, line, column, text };
  }

  /** @param {any[][]} all */
  #problems(all) {
    return all.map((problem) => this.problem(problem));
  }

  /** @param {string} goal @param {Record<string, any>} [input] */
  #call(goal, input = {}) {
    const result = this.#prolog.query(goal, input).once();
    if (!result.success) throw new Error(result.message ?? `${goal} has failed`);
    return plain(result);
  }
}

/** @param {string} address */
async function startSwipl(address) {
  const scope = /** @type {any} */ (self);
  try {
    scope.importScripts(address);
  } catch {
    throw new ProgramError(`${address} is not there: \`npm install swipl-wasm\` in the folder of the page brings it`);
  }
  return scope.SWIPL({
    arguments: ['-q'],
    locateFile: (/** @type {string} */ file) => new URL(file, address).href,
    print: (/** @type {string} */ line) => console.log(line),
    printErr: (/** @type {string} */ line) => console.warn(line),
  });
}

/**
 * Writes lists, numbers and strings as a term. SWI-Prolog reads that much faster than it is given lists, and of an
 * integer that it is given it keeps only 32 bits.
 *
 * @param {any} value
 * @returns {string}
 */
function written(value) {
  return Array.isArray(value) ? `[${value.map(written)}]` : term`${value}`;
}

/**
 * Makes terms of SWI-Prolog what the API has for them.
 *
 * @param {any} value
 * @returns {any}
 */
function plain(value) {
  if (typeof value === 'bigint') return { number: String(value) };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(plain);
  switch (value.$t) {
    case 's': return value.v;
    case 'v': return { variable: `_${value.v}` };
    case 't': return { functor: value.functor, args: value[value.functor][0].map(plain) };
    case 'l': return { list: value.v.map(plain), tail: plain(value.t) };
    case 'r': return { number: `${value.n} rdiv ${value.d}` };
    case undefined: return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]));
    default: return { text: String(value) };
  }
}
