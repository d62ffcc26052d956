// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { proxy } from './proxy.js';
import { openAt, ownNode } from './shared.js';

// The second is also the name of the page's own folder.
for (const prefix of ['/tools/synod', '/console']) {
  test(`every tab works behind a proxy under ${prefix}/`, async (t) => {
    let url = '';
    const { origin, strays } = await proxy(t, prefix, () => url);
    const node = await ownNode(t, '--web-origin', origin);
    url = String(node.url);
    await node.agent('a', ':- use_module(library(synod)).\n:- exported(ping/0).\nping.\non(event(_, _, go)).\n');
    const page = await openAt(t, node, 'Forms', origin + prefix);
    await page.locator('.link.open').waitFor();
    await page.getByRole('button', { name: 'Send' }).click();
    await page.getByText(/Sent .* handled/).waitFor();
    await page.getByRole('button', { name: 'Call' }).click();
    await page.getByText('Succeeded.').waitFor();
    await page.reload();
    await page.getByRole('button', { name: 'All tabs' }).click();
    await page.getByRole('tab', { name: 'Tunnels' }).waitFor();
    for (const tab of await page.getByRole('tab').all()) {
      await tab.click();
      await page.getByRole('tabpanel').locator('> *').filter({ visible: true }).first().waitFor();
    }
    assert.deepEqual(strays, []);
  });
}
