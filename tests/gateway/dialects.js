// @ts-check
/** The messages of the three dialects, all under the same names. They are written from the protocol, not from the gateway's code. */

import assert from 'node:assert/strict';
import { pack, unpack } from './msgpack.js';

/** @typedef {{ type: string } & Record<string, any>} Message */
/** @typedef {{ name: string, encode: (message: Message) => Buffer, decode: (bytes: Buffer) => Message }} Dialect */

const SENT = ['start', 'listen', 'stop', 'close', 'data', 'connect', 'friends'];
const RECEIVED = ['hello', 'identify', 'accepted', 'closed', 'data', 'listenRefused', 'listenerClosed', 'connected', 'refused',
  'error', 'listening', 'access', 'presence'];

/** @param {number} value */
const u16 = (value) => Buffer.of(value >> 8, value & 0xff);

/** How a kind of field is written. @type {Record<string, (value: any) => Buffer>} */
const WRITE = {
  flag: (value) => Buffer.of(value ? 1 : 0),
  u16: (value = 0) => u16(value),
  id: (value) => Buffer.from(BigInt(value).toString(16).padStart(16, '0'), 'hex'),
  str: (value) => Buffer.concat([u16(Buffer.byteLength(value)), Buffer.from(value)]),
  rest: (value = '') => Buffer.from(value),
};

/** @typedef {(length?: number) => Buffer} Take */
/** How it is read. @type {Record<string, (take: Take) => any>} */
const READ = {
  byte: (take) => take(1).readUInt8(),
  flag: (take) => take(1).readUInt8() === 1,
  id: (take) => Number(take(8).readBigUInt64BE()),
  str: (take) => take(take(2).readUInt16BE()).toString(),
  json: (take) => JSON.parse(READ.str(take)),
  rest: (take) => take().toString(),
  bytes: (take) => take(),
};

/** @typedef {Record<string, Record<string, string>>} Layouts the fields of each message, in their order */

/** @param {string} name @param {Layouts} sent @param {Layouts} received @returns {Dialect} */
function binary(name, sent, received) {
  return {
    name,
    encode(message) {
      const fields = Object.entries(sent[message.type]).map(([field, kind]) => WRITE[kind](message[field]));
      return Buffer.concat([Buffer.of(SENT.indexOf(message.type)), ...fields]);
    },
    decode(bytes) {
      const type = RECEIVED[bytes[0]];
      assert.ok(received[type], `${name} has no message ${bytes[0]}`);
      let at = 1;
      const take = (length = bytes.length - at) => bytes.subarray(at, at += length);
      const fields = Object.entries(received[type]).map(([field, kind]) => [field, READ[kind](take)]);
      assert.equal(at, bytes.length, `the length of ${type}`);
      return { type, ...Object.fromEntries(fields) };
    },
  };
}

const SENT_1 = {
  start: { key: 'rest' },
  listen: { frames: 'flag', protocol: 'rest' },
  stop: { retain: 'flag', protocol: 'rest' },
  close: { id: 'id' },
  data: { id: 'id', data: 'rest' },
  connect: { frames: 'flag', relay: 'flag', protocol: 'str', peer: 'rest' },
};

const RECEIVED_1 = {
  identify: { isPublic: 'flag', peer: 'str', addresses: 'json', key: 'rest' },
  accepted: { id: 'id', peer: 'str', protocol: 'rest' },
  closed: { id: 'id', reason: 'rest' },
  data: { id: 'id', data: 'bytes' },
  listenRefused: { protocol: 'rest' },
  listenerClosed: { protocol: 'rest' },
  connected: { id: 'id', peer: 'str', protocol: 'rest' },
  refused: { peer: 'str', protocol: 'str', reason: 'rest' },
  error: { message: 'rest' },
  listening: { protocol: 'rest' },
};

export const V1 = binary('v1', SENT_1, RECEIVED_1);

export const V11 = binary('v1.1', { ...SENT_1, start: { port: 'u16', key: 'rest' } }, {
  ...RECEIVED_1,
  identify: { isPublic: 'flag', peer: 'str', addresses: 'json', key: 'str', version: 'rest' },
  access: { access: 'byte' },
});

/** @type {Record<string, (message: Message) => object>} */
const SENT_2 = {
  start: ({ port = 0, key = '' }) => ({ treeProtocol: '/x/tree', treeName: 'tree', port, peerKey: key, friends: [] }),
  listen: ({ frames = false, protocol }) => ({ boolParam: frames, protocol }),
  stop: ({ retain = false, protocol }) => ({ boolParam: retain, protocol }),
  close: ({ id }) => ({ conID: String(id) }),
  data: ({ id, data }) => ({ conID: String(id), data: Buffer.from(data) }),
  connect: ({ frames = false, relay = false, protocol, peer }) => ({ frames, relay, prot: protocol, peerID: peer }),
  friends: ({ add = [], remove = [] }) => ({ add, remove }),
};

/** Our name of each field, and the dialect's. @type {Layouts} */
const RECEIVED_2 = {
  identify: { isPublic: 'publicPeer', hasNat: 'hasNat', peer: 'peerID', addresses: 'addresses', key: 'peerKey', version: 'currentVersion' },
  accepted: { id: 'conID', peer: 'peerID', protocol: 'protocol' },
  closed: { id: 'conID', reason: 'reason' },
  data: { id: 'conID', data: 'data' },
  listenRefused: { protocol: 'prot', reason: 'reason' },
  listenerClosed: { protocol: 'prot' },
  connected: { id: 'conID', peer: 'peerID', protocol: 'protocol' },
  refused: { peer: 'peerID', protocol: 'protocol', reason: 'reason', reaon: 'reaon' },
  error: { message: 'message' },
  listening: { protocol: 'protocol' },
  access: { access: 'access' },
};

/** @type {Dialect} */
export const V2 = {
  name: 'v2',
  encode: (message) => Buffer.concat([Buffer.of(SENT.indexOf(message.type)), pack(SENT_2[message.type](message))]),
  decode(bytes) {
    const [type, map] = [RECEIVED[bytes[0]], unpack(bytes.subarray(1))];
    assert.ok(RECEIVED_2[type], `the gateway sends no message ${bytes[0]}`);
    assert.deepEqual(Object.keys(map).sort(), Object.values(RECEIVED_2[type]).sort());
    if ('conID' in map) {
      assert.match(map.conID, /^\d+$/);
      map.conID = Number(map.conID);
    }
    return { type, ...Object.fromEntries(Object.entries(RECEIVED_2[type]).map(([ours, theirs]) => [ours, map[theirs]])) };
  },
};

export const DIALECTS = [V1, V11, V2];
