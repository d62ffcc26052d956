// @ts-check
/** Starts nodes, each with a data folder of its own, and sends them requests as their own user. */

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export const synod = process.env.SYNOD ?? fileURLToPath(new URL('../../target/debug/synod', import.meta.url));

export class TestNode {
  #folder = mkdtempSync(join(tmpdir(), 'synod-console-'));
  /** @type {import('node:child_process').ChildProcess | null} */
  #process = null;
  #address = '127.0.0.1:0';
  #env = {
    ...process.env, SYNOD_DATA: join(this.#folder, 'data'), SYNOD_NO_MDNS: 'true', SYNOD_LISTEN: '/ip4/127.0.0.1/tcp/0',
    // Links are for the tests, and not for a browser of the desktop.
    DISPLAY: undefined, WAYLAND_DISPLAY: undefined,
  };

  #end = () => void this.#process?.kill('SIGKILL');

  /** @param {string[]} args more arguments of `synod up` */
  constructor(...args) {
    this.args = args;
    process.once('exit', this.#end);
  }

  /** Starts it, or starts it again at the address that it had. */
  async start() {
    const args = ['up', '--web', this.#address, ...this.args];
    const started = spawn(synod, args, { env: this.#env, stdio: ['ignore', 'pipe', 'inherit'] });
    this.#process = started;
    for await (const line of createInterface({ input: started.stdout })) if (line.includes('listening on')) break;
    started.stdout.resume();
    this.url = this.run('web', 'url');
    this.#address = new URL(this.url).host;
    return this;
  }

  /** Has it no time to end anything. */
  async kill() {
    if (!this.#process) return;
    const ended = once(this.#process, 'exit');
    this.#process.kill('SIGKILL');
    await ended;
    this.#process = null;
  }

  /** Copies its data folder while it is down, and starts it. Returns what starts it with the copy. */
  async copy() {
    const [data, copy] = [this.#env.SYNOD_DATA, join(this.#folder, 'copy')];
    await this.kill();
    cpSync(data, copy, { recursive: true, filter: (path) => !path.endsWith('.sock') });
    await this.start();
    return async () => {
      await this.kill();
      rmSync(data, { recursive: true, maxRetries: 10 });
      cpSync(copy, data, { recursive: true });
      await this.start();
    };
  }

  /** Ends it for good. */
  async remove() {
    await this.kill();
    process.off('exit', this.#end);
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 10 });
  }

  /** Runs a command of the program, and returns what it prints. @param {...string} args */
  run(...args) {
    return execFileSync(synod, args, { env: this.#env, encoding: 'utf8' }).trim();
  }

  /**
   * Sends a request that has to succeed.
   * @param {string} path
   * @param {unknown} [body] makes it a POST
   * @returns {Promise<any>}
   */
  async ask(path, body) {
    const headers = { Accept: 'application/json', 'Content-Type': 'application/json' };
    const method = body === undefined ? 'GET' : 'POST';
    const sent = request({ socketPath: join(this.#env.SYNOD_DATA, 'control.sock'), path, method, headers });
    sent.end(body === undefined ? undefined : JSON.stringify(body));
    const [answer] = await once(sent, 'response');
    let text = '';
    for await (const part of answer.setEncoding('utf8')) text += part;
    if (answer.statusCode !== 200) throw new Error(`${path}: ${text}`);
    return JSON.parse(text);
  }

  /** Writes a file beside its data folder, and returns the path. @param {string} name @param {string} text */
  file(name, text) {
    const path = join(this.#folder, name);
    writeFileSync(path, text);
    return path;
  }

  /** Runs an agent, also when the node starts again. @param {string} name @param {string} program */
  async agent(name, program) {
    const path = this.file(`${encodeURIComponent(name)}.pl`, program);
    // The time limit includes loading, and the machine may be busy.
    await this.ask('/v1/run', { program: path, name, keep: true, options: { max_time_ms: 60_000 } });
  }

  /** @param {string} term */
  broadcast(term) {
    return this.ask('/v1/broadcast', { term });
  }
}
