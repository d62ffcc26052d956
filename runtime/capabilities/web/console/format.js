// @ts-check
/** Numbers, sizes and times as people read them. */

const count = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumFractionDigits: 1 });

/** @param {number} n */
export const number = (n) => count.format(n);

/** @param {number} n */
export const compact = (n) => (Math.abs(n) < 10_000 ? count.format(n) : short.format(n));

/** @param {number} n */
export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; n >= 1024 && unit < units.length - 1; unit++) n /= 1024;
  return `${n >= 100 || unit === 0 ? Math.round(n) : n.toFixed(1)} ${units[unit]}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)} h ${Math.floor((seconds % 3600) / 60)} min`;
  return `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`;
}

/** @param {number} seconds */
export const latency = (seconds) => (seconds < 1 ? `${Number((seconds * 1000).toPrecision(2))} ms` : `${number(seconds)} s`);

/** @param {number} n @param {number} [width] */
const padded = (n, width = 2) => String(n).padStart(width, '0');

/**
 * The time of day, with the date if it is not today.
 * @param {number} micros since 1970
 */
export function time(micros) {
  const at = new Date(micros / 1000);
  const clock = `${padded(at.getHours())}:${padded(at.getMinutes())}:${padded(at.getSeconds())}`;
  const precise = `${clock}.${padded(at.getMilliseconds(), 3)}`;
  const isToday = at.toDateString() === new Date().toDateString();
  return isToday ? precise : `${at.getFullYear()}-${padded(at.getMonth() + 1)}-${padded(at.getDate())} ${precise}`;
}

/**
 * @param {number} n
 * @param {string} one
 * @param {string} [many]
 */
export const counted = (n, one, many = `${one}s`) => `${number(n)} ${n === 1 ? one : many}`;
