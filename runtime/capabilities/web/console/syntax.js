// @ts-check
/** Takes Prolog and JSON apart as text, since JavaScript's numbers would round large integers and turn 1.0 into 1. */

/** An atom as Prolog writes it. @param {string} name */
export function atom(name) {
  if (/^[a-z]\w*$/.test(name)) return name;
  return `'${name.replace(/['\\\p{C}]|(?! )\p{Z}/gu, (char) => `\\x${char.codePointAt(0)?.toString(16)}\\`)}'`;
}

/** @param {string} text `name/arity` */
export function functor(text) {
  const at = text.lastIndexOf('/');
  return { name: text.slice(0, at), arity: Number(text.slice(at + 1)) };
}

/** @param {string} name @param {string[]} args */
export const compound = (name, args) => (args.length > 0 ? `${name}(${args.join(', ')})` : name);

/** The pattern of all facts of a predicate. @param {string} text `name/arity` */
export function patternOf(text) {
  const { name, arity } = functor(text);
  return compound(name, Array(arity).fill('_'));
}

/** Splits at the commas outside of brackets and quotes. Returns null if those do not pair up, or if Prolog might pair them otherwise. @param {string} text */
export function split(text) {
  const parts = [];
  let [from, depth, quote] = [0, 0, ''];
  for (let at = 0; at < text.length; at++) {
    const char = text[at];
    if (quote) {
      // `\x41\` ends with a backslash that escapes nothing.
      if (char === '\\') at += /^(?:x[\da-fA-F]+\\|[0-7]+\\|[^x0-7])/.exec(text.slice(at + 1, at + 12))?.[0].length ?? text.length;
      else if (char === quote) quote = '';
    } else if (/^(?:[%`]|\/\*|\d')/.test(char + (text[at + 1] ?? ''))) return null;
    else if (char === '"' || char === "'") quote = char;
    else if ('([{'.includes(char)) depth++;
    else if (')]}'.includes(char)) depth--;
    else if (char === ',' && depth === 0) {
      parts.push(text.slice(from, at).trim());
      from = at + 1;
    }
    if (depth < 0) return null;
  }
  if (quote || depth > 0) return null;
  return text.trim() ? [...parts, text.slice(from).trim()] : [];
}

/** The arguments of a term, if it is written as `name(…)`. @param {string} text */
export function argumentsOf(text) {
  const inside = /^(?:[\p{L}\w]+|'[^']*')\((.*)\)$/su.exec(text)?.[1];
  return inside === undefined ? null : split(inside);
}

/** The members of a JSON object, each value as its text. @param {string} text @returns {Map<string, string>} */
export function membersOf(text) {
  return new Map(itemsOf(text).map((member) => {
    const [, name, value] = /^("(?:[^"\\]|\\.)*")\s*:\s*(.*)$/s.exec(member) ?? [];
    return [JSON.parse(name), value];
  }));
}

/** The items of a JSON array, each as its text. @param {string} text */
export const itemsOf = (text) => split(text.trim().slice(1, -1)) ?? [];
