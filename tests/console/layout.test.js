// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { answered, goTo, node, openPage, openTab } from './shared.js';

const TABS = ['Overview', 'Agents', 'Log', 'Facts', 'Schema', 'Ask', 'Workflows', 'Pending', 'Forms', 'Gossip'];
const long = 'long_'.repeat(40);

await node.agent('the-agent-whose-name-says-at-length-what-it-is-for', ':- use_module(library(synod)).\n');
for (const event of [`set(${long}, 1)`, `say(${long})`, `refuse(${long})`]) await node.broadcast(event);
await answered(`account(${long}, 1)`);
await node.ask('/v1/transact', { goal: `schedule_event(after(3600), ${long})`, agent: 'bank' });

/**
 * Opens each tab with as much in it as there may be.
 * @param {import('playwright-core').Page} page
 * @param {(tab: string) => Promise<void>} look
 */
async function eachTab(page, look) {
  for (const tab of TABS) {
    await goTo(page, tab);
    const panel = page.getByRole('tabpanel', { name: tab });
    if (tab === 'Overview') await panel.getByText('leads, this node').first().waitFor();
    if (tab === 'Agents') {
      await panel.getByRole('button', { name: 'bank' }).click();
      await panel.locator('.letters li').first().waitFor();
      await panel.locator('.log-line').first().waitFor();
    }
    if (tab === 'Pending') await panel.getByRole('listitem').first().waitFor();
    if (tab === 'Log') {
      await panel.locator('.timeline li').first().waitFor();
      await panel.locator('.facts li').first().waitFor();
    }
    if (tab === 'Facts') {
      await panel.getByLabel('Predicate').selectOption('account/2');
      await panel.getByRole('cell').first().waitFor();
    }
    if (tab === 'Schema') await panel.getByRole('link', { name: 'account/2' }).waitFor();
    if (tab === 'Workflows') await panel.getByText('No agent of this space').waitFor();
    if (tab === 'Forms') {
      await panel.getByLabel('Agent').selectOption('bank');
      await panel.getByLabel('Argument 1', { exact: true }).fill(long);
    }
    if (tab === 'Ask') {
      await panel.getByLabel('Agent').selectOption('bank');
      await panel.getByLabel('Goal', { exact: true }).fill(`account(FirstVariable, Second), Third = ${long}, Fourth = Third`);
      await panel.getByLabel('Goal', { exact: true }).press('Enter');
      await panel.getByRole('cell').first().waitFor();
    }
    if (tab === 'Gossip') {
      await panel.getByLabel('Topic').fill(long);
      await panel.getByRole('button', { name: 'Hear' }).click();
      await panel.getByLabel('Term').fill(long);
      await panel.getByRole('button', { name: 'Send' }).click();
      await panel.locator('.log-line').first().waitFor();
    }
    await look(tab);
  }
}

test('at a width of 400 pixels nothing is cut off or scrolls sideways', async (t) => {
  const page = await openTab(t, 'Overview', { viewport: { width: 400, height: 800 } });
  await eachTab(page, async (tab) => {
    const tooWide = await page.evaluate(() => {
      // A table of many columns scrolls within its frame.
      const all = [...document.querySelectorAll('html, body, body *:not(input, textarea, select, option, svg *, .hidden, .wide, .wide *)')];
      return all.filter((element) => element.clientWidth > 0 && (element.scrollWidth > element.clientWidth + 1
        || element.getBoundingClientRect().right > innerWidth + 1)).map((element) => `${element.tagName} ${element.className}`);
    });
    assert.deepEqual(tooWide, [], tab);
  });
});

/** Returns texts whose contrast with their ground is below that of WCAG 2, level AA. */
function faint() {
  /** @param {string} color */
  const parse = (color) => (color.match(/[\d.]+/g) ?? []).map(Number);
  /** @param {number[]} rgb */
  const light = (rgb) => {
    const [r, g, b] = rgb.slice(0, 3).map((c) => (c / 255 <= 0.04045 ? c / 255 / 12.92 : ((c / 255 + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  /** @param {Element | null} element */
  const ground = (element) => {
    for (let it = element; it; it = it.parentElement) {
      const color = parse(getComputedStyle(it).backgroundColor);
      if (color.length === 3) return color;
    }
    return [255, 255, 255];
  };
  return [...document.querySelectorAll('body *')].filter((element) => {
    const hasText = [...element.childNodes].some((child) => child.nodeType === Node.TEXT_NODE && child.textContent?.trim());
    if (!hasText || !element.checkVisibility() || element.closest(':disabled, .hidden')) return false;
    const style = getComputedStyle(element);
    const [a, b] = [light(parse(element instanceof SVGElement ? style.fill : style.color)), light(ground(element))];
    return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05) < 4.5;
  }).map((element) => `${element.tagName} ${element.className} ${element.textContent?.slice(0, 40)}`);
}

test('all text can be read in light and in dark mode', async (t) => {
  const page = await openTab(t, 'Overview');
  await eachTab(page, async (tab) => {
    for (const colorScheme of /** @type {const} */ (['light', 'dark'])) {
      await page.emulateMedia({ colorScheme });
      const ground = await page.evaluate(() => getComputedStyle(document.body).backgroundColor);
      assert.equal(Number(ground.match(/\d+/)?.[0]) < 128, colorScheme === 'dark', ground);
      assert.deepEqual(await page.evaluate(faint), [], `${tab}, ${colorScheme}`);
    }
  });
});

test('everything can be reached by keyboard', async (t) => {
  const page = await openPage(t, '/');
  await page.keyboard.type(node.run('web', 'token', '--role', 'admin'));
  await page.keyboard.press('Enter');
  await page.getByRole('tab', { name: 'Overview' }).waitFor();
  // Elements that another one leads to by arrow keys have a negative `tabindex`.
  const controls = page.locator('button, input, select, textarea, summary, a[href], [tabindex="0"]')
    .and(page.locator(':not(:disabled, [tabindex="-1"])')).filter({ visible: true });
  await page.evaluate(() => addEventListener('focusin', ({ target }) => {
    if (target instanceof Element && target.matches(':focus-visible')) target.setAttribute('data-reached', '');
  }));
  await eachTab(page, async (tab) => {
    // Areas that scroll are reached, too.
    for (let i = await controls.count() + 10; i > 0; i--) await page.keyboard.press('Tab');
    const missed = await controls.and(page.locator(':not([data-reached])')).evaluateAll((all) => all.map((it) => it.outerHTML.slice(0, 80)));
    assert.deepEqual(missed, [], tab);
  });
  await page.getByRole('tab').last().focus();
  for (const tab of ['Overview', 'Agents', 'Log']) {
    await page.keyboard.press('ArrowRight');
    await page.getByRole('tab', { name: tab, selected: true }).waitFor();
  }
  const command = page.locator('.timeline li button');
  await command.first().focus();
  await page.keyboard.press('ArrowDown');
  const chosen = await page.locator(':focus b').textContent();
  await page.keyboard.press('Enter');
  await page.locator('[aria-current] b').filter({ hasText: chosen ?? '' }).waitFor();
  await page.getByText(`as of ${chosen}`).waitFor();
});
