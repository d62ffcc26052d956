/** Keeps each call and stream with the identity that has begun it, while a token function may turn to another user. */

import { SynodError } from './errors.js';
import { waitFor } from './tasks.js';
/** @import { Token } from '../synod.d.ts' */

/** Identities whose sessions and indexes a client keeps. */
const MAX_IDENTITIES = 64;
/** Claims in which a renewed JWT differs from the one before, without changing what its holder may see. */
const OF_RENEWAL = new Set(['exp', 'iat', 'nbf', 'jti']);

/** Gives the tokens for all requests of one call or stream. The first token decides whose call it is. */
export class Bearer {
  #source;
  #isPatient;
  /** @type {Promise<string> | undefined} */
  #first;
  /** Empty until there has been a token. */
  identity = '';
  /** The last token that was given out. @type {string | undefined} */
  last;

  /**
   * @param {Token} source
   * @param {boolean} [isPatient] Whether the first token may be asked for again. A write must not: the next user might get it.
   */
  constructor(source, isPatient = false) {
    this.#source = typeof source === 'function' ? source : checked(source);
    this.#isPatient = isPatient;
  }

  /** Whether the token function may replace a token that a node has refused. */
  get isRenewable() {
    return typeof this.#source === 'function' && claimsOf(this.last ?? '') !== undefined;
  }

  /** @param {AbortSignal} signal */
  async token(signal) {
    const source = this.#source;
    if (typeof source === 'string') {
      this.identity ||= identityOf(source);
      return (this.last = source);
    }
    const asked = (async () => checked(await source()))();
    const first = (this.#first ??= asked);
    try {
      await waitFor(Promise.all([first, asked]), signal);
    } catch (cause) {
      signal.throwIfAborted();
      if (!this.identity && !this.#isPatient) throw cause;
      if (!this.identity) this.#first = undefined;
      const message = `the token function has failed: ${cause instanceof Error ? cause.message : cause}`;
      throw new SynodError({ code: 'no_token', message }, { cause });
    }
    this.identity ||= identityOf(await first);
    const token = await asked;
    if (identityOf(token) === this.identity) return (this.last = token);
    const message = 'the token function now gives the token of someone else, so this call or stream does not go on';
    throw new SynodError({ code: 'other_user', message });
  }
}

/**
 * What a client keeps for each of its most recent identities.
 *
 * @template T
 */
export class PerIdentity {
  /** In the order of their last use. @type {Map<string, T>} */
  #values = new Map();

  /**
   * @param {string} identity
   * @param {() => T} make
   */
  get(identity, make) {
    const value = this.#values.get(identity) ?? make();
    this.#values.delete(identity);
    this.#values.set(identity, value);
    const [oldest] = this.#values.keys();
    if (this.#values.size > MAX_IDENTITIES) this.#values.delete(oldest);
    return value;
  }
}

/**
 * Returns what is equal for tokens that may share a WebSocket. A node judges all its requests by the claims that it was opened with.
 *
 * @param {string} token
 */
export function rightsOf(token) {
  const claims = claimsOf(token);
  return claims ? JSON.stringify(Object.entries(claims).filter(([name]) => !OF_RENEWAL.has(name))) : token;
}

/**
 * Returns whom a node takes the holder of a token for: the user of a JWT, or else the token itself.
 *
 * @param {string} token
 */
function identityOf(token) {
  const claims = claimsOf(token);
  return claims ? JSON.stringify([claims.iss, claims.sub]) : token;
}

/**
 * Returns the claims of a JWT that names a user (RFC 7519). Only the node verifies them.
 *
 * @param {string} token
 * @returns {Record<string, unknown> | undefined}
 */
function claimsOf(token) {
  try {
    const bytes = atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'));
    const claims = JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))));
    return typeof claims.sub === 'string' ? claims : undefined;
  } catch {
    return undefined;
  }
}

/** @param {unknown} token */
function checked(token) {
  if (typeof token !== 'string') throw new TypeError('the token is missing: `synod web token` makes one');
  // `WebSocket` and `fetch` would refuse it with an error that quotes it.
  if (/[^\w!#$%&'*+.^`|~-]/.test(token.trim())) {
    throw new TypeError('the token has characters that no token has: give only synod_…, without "Bearer" or quotes');
  }
  return token.trim();
}
