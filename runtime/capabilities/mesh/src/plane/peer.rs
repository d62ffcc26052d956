//! One peer: its session, and what is known of it.

use super::paths::{Path, Paths};
use gotatun::noise::{Tunn, TunnResult};
use gotatun::packet::{Packet, WgKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use synod_udp_shim::network::Prefix;

/// What is known of a peer from elsewhere.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerConfig {
    /// The addresses that belong to it, its own first.
    pub addresses: Vec<Prefix>,
    /// Where it may be reached.
    pub candidates: Vec<SocketAddr>,
    /// The keys that all members have besides their own. Sessions that this node grants use the first. Those that it asks
    /// for may use any of them, so that members need not change keys at the same moment.
    pub shared_keys: Vec<[u8; 32]>,
    /// Whether there is a connection between the nodes, which carries what no UDP does.
    pub has_stream: bool,
    /// Whether it takes part by this node alone, as a stock client of WireGuard does.
    pub is_guest: bool,
}

/// How it is with a peer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStats {
    /// The path that is used, and since when. `None` if the peer was not heard of lately.
    pub path: Option<(Path, Instant)>,
    /// How long ago the last handshake succeeded.
    pub handshake: Option<Duration>,
    /// How long the last probe took, there and back.
    pub latency: Option<Duration>,
    /// How many probes were answered.
    pub answers: u64,
    /// The bytes that were sent and received, as they travelled.
    pub bytes: (u64, u64),
    /// Where it does not answer, if there is no direct path.
    pub silent: Vec<SocketAddr>,
}

pub(super) struct Peer {
    pub(super) tunnel: Tunn,
    pub(super) config: PeerConfig,
    pub(super) paths: Paths,
}

impl Peer {
    pub(super) fn new(tunnel: Tunn) -> Self {
        Self { tunnel, config: PeerConfig::default(), paths: Paths::new() }
    }

    pub(super) fn configure(&mut self, config: &PeerConfig) {
        if self.config == *config {
            return;
        }
        self.tunnel.set_preshared_key(config.shared_keys.first().copied());
        self.config = config.clone();
        self.paths.is_guest = config.is_guest;
        // It may be at one of the new addresses.
        self.paths.look_again();
    }

    /// The peer's address in the network.
    pub(super) fn address(&self) -> Option<Ipv4Addr> {
        self.config.addresses.iter().find_map(|prefix| match prefix.address {
            IpAddr::V4(address) if prefix.bits == 32 => Some(address),
            IpAddr::V4(_) | IpAddr::V6(_) => None,
        })
    }

    /// Where the peer may be reached directly.
    pub(super) fn places(&self) -> Vec<SocketAddr> {
        let mut places: Vec<SocketAddr> = self.paths.seen().collect();
        places.extend(&self.config.candidates);
        places.sort_unstable();
        places.dedup();
        places
    }

    /// Handles a message of the peer. The answer to a handshake is read with each of the shared keys.
    pub(super) fn receive(&mut self, message: WgKind) -> TunnResult {
        if !matches!(message, WgKind::HandshakeResp(_)) || self.config.shared_keys.len() < 2 {
            return self.tunnel.handle_incoming_packet(message);
        }
        let datagram = Packet::from(message);
        let mut result = TunnResult::Done;
        for key in &self.config.shared_keys {
            self.tunnel.set_preshared_key(Some(*key));
            let Ok(message) = Packet::copy_from(datagram.as_ref()).try_into_wg() else { break };
            result = self.tunnel.handle_incoming_packet(message);
            if !matches!(result, TunnResult::Err(_)) {
                break;
            }
        }
        self.tunnel.set_preshared_key(self.config.shared_keys.first().copied());
        result
    }

    pub(super) fn stats(&self) -> PeerStats {
        let (handshake, sent, received, ..) = self.tunnel.stats();
        let path = self.paths.working();
        let silent = match path {
            Some((Path::Direct(_), _)) => Vec::new(),
            _ => self.places(),
        };
        PeerStats {
            path,
            silent,
            handshake,
            latency: self.paths.latency,
            answers: self.paths.answers,
            bytes: (sent as u64, received as u64),
        }
    }
}
