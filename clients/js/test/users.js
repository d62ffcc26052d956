// Token functions that renew a JWT, fail, or turn to another user.

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { Synod } from '../synod.js';
import { client, proxy, token as admin, upTo, url, ways } from './help.js';

/** Returns the token of a user, by default a new one. */
async function jwt(t, user = randomUUID(), more = {}) {
  return (await client(t).request('POST', '/v1/web/jwt', { user, valid_ms: 600_000, ...more })).token;
}

/** Returns a client that ends with the test. */
function by(t, token, options = {}, at = url) {
  const synod = new Synod(at, token, { WebSocket: null, ...options });
  t.after(() => synod.close());
  return synod;
}

/** Returns a token function that gives these in turn, and then the last one for ever. It throws those that are errors. */
const inTurn = (...tokens) => () => {
  const token = tokens.length > 1 ? tokens.shift() : tokens[0];
  if (token instanceof Error) throw token;
  return token;
};

/** Returns a `fetch` that loses the first answer from a path. */
function losing(path) {
  let isLost = false;
  return async (address, init) => {
    const response = await fetch(address, init);
    if (isLost || !address.includes(path)) return response;
    isLost = true;
    throw new TypeError('fetch failed');
  };
}

test('a write is repeated with a renewed token, and never as the next user', async (t) => {
  const user = randomUUID();
  const [ada, renewed, bob] = [await jwt(t, user), await jwt(t, user, { valid_ms: 900_000 }), await jwt(t)];
  const add = (token) => by(t, token, { fetch: losing('add_secret') }).rpc('bank', 'add_secret', { text: 'of ada' });
  await add(inTurn(ada, new Error('the issuer is away'), renewed));
  const { code, cause } = await add(inTurn(ada, bob)).catch((error) => error);
  assert.deepEqual([code, cause?.code], ['unknown', 'other_user']);
  assert.equal((await by(t, ada).rpc('bank', 'secrets')).length, 2);
  assert.deepEqual(await by(t, bob).rpc('bank', 'secrets'), []);
  await assert.rejects(add(inTurn(new Error('signed out'), bob)), { message: 'signed out' });
});

test('numbered writes stay with their token, and share no session with another', async (t) => {
  const other = (await client(t).request('POST', '/v1/web/tokens', { role: 'write' })).token;
  const sent = [];
  const noting = (address, init) => {
    if (address.endsWith('/v1/broadcast')) sent.push([init.headers.authorization, JSON.parse(init.body).once.session]);
    return fetch(address, init);
  };
  let token = admin;
  const synod = by(t, () => token, { fetch: noting });
  await synod.broadcast('nothing');
  const waiting = synod.broadcast('nothing');
  token = other;
  await assert.rejects(waiting, { code: 'other_user' });
  await synod.broadcast('nothing');
  assert.deepEqual(sent.map(([bearer]) => bearer), [`Bearer ${admin}`, `Bearer ${other}`]);
  assert.notEqual(sent[0][1], sent[1][1]);
});

for (const { way, WebSocket, skip } of ways) {
  test(`a new live call by ${way} is for the present user and claims`, { skip }, async (t) => {
    const [through, user] = [await proxy(t), randomUUID()];
    const [ada, bob] = [await jwt(t, user), await jwt(t)];
    const later = [await jwt(t, user, { valid_ms: 900_000 }), await jwt(t, user, { claims: { team: 'other' } })];
    await by(t, ada).rpc('bank', 'add_secret', { text: 'of ada' });
    const synod = by(t, inTurn(ada, bob, ...later), { WebSocket }, through.url);
    for (const [count, sockets] of [[1, 1], [0, 2], [1, 2], [1, 3]]) {
      assert.equal((await synod.liveRpc('bank', 'secrets').next()).value.added.length, count);
      if (WebSocket) assert.equal(through.accepted, sockets);
    }
  });

  test(`a stream by ${way} outlasts failed renewals, and ends with its user`, { skip }, async (t) => {
    const [through, user, failure] = [await proxy(t), randomUUID(), new Error('the issuer is away')];
    const [ada, renewed, bob] = [await jwt(t, user), await jwt(t, user, { valid_ms: 900_000 }), await jwt(t)];
    await by(t, bob).rpc('bank', 'add_secret', { text: 'of bob' });
    let token = inTurn(failure, ada);
    const live = by(t, () => token(), { WebSocket }, through.url).liveRpc('bank', 'secrets');
    await live.next();
    for (const [code, failing] of [['no_token', failure], ['no_token', undefined], ['unauthorized', `${ada}x`]]) {
      token = inTurn(failing);
      through.cut();
      await upTo(live, ({ error }) => error?.code === code);
      token = inTurn(renewed);
      await upTo(live, ({ error }) => !error);
    }
    token = inTurn(bob);
    through.cut();
    await assert.rejects(upTo(live, ({ added }) => added.length > 0), { code: 'other_user' });
  });
}
