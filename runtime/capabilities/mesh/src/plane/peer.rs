//! One peer: its session, and what is known of it.

use super::paths::{Path, Paths};
use super::probe::Probe;
use super::width::Width;
use crate::channel::Pacer;
use gotatun::noise::errors::WireGuardError;
use gotatun::noise::{Tunn, TunnResult};
use gotatun::packet::{Packet, WgKind};
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};
use synod_udp_shim::network::Prefix;

/// How long a session may bring no answer on any path before another one is begun.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long an answer that could not be read counts: longer than the time between two handshakes.
const MEMORY: Duration = Duration::from_secs(30);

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
    /// Keys that members have, and of which the space has not told this node yet. Sessions that this node asks for may use
    /// them. It grants one with such a key only to a peer that has done so.
    pub later_keys: Vec<[u8; 32]>,
    /// Whether it has said that it accepts nothing but by the connection between the nodes.
    pub is_relay_only: bool,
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
    /// Whether it is known to hear this node.
    pub is_proven: bool,
    /// Whether packets are split for its path.
    pub is_narrow: bool,
    /// Whether it answers with a shared key that this node lacks.
    pub has_other_key: bool,
}

pub(super) struct Peer {
    pub(super) tunnel: Tunn,
    pub(super) config: PeerConfig,
    pub(super) paths: Paths,
    pub(super) width: Width,
    /// Packets that wait for a session. The tunnel's own queue drops without telling.
    pub(super) waiting: VecDeque<Packet>,
    pub(super) pacer: Pacer,
    /// The path that the pacer has measured.
    pub(super) paced_path: Option<Path>,
    /// Since when it is looked for in vain with the current session.
    sought: Option<Instant>,
    /// The key of its last answer to a handshake.
    granted: Option<[u8; 32]>,
    /// When an answer could be read with none.
    unread: Option<Instant>,
}

impl Peer {
    pub(super) fn new(tunnel: Tunn) -> Self {
        let (config, width, waiting, sought, granted, unread) = Default::default();
        let (paths, pacer, paced_path) = (Paths::new(), Pacer::default(), None);
        Self { tunnel, config, paths, width, waiting, pacer, paced_path, sought, granted, unread }
    }

    pub(super) fn configure(&mut self, config: &PeerConfig) {
        if self.config == *config {
            return;
        }
        self.config = config.clone();
        self.choose_key();
        self.paths.is_guest = config.is_guest;
        // It may be at one of the new addresses.
        self.paths.look_again();
    }

    /// Sets the key with which sessions are granted.
    fn choose_key(&mut self) {
        let later = self.granted.filter(|key| self.config.later_keys.contains(key));
        self.tunnel.set_preshared_key(later.or(self.config.shared_keys.first().copied()));
    }

    /// Notes that a probe has come back.
    pub(super) fn answered(&mut self, answer: &Probe, by: Path, now: Instant) {
        self.paths.answered(answer, by, now);
        self.width.answered(answer.token);
        (self.sought, self.unread) = (None, None);
    }

    /// Forgets that it has another key, once it has stopped answering at all.
    pub(super) fn forget_old(&mut self, now: Instant) {
        self.unread.take_if(|at| now - *at >= MEMORY);
    }

    /// Whether to begin another session while the peer is looked for. One that this node has granted looks sound from here,
    /// even if the peer lacks its key.
    pub(super) fn gives_up_session(&mut self, now: Instant) -> bool {
        let is_over = now - *self.sought.get_or_insert(now) >= PATIENCE;
        if is_over {
            self.sought = None;
        }
        is_over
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
    pub(super) fn receive(&mut self, message: WgKind, now: Instant) -> TunnResult {
        if !matches!(message, WgKind::HandshakeResp(_)) || self.config.shared_keys.is_empty() {
            return self.tunnel.handle_incoming_packet(message);
        }
        let datagram = Packet::from(message);
        let mut result = TunnResult::Done;
        for key in self.config.shared_keys.iter().chain(&self.config.later_keys) {
            self.tunnel.set_preshared_key(Some(*key));
            let Ok(message) = Packet::copy_from(datagram.as_ref()).try_into_wg() else { break };
            result = self.tunnel.handle_incoming_packet(message);
            if !matches!(result, TunnResult::Err(_)) {
                (self.granted, self.unread) = (Some(*key), None);
                break;
            }
        }
        if matches!(result, TunnResult::Err(WireGuardError::InvalidAeadTag)) {
            self.unread = Some(now);
        }
        self.choose_key();
        result
    }

    /// `is_direct` says whether direct paths are tried.
    pub(super) fn stats(&self, is_direct: bool) -> PeerStats {
        let (handshake, sent, received, ..) = self.tunnel.stats();
        let is_proven = self.paths.proven().is_some();
        let has_other_key = self.unread.is_some() && !is_proven;
        // Handshakes that lead to nothing make no path.
        let path = self.paths.working().filter(|_| !has_other_key);
        let silent = match path {
            Some((Path::Direct(_), _)) => Vec::new(),
            _ if has_other_key || !is_direct => Vec::new(),
            _ => self.places(),
        };
        PeerStats {
            path,
            silent,
            is_proven,
            is_narrow: self.width.is_narrow(),
            has_other_key,
            handshake,
            latency: self.paths.latency,
            answers: self.paths.answers,
            bytes: (sent as u64, received as u64),
        }
    }
}
