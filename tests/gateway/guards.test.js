// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openTab } from './browser.js';
import { EXAMPLE, TestGateway, socketUrl, startNode } from './gateway.js';
import { get, upgrade } from './http.js';
import { TestPage, talk } from './page.js';

/** @param {string} token */
const bearer = (token) => ({ Authorization: `Bearer ${token}` });
/** @param {string} token */
const offer = (token) => ['synod', `synod-token.${token}`];

/**
 * Follows a link with a token to the example's page, and returns the cookie as a header.
 * @param {import('node:test').TestContext} t @param {string} link @param {string} page where it should lead
 */
async function enter(t, link, page) {
  const tab = await openTab(t, link);
  await tab.getByText('Nobody is connected').waitFor();
  assert.equal(tab.url(), page);
  const [{ name, value, httpOnly, sameSite }] = await tab.context().cookies();
  assert.deepEqual([httpOnly, sameSite], [true, 'Strict']);
  return { tab, cookie: { Cookie: `${name}=${value}` } };
}

test('on loopback, only known hosts and origins are served', async (t) => {
  const gateway = await TestGateway.start(t, '-files', EXAMPLE, '-origin', 'https://app.example.org');
  const { url, port } = gateway;
  /** @type {[Record<string, string>, number][]} */
  const cases = [
    [{}, 101],
    [{ Origin: url }, 101],
    [{ Host: `localhost:${port}`, Origin: `http://localhost:${port}` }, 101],
    [{ Origin: 'https://app.example.org' }, 101],
    [{ Origin: 'http://app.example.org' }, 403],
    [{ Origin: 'https://app.example.org.example.net' }, 403],
    [{ Origin: `http://127.0.0.1:${port + 1}` }, 403],
    [{ Origin: 'null' }, 403],
    [{ Host: `other.example.org:${port}`, Origin: `http://other.example.org:${port}` }, 421],
  ];
  for (const [headers, status] of cases) assert.equal(await upgrade(gateway.socketUrl, headers), status, JSON.stringify(headers));
  assert.equal(await upgrade(`ws://127.0.0.1:${port}/ipfswsrelay`, { Origin: 'https://other.example.org' }), 403);
  assert.equal((await get(url, '/chat.js', { Host: 'other.example.org' })).status, 421);
});

test('on another address it wants its token', async (t) => {
  const gateway = await TestGateway.start(t, '-addr', '0.0.0.0', '-files', EXAMPLE, '-browse', 'index.html');
  const { pathname, search, hash } = new URL(gateway.link);
  assert.equal(decodeURIComponent(pathname + search), '/libp2p/enter?to=/index.html');
  const token = hash.slice(1);
  assert.ok(token.length >= 20);
  assert.equal(await upgrade(gateway.socketUrl), 401);
  assert.equal(await upgrade(`ws://127.0.0.1:${gateway.port}/ipfswsrelay`), 401);
  for (const wrong of [token.slice(0, -1), `${token}A`, '']) {
    assert.equal(await upgrade(gateway.socketUrl, bearer(wrong)), 401);
    assert.equal(await upgrade(gateway.socketUrl, {}, offer(wrong)), 401);
  }
  await gateway.page({ headers: bearer(token) });
  assert.equal((await gateway.page({ protocols: offer(token) })).socket.protocol, 'synod');

  const { cookie } = await enter(t, gateway.url + pathname + search + hash, `${gateway.url}/index.html`);
  assert.equal(await upgrade(gateway.socketUrl, { ...cookie, Origin: gateway.url }), 101);
  assert.equal(await upgrade(gateway.socketUrl, { ...cookie, Origin: 'https://other.example.org' }), 403);
});

test('the page that takes the token leads to no other origin', async (t) => {
  const gateway = await TestGateway.start(t, '-addr', '0.0.0.0', '-files', EXAMPLE);
  const other = `127.0.0.1:${(await TestGateway.start(t, '-files', EXAMPLE)).port}`;
  const tab = await openTab(t, 'about:blank');
  for (const to of [`http://${other}/`, `//${other}/`, `/\\${other}/`]) {
    await tab.goto(`${gateway.url}/libp2p/enter?to=${encodeURIComponent(to)}${new URL(gateway.link).hash}`);
    await tab.getByText('another site').waitFor();
    assert.equal(new URL(tab.url()).origin, gateway.url, to);
  }
});

test('a node has no gateway unless it is asked to', async (t) => {
  const node = await startNode(t);
  assert.equal(await upgrade(socketUrl(node.url), bearer(node.run('web', 'token', '--role', 'admin'))), 404);
});

test("a node's gateway is for tokens that may write everywhere, until they are revoked", async (t) => {
  const node = await startNode(t, '--gateway', '--web-files', EXAMPLE, '--web-origin', 'https://app.example.org');
  const url = socketUrl(node.url);
  const make = (/** @type {object} */ fields) => node.ask('/v1/web/tokens', fields);
  assert.equal(await upgrade(url), 401);
  for (const fields of [{ role: 'read' }, { role: 'ask' }, { role: 'write', space: 'local' }, { role: 'write', space: 'local', agent: 'bank' }]) {
    assert.equal(await upgrade(url, bearer((await make(fields)).token)), 403, JSON.stringify(fields));
  }

  const [kept, revoked] = [await make({ role: 'admin' }), await make({ role: 'write' })];
  assert.equal(await upgrade(url, { ...bearer(kept.token), Origin: 'https://other.example.org' }), 403);
  assert.equal(await upgrade(url, { Origin: 'https://app.example.org' }, offer(kept.token)), 101);
  const ann = await TestPage.start(t, url, { headers: bearer(kept.token) });
  const bob = await TestPage.start(t, url, { protocols: offer(revoked.token) });
  await bob.listen('/x/test');
  const ids = await ann.connect(bob, '/x/test');
  await talk(ann, bob, ids);

  const { tab, cookie } = await enter(t, `${node.url}/libp2p/enter?to=/files/index.html#${revoked.token}`, `${node.url}/files/index.html`);
  assert.equal(await upgrade(url, { ...cookie, Origin: node.url }), 101);
  assert.equal(await upgrade(url, { ...cookie, Origin: 'https://app.example.org' }), 401);
  assert.equal((await get(node.url, '/v1/agents', cookie)).status, 401);

  node.run('web', 'revoke', String(revoked.id));
  await bob.ended();
  await tab.getByText('The gateway has gone').waitFor();
  await ann.expect('closed', { id: ids[0] });
  assert.equal(await upgrade(url, { ...cookie, Origin: node.url }), 401);
  await ann.expectNothing();
});

test("pages of a node's gateway reach the node by its id", async (t) => {
  const node = await startNode(t, '--gateway');
  const page = await TestPage.start(t, socketUrl(node.url), { headers: bearer(node.run('web', 'token', '--role', 'write')) });
  page.send({ type: 'connect', peer: (await node.ask('/v1/peers/id')).peer, protocol: '/ipfs/id/1.0.0' });
  const { id } = await page.expect('connected');
  await page.expect('data', { id });
});
