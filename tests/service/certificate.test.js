// @ts-check
/** `--ca` with the certificates that people make by hand. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { App } from './app.js';

/** Asks a node with such a certificate. @param {import('node:test').TestContext} t @param {...string} more */
async function ask(t, ...more) {
  const app = await App.create(t);
  await app.run('openssl', [...'req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=localhost'.split(' '), ...more]);
  await once(app.up('--web-cert', 'cert.pem', '--web-key', 'key.pem').stdout, 'data');
  return app.remote('https://localhost:7600', await app.synod('web', 'token', '--role', 'read'), '--ca', 'cert.pem', 'status');
}

test('a certificate of openssl req -x509 is accepted', { timeout: 60_000 }, async (t) => {
  assert.ok(await ask(t, '-addext', 'subjectAltName=DNS:localhost'));
});

test('one that names no host is refused with the command that makes one', { timeout: 60_000 }, async (t) => {
  await assert.rejects(ask(t), /openssl req -x509 .*-addext subjectAltName/);
});
