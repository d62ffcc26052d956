//! A tunnel's decisions: which datagrams are carried, from which source, and to which peer. It has no socket and no
//! clock: time is an argument, a duration that never decreases.
//!
//! The caller does the I/O:
//!
//! 1. It passes what an application has sent to a group to [`Tunnel::captured`]. The result goes to every peer in a
//!    frame, in the order of the sequence numbers.
//! 2. It passes what an application has sent to a stand-in's socket to [`Tunnel::answered`]. The result goes to one
//!    peer.
//! 3. It passes each datagram of a peer's frame to [`Tunnel::received`]. The result is a datagram to be sent here, if
//!    any, perhaps from a new stand-in, whose socket must be opened first.
//! 4. It calls [`Tunnel::expire`] periodically, and closes the sockets of expired stand-ins.
//! 5. It passes [`Tunnel::take_reply_changes`] on to the rules that capture replies.
//!
//! A peer can make claims only about itself, namely that a datagram came from its side. It cannot send as another node,
//! nor to any address except the tunnel's groups and the sources that were captured here. It cannot use more than its
//! share of any resource.

mod address;
mod counters;
mod dedup;
mod dns;
mod flows;
mod frame;
mod groups;
mod rate;
mod remote_sources;
pub mod segment;
mod stand_ins;
mod usage;

pub use address::{is_virtual, virtual_address};
pub use counters::{Reason, Traffic, TunnelCounters};
pub use dedup::WINDOW;
pub use dns::{needs_its_port, without_loopback};
pub use flows::MAX_FLOWS;
pub use frame::{
    Carried, Frame, FrameError, FrameWriter, Head, MAX_FRAME_BYTES, MAX_FRAME_DATAGRAMS,
    MAX_SINGLE_BYTES, read_frame, split_frame,
};
pub use groups::{
    Family, GroupRange, Groups, GroupsError, MAX_DESTINATIONS, MAX_GROUPS, Ports, SUBNET_BROADCAST,
    groups_of, is_broadcast,
};
pub use rate::{MAX_BYTES_PER_SECOND, MAX_DATAGRAMS_PER_SECOND};
pub use remote_sources::MAX_REMOTE_SOURCES;
pub use stand_ins::{MAX_STAND_INS, MAX_STAND_INS_PER_PEER, Remote, StandIn};

use crate::join::MAX_DATAGRAM_BYTES;
use dedup::{Dedup, Rejected};
use flows::Flows;
use rate::Rate;
use remote_sources::RemoteSources;
use stand_ins::StandIns;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

/// How long a source or a stand-in may be silent before it is forgotten, by default.
pub const IDLE: Duration = Duration::from_secs(3600);
/// The lower bound of this time.
pub const MIN_IDLE: Duration = Duration::from_secs(1);
/// The upper bound of this time.
pub const MAX_IDLE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Bytes of a tunnel's name, at most.
pub const MAX_NAME_BYTES: usize = 64;
/// Peers of a tunnel, at most.
pub const MAX_PEERS: usize = 256;

/// The destination of a datagram that holds a box's [notice](crate::site::Notice).
pub const NOTICE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// The port from which tunnels send for agents, and by which agents know such datagrams in the log. Kernels assign only
/// higher ports.
pub const AGENTS_PORT: u16 = 27_083;
/// The port of a group at which nodes tell each other what their agents answer.
pub const ECHOES_PORT: u16 = 27_084;

/// Where a datagram comes from that a socket of this host has received.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The node that has captured it, or else this one.
    pub node: String,
    /// The name of that node's site, if it has one.
    pub site: Option<String>,
    /// Whether that node also appends it to the space that was asked about.
    pub is_ordered: bool,
}

/// A tunnel of this node.
#[derive(Debug)]
pub struct Tunnel {
    groups: Groups,
    me: Ipv4Addr,
    boot: u64,
    next_sequence: u64,
    flows: Flows,
    stand_ins: StandIns,
    peers: BTreeMap<Ipv4Addr, Peer>,
    /// Sources of which the rules have to be told whether to capture their replies.
    reply_changes: BTreeSet<SocketAddr>,
    /// How long a source may be silent before it is forgotten.
    idle: Duration,
    counters: TunnelCounters,
}

#[derive(Debug)]
struct Peer {
    id: Box<[u8]>,
    /// Addresses of the peer's host that this host reaches, and that no other host has here.
    reached: Vec<Ipv4Addr>,
    /// Whether datagrams of applications here reach that host without the tunnel.
    is_reachable: bool,
    /// Sources on the peer's side whose replies the tunnel carries.
    sources: RemoteSources,
    /// The greatest boot number of its frames.
    boot: u64,
    is_away: bool,
    dedup: Dedup,
    rate: Rate,
}

/// A captured datagram, as the peers are to know it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Captured {
    /// The source.
    pub source: SocketAddr,
    /// The sequence number.
    pub sequence: u64,
}

/// A reply to a source on a peer's side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The virtual address of that peer.
    pub capturer: Ipv4Addr,
    /// The source, as the peer is to know it.
    pub source: SocketAddr,
    /// The destination on the peer's side.
    pub to: SocketAddr,
    /// The sequence number.
    pub sequence: u64,
    /// Whether later replies need not be captured, since they reach the destination directly.
    pub is_last: bool,
}

/// A peer's datagram, which is to be sent here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    /// From its own source.
    Itself {
        /// The source.
        source: SocketAddr,
        /// The destination: a group, or an application.
        to: SocketAddr,
        /// Whether to capture what applications here send to the source, since it does not reach it directly.
        is_led: bool,
    },
    /// From a stand-in.
    ByStandIn(Delivery),
}

/// A datagram that a stand-in is to send here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The stand-in.
    pub stand_in: StandIn,
    /// If the stand-in is new, the address to bind its socket to, or to another port if that is taken.
    pub open: Option<SocketAddr>,
    /// A stand-in whose socket must be closed first.
    pub close: Option<StandIn>,
    /// The destination: a group, or an application.
    pub to: SocketAddr,
}

/// The reason why a peer cannot take part.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Another node has the same virtual address.
    #[error(
        "its virtual address, {0}, is already used by another node: give one of them a new \
         identity"
    )]
    SameAddress(Ipv4Addr),
    /// There are too many peers.
    #[error("a tunnel has at most {MAX_PEERS} peers")]
    TooMany,
}

impl Tunnel {
    /// Creates a tunnel of the node with this id. `boot` is greater after each restart of the node.
    pub fn new(groups: Groups, me: &[u8], boot: u64) -> Self {
        let me = virtual_address(me);
        Self {
            groups,
            me,
            boot,
            next_sequence: 0,
            flows: Flows::new(me, IDLE),
            stand_ins: StandIns::new(IDLE),
            peers: BTreeMap::new(),
            reply_changes: BTreeSet::new(),
            idle: IDLE,
            counters: TunnelCounters::default(),
        }
    }

    /// Sets how long a source may be silent before it is forgotten.
    pub fn forgetting_after(self, idle: Duration) -> Self {
        Self { flows: Flows::new(self.me, idle), stand_ins: StandIns::new(idle), idle, ..self }
    }

    /// Adds a peer, and returns its virtual address.
    pub fn add_peer(&mut self, now: Duration, id: &[u8]) -> Result<Ipv4Addr, PeerError> {
        let address = virtual_address(id);
        match self.peers.get(&address) {
            Some(peer) if *peer.id == *id => return Ok(address),
            Some(_) => return Err(PeerError::SameAddress(address)),
            None if address == self.me => return Err(PeerError::SameAddress(address)),
            None if self.peers.len() >= MAX_PEERS => return Err(PeerError::TooMany),
            None => {}
        }
        let peer = Peer {
            id: id.into(),
            reached: Vec::new(),
            is_reachable: false,
            sources: RemoteSources::default(),
            boot: 0,
            is_away: false,
            dedup: Dedup::default(),
            rate: Rate::new(now),
        };
        self.peers.insert(address, peer);
        Ok(address)
    }

    /// Removes a peer. Its stand-ins expire by themselves, since it may return.
    pub fn remove_peer(&mut self, id: &[u8]) {
        if self.has_peer(id)
            && let Some(peer) = self.peers.remove(&virtual_address(id))
        {
            self.reply_changes.extend(peer.sources.all());
        }
    }

    /// Notes the boot number of a peer's frame, before its datagrams. After a restart the peer does not know its earlier
    /// sources, and would drop replies to them.
    pub fn set_boot(&mut self, id: &[u8], boot: u64) {
        let peer = self.peers.get_mut(&virtual_address(id));
        if let Some(peer) = peer.filter(|peer| *peer.id == *id && peer.boot < boot) {
            peer.boot = boot;
            self.reply_changes.extend(std::mem::take(&mut peer.sources).all());
        }
    }

    /// Sets whether nothing can be sent to the peer with this virtual address. Its sources are kept for its return.
    pub fn set_away(&mut self, address: Ipv4Addr, is_away: bool) {
        if let Some(peer) = self.peers.get_mut(&address).filter(|peer| peer.is_away != is_away) {
            peer.is_away = is_away;
            self.reply_changes.extend(peer.sources.all());
        }
    }

    /// Whether there is something [to take](Self::take_reply_changes).
    pub fn has_reply_changes(&self) -> bool {
        !self.reply_changes.is_empty()
    }

    /// Returns sources, and whether their replies are to be captured from now on. What the tunnel cannot carry is left to
    /// the network, which may.
    pub fn take_reply_changes(&mut self) -> Vec<(SocketAddr, bool)> {
        let sources = std::mem::take(&mut self.reply_changes);
        let is_carried = |source| self.peer_of(source).is_some_and(|(_, peer)| !peer.is_away);
        sources.into_iter().map(|source| (source, is_carried(source))).collect()
    }

    /// The peer that has a source. If several claim it, the latest one counts, and those that are away come last.
    fn peer_of(&self, source: SocketAddr) -> Option<(&Ipv4Addr, &Peer)> {
        let claiming =
            self.peers.iter().filter(|(_, peer)| peer.sources.last_used(source).is_some());
        claiming.max_by_key(|(_, peer)| (!peer.is_away, peer.sources.last_used(source)))
    }

    /// Sets the addresses of a peer's host that this host reaches, and that no other host has. What comes from them
    /// needs no stand-in. `is_reachable` tells whether datagrams of applications reach that host past all firewalls.
    pub fn reaches(&mut self, id: &[u8], addresses: Vec<Ipv4Addr>, is_reachable: bool) {
        let peer = self.peers.get_mut(&virtual_address(id)).filter(|peer| *peer.id == *id);
        if let Some(peer) = peer {
            (peer.reached, peer.is_reachable) = (addresses, is_reachable);
        }
    }

    /// The addresses of all peers' hosts that this host [reaches](Self::reaches), in order.
    pub fn reached(&self) -> Vec<Ipv4Addr> {
        let all: BTreeSet<_> = self.peers.values().flat_map(|peer| &peer.reached).collect();
        all.into_iter().copied().collect()
    }

    /// The virtual address of the peer whose host has an address.
    pub fn host_at(&self, address: Ipv4Addr) -> Option<Ipv4Addr> {
        self.peers.iter().find(|(_, peer)| peer.reached.contains(&address)).map(|(at, _)| *at)
    }

    /// Whether a peer takes part.
    pub fn has_peer(&self, id: &[u8]) -> bool {
        self.peers.get(&virtual_address(id)).is_some_and(|peer| *peer.id == *id)
    }

    /// Handles what an application here has sent to a group.
    pub fn captured(
        &mut self,
        now: Duration,
        source: SocketAddr,
        to: SocketAddr,
        len: usize,
    ) -> Option<Captured> {
        // Members of the group also receive what stand-ins send.
        if address::is_other_node(source.ip(), self.me) {
            return self.reject(Reason::Echo);
        }
        if !self.groups.contains(to) || len > MAX_DATAGRAM_BYTES {
            return self.reject(Reason::NotCarried);
        }
        let is_own_loopback = source.is_ipv4() && source.ip().is_loopback() && source.port() != 0;
        if !is_own_loopback && !address::is_valid_source(source, self.me) {
            return self.reject(Reason::Source);
        }
        let Ok(source) = self.flows.sent_to_group(now, source) else {
            return self.reject(Reason::FlowsFull);
        };
        self.counters.out.add(len);
        Some(Captured { source, sequence: self.take_sequence() })
    }

    /// Handles what an application here has sent to a peer's source that is known by its own address.
    pub fn replied_to_source(
        &mut self,
        now: Duration,
        source: SocketAddr,
        to: SocketAddr,
        len: usize,
    ) -> Option<Answer> {
        let peer = self.peer_of(to).map(|(address, peer)| (*address, peer.is_away));
        // Each reply renews the source in the rules, so it would never expire there.
        if peer.is_none_or(|(_, is_away)| is_away) {
            self.reply_changes.insert(to);
        }
        let Some((capturer, _)) = peer else {
            return self.reject(Reason::NoFlow);
        };
        if !address::is_valid_source(source, self.me) {
            return self.reject(Reason::Source);
        }
        if len > MAX_DATAGRAM_BYTES {
            return self.reject(Reason::NotCarried);
        }
        let mut is_last = false;
        if let Some(peer) = self.peers.get_mut(&capturer) {
            peer.sources.add(now, to);
            is_last = to.is_ipv4() && peer.is_reachable;
        }
        let Ok(source) = self.flows.replied(now, source) else {
            return self.reject(Reason::FlowsFull);
        };
        self.counters.out.add(len);
        Some(Answer { capturer, source, to, sequence: self.take_sequence(), is_last })
    }

    /// Handles what an application here has sent to a stand-in.
    pub fn answered(
        &mut self,
        now: Duration,
        stand_in: StandIn,
        source: SocketAddr,
        len: usize,
    ) -> Option<Answer> {
        // Two stand-ins could otherwise reply to each other endlessly.
        if address::is_other_node(source.ip(), self.me) {
            return self.reject(Reason::Echo);
        }
        let Some(remote) = self.stand_ins.source_of(now, stand_in) else {
            return self.reject(Reason::NoFlow);
        };
        let Ok(source) = self.flows.replied(now, source) else {
            return self.reject(Reason::FlowsFull);
        };
        self.counters.out.add(len);
        let Remote { capturer, source: to } = remote;
        Some(Answer { capturer, source, to, sequence: self.take_sequence(), is_last: false })
    }

    /// Checks the `nth` datagram of a peer's frame, and takes its number. Returns the peer's virtual address.
    fn admit(
        &mut self,
        now: Duration,
        id: &[u8],
        head: &Head<'_>,
        nth: u64,
        carried: &Carried<'_>,
    ) -> Option<Ipv4Addr> {
        let address = virtual_address(id);
        let peer = self.peers.get_mut(&address).filter(|peer| *peer.id == *id);
        let Some(peer) = peer.filter(|_| head.capturer == address) else {
            return self.reject(Reason::Forged);
        };
        if !peer.rate.accept(now, carried.bytes.len()) {
            return self.reject(Reason::Rate);
        }
        if !address::is_valid_source(carried.source, address) {
            return self.reject(Reason::Source);
        }
        match peer.dedup.accept(head.boot, head.sequence.saturating_add(nth)) {
            Ok(()) => {}
            Err(Rejected::Duplicate) => return self.reject(Reason::Duplicate),
            Err(Rejected::Stale) => return self.reject(Reason::Stale),
        }
        Some(address)
    }

    /// As [`Self::received`] for a node that serves LANs, which [decides](crate::site) the rest itself.
    pub fn accept(
        &mut self,
        now: Duration,
        id: &[u8],
        head: &Head<'_>,
        nth: u64,
        carried: &Carried<'_>,
    ) -> bool {
        let is_accepted = self.admit(now, id, head, nth, carried).is_some();
        if is_accepted && carried.to != NOTICE {
            self.counters.received.add(carried.bytes.len());
        }
        is_accepted
    }

    /// Returns the sequence number of a datagram that such a node sends.
    pub fn number(&mut self, carried: &Carried<'_>) -> u64 {
        if carried.to != NOTICE {
            self.counters.out.add(carried.bytes.len());
        }
        self.take_sequence()
    }

    /// Handles the `nth` datagram of a peer's frame.
    pub fn received(
        &mut self,
        now: Duration,
        id: &[u8],
        head: &Head<'_>,
        nth: u64,
        carried: &Carried<'_>,
    ) -> Option<Arrival> {
        let address = self.admit(now, id, head, nth, carried)?;
        let is_itself = match carried.source.ip() {
            IpAddr::V4(ip) => self.peers.get(&address)?.reached.contains(&ip),
            IpAddr::V6(_) => true,
        };
        let to = if self.groups.contains(carried.to) {
            carried.to
        } else if carried.to.ip().is_multicast() || is_broadcast(carried.to.ip()) {
            return self.reject(Reason::NotCarried);
        } else {
            match self.flows.actual_address(now, carried.to) {
                Some(actual) => actual,
                None => return self.reject(Reason::NoFlow),
            }
        };
        // An application with a loopback address receives only from this host, so from a stand-in.
        let is_itself = is_itself && !to.ip().is_loopback();
        if is_itself && let Some(peer) = self.peers.get_mut(&address) {
            let is_led = carried.source.is_ipv6() || !peer.is_reachable;
            if is_led {
                peer.sources.add(now, carried.source);
            }
            self.counters.received.add(carried.bytes.len());
            return Some(Arrival::Itself { source: carried.source, to, is_led });
        }
        let remote = Remote { capturer: address, source: carried.source };
        let Some(found) = self.stand_ins.get_or_add(now, remote) else {
            return self.reject(Reason::StandInsFull);
        };
        self.counters.received.add(carried.bytes.len());
        let bound = SocketAddr::new(address.into(), carried.source.port());
        let open = found.is_new.then_some(bound);
        let delivery = Delivery { stand_in: found.stand_in, open, close: found.evicted, to };
        Some(Arrival::ByStandIn(delivery))
    }

    /// Removes a stand-in whose socket could not be opened, or has failed. The next datagram creates another.
    pub fn remove_stand_in(&mut self, stand_in: StandIn) {
        self.stand_ins.remove(stand_in);
    }

    /// Forgets what was idle for too long. Returns the stand-ins whose sockets must be closed.
    pub fn expire(&mut self, now: Duration) -> Vec<StandIn> {
        self.flows.expire(now);
        self.peers.values_mut().for_each(|peer| peer.sources.expire(now, self.idle));
        self.stand_ins.expire(now)
    }

    /// Counts datagrams that the caller has dropped.
    pub fn count_drops(&mut self, reason: Reason, datagrams: u64) {
        self.counters.count_drops(reason, datagrams);
    }

    /// This node's virtual address.
    pub fn address(&self) -> Ipv4Addr {
        self.me
    }

    /// The number that is greater after each restart of the node.
    pub fn boot(&self) -> u64 {
        self.boot
    }

    /// The groups and ports that it carries.
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// The counters.
    pub fn counters(&self) -> &TunnelCounters {
        &self.counters
    }

    /// The number of stand-ins.
    pub fn stand_ins(&self) -> usize {
        self.stand_ins.len()
    }

    /// The addresses of this host from which captured applications have sent.
    pub fn source_addresses(&self) -> BTreeSet<Ipv4Addr> {
        self.flows.addresses()
    }

    /// The number of known sources on this side.
    pub fn sources(&self) -> usize {
        self.flows.len()
    }

    fn take_sequence(&mut self) -> u64 {
        let sequence = self.next_sequence;
        self.next_sequence += 1;
        sequence
    }

    fn reject<T>(&mut self, reason: Reason) -> Option<T> {
        self.counters.count_drops(reason, 1);
        None
    }
}

#[cfg(test)]
mod tests;
