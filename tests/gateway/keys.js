// @ts-check
/** Keys in libp2p's form, with the ids that its specification gives them. */

import { createHash, generateKeyPairSync } from 'node:crypto';

const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';

/** @param {Buffer} bytes */
function base58(bytes) {
  let text = '';
  for (let left = BigInt(`0x${bytes.toString('hex')}`); left > 0; left /= 58n) text = BASE58[Number(left % 58n)] + text;
  return '1'.repeat(bytes.findIndex((byte) => byte > 0)) + text;
}

/** The protobuf of a key, public or private. @param {number} kind @param {Buffer} data */
export function wrap(kind, data) {
  const length = data.length < 128 ? [data.length] : [data.length % 128 + 128, data.length >> 7];
  return Buffer.concat([Buffer.of(0x08, kind, 0x12, ...length), data]);
}

export function ed25519() {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519');
  const seed = privateKey.export({ format: 'der', type: 'pkcs8' }).subarray(-32);
  const point = publicKey.export({ format: 'der', type: 'spki' }).subarray(-32);
  return { key: wrap(1, Buffer.concat([seed, point])).toString('base64'), id: base58(Buffer.concat([Buffer.of(0x00, 36), wrap(1, point)])) };
}

/** Pages that have used the original server have such keys in their storage. */
export function rsa() {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const hash = createHash('sha256').update(wrap(0, publicKey.export({ format: 'der', type: 'spki' }))).digest();
  return {
    key: wrap(0, privateKey.export({ format: 'der', type: 'pkcs1' })).toString('base64'),
    id: base58(Buffer.concat([Buffer.of(0x12, 32), hash])),
  };
}
