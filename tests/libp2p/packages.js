// @ts-check
/** What stock.js bundles: the stock packages, and Synod's peer, which has to share their classes. */

export { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
export * as keys from '@libp2p/crypto/keys';
export { gossipsub } from '@libp2p/gossipsub';
export { identify } from '@libp2p/identify';
export { noise } from '@libp2p/noise';
export { ping } from '@libp2p/ping';
export { generateKey, preSharedKey } from '@libp2p/pnet';
export { tcp } from '@libp2p/tcp';
export { webSockets } from '@libp2p/websockets';
export { yamux } from '@libp2p/yamux';
export { multiaddr } from '@multiformats/multiaddr';
export { createLibp2p } from 'libp2p';
export { startPeer } from '../../clients/js/peer.js';
