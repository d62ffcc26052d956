//! The data plane of a network without its device and its socket: which peer a packet is for, and what goes through the
//! WireGuard session with it.
//!
//! Packets of the device are encrypted for the peer to which their destination belongs, and those to a multicast group
//! or a broadcast address for all. Packets of peers are accepted if their source belongs to the peer (*cryptokey routing*, Donenfeld, NDSS 2017).

mod carrying;
mod control;
mod drops;
mod fragments;
mod header;
mod help;
mod messages;
mod names;
mod pacing;
mod paths;
mod peer;
mod probe;
mod refusal;
mod routes;
#[cfg(test)]
mod tests;
mod width;

use bytes::BytesMut;
pub use drops::{Drops, Reason};
use gotatun::noise::handshake::parse_handshake_anon;
use gotatun::noise::index_table::IndexTable;
use gotatun::noise::rate_limiter::RateLimiter;
use gotatun::noise::{Tunn, TunnResult};
use gotatun::packet::{Packet, WgKind};
use gotatun::tun::MtuWatcher;
use gotatun::x25519::{PublicKey, StaticSecret};
pub(crate) use header::is_data;
use header::{
    destination, is_membership, is_solicitation, source, udp_source_port, without_padding,
};
pub use names::{Addresses, Names};
use paths::Due;
pub use paths::Path;
use peer::Peer;
pub use peer::{PeerConfig, PeerStats};
use probe::Probe;
use routes::Routes;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::Instant;
use synod_udp_shim::network::Prefix;

/// Handshakes that one address may begin in a second before it has to prove that it is there.
const MAX_HANDSHAKES: u64 = 50;

/// In place of the address of what has come by a stream.
const NOWHERE: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0));

/// The public key of a peer.
pub type Key = [u8; 32];

/// Where the data plane sends what comes of its inputs.
pub trait Output {
    /// Sends a datagram to a peer.
    fn send(&mut self, to: SocketAddr, datagram: &[u8]);
    /// Sends a datagram to where a peer may be. If it cannot be sent there, nothing is lost.
    fn attempt(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.send(to, datagram);
    }
    /// Sends a datagram to a peer by the connection between the nodes.
    fn send_by_stream(&mut self, to: &Key, datagram: &[u8]);
    /// Writes a packet to the device.
    fn write(&mut self, packet: &[u8]);
    /// Takes a packet of the channel with a peer.
    fn receive_on_channel(&mut self, _from: &Key, _packet: &[u8]) {}
}

/// The sessions with all peers.
pub struct Plane {
    private: StaticSecret,
    public: PublicKey,
    /// This node's address in the network.
    address: Ipv4Addr,
    /// What this host takes from peers: its addresses, and the ranges behind it.
    own: Vec<Prefix>,
    /// The port from which datagrams are sent, and the network's range.
    socket: Option<(u16, Prefix)>,
    /// Where this node may be reached from beyond its router.
    outside: Vec<SocketAddr>,
    limiter: Arc<RateLimiter>,
    indexes: IndexTable,
    peers: BTreeMap<Key, Peer>,
    /// Whose session a number in a datagram belongs to.
    sessions: HashMap<u32, Key>,
    routes: Routes,
    /// The number of the last probe.
    probes: u64,
    /// The peers that are to be probed at the next tick.
    doubted: BTreeSet<Key>,
    names: Option<Names>,
    /// Whether packets travel only in the connections between the nodes.
    is_relay_only: bool,
    /// The address of IPv6 that this host would have, if it is without that.
    lacking: Option<IpAddr>,
    /// The number of the last packet that was split.
    split: u32,
    drops: Drops,
}

impl Plane {
    /// Creates a data plane without peers.
    pub fn new(private: [u8; 32], address: Ipv4Addr) -> Self {
        let private = StaticSecret::from(private);
        let public = PublicKey::from(&private);
        let limiter = Arc::new(RateLimiter::new(&public, MAX_HANDSHAKES));
        let indexes = IndexTable::from_os_rng();
        let (peers, sessions, routes, doubted) = Default::default();
        Self {
            private,
            public,
            address,
            own: vec![Prefix::of(address.into())],
            socket: None,
            outside: Vec::new(),
            limiter,
            indexes,
            peers,
            sessions,
            routes,
            probes: 0,
            doubted,
            names: None,
            is_relay_only: false,
            lacking: None,
            split: 0,
            drops: Drops::default(),
        }
    }

    /// The public key of this node.
    pub fn key(&self) -> Key {
        self.public.to_bytes()
    }

    /// Sets the addresses of this host, and the ranges behind it. What peers send elsewhere is dropped, since the kernel of a
    /// host that forwards packets would carry it anywhere.
    pub fn set_own(&mut self, own: Vec<Prefix>) {
        self.own = own;
    }

    /// Sets the port from which datagrams are sent, and the network's range.
    pub fn set_socket(&mut self, port: u16, range: Prefix) {
        self.socket = Some((port, range));
    }

    /// Has no direct path tried or accepted.
    pub fn set_relay_only(&mut self, is_relay_only: bool) {
        self.is_relay_only = is_relay_only;
    }

    /// Has packets for this address of IPv6 refused, since this host could not get it.
    pub fn set_lacking(&mut self, address: IpAddr) {
        self.own.retain(|own| *own != Prefix::of(address));
        self.lacking = Some(address);
    }

    /// The counters of dropped packets, for all who handle those of this network.
    pub fn drops(&self) -> Drops {
        self.drops.clone()
    }

    /// Sets where this node may be reached from beyond its router.
    pub fn set_outside(&mut self, outside: Vec<SocketAddr>) {
        self.outside = outside;
    }

    /// Ends the sessions with a peer, and admits it no more.
    pub(crate) fn remove_peer(&mut self, key: Key) {
        let waiting = self.peers.remove(&key).map_or(0, |peer| peer.waiting.len());
        self.drops.add(Reason::NoSession, waiting);
        self.sessions.retain(|_, of| *of != key);
        self.routes.set(key, &[]);
    }

    /// Sets the peers. The sessions with those that remain go on, and others end.
    pub fn set_peers(&mut self, peers: &BTreeMap<Key, PeerConfig>) {
        let gone = self.peers.keys().filter(|key| !peers.contains_key(*key));
        for key in gone.copied().collect::<Vec<_>>() {
            self.remove_peer(key);
        }
        for (key, config) in peers {
            let new = || {
                let (private, limiter) = (self.private.clone(), Arc::clone(&self.limiter));
                let (peer, indexes) = (PublicKey::from(*key), self.indexes.clone());
                Peer::new(Tunn::new(private, peer, None, None, indexes, limiter))
            };
            let peer = self.peers.entry(*key).or_insert_with(new);
            if peer.config.addresses != config.addresses {
                self.routes.set(*key, &config.addresses);
            }
            peer.configure(config);
        }
    }

    /// What is known of each peer.
    pub fn stats(&self) -> BTreeMap<Key, PeerStats> {
        self.peers.iter().map(|(key, peer)| (*key, peer.stats(self.goes_direct(peer)))).collect()
    }

    /// Sets the names that are answered.
    pub fn set_names(&mut self, names: Names) {
        self.names = Some(names);
    }

    /// Has the path to a peer probed at the next tick.
    pub fn doubt(&mut self, key: Key) {
        self.doubted.insert(key);
    }

    /// Sends a packet of the device to the peer to which its destination belongs, or to all if it is for all. Returns
    /// false if it is for nobody.
    pub fn send(&mut self, packet: &[u8], now: Instant, output: &mut impl Output) -> bool {
        let Some(to) = destination(packet) else {
            self.drops.add(Reason::Malformed, 1);
            return false;
        };
        if self.is_for_all(to) {
            // All members get what is sent to any group, so nobody has to know who has joined.
            if !is_membership(packet) && !is_solicitation(packet) {
                let keys: Vec<Key> = self.peers.keys().copied().collect();
                for key in &keys {
                    self.carry(key, packet, now, output);
                }
            }
            return true;
        }
        if let Some(answer) = self.answer_name(packet) {
            output.write(&answer);
            return true;
        }
        let reason = match self.routes.find(to) {
            Some(_) if self.is_own_datagram(packet, to) => Reason::Loop,
            Some(key) => return self.carry(&key, packet, now, output),
            None => Reason::NoMember,
        };
        self.drops.add(reason, 1);
        false
    }

    /// Whether an address is that of a group, or of all hosts of the network.
    fn is_for_all(&self, to: IpAddr) -> bool {
        to.is_multicast()
            || to == Ipv4Addr::BROADCAST
            || self.socket.is_some_and(|(_, range)| is_last(to, range))
    }

    /// Whether a packet is a datagram of this node to a peer's host in a range to which the device leads. It would travel
    /// in itself. Those to an address of the network are of another network, which has the same port.
    fn is_own_datagram(&self, packet: &[u8], to: IpAddr) -> bool {
        self.socket.is_some_and(|(port, range)| {
            !range.contains(to)
                && udp_source_port(packet) == Some(port)
                && source(packet) == Some(self.address.into())
        })
    }

    /// Returns the answer to a question about names.
    fn answer_name(&self, packet: &[u8]) -> Option<Vec<u8>> {
        let names = self.names.as_ref()?;
        (destination(packet)? == names.resolver).then(|| names.answer(packet))?
    }

    /// Whether anybody knows where a peer may be.
    fn is_known(&self, key: &Key) -> bool {
        let is_known = |peer: &Peer| peer.paths.last().is_some() || !self.ways(key).is_empty();
        self.peers.get(key).is_some_and(is_known)
    }

    /// Sends a packet of the data plane's own to a peer. Returns false if nobody knows where it may be.
    fn send_to(
        &mut self,
        key: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        if !self.is_known(key) {
            return false;
        }
        let Some(peer) = self.peers.get_mut(key) else { return false };
        peer.paths.sends(now);
        if let Some(message) = peer.tunnel.handle_outgoing_packet(Packet::copy_from(packet), None) {
            self.transmit(key, message, now, output);
        }
        true
    }

    /// Sends a message of a session on the path that works. Until one does both ways, a message that begins a session goes
    /// wherever the peer may be.
    fn transmit(&mut self, key: &Key, message: WgKind, now: Instant, output: &mut impl Output) {
        note_session(&mut self.sessions, &message, *key);
        let begins = matches!(message, WgKind::HandshakeInit(_) | WgKind::HandshakeResp(_));
        let datagram = Packet::from(message);
        let Some(peer) = self.peers.get(key) else { return };
        match peer.paths.last() {
            last if begins && peer.paths.proven().is_none() => {
                let ways = self.ways(key);
                // What has just begun a session came by the last one.
                for path in last.filter(|last| !ways.contains(last)).iter().chain(&ways) {
                    self.send_by(*path, key, datagram.as_ref(), now, output);
                }
            }
            Some(Path::Direct(to)) => output.send(to, datagram.as_ref()),
            Some(path) => self.send_by(path, key, datagram.as_ref(), now, output),
            None => self.drops.add(Reason::NoPath, usize::from(!begins)),
        }
    }

    /// Handles a datagram. Returns false if it is for none of the sessions, nor begins one.
    pub fn receive(
        &mut self,
        datagram: BytesMut,
        from: SocketAddr,
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        !self.is_relay_only && self.receive_by(Path::Direct(from), datagram, from, now, output)
    }

    /// Handles a datagram that has come by the connection between the nodes.
    pub fn receive_by_stream(
        &mut self,
        datagram: BytesMut,
        now: Instant,
        output: &mut impl Output,
    ) {
        let is_packet = is_data(&datagram);
        if !self.receive_by(Path::Stream, datagram, NOWHERE, now, output) {
            self.drops.add(Reason::Unreadable, is_packet.into());
        }
    }

    fn receive_by(
        &mut self,
        by: Path,
        datagram: BytesMut,
        from: SocketAddr,
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        let message = match self.limiter.verify_packet(from, Packet::from_bytes(datagram)) {
            Ok(message) => message,
            Err(TunnResult::WriteToNetwork(cookie)) if by == Path::Direct(from) => {
                output.send(from, Packet::from(cookie).as_ref());
                return true;
            }
            Err(_) => return false,
        };
        let key = match &message {
            WgKind::HandshakeInit(begun) => {
                let begun = parse_handshake_anon(&self.private, &self.public, begun);
                begun.ok().map(|begun| begun.peer_static_public)
            }
            WgKind::HandshakeResp(of) => self.sessions.get(&of.receiver_idx.get()).copied(),
            WgKind::CookieReply(of) => self.sessions.get(&of.receiver_idx.get()).copied(),
            WgKind::Data(of) => self.sessions.get(&of.header.receiver_idx.get()).copied(),
        };
        let Some((key, peer)) = key.and_then(|key| Some((key, self.peers.get_mut(&key)?))) else {
            return false;
        };
        // A handshake is sent on all paths, and counts on the first.
        let is_packet = matches!(message, WgKind::Data(_));
        match peer.receive(message, now) {
            TunnResult::Done => {}
            TunnResult::Err(_) => self.drops.add(Reason::Unreadable, is_packet.into()),
            TunnResult::WriteToNetwork(message) => {
                peer.paths.heard(by, now);
                self.transmit(&key, message, now, output);
                self.send_waiting(&key, now, output);
            }
            TunnResult::WriteToTunnel(packet) => {
                peer.paths.heard(by, now);
                if !peer.waiting.is_empty() {
                    self.carry_waiting(&key, now, output);
                }
                let padded: &[u8] = packet.as_ref();
                let packet = without_padding(padded);
                match source(packet) {
                    Some(source) if self.routes.find(source) == Some(key) => {
                        self.accept(&key, by, packet, now, output);
                    }
                    // An empty one only says that the peer is there.
                    _ if padded.is_empty() || is_solicitation(packet) => {}
                    Some(_) => self.drops.add(Reason::WrongSource, 1),
                    None => self.drops.add(Reason::Malformed, 1),
                }
            }
        }
        true
    }

    /// Sends the packets that have waited for a session.
    fn send_waiting(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        let Some(peer) = self.peers.get_mut(key) else { return };
        let mut mtu = MtuWatcher::new(u16::MAX);
        let messages: Vec<WgKind> = peer.tunnel.get_queued_packets(&mut mtu).collect();
        for message in messages {
            self.transmit(key, message, now, output);
        }
        self.carry_waiting(key, now, output);
    }

    /// Accepts a packet that a peer may send.
    fn accept(
        &mut self,
        key: &Key,
        by: Path,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        if destination(packet) != Some(self.address.into()) {
            self.count_paced(key, packet);
            if self.forward(key, packet, now, output) {
                output.write(packet);
            }
            return;
        }
        match Probe::read(packet) {
            // The answer shows that the path works both ways.
            Some(probe) if probe.is_request => {
                self.say_by(by, key, &probe.answer().encode(), now, output);
            }
            Some(answer) => {
                if let Some(peer) = self.peers.get_mut(key) {
                    peer.answered(&answer, by, now);
                }
            }
            None if self.help(key, by, packet, now, output) => {}
            None => {
                self.count_paced(key, packet);
                output.write(packet);
            }
        }
    }

    /// To be called four times a second, and after [`Self::set_peers`]: begins handshakes again, and looks after paths.
    pub fn tick(&mut self, now: Instant, output: &mut impl Output) {
        let keys: Vec<Key> = self.peers.keys().copied().collect();
        let doubted = std::mem::take(&mut self.doubted);
        for key in &keys {
            let Some(peer) = self.peers.get_mut(key) else { continue };
            peer.forget_old(now);
            match peer.tunnel.update_timers() {
                Ok(Some(message)) => self.transmit(key, message, now, output),
                Ok(None) => {}
                // The handshake is given up.
                Err(_) => self.drops.add(Reason::NoSession, peer.waiting.drain(..).count()),
            }
            let Some(peer) = self.peers.get_mut(key) else { continue };
            match peer.paths.due(now) {
                Due::Nothing if doubted.contains(key) => self.probe(key, now, output),
                Due::Nothing => {}
                Due::Probe => self.probe(key, now, output),
                Due::SearchBetter => self.search(key, false, now, output),
                Due::Search => self.search(key, true, now, output),
            }
            self.measure(key, now, output);
            self.send_backlog(key, now, output);
        }
        let indexes = &self.indexes;
        self.sessions.retain(|index, _| indexes.in_use(*index));
    }

    /// Probes the path that is used.
    fn probe(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        if let Some(probe) = self.next_probe(key, now) {
            self.send_to(key, &probe, now, output);
        }
    }

    /// Returns a probe for a peer, whose answer is expected from now on.
    fn next_probe(&mut self, key: &Key, now: Instant) -> Option<Vec<u8>> {
        let peer = self.peers.get_mut(key)?;
        let to = peer.address()?;
        self.probes += 1;
        peer.paths.probed(self.probes, now);
        let probe = Probe { is_request: true, from: self.address, to, token: self.probes };
        Some(probe.encode().to_vec())
    }
}

/// Whether an address is the last of a range of IPv4, which stands for all its hosts.
fn is_last(address: IpAddr, range: Prefix) -> bool {
    let IpAddr::V4(ip) = address else { return false };
    ip.to_bits().trailing_ones() + u32::from(range.bits) >= Ipv4Addr::BITS
        && range.contains(address)
}

/// Notes the number that a handshake gives to the peer's session.
fn note_session(sessions: &mut HashMap<u32, Key>, message: &WgKind, key: Key) {
    let index = match message {
        WgKind::HandshakeInit(message) => message.sender_idx.get(),
        WgKind::HandshakeResp(message) => message.sender_idx.get(),
        WgKind::CookieReply(_) | WgKind::Data(_) => return,
    };
    sessions.insert(index, key);
}
