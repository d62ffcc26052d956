// @ts-check
/** The script of a page that meets others by its folder's files, and keeps what it is told in `tab`. */

import { fetchPeerFiles, startPeer } from '../../clients/js/peer.js';

const query = new URLSearchParams(location.search);
const files = await fetchPeerFiles({ token: location.hash.slice(1) });
const peer = await startPeer({ ...files, name: query.get('name') ?? '', webRTC: query.has('relay') ? false : {} });
/** @type {unknown[]} */
const said = [];
const room = await peer.meet('room', { onmessage: (message) => said.push(message) });
Object.assign(window, { tab: { peer, room, said } });
