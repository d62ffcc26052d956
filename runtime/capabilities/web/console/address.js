// @ts-check
/** The page's address, `#/TAB?NAME=VALUE`. It says what is shown, so that a reload, Back and a shared link lead there. */

/** @typedef {Record<string, string | undefined>} Params */

/** Where each tab was left. @type {Map<string, string>} */
const left = new Map();

/** @returns {{tab: string, params: Params}} */
export function present() {
  const [, tab = '', query = ''] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  return { tab, params: Object.fromEntries(new URLSearchParams(query)) };
}

/** Empty values are left out. @param {string} tab @param {Params} params */
export function addressOf(tab, params) {
  const given = Object.entries(params).flatMap(([name, value]) => (value ? `${name}=${encodeURIComponent(value).replaceAll('%2C', ',')}` : []));
  return `#/${tab}${given.length > 0 ? '?' : ''}${given.join('&')}`;
}

/** @param {string} tab */
export const lastAddress = (tab) => left.get(tab) ?? addressOf(tab, {});

/** Notes what a tab shows, without a step for Back. @param {string} tab @param {Params} params */
export function remember(tab, params) {
  const address = addressOf(tab, params);
  left.set(tab, address);
  // An answer may come when another tab is open.
  if (present().tab === tab && location.hash !== address) history.replaceState(null, '', address);
}
