// @ts-check
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as gossip from '../../clients/js/gossip.js';
import { TERMS } from './terms.js';

const { atom, compound, decodeFrame, decodeTerm, encodeFrame, encodeTerm, GossipError } = gossip;
const hex = (/** @type {Uint8Array} */ bytes) => Buffer.from(bytes).toString('hex');
const bytes = (/** @type {string} */ text) => Buffer.from(text, 'hex');

test('a frame has the bytes of its grammar', () => {
  const [message, golden] = [{ from: 'bank', node: 'alpha', term: 7 }, '0000000f84016462616e6b65616c7068614107'];
  assert.equal(hex(encodeFrame([message, message])), `01${golden}${golden}`);
  assert.deepEqual(decodeFrame(bytes(`01${golden}${golden}`)), [message, message]);
  assert.equal(gossip.topicOf('news'), 'synod/topic/synod/agents/1/news');
  assert.deepEqual([gossip.topicOf('news'), 'news'].map(gossip.nameOf), ['news', undefined]);
  for (const name of ['', 'ü'.repeat(121)]) assert.throws(() => gossip.topicOf(name), /1 to 240 bytes/);
  assert.deepEqual(gossip.noticeOf(Buffer.from('synod: 12D3: no: frame')), { peer: '12D3', text: 'no: frame' });
  assert.equal(gossip.noticeOf(bytes('01')), undefined);
});

test('terms have their bytes, and come back as they were', () => {
  for (const [text, term, golden] of TERMS) {
    if (golden) assert.equal(hex(encodeTerm(term)), golden, text);
    assert.deepEqual(decodeTerm(encodeTerm(term), { exact: true }), term, text);
  }
  assert.deepEqual(decodeTerm(encodeTerm(compound('f', atom('a'), { float: 1 }))), { functor: 'f', args: ['a', 1] });
});

test('values that are one term have one encoding', () => {
  /** @type {gossip.Term[][]} */
  const same = [
    [[], '', atom('[]')],
    ['h🐟', [atom('h'), atom('🐟')], { list: [atom('h')], tail: '🐟' }, compound('.', atom('h'), [atom('🐟')])],
    [[1, 2], { list: [1], tail: { list: [2], tail: atom('[]') } }],
    [{ number: '1 rdiv 3' }, compound('rdiv', 1, 3n)],
    [5, 5n, { number: '5' }], [{ float: 0 }, { float: -0 }],
    [[{ variable: '_' }, { variable: '_' }], [{ variable: 'B' }, { variable: 'A' }]],
  ];
  for (const values of same) assert.equal(new Set(values.map((value) => hex(encodeTerm(value)))).size, 1);
});

test('what is no term, or too large, is refused in words', () => {
  /** @type {any[]} */
  const cycle = [];
  cycle.push(cycle);
  const nested = (/** @type {number} */ depth) => Array.from({ length: depth }).reduce((inner) => [inner], 1);
  /** @type {any[]} */
  const values = [null, undefined, true, NaN, Infinity, {}, () => {}, atom(/** @type {any} */ (1)), compound('f'), { number: '2 rdiv 4' },
    { list: [], tail: 1 }, { list: [1] }, compound('f', ...Array(256).fill(1)), 'x'.repeat(80_000), cycle, nested(4097), 1n << 524_288n];
  for (const value of values) assert.throws(() => encodeTerm(value), GossipError);
  assert.ok(decodeTerm(encodeTerm(/** @type {any} */ (nested(4096)))));
  assert.equal(encodeTerm('x'.repeat(79_995)).length, 80_000);
});

test('bytes that a node would refuse are refused', () => {
  const wrong = ['', '1800', '0000', '60', '61ff', '40', 'a0', 'f5', 'f6', 'f97e00', 'f97c00', 'f98000', 'fa3f800000', '9fff', 'c24101',
    'd827625b5d', '81d8276161', 'd81e820204', 'd81e820101', 'd81b80', 'd81b816166', 'd81b82f601', 'd81b83612e8001', 'd81b83612e810180',
    'd81b83612e0101', 'd81b8364726469760103', '9bffffffffffffffff', '7affffffff', `${'81'.repeat(5000)}01`];
  for (const text of wrong) assert.throws(() => decodeTerm(bytes(text)), GossipError, text.slice(0, 40));
  const good = encodeFrame([{ from: 'a', node: 'b', term: TERMS.map(([, term]) => term) }]);
  for (let at = 0; at < good.length; at++) {
    if (at !== 1) assert.throws(() => decodeFrame(good.subarray(0, at)), GossipError);
    // With a flipped bit it is refused, or is the one encoding of another term.
    const changed = good.map((byte, i) => (i === at ? byte ^ (1 << at % 8) : byte));
    try {
      assert.deepEqual(encodeFrame(decodeFrame(changed, { exact: true })), changed);
    } catch (error) {
      if (!(error instanceof GossipError)) throw error;
    }
  }
});
