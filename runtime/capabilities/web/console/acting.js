// @ts-check
/** The fields by which an administrator acts as a user. */

import { h } from './dom.js';

/** @typedef {{user: string, claims: Record<string, unknown>}} ActAs */

const EXAMPLE = '{"role": "admin"}';

/** @param {string} text */
function claimsIn(text) {
  try {
    const claims = JSON.parse(text.trim() || '{}');
    if (claims && typeof claims === 'object' && !Array.isArray(claims)) return claims;
  } catch {
    // The example below helps more than the parser's message.
  }
  throw new Error(`Write the claims as a JSON object, such as ${EXAMPLE}.`);
}

export function acting() {
  const plain = { type: 'text', spellcheck: false, autocapitalize: 'off', autocomplete: 'off' };
  const claims = h('input', { ...plain, placeholder: EXAMPLE });
  const claimsField = h('label', { class: 'field', hidden: true }, h('span', {}, 'Claims'), claims);
  const name = h('input', { ...plain, size: 12, title: 'Only administrators may act as a user, and the logs say so.' });
  name.oninput = () => {
    claimsField.hidden = !name.value.trim();
  };
  return {
    element: h('div', { class: 'row' }, h('label', { class: 'field' }, h('span', {}, 'As user'), name), claimsField),
    /** Returns the field `as` of a request. Throws if the claims are wrong. @returns {ActAs | undefined} */
    read() {
      const user = name.value.trim();
      return user ? { user, claims: claimsIn(claims.value) } : undefined;
    },
  };
}

/** Returns the query by which a typed call names the user. @param {ActAs | undefined} as */
export const queryFor = (as) => (as ? `?${new URLSearchParams({ as: as.user, claims: JSON.stringify(as.claims) })}` : '');
