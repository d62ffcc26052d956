// @ts-check
/** Signs in, and shows the tabs and whether the node answers. */

import { tabs } from './bar.js';
import { fill, h } from './dom.js';
import { Link } from './link.js';
import { base, forgetToken, keepToken, takeToken, token } from './session.js';

/** @type {Link | null} */
let api = null;

function start() {
  const known = token();
  if (!known) {
    signIn('');
    return;
  }
  const link = h('span', { class: 'link', role: 'status' });
  const banner = h('div', { class: 'banner', role: 'alert', hidden: true });
  try {
    api = new Link(base, known);
  } catch {
    refuse();
    return;
  }
  api.addEventListener('change', () => api && showState(api, link, banner));
  showState(api, link, banner);
  const { bar, panels } = tabs(api);
  const leave = h('button', { type: 'button', class: 'quiet', onclick: () => {
    sessionStorage.clear();
    location.reload();
  } }, 'Sign out');
  fill(document.body, h('header', {}, h('h1', {}, 'Synod'), bar, link, leave), banner, panels);
}

/**
 * @param {Link} changed
 * @param {HTMLElement} link
 * @param {HTMLElement} banner
 */
function showState(changed, link, banner) {
  const { state } = changed;
  if (state === 'refused') {
    refuse();
    return;
  }
  link.className = `link ${state}`;
  link.textContent = { connecting: 'connecting', open: new URL(base).host, away: 'away' }[state];
  banner.hidden = state !== 'away' && !changed.isCutOff;
  if (banner.hidden) return;
  if (state !== 'away') {
    fill(banner, 'The node is cut off from the others. What you see may be stale.');
    return;
  }
  const again = h('button', { type: 'button', onclick: () => changed.connect() }, 'Try now');
  fill(banner, h('span', {}, 'The node does not answer. What you see is from before. The page connects again by itself.'), again);
}

function refuse() {
  forgetToken();
  signIn('The node does not know this token. It may have ended or been revoked.');
}

/** @param {string} why */
function signIn(why) {
  const field = h('input', { type: 'password', id: 'token', autocomplete: 'off', spellcheck: false, required: true });
  /** @param {Event} event */
  const enter = (event) => {
    event.preventDefault();
    keepToken(field.value.trim());
    location.reload();
  };
  const form = h('form', { class: 'sign-in', onsubmit: enter },
    h('h1', {}, 'Synod'),
    why && h('p', { class: 'notice bad', role: 'alert' }, why),
    h('label', { for: 'token' }, 'Token'),
    field,
    h('button', { type: 'submit', class: 'primary' }, 'Sign in'),
    h('p', { class: 'muted' }, 'Make one on the node: ', h('code', {}, 'synod web token --role read')));
  fill(document.body, h('main', {}, form));
  field.focus();
}

window.addEventListener('hashchange', () => takeToken() && location.reload());
window.addEventListener('online', () => api?.connect());
takeToken();
start();
