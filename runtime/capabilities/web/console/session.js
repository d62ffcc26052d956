// @ts-check
/** Which node is asked, and with which token. */

/** Another address is for development. Elsewhere a link could have people give their token to a stranger. */
const isLocal = ['127.0.0.1', 'localhost', '[::1]'].includes(location.hostname);
const asked = isLocal ? new URLSearchParams(location.search).get('api') : null;

/** The address of the API, with the path under which a proxy serves it. */
export const base = asked ? new URL(asked).origin : new URL('.', location.origin + location.pathname).href.slice(0, -1);

const key = `synod-token ${base}`;

/** Takes the token out of the page's address, if it is there, and says whether it was. */
export function takeToken() {
  const token = location.hash.slice(1);
  if (!token || token.startsWith('/')) return false;
  history.replaceState(null, '', location.pathname + location.search);
  keepToken(token);
  return true;
}

/** @param {string} token */
export function keepToken(token) {
  sessionStorage.setItem(key, token);
}

export function token() {
  return sessionStorage.getItem(key);
}

export function forgetToken() {
  sessionStorage.removeItem(key);
}
