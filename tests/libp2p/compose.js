// @ts-check
/**
 * Runs the services of a Compose file without containers: each with its own command, environment and health check, in the
 * order of `depends_on`. Volumes are folders, and the addresses of the network are those of the loopback interface.
 */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { synod } from '../console/node.js';
import { newFolder, until } from './shared.js';

const require = createRequire(import.meta.url);

/**
 * @typedef {{ command: string[], environment?: Record<string, string>, volumes: string[], ports?: string[],
 *   depends_on?: object, healthcheck?: { test: string[] }, networks?: { cluster: { ipv4_address: string } } }} Service
 */

/**
 * Returns what runs a command as `docker compose exec` does, when all are healthy.
 * @param {import('node:test').TestContext} t @param {string} file
 * @param {[string, ...string[]]} first A service, and a command that has to succeed there before.
 */
export async function composeUp(t, file, first) {
  /** @type {{ services: Record<string, Service> }} */
  const { services } = /** @type {typeof import('yaml')} */ (require('yaml')).parse(readFileSync(file, 'utf8'), { merge: true });
  const root = newFolder();
  const PATH = `${programs(dirname(file))}${delimiter}${process.env.PATH}`;

  /** @param {string} name @param {string[]} command */
  const placed = (name, command) => {
    const { environment = {}, ports = [], networks } = services[name];
    const place = (/** @type {string} */ text) => text
      .replace(/(?<![\w.])\/(data|secrets|site|programs|source|build)\b/g, `${root}/${name}/$1`)
      .replace(/0\.0\.0\.0(?=(?::|\/tcp\/)(\d+))/g, (_, port) =>
        ports.includes(`127.0.0.1:${port}:${port}`) ? '127.0.0.1' : String(networks?.cluster.ipv4_address))
      .replaceAll('172.30.7.', '127.30.7.').replaceAll('$$', '$');
    const env = { ...process.env, PATH, ...Object.fromEntries(Object.entries(environment).map(([key, value]) => [key, place(value)])) };
    const [program, ...args] = command.map(place);
    return { program, args, env };
  };
  /** @param {string} name @param {...string} command */
  const exec = async (name, ...command) => {
    const { program, args, env } = placed(name, command);
    return (await promisify(execFile)(program, args, { env })).stdout.trim();
  };

  /** @type {Map<string, Promise<void>>} */
  const started = new Map();
  const up = (/** @type {string} */ name) => started.get(name) ?? started.set(name, start(name)).get(name);
  /** @param {string} name */
  async function start(name) {
    const { command, volumes, depends_on = {}, healthcheck } = services[name];
    await Promise.all(Object.keys(depends_on).map(up));
    for (const [from, to] of volumes.map((volume) => volume.split(':'))) {
      mkdirSync(dirname(join(root, name, to)), { recursive: true });
      if (from.startsWith('.')) cpSync(resolve(dirname(file), from), join(root, name, to), { recursive: true, filter: isSource });
      else symlinkSync(volumeOf(root, from), join(root, name, to));
    }
    if (!healthcheck) return void (await exec(name, ...command));
    const { program, args, env } = placed(name, command);
    // In a group of its own, with what its shell has left in the background.
    const running = spawn(program, args, { env, detached: true, stdio: ['ignore', 'ignore', 'inherit'] });
    const ended = once(running, 'exit');
    const end = () => void (running.exitCode ?? running.signalCode ?? process.kill(-Number(running.pid), 'SIGKILL'));
    process.once('exit', end);
    t.after(() => (end(), process.off('exit', end), ended));
    await until(`${name} is healthy`, () => exec(name, ...healthcheck.test.slice(1)).then(() => true, () => false));
  }
  const prepared = async () => {
    await Promise.all(Object.keys(services[first[0]].depends_on ?? {}).map(up));
    await until(first.join(' '), () => exec(...first).then(() => true, () => false));
  };
  await Promise.all([...Object.keys(services).map(up), prepared()]);
  return exec;
}

/** @param {string} path */
function isSource(path) {
  return !/\/(node_modules|dist)$/.test(path);
}

/** @param {string} root @param {string} name */
function volumeOf(root, name) {
  const folder = join(root, 'volumes', name);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  return folder;
}

/** A folder with `synod`, and an `npm` that installs the tests' own packages: they have no network. @param {string} example */
function programs(example) {
  const [folder, modules] = [newFolder(), newFolder()];
  symlinkSync(resolve(synod), join(folder, 'synod'));
  const installed = dirname(dirname(require.resolve('swipl-wasm/package.json')));
  for (const name of readdirSync(installed)) symlinkSync(join(installed, name), join(modules, name));
  cpSync(join(example, '../../clients/js'), join(modules, 'synod-client'), { recursive: true, filter: isSource });
  const npm = `#!/bin/sh\n[ "$1" = install ] && exec cp -r '${modules}' node_modules\nPATH=\${PATH#*:} exec npm --no-update-notifier "$@"\n`;
  writeFileSync(join(folder, 'npm'), npm, { mode: 0o755 });
  return folder;
}
