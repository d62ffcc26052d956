// The page of @NAME@. It calls what @NAME@.pl exports, and follows the user's items.

// @ts-expect-error The node serves this module, so it is not among the files.
import { Synod } from '../client/synod.js';

/**
 * The members of your cluster, such as 'https://beta.example.org:7600'. Start each with all of them as `--web-origin`.
 * They get the user's token, so never take them from the page's address.
 * @type {string[]}
 */
const MEMBERS = [];

const AGENT = '@NAME@';
const STORED = `token ${new URL('.', location.href).pathname}`;
const SIGN_IN = 'Open this page with a token after #, as from `synod web jwt NAME`.';

/** @typedef {{ id: number, title: string, tags: string[], done: boolean }} Item */

/** @param {string} selector @param {ParentNode} [parent] @returns {any} */
const find = (selector, parent = document) => parent.querySelector(selector);

/** The rows of the list, by the ids of their items. @type {Map<number, HTMLElement>} */
const rows = new Map();
/** @type {Synod} */
let synod;
/** The last call. Each waits for the one before it, or an older click could overtake a newer one. */
let last = Promise.resolve(true);

/** Moves the token out of the address, from where it would get into bookmarks and shared links. */
function takeToken() {
  if (location.hash) {
    sessionStorage.setItem(STORED, location.hash.slice(1));
    history.replaceState(null, '', location.pathname + location.search);
  }
  return sessionStorage.getItem(STORED);
}

/** @param {any} error */
function report(error) {
  find('#problem').textContent = error.code === 'unauthorized' ? `Your sign-in has expired or is not valid. ${SIGN_IN}`
    : error.code === 'unknown' ? 'Your change may not have been saved. Check the list before you try again.'
      : error.message;
}

/** Returns whether it has worked. The list changes when `follow` hears of it. @param {string} name @param {object} inputs */
function call(name, inputs) {
  find('#problem').textContent = '';
  last = last.then(() => synod.rpc(AGENT, name, inputs)).then(() => true, (error) => {
    report(error);
    return false;
  });
  return last;
}

/** @param {SubmitEvent} event */
async function add(event) {
  event.preventDefault();
  const [title, tags] = /** @type {string[]} */ ([find('#title').value, find('#tags').value]);
  find('#add').reset();
  find('#title').focus();
  const isAdded = await call('add', { title, tags: tags.split(',').map((tag) => tag.trim()).filter(Boolean) });
  if (!isAdded && !find('#title').value) [find('#title').value, find('#tags').value] = [title, tags];
}

/** @param {number} id @returns {HTMLElement} */
function newRow(id) {
  const row = find('li', find('#item').content).cloneNode(true);
  const box = find('input', row);
  box.onchange = async () => {
    if (!(await call('mark', { id, done: box.checked }))) box.checked = box.defaultChecked;
  };
  find('button', row).onclick = () => call('remove', { id });
  // Live answers have no order.
  const next = Math.min(...[...rows.keys()].filter((other) => other > id));
  find('#items').insertBefore(row, rows.get(next) ?? null);
  rows.set(id, row);
  return row;
}

/** An item that changes keeps its row, and so the keyboard's focus. @param {Item} item */
function show({ id, title, tags, done }) {
  const row = rows.get(id) ?? newRow(id);
  Object.assign(find('input', row), { checked: done, defaultChecked: done });
  find('.title', row).textContent = title;
  find('.tags', row).replaceChildren(...tags.map((textContent) => Object.assign(document.createElement('span'), { textContent })));
  find('button', row).ariaLabel = `Remove ${title}`;
}

/** @param {number} id */
function drop(id) {
  if (rows.get(id)?.contains(document.activeElement)) find('#title').focus();
  rows.get(id)?.remove();
  rows.delete(id);
}

async function follow() {
  const token = takeToken();
  if (!token) throw new Error(`You are not signed in. ${SIGN_IN}`);
  synod = new Synod([new URL('..', location.href), ...MEMBERS], token);
  find('#status').textContent = 'Loading…';
  for await (const { added, removed, error } of synod.liveRpc(AGENT, 'items')) {
    for (const { id } of removed) if (!added.some((/** @type {Item} */ item) => item.id === id)) drop(id);
    for (const item of added) show(item);
    find('#app').hidden = false;
    find('#status').textContent = error ? 'Reconnecting. The list may be out of date.' : rows.size ? '' : 'Nothing to do.';
  }
}

find('#add').onsubmit = add;
// A link that differs only in its token loads no page.
addEventListener('hashchange', () => location.reload());
follow().catch((error) => {
  find('#app').hidden = true;
  find('#status').textContent = '';
  report(error);
});
