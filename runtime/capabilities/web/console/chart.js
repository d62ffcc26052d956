// @ts-check
/** Small charts: lines of what happened in the last two minutes, and bars that fit into a table. */

import { fill, h, svg } from './dom.js';

const POINTS = 120;
const MOST_LINES = 5;
const [WIDTH, HEIGHT] = [240, 64];

/**
 * @param {string} title
 * @param {(value: number) => string} format
 */
export function chart(title, format) {
  /** @type {Map<string, (number | null)[]>} */
  const lines = new Map();
  const most = h('span', { class: 'muted' });
  const drawing = svg('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true' });
  const legend = h('ul', { class: 'legend' });
  const element = h('section', { class: 'card chart' }, h('div', { class: 'head' }, h('h3', {}, title), most), drawing, legend);

  /** @param {Record<string, number>} values the newest one of each line */
  function add(values) {
    for (const name of Object.keys(values)) if (!lines.has(name)) lines.set(name, Array(POINTS).fill(null));
    for (const [name, points] of lines) {
      points.push(values[name] ?? null);
      points.shift();
      if (points.every((point) => point === null)) lines.delete(name);
    }
    draw();
  }

  function draw() {
    const highest = [...lines].map(([name, points]) => ({ name, points, top: Math.max(...points.map((p) => p ?? 0)) }));
    highest.sort((a, b) => b.top - a.top);
    const shown = highest.slice(0, MOST_LINES).sort((a, b) => (a.name < b.name ? -1 : 1));
    const top = highest[0]?.top || 1;
    most.textContent = highest[0]?.top ? `up to ${format(top)}` : '';
    fill(drawing, ...shown.map(({ points }, i) => svg('path', { d: path(points, top), class: `line c${i}` })));
    const rest = highest.length - shown.length;
    fill(legend,
      ...shown.map(({ name, points }, i) => h('li', {},
        h('i', { class: `c${i}` }), h('span', { class: 'name' }, name),
        h('b', {}, points[POINTS - 1] === null ? '–' : format(points[POINTS - 1] ?? 0)))),
      rest > 0 && h('li', { class: 'muted' }, `and ${rest} lower`));
  }

  return { element, add };
}

/**
 * @param {(number | null)[]} points
 * @param {number} top
 */
function path(points, top) {
  let text = '';
  points.forEach((point, i) => {
    if (point === null) return;
    const isFirst = i === 0 || points[i - 1] === null;
    const x = (i / (POINTS - 1)) * WIDTH;
    const y = HEIGHT - 2 - (point / top) * (HEIGHT - 6);
    text += `${isFirst ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}`;
  });
  return text;
}

/**
 * @param {number[]} values
 * @param {(top: number) => string} format names the highest value
 * @param {number[]} [bad] the part of each value that is marked
 */
export function bars(values, format, bad = []) {
  const top = Math.max(...values);
  // One error among a million calls is still to be seen.
  const outline = (/** @type {number[]} */ all) => all.map((it, i) => (it > 0 ? `M${i} 1h1v${-Math.max(0.1, it / top).toFixed(2)}h-1z` : '')).join('');
  return h('span', { class: 'bars' },
    svg('svg', { viewBox: `0 0 ${values.length} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      svg('path', { d: outline(values) }), svg('path', { d: outline(bad), class: 'bad' })),
    top > 0 && h('span', { class: 'muted', title: 'the highest bar' }, format(top)));
}
