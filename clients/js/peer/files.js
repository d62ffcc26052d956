// @ts-check
/** Reads `.identity.json` and `.peers.json`, as `synod peer files` writes them. */

import { privateKeyFromProtobuf, publicKeyToProtobuf } from '@libp2p/crypto/keys';
import { multiaddr } from '@multiformats/multiaddr';

/** @typedef {{ id: string, addresses: import('@multiformats/multiaddr').Multiaddr[], isSignaller: boolean }} Node */

const REMEDY = '`synod peer files --out DIR` writes one';
/** The type of a key is the second byte of its protobuf. */
const KEY_TYPES = ['RSA', 'Ed25519', 'secp256k1', 'ECDSA'];

/**
 * Fetches both files for `startPeer`. Two tabs cannot be one peer: the identity is for the first tab of a browser that
 * asks, until it is closed. Other tabs get none, like those that may not read it, and become new peers.
 *
 * @param {{ folder?: string, token?: string }} [options] A node gives the identity only for a token of the role `write`.
 * @returns {Promise<{ peers: unknown, identity?: unknown }>}
 */
export async function fetchPeerFiles({ folder = './', token } = {}) {
  const base = new URL(folder.replace(/\/?$/, '/'), location.href);
  const [peers, identity] = await Promise.all([
    fetch(new URL('.peers.json', base)),
    fetch(new URL('.identity.json', base), { cache: 'no-store', headers: token ? { Authorization: `Bearer ${token}` } : {} }),
  ]);
  if (!peers.ok) throw new Error(`${peers.url} cannot be read (HTTP status ${peers.status}): ${REMEDY}`);
  const files = { peers: parsed(await peers.text(), '.peers.json') };
  if ([401, 403, 404].includes(identity.status)) return files;
  if (!identity.ok) throw new Error(`${identity.url} cannot be read (HTTP status ${identity.status})`);
  const own = parsed(await identity.text(), '.identity.json');
  return (await isFirst(`synod-peer ${keyOf(own).publicKey}`)) ? { ...files, identity: own } : files;
}

/** Takes a lock for as long as the page lives, if it is free. Pages by plain HTTP have no locks. @param {string} name */
function isFirst(name) {
  if (!navigator.locks) return false;
  return new Promise((resolve, reject) => {
    const hold = (/** @type {unknown} */ lock) => (resolve(lock !== null), lock && new Promise(() => {}));
    navigator.locks.request(name, { ifAvailable: true }, hold).catch(reject);
  });
}

/** The private key of an identity. @param {unknown} identity */
export function keyOf(identity) {
  const { id, privKey, pubKey } = parsed(identity, '.identity.json');
  const wrong = (/** @type {string} */ why) => new Error(`.identity.json ${why}: delete it, and ${REMEDY}`);
  const bytes = attempt(() => Uint8Array.from(atob(privKey), (char) => char.charCodeAt(0)));
  const type = bytes?.[0] === 8 ? KEY_TYPES[bytes[1]] : undefined;
  if (type && type !== 'Ed25519') throw wrong(`has a key of the type ${type}, and Synod's are Ed25519`);
  const key = bytes && type && attempt(() => privateKeyFromProtobuf(bytes));
  if (!key) throw wrong('has no private key in `privKey`, as protobuf in base64');
  if (id !== undefined && id !== String(key.publicKey)) throw wrong('has an `id` that is not that of its key');
  const own = btoa(String.fromCharCode(...publicKeyToProtobuf(key.publicKey)));
  if (pubKey !== undefined && pubKey !== own) throw wrong('has a `pubKey` that is not that of its key');
  return key;
}

/** The nodes that a file of peers names, each with all its addresses. @param {unknown} file @returns {Node[]} */
export function nodesOf(file) {
  const lists = parsed(file, '.peers.json');
  const wrong = (/** @type {string} */ why) => new Error(`.peers.json ${why}`);
  /** @type {Map<string, Node>} */
  const nodes = new Map();
  for (const list of ['signallers', 'peers']) {
    const texts = lists[list] ?? [];
    if (!Array.isArray(texts)) throw wrong(`has no list of addresses in \`${list}\`: ${REMEDY}`);
    for (const text of texts) {
      if (/\/p2p-(webrtc|websocket)-star/.test(text)) {
        throw wrong(`has ${text}, a star server, which libp2p has given up: \`synod up --relay\` is a signaller, and ${REMEDY}`);
      }
      const address = typeof text === 'string' ? attempt(() => multiaddr(text)) : undefined;
      const last = address?.getComponents().at(-1);
      if (!address || last?.name !== 'p2p' || !last.value) {
        throw wrong(`has ${JSON.stringify(text)}, which is no address like /ip4/127.0.0.1/tcp/4002/ws/p2p/ID`);
      }
      const node = nodes.get(last.value) ?? { id: last.value, addresses: [], isSignaller: list === 'signallers' };
      if (!node.addresses.some((known) => known.equals(address))) node.addresses.push(address);
      nodes.set(node.id, node);
    }
  }
  if (nodes.size === 0) throw wrong(`names no node: start one with \`--listen /ip4/0.0.0.0/tcp/4002/ws\`, and ${REMEDY}`);
  return [...nodes.values()];
}

/** @param {unknown} file @param {string} name @returns {Record<string, any>} */
function parsed(file, name) {
  // The parser's own message would quote the text, which may be a key.
  const value = typeof file === 'string' ? attempt(() => JSON.parse(file)) : file;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new Error(`${name} is no JSON object: ${REMEDY}`);
  return value;
}

/** @template T @param {() => T} make */
function attempt(make) {
  try {
    return make();
  } catch {
    return undefined;
  }
}
