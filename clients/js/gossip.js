// @ts-check
/**
 * What Synod's gossip looks like, for any libp2p: names of topics, frames, terms and notices. The grammars are
 * runtime/agents/remote/gossip.cddl and runtime/base/term/term.cddl.
 *
 * @module synod-gossip
 */

/**
 * A term, in the form that it has in the API's JSON. That form writes atoms as strings and `1.0` as `1`, so `atom` and
 * `float` say which is meant; a plain string is a string.
 *
 * @typedef {number | bigint | string | any[] | { atom: string } | { float: number } | { number: string }
 *   | { functor: string, args: Term[] } | { list: Term[], tail: Term } | { variable: string }} Term
 */
/** `from` and `node` are labels that the author has chosen. @typedef {{ from: string, node: string, term: Term }} Message */
/** With `exact`, atoms are `{atom}` and whole floats `{float}`: terms can be sent on as they are. @typedef {{ exact?: boolean }} Form */

const PREFIX = 'synod/topic/synod/agents/1/';
const NOTICE = 'synod: ';
const VERSION = 1;
const MAX_TOPIC_BYTES = 240;
const MAX_NAME_BYTES = 255;
const MAX_TERM_BYTES = 80_000;
const MAX_DEPTH = 4096;
const MAX_ARITY = 255;
const MAX_INTEGER_BYTES = 65_536;
const RATIONAL_BOUND = 1n << 8192n;
/** The largest frame that nodes send. */
export const MAX_FRAME_BYTES = 114_692;

// CBOR's major types, and the tags of terms.
const [UINT, NEGATIVE, BYTES, TEXT, ARRAY, TAG, SIMPLE] = [0, 1, 2, 3, 4, 6, 7];
const [BIG, NEGATIVE_BIG, OBJECT, RATIONAL, ATOM] = [2, 3, 27, 30, 39];
const NULL = 0xf6;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Says why a value cannot be gossip, or why bytes are none. */
export class GossipError extends Error {
  name = 'GossipError';
}

/** The name that a topic of agents has in gossipsub. @param {string} name */
export function topicOf(name) {
  const { length } = utf8(name, 'a topic');
  if (length === 0 || length > MAX_TOPIC_BYTES) fail(`a topic has 1 to ${MAX_TOPIC_BYTES} bytes, and this one ${length}`);
  return PREFIX + name;
}

/** The name by which agents know a topic of gossipsub, if it is one of theirs. @param {string} topic */
export function nameOf(topic) {
  return topic.startsWith(PREFIX) ? topic.slice(PREFIX.length) : undefined;
}

/** @param {string} name @returns {Term} */
export function atom(name) {
  return { atom: name };
}

/** @param {string} functor @param {...Term} args @returns {Term} */
export function compound(functor, ...args) {
  return { functor, args };
}

/**
 * What a node has told a peer about its gossip, if the data is that. Anybody can publish such text: look at its author.
 *
 * @param {Uint8Array} data
 * @returns {{ peer: string, text: string } | undefined}
 */
export function noticeOf(data) {
  if (String.fromCharCode(...data.subarray(0, NOTICE.length)) !== NOTICE) return undefined;
  const all = new TextDecoder().decode(data.subarray(NOTICE.length));
  const [, peer = '', text = all] = /^(\w+): (.*)$/s.exec(all) ?? [];
  return { peer, text };
}

/** The data of a gossipsub message. @param {Message[]} messages */
export function encodeFrame(messages) {
  const out = [VERSION];
  for (const message of messages) {
    const bytes = encodeMessage(message);
    append(append(out, bigEndian(bytes.length, 4)), bytes);
    if (out.length > MAX_FRAME_BYTES) fail(`a frame has at most ${MAX_FRAME_BYTES} bytes`);
  }
  return Uint8Array.from(out);
}

/** The messages in the data of a gossipsub message. @param {Uint8Array} data @param {Form} [form] */
export function decodeFrame(data, form) {
  if (data.length > MAX_FRAME_BYTES) fail(`a frame has at most ${MAX_FRAME_BYTES} bytes`);
  if (data[0] !== VERSION) fail('a frame begins with the byte 01');
  const reader = new Reader(data.subarray(1), 'frame');
  const messages = [];
  while (!reader.isAtEnd) messages.push(decodeMessage(reader.take(Number(integerOf(reader.take(4)))), form));
  return messages;
}

/** @param {Message} message */
export function encodeMessage({ from, node, term }) {
  const out = [...head(ARRAY, 4), VERSION];
  for (const name of [from, node]) {
    const bytes = utf8(name, 'each of `from` and `node`');
    if (bytes.length > MAX_NAME_BYTES) fail(`a name has at most ${MAX_NAME_BYTES} bytes`);
    appendString(out, TEXT, bytes);
  }
  return Uint8Array.from(appendString(out, BYTES, encodeTerm(term)));
}

/** @param {Uint8Array} bytes @param {Form} [form] @returns {Message} */
export function decodeMessage(bytes, form) {
  const reader = new Reader(bytes, 'message');
  if (reader.count(ARRAY) !== 4 || reader.count(UINT) !== VERSION) fail('a message is [1, agent, node, term]');
  const [from, node] = [reader.text(MAX_NAME_BYTES), reader.text(MAX_NAME_BYTES)];
  const term = decodeTerm(reader.take(reader.count(BYTES)), form);
  if (!reader.isAtEnd) fail('bytes follow the message');
  // Marks behind the name say how SWI-Prolog has spelled the term.
  return { from, node: node.replace(/ ~[\das]*[as]$/, ''), term };
}

/** The one encoding that a term has. @param {Term} term */
export function encodeTerm(term) {
  /** @type {number[]} */
  const out = [];
  /** @type {Map<string, number>} */
  const variables = new Map();
  // Terms may be deeper than the stack of a Worker.
  /** @type {[unknown, number][]} */
  const waiting = [[term, 0]];
  const enter = (/** @type {unknown[]} */ parts, /** @type {number} */ depth) => {
    if (depth > MAX_DEPTH) fail(`a term is nested at most ${MAX_DEPTH} deep`);
    if (waiting.length + parts.length > MAX_TERM_BYTES) tooLong();
    for (let i = parts.length - 1; i >= 0; i--) waiting.push([parts[i], depth]);
  };
  for (let next; (next = waiting.pop()); ) {
    const [it, depth] = [normal(next[0]), next[1]];
    if (typeof it === 'bigint') appendInteger(out, it);
    else if (typeof it === 'string') appendString(out, TEXT, utf8(it));
    else if (Array.isArray(it)) {
      append(out, head(ARRAY, it.length));
      if (it.length > 0) enter(it, depth + 1);
    } else if ('float' in it) append(out, floatBytes(it.float));
    else if ('atom' in it) appendString(append(out, head(TAG, ATOM)), TEXT, utf8(it.atom, 'an atom'));
    else if ('ratio' in it) it.ratio.reduce(appendInteger, append(out, [...head(TAG, RATIONAL), ...head(ARRAY, 2)]));
    else if ('variable' in it) {
      const number = (it.variable === '_' ? undefined : variables.get(it.variable)) ?? variables.size;
      variables.set(it.variable === '_' ? ` ${number}` : it.variable, number);
      out.push(...head(TAG, OBJECT), ...head(ARRAY, 2), NULL, ...head(UINT, number));
    } else if ('list' in it) {
      out.push(...head(TAG, OBJECT), ...head(ARRAY, 3), ...head(TEXT, 1), 0x2e, ...head(ARRAY, it.list.length));
      enter([it.tail], depth + 1);
      enter(it.list, depth + 2);
    } else {
      out.push(...head(TAG, OBJECT), ...head(ARRAY, it.args.length + 1));
      appendString(out, TEXT, utf8(it.functor, 'a functor'));
      enter(it.args, depth + 1);
    }
    if (out.length > MAX_TERM_BYTES) tooLong();
  }
  return Uint8Array.from(out);
}

/** @param {Uint8Array} bytes @param {Form} [form] */
export function decodeTerm(bytes, { exact = false } = {}) {
  if (bytes.length > MAX_TERM_BYTES) tooLong();
  const term = readTerm(new Reader(bytes, 'term'), true);
  // A term has one encoding, so this checks all rules of its form at once.
  const again = encodeTerm(term);
  const isSame = again.length === bytes.length && again.every((byte, i) => byte === bytes[i]);
  if (!isSame) fail('the term is not in its deterministic form, or bytes follow it');
  return exact ? term : readTerm(new Reader(bytes, 'term'), false);
}

/**
 * The outermost part of a value in its normal form: Prolog does not tell `[h, i]` from `"hi"`, for example.
 *
 * @param {any} value
 * @returns {bigint | string | unknown[] | { float: number } | { atom: string } | { ratio: bigint[] } | { variable: string }
 *   | { list: unknown[], tail: unknown } | { functor: string, args: unknown[] }}
 */
function normal(value) {
  const whole = wholeOf(value);
  if (whole !== undefined) return whole;
  if (typeof value === 'number') return { float: value };
  if (typeof value === 'string') return value === '' ? [] : value;
  if (typeof value !== 'object' || value === null) return fail(`${String(value)} is no term`);
  if (Array.isArray(value) || isCell(value) || Array.isArray(value.list)) return normalList(value);
  if ('atom' in value) return value.atom === '[]' ? [] : { atom: value.atom };
  if (typeof value.float === 'number') return { float: value.float };
  if (typeof value.variable === 'string') return { variable: value.variable };
  if (typeof value.number === 'string') {
    const parts = /^(-?\d{1,2500}) rdiv (\d{1,2500})$/.exec(value.number)?.slice(1).map(BigInt);
    return (parts && ratioOf(parts)) ?? fail('`number` is an integer, or a rational in lowest terms such as "1 rdiv 3"');
  }
  const { functor, args } = value;
  if (!Array.isArray(args)) return fail('an object is a term if it has atom, float, number, variable, list, or functor and args');
  if (args.length === 0 || args.length > MAX_ARITY) fail(`a compound has 1 to ${MAX_ARITY} arguments`);
  return (functor === 'rdiv' && args.length === 2 && ratioOf(args.map(wholeOf))) || { functor, args };
}

/** Joins a list with those in its tail. @param {any} rest */
function normalList(rest) {
  /** @type {any[]} */
  const list = [];
  while (isCell(rest) || Array.isArray(rest?.list)) {
    const [items, tail] = isCell(rest) ? [[rest.args[0]], rest.args[1]] : [rest.list, rest.tail];
    if (items.length === 0) fail('a partial list has an item at least');
    if (list.length + items.length > MAX_TERM_BYTES) tooLong();
    append(list, items);
    rest = tail;
  }
  if (typeof rest !== 'string' && !Array.isArray(rest) && rest?.atom !== '[]') return { list, tail: rest };
  if (rest.length > MAX_TERM_BYTES) tooLong();
  if (!rest.atom) append(list, typeof rest === 'string' ? Array.from(rest, atom) : rest);
  const isText = list.length > 0 && list.every((item) => typeof item?.atom === 'string' && /^.$/su.test(item.atom));
  return isText ? list.map((item) => item.atom).join('') : list;
}

/** @param {any} value */
function isCell(value) {
  return value?.functor === '.' && Array.isArray(value.args) && value.args.length === 2;
}

/** The integer that a value is, if it is one. Beyond 2^53 a number may have been rounded, and is a float. @param {any} value */
function wholeOf(value) {
  if (typeof value === 'bigint' || (Number.isInteger(value) && Math.abs(value) <= 2 ** 53)) return BigInt(value);
  return typeof value?.number === 'string' && /^-?\d{1,160000}$/.test(value.number) ? BigInt(value.number) : undefined;
}

/** The rational of a numerator and a denominator, if they are in lowest terms. @param {(bigint | undefined)[]} parts */
function ratioOf([numerator, denominator]) {
  if (numerator === undefined || denominator === undefined || denominator < 2n) return undefined;
  let [a, b] = [numerator < 0n ? -numerator : numerator, denominator];
  if (a >= RATIONAL_BOUND || b >= RATIONAL_BOUND) return undefined;
  while (b > 0n) [a, b] = [b, a % b];
  return a === 1n ? { ratio: [numerator, denominator] } : undefined;
}

/** @param {Reader} reader @param {boolean} exact @returns {Term} */
function readTerm(reader, exact) {
  /** Terms whose parts are being read. @type {{ count: number, parts: Term[], make: (parts: Term[]) => Term }[]} */
  const open = [];
  for (;;) {
    const item = readItem(reader, exact);
    if ('count' in item) {
      if (open.push({ ...item, parts: [] }) > MAX_DEPTH) fail(`a term is nested at most ${MAX_DEPTH} deep`);
      continue;
    }
    for (let { term } = item; ; ) {
      const outer = open.at(-1);
      if (!outer) return term;
      if (outer.parts.push(term) < outer.count) break;
      term = outer.make(outer.parts);
      open.pop();
    }
  }
}

/**
 * @param {Reader} reader
 * @param {boolean} exact
 * @returns {{ term: Term } | { count: number, make: (parts: Term[]) => Term }}
 */
function readItem(reader, exact) {
  if (reader.next >> 5 === SIMPLE) {
    const float = reader.float();
    return { term: exact && Number.isInteger(float) ? { float } : float };
  }
  if (reader.next >> 5 === TEXT) return { term: reader.text() };
  if (reader.next >> 5 === ARRAY) {
    const count = reader.count(ARRAY);
    return count === 0 ? { term: [] } : { count, make: (parts) => parts };
  }
  // Tags of bignums have one byte, the others two.
  if (reader.next !== ((TAG << 5) | 24)) {
    const whole = reader.integer();
    return { term: whole >= -(2n ** 53n) && whole <= 2n ** 53n ? Number(whole) : { number: String(whole) } };
  }
  const tag = reader.count(TAG);
  if (tag === ATOM) return { term: exact ? { atom: reader.text() } : reader.text() };
  if (tag !== RATIONAL && tag !== OBJECT) fail(`no term has the tag ${tag}`);
  const count = reader.count(ARRAY) - 1;
  if (tag === RATIONAL) return { term: { number: `${reader.integer()} rdiv ${reader.integer()}` } };
  if (reader.next === NULL) return reader.take(1) && { term: { variable: `_${reader.count(UINT)}` } };
  const functor = reader.text();
  if (count < 1) fail(`a compound has 1 to ${MAX_ARITY} arguments`);
  if (functor !== '.' || count !== 2) return { count, make: (args) => ({ functor, args }) };
  return { count, make: ([list, tail]) => (Array.isArray(list) ? { list, tail } : fail('a partial list has its items in an array')) };
}

/** Reads CBOR. Nothing is allocated by a length that the bytes only claim. */
class Reader {
  #bytes;
  #what;
  #at = 0;

  /** @param {Uint8Array} bytes @param {string} what */
  constructor(bytes, what) {
    this.#bytes = bytes;
    this.#what = what;
  }

  get isAtEnd() {
    return this.#at === this.#bytes.length;
  }

  get next() {
    return this.#bytes[this.#at] ?? fail(`the ${this.#what} ends too early`);
  }

  /** @param {number} count */
  take(count) {
    if (count > this.#bytes.length - this.#at) fail(`the ${this.#what} ends too early`);
    return this.#bytes.subarray(this.#at, (this.#at += count));
  }

  /** The number in the head of an item of this type. @param {number} type */
  count(type) {
    return Number(this.#head(type));
  }

  text(most = Infinity) {
    const bytes = this.take(this.count(TEXT));
    if (bytes.length > most) fail(`a name has at most ${most} bytes`);
    try {
      return decoder.decode(bytes);
    } catch {
      return fail(`text in the ${this.#what} is not UTF-8`);
    }
  }

  integer() {
    if (this.next >> 5 === NEGATIVE) return -1n - this.#head(NEGATIVE);
    if (this.next >> 5 !== TAG) return this.#head(UINT);
    const tag = this.count(TAG);
    if (tag !== BIG && tag !== NEGATIVE_BIG) fail(`no term has the tag ${tag} there`);
    const magnitude = integerOf(this.take(this.count(BYTES)));
    return tag === BIG ? magnitude : -1n - magnitude;
  }

  float() {
    const size = { 0xf9: 2, 0xfa: 4, 0xfb: 8 }[this.next] ?? this.#unexpected();
    const bytes = this.take(1 + size);
    const view = new DataView(bytes.buffer, bytes.byteOffset + 1, size);
    return size === 8 ? view.getFloat64(0) : size === 4 ? view.getFloat32(0) : ofHalf(view.getUint16(0));
  }

  /** @param {number} type */
  #head(type) {
    const info = this.next & 31;
    if (this.next >> 5 !== type || info > 27) this.#unexpected();
    this.take(1);
    if (info < 24) return BigInt(info);
    const size = 1 << (info - 24);
    const number = integerOf(this.take(size));
    if (head(type, number).length !== 1 + size) fail(`the ${this.#what} is not in its deterministic form`);
    return number;
  }

  /** @returns {never} */
  #unexpected() {
    return fail(`byte ${this.#at} of the ${this.#what}, ${hex([this.next])}, begins nothing that may stand there`);
  }
}

/** The shortest head. @param {number} type @param {number | bigint} number */
function head(type, number) {
  if (number < 24) return [(type << 5) | Number(number)];
  const power = number < 2 ** 8 ? 0 : number < 2 ** 16 ? 1 : number < 2 ** 32 ? 2 : 3;
  return [(type << 5) | (24 + power), ...bigEndian(number, 1 << power)];
}

/** The shortest float that is exact. @param {number} float */
function floatBytes(float) {
  if (!Number.isFinite(float)) fail(`${float} is no term`);
  const size = Math.abs(float);
  const exponent = Math.max(Math.floor(Math.log2(size)), -14);
  // -0.0 is no term, and becomes 0.0.
  const half = (float < 0 ? 0x8000 : 0) + (exponent + 14) * 1024 + Math.round(size / 2 ** (exponent - 10));
  if (exponent <= 15 && ofHalf(half) === float) return [0xf9, ...bigEndian(half, 2)];
  const isSingle = Math.fround(float) === float;
  const view = new DataView(new ArrayBuffer(isSingle ? 4 : 8));
  view[isSingle ? 'setFloat32' : 'setFloat64'](0, float);
  return [isSingle ? 0xfa : 0xfb, ...new Uint8Array(view.buffer)];
}

/** @param {number} bits */
function ofHalf(bits) {
  const [exponent, fraction] = [(bits >> 10) & 31, bits & 1023];
  if (exponent === 31) return NaN;
  return (bits >> 15 ? -1 : 1) * (exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25));
}

/** @param {number[]} out @param {bigint} whole */
function appendInteger(out, whole) {
  const magnitude = whole < 0n ? -1n - whole : whole;
  if (magnitude < 2n ** 64n) return append(out, head(whole < 0n ? NEGATIVE : UINT, magnitude));
  const size = Math.ceil(magnitude.toString(16).length / 2);
  if (size > MAX_INTEGER_BYTES) fail(`an integer has at most ${MAX_INTEGER_BYTES} bytes`);
  return appendString(append(out, head(TAG, whole < 0n ? NEGATIVE_BIG : BIG)), BYTES, bigEndian(magnitude, size));
}

/** @param {number[]} out @param {number} type @param {ArrayLike<number>} bytes */
function appendString(out, type, bytes) {
  if (bytes.length > MAX_TERM_BYTES) tooLong();
  return append(append(out, head(type, bytes.length)), bytes);
}

/** `push(...items)` takes only as many as the stack holds. @template T @param {T[]} out @param {ArrayLike<T>} items */
function append(out, items) {
  for (let i = 0; i < items.length; i++) out.push(items[i]);
  return out;
}

/** @param {number | bigint} number @param {number} size */
function bigEndian(number, size) {
  const digits = number.toString(16).padStart(2 * size, '0');
  return Array.from({ length: size }, (_, i) => parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

/** @param {Uint8Array} bytes */
function integerOf(bytes) {
  return BigInt(`0x0${hex(bytes)}`);
}

/** @param {ArrayLike<number>} bytes */
function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** @param {unknown} text @param {string} [what] */
function utf8(text, what) {
  return typeof text === 'string' ? encoder.encode(text) : fail(`${what} is a string`);
}

/** @returns {never} */
function tooLong() {
  return fail(`gossip carries terms of at most ${MAX_TERM_BYTES} bytes`);
}

/** @param {string} why @returns {never} */
function fail(why) {
  throw new GossipError(why);
}
