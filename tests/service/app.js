// @ts-check
/** The application of `synod new todo --web` in a folder of its own, and the processes that serve it. */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { synod } from '../console/node.js';
/** @import { ChildProcess } from 'node:child_process' */

/** @param {string} path */
export const source = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));

/** @param {string} what @param {() => unknown} condition */
export async function until(what, condition) {
  for (const end = Date.now() + 60_000; !(await condition()); await setTimeout(50)) {
    if (Date.now() > end) throw new Error(`not in time: ${what}`);
  }
}

/** @param {string} url */
export function ready(url) {
  return until(`${url} is ready`, () => fetch(`${url}/readyz`).then(({ ok }) => ok, () => false));
}

/** @param {ChildProcess} child @param {NodeJS.Signals} signal */
export async function stop(child, signal) {
  if (child.kill(signal)) await once(child, 'exit');
}

export class App {
  #root = mkdtempSync(join(tmpdir(), 'synod-service-'));
  /** @type {ChildProcess[]} */
  #children = [];
  #options = {
    cwd: this.#root,
    env: {
      ...process.env, SYNOD_DATA: join(this.#root, 'data'), SYNOD_NO_MDNS: 'true', SYNOD_LISTEN: '/ip4/127.0.0.1/tcp/0',
      PYTHONPATH: source('clients/python'), PYTHONDONTWRITEBYTECODE: '1',
    },
  };

  /** It ends with the test. @param {import('node:test').TestContext} t */
  static async create(t) {
    const app = new App();
    t.after(async () => {
      await Promise.all(app.#children.map((child) => stop(child, 'SIGKILL')));
      rmSync(app.#root, { recursive: true, maxRetries: 10 });
    });
    await app.synod('new', 'todo', '--web');
    app.#options.cwd = app.path('todo');
    return app;
  }

  /** @param {string} name */
  path(name) {
    return join(this.#options.cwd, name);
  }

  /** @param {string} name @param {string} text */
  write(name, text) {
    writeFileSync(this.path(name), text, { mode: 0o600 });
  }

  /** @param {string} name @param {(text: string) => string} change */
  edit(name, change) {
    this.write(name, change(readFileSync(this.path(name), 'utf8')));
  }

  /** Returns what a command prints. @param {string} program @param {string[]} args @param {Record<string, string>} [env] */
  async run(program, args, env) {
    const options = { ...this.#options, env: { ...this.#options.env, ...env }, timeout: 60_000 };
    return (await promisify(execFile)(program, args, options)).stdout.trim();
  }

  /** @param {...string} args */
  synod(...args) {
    return this.run(synod, args);
  }

  /** Asks a node over the network. @param {string} url @param {string} token @param {...string} args */
  remote(url, token, ...args) {
    return this.run(synod, ['--node', url, ...args], { SYNOD_TOKEN: token });
  }

  /** @param {string} program @param {...string} args */
  start(program, ...args) {
    const child = spawn(program, args, this.#options);
    // The rest would bury the report of a failure.
    createInterface({ input: child.stderr }).on('line', (line) => line.includes(' INFO ') || console.error(line));
    child.stdout.resume();
    this.#children.push(child);
    return child;
  }

  /** Starts `synod dev`. `line` waits for its next line that matches, and returns the first group. */
  dev() {
    const child = this.start(synod, 'dev');
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const line = async (/** @type {RegExp} */ pattern) => {
      for (let next = await lines.next(); !next.done; next = await lines.next()) {
        const found = pattern.exec(next.value);
        if (found) return found[1];
      }
      throw new Error(`synod dev has ended before ${pattern}`);
    };
    return { child, line };
  }

  /** @param {...string} args */
  up(...args) {
    return this.start(synod, 'up', '--config', 'synod.toml', ...args);
  }
}
