// @ts-check
/** Starts gateways, and nodes that have one or relay for one. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { TestNode } from '../console/node.js';
import { TestPage } from './page.js';

/** @typedef {import('node:test').TestContext} TestContext */

const synod = process.env.SYNOD ?? fileURLToPath(new URL('../../target/debug/synod', import.meta.url));
// Links are for the tests, and not for a browser of the desktop.
const env = { ...process.env, DISPLAY: undefined, WAYLAND_DISPLAY: undefined };

export const EXAMPLE = fileURLToPath(new URL('../../examples/gateway', import.meta.url));

export class TestGateway {
  /** The first line that it has printed. */
  link = '';
  port = 0;

  /** Starts one on free ports of this host, which ends with the test. @param {TestContext} t @param {...string} args */
  static start(t, ...args) {
    return TestGateway.startWith(t, '-port', '0', '-listen', '/ip4/127.0.0.1/tcp/0', ...args);
  }

  /** The same with no other arguments than these. @param {TestContext} t @param {...string} args */
  static startWith(t, ...args) {
    return TestGateway.started(new TestGateway(t, args));
  }

  /** Waits until it listens. @param {TestGateway} gateway */
  static async started(gateway) {
    const { stdout } = gateway.process;
    for await (gateway.link of createInterface({ input: stdout })) break;
    stdout.resume();
    assert.match(gateway.link, /^http:/);
    gateway.port = Number(new URL(gateway.link).port);
    return gateway;
  }

  /** @param {TestContext} t @param {string[]} args @param {number} [files] how many it may open */
  constructor(t, args, files) {
    this.t = t;
    const [program, ...rest] = [...(files ? ['prlimit', `--nofile=${files}`] : []), synod, 'gateway', ...args];
    this.process = spawn(program, rest, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    this.exited = once(this.process, 'exit');
    const end = () => void this.process.kill('SIGKILL');
    process.once('exit', end);
    t.after(async () => {
      end();
      process.off('exit', end);
      await this.exited;
    });
  }

  get url() {
    return `http://127.0.0.1:${this.port}`;
  }

  get socketUrl() {
    return socketUrl(this.url);
  }

  /** A page that has started. @param {Parameters<typeof TestPage.start>[2]} [options] */
  page(options) {
    return TestPage.start(this.t, this.socketUrl, options);
  }

  /** A page that has not. @param {import('./page.js').Options} [options] */
  open(options) {
    return TestPage.open(this.t, this.socketUrl, options);
  }

  /** The most memory that it has had, in MiB. */
  get peakMemory() {
    return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${this.process.pid}/status`, 'utf8'))?.[1]) / 1024;
  }
}

/** @param {string} url that of a gateway or a node */
export const socketUrl = (url) => `${url.replace('http', 'ws')}/libp2p`;

/** Runs a gateway that should not start. @param {...string} args */
export function refusal(...args) {
  const { status, stderr } = spawnSync(synod, ['gateway', ...args], { env, encoding: 'utf8', timeout: 20_000, killSignal: 'SIGKILL' });
  assert.ok(status, `it has not refused ${args.join(' ')}`);
  return stderr;
}

/** Starts a node that ends with the test. @param {TestContext} t @param {...string} args */
export async function startNode(t, ...args) {
  const node = new TestNode(...args);
  t.after(() => node.remove());
  await node.start();
  return /** @type {TestNode & { url: string }} */ (node);
}

/** Where other peers reach a node. @param {TestNode} node */
export async function nodeAddress(node) {
  const { peer, listening } = await node.ask('/v1/peers/id');
  return `${listening[0].replace(/\/p2p\/.*/, '')}/p2p/${peer}`;
}

/** Makes a folder that ends with the test. @param {TestContext} t @param {Record<string, string>} files */
export function folderWith(t, files) {
  const folder = mkdtempSync(join(tmpdir(), 'synod-gateway-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

/** Takes a port until `free()` is called. */
export async function takePort() {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address());
  return { port, free: () => new Promise((resolve) => server.close(resolve)) };
}

export async function freePort() {
  const { port, free } = await takePort();
  await free();
  return port;
}
