// @ts-check
/** Draws the nodes of a space, and which of them leads. */

import { svg } from './dom.js';

/** @typedef {{name: string, part: string, isLeader: boolean, isHere: boolean, isConnected: boolean, lag?: number}} Member */

const WIDTH = 320;
const MOST = 12;

/** @param {Member[]} members */
export function cluster(members) {
  const shown = [...members].sort((a, b) => Number(b.isLeader) - Number(a.isLeader)).slice(0, MOST);
  const places = shown.map((member, i) => ({ member, ...place(i, shown.length) }));
  const leader = places.find(({ member }) => member.isLeader);
  const links = places.flatMap(({ member, x, y }) => (leader && !member.isLeader
    ? [svg('line', { x1: leader.x, y1: leader.y, x2: x, y2: y, class: member.isConnected ? 'on' : 'off' })]
    : []));
  const height = places.length === 1 ? 84 : 172;
  const nodes = places.map(({ member, x, y, isAbove }) => {
    // The text of a node at the top stands above it, where no link passes.
    const text = isAbove ? y - 32 : y + 25;
    const kind = `node ${member.part}${member.isLeader ? ' leader' : ''}${member.isConnected ? '' : ' off'}`;
    return svg('g', { class: kind },
      svg('title', {}, member.name),
      svg('circle', { cx: x, cy: y, r: member.isLeader ? 13 : 10 }),
      svg('text', { x, y: text }, cut(member.name, places.length < 3 ? 44 : 16)),
      svg('text', { x, y: text + 12, class: 'small' }, about(member)));
  });
  const rest = members.length - shown.length;
  const more = rest > 0 ? [svg('text', { x: WIDTH - 4, y: height - 4, class: 'small end' }, `and ${rest} more`)] : [];
  const label = members.map((member) => `${member.name}: ${about(member)}`).join('; ');
  return svg('svg', { class: 'cluster', viewBox: `0 0 ${WIDTH} ${height}`, role: 'img', 'aria-label': label },
    ...links, ...nodes, ...more);
}

/** @param {number} i @param {number} count */
function place(i, count) {
  if (count === 1) return { x: WIDTH / 2, y: 28, isAbove: false };
  const angle = (i / count) * 2 * Math.PI - Math.PI / 2;
  const up = Math.sin(angle);
  return { x: WIDTH / 2 + 112 * Math.cos(angle), y: 90 + 40 * up, isAbove: up < -0.3 };
}

/** @param {Member} member */
function about(member) {
  const words = [member.isLeader ? 'leads' : member.part === 'voter' ? '' : member.part, member.isHere ? 'this node' : ''];
  if (!member.isConnected) words.push('away');
  else if (member.lag) words.push(`${member.lag} behind`);
  return words.filter(Boolean).join(', ');
}

/** @param {string} name @param {number} most */
const cut = (name, most) => (name.length > most ? `${name.slice(0, most - 1)}…` : name);
