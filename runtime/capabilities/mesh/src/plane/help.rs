//! How members help each other: one that two others reach tells them where it hears of each, so that both open a way
//! through their routers at the same time, and relays their datagrams until they have found one. It cannot read them.
//! Without such a member, the two tell each other where they are seen, by the connection between their nodes.

use super::control::{Control, Kind};
use super::header::{destination, is_data};
use super::refusal::refusal;
use super::{Key, Output, Path, Peer, Plane, Reason};
use bytes::BytesMut;
use gotatun::packet::{Packet, WgKind};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Members that are asked for help at once.
const MAX_HELPERS: usize = 3;

impl Plane {
    /// All paths by which a peer may be reached.
    pub(super) fn ways(&self, key: &Key) -> Vec<Path> {
        let Some(peer) = self.peers.get(key) else { return Vec::new() };
        let stream = peer.config.has_stream.then_some(Path::Stream);
        if !self.goes_direct(peer) {
            // A member relays only between direct paths.
            return stream.into_iter().collect();
        }
        let places = peer.places().into_iter().map(Path::Direct);
        if peer.config.is_guest {
            return places.collect();
        }
        places.chain(self.helpers(key).into_iter().map(Path::Relayed)).chain(stream).collect()
    }

    /// Whether direct paths to a peer are tried.
    pub(super) fn goes_direct(&self, peer: &Peer) -> bool {
        !self.is_relay_only && !peer.config.is_relay_only
    }

    /// Whether a direct path to a peer works both ways.
    pub(crate) fn is_direct(&self, key: &Key) -> bool {
        matches!(self.peers.get(key).and_then(|peer| peer.paths.proven()), Some(Path::Direct(_)))
    }

    /// Whether a direct path to a peer is looked for.
    pub(crate) fn seeks_direct(&self, key: &Key) -> bool {
        self.peers.get(key).is_some_and(|peer| self.goes_direct(peer)) && !self.is_direct(key)
    }

    /// The nearest members, to which this node has a direct path.
    fn helpers(&self, of: &Key) -> Vec<Key> {
        let is_direct =
            |key: &Key| *key != *of && matches!(self.direct(key), Some(Path::Direct(_)));
        let mut helpers: Vec<(Duration, Key)> = self
            .peers
            .iter()
            .filter(|(key, peer)| is_direct(key) && !peer.config.is_guest)
            .map(|(key, peer)| (peer.paths.latency.unwrap_or(Duration::MAX), *key))
            .collect();
        helpers.sort_unstable();
        helpers.truncate(MAX_HELPERS);
        helpers.into_iter().map(|(_, key)| key).collect()
    }

    /// The direct path to a peer, if that works.
    fn direct(&self, key: &Key) -> Option<Path> {
        let (path, _) = self.peers.get(key)?.paths.working()?;
        matches!(path, Path::Direct(_)).then_some(path)
    }

    /// Sends a datagram for a peer on a path.
    pub(super) fn send_by(
        &mut self,
        path: Path,
        key: &Key,
        datagram: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        let is_used = |peer: &Peer| peer.paths.proven() == Some(path);
        match path {
            Path::Direct(to) if self.peers.get(key).is_some_and(is_used) => {
                output.send(to, datagram);
            }
            Path::Direct(to) => output.attempt(to, datagram),
            Path::Stream => output.send_by_stream(key, datagram),
            Path::Relayed(by) => {
                let Some(member) = self.peers.get(key).and_then(|peer| peer.address()) else {
                    return;
                };
                if self.direct(&by).is_none() {
                    return self.drops.add(Reason::NoPath, is_data(datagram).into());
                }
                self.say(&by, Control { member, kind: Kind::Relay(datagram) }, now, output);
            }
        }
    }

    /// Says something to a member to which there is a direct path.
    fn say(&mut self, to: &Key, control: Control<'_>, now: Instant, output: &mut impl Output) {
        let Some(path) = self.direct(to) else { return };
        let Some(address) = self.peers.get(to).and_then(|peer| peer.address()) else { return };
        if let Some(peer) = self.peers.get_mut(to) {
            peer.paths.sends(now);
        }
        self.say_by(path, to, &control.encode(self.address, address), now, output);
    }

    /// Sends a packet to a peer on a path.
    pub(super) fn say_by(
        &mut self,
        path: Path,
        to: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        let Some(peer) = self.peers.get_mut(to) else { return };
        match peer.tunnel.handle_outgoing_packet(Packet::copy_from(packet), None) {
            Some(message @ WgKind::Data(_)) => {
                self.send_by(path, to, Packet::from(message).as_ref(), now, output);
            }
            // The session has expired, and the packet waits for the next one.
            Some(message) => self.transmit(to, message, now, output),
            None => {}
        }
    }

    /// Looks for a peer wherever it may be, and asks others where they hear of it.
    pub(super) fn search(
        &mut self,
        key: &Key,
        by_any: bool,
        now: Instant,
        output: &mut impl Output,
    ) {
        if self.ways(key).is_empty() {
            return;
        }
        let Some(peer) = self.peers.get_mut(key) else { return };
        if by_any {
            // What is sent on a path that works in any case need not be answered.
            peer.paths.sends(now);
        }
        if !peer.tunnel.has_active_session() {
            // It goes everywhere, also to places that were not known a moment ago.
            if let Some(message) = peer.tunnel.format_handshake_initiation(true) {
                self.transmit(key, message.into(), now, output);
            }
            return self.ask_where(key, now, output);
        }
        let current = peer.paths.last();
        if by_any
            && peer.gives_up_session(now)
            && let Some(message) = peer.tunnel.format_handshake_initiation(true)
        {
            self.transmit(key, message.into(), now, output);
        }
        let is_tried = |path: &Path| {
            by_any || current.is_none_or(|used| *path == used || path.is_better_than(used))
        };
        for path in self.ways(key).into_iter().filter(is_tried) {
            let Some(probe) = self.next_probe(key, now) else { break };
            self.say_by(path, key, &probe, now, output);
        }
        self.ask_where(key, now, output);
        self.tell_outside(key, now, output);
    }

    /// Tells a peer where this node may be reached. A connection through a relay does not show that, and the nodes may
    /// never get a direct one: routers let TCP through less readily than UDP.
    fn tell_outside(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        let is_told = |peer: &&Peer| peer.config.has_stream && self.goes_direct(peer);
        let peer = self.peers.get(key).filter(is_told);
        let Some(to) = peer.and_then(|peer| peer.address()) else { return };
        for at in self.outside.clone() {
            let seen = Control { member: self.address, kind: Kind::Seen(at) };
            self.say_by(Path::Stream, key, &seen.encode(self.address, to), now, output);
        }
    }

    /// Asks others where they hear of a peer.
    fn ask_where(&mut self, key: &Key, now: Instant, output: &mut impl Output) {
        let peer = self.peers.get(key).filter(|peer| self.goes_direct(peer));
        let Some(member) = peer.and_then(|peer| peer.address()) else { return };
        for helper in self.helpers(key) {
            self.say(&helper, Control { member, kind: Kind::Look }, now, output);
        }
    }

    /// Carries a packet that is not for this host between its guests and the others. Returns whether this host is to have
    /// it.
    pub(super) fn forward(
        &mut self,
        from: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        let is_guest =
            |plane: &Self, key: &Key| plane.peers.get(key).is_some_and(|peer| peer.config.is_guest);
        let is_from_guest = is_guest(self, from);
        let Some(to) = destination(packet) else { return false };
        if self.is_for_all(to) {
            let others = self.peers.keys().filter(|key| *key != from);
            let wanted = others.filter(|key| is_from_guest || is_guest(self, key));
            for key in wanted.copied().collect::<Vec<_>>() {
                self.carry(&key, packet, now, output);
            }
            return true;
        }
        if let Some(answer) = self.answer_name(packet) {
            self.carry(from, &answer, now, output);
            return false;
        }
        match self.routes.find(to).filter(|key| key != from) {
            Some(key) if is_from_guest || is_guest(self, &key) => {
                self.carry(&key, packet, now, output);
                false
            }
            _ if self.own.iter().any(|range| range.contains(to)) => true,
            _ => {
                self.drops.add(Reason::WrongDestination, 1);
                if let Some(answer) = refusal(packet).filter(|_| self.lacking == Some(to)) {
                    self.carry(from, &answer, now, output);
                }
                false
            }
        }
    }

    /// Does what a member asks for. Returns false if the packet is no such message.
    pub(super) fn help(
        &mut self,
        from: &Key,
        by: Path,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) -> bool {
        let Some(Control { member, kind }) = Control::read(packet) else { return false };
        let asker = self.peers.get(from).and_then(|peer| peer.address());
        let about = self.routes.find(member.into());
        let is_packet = matches!(kind, Kind::Relay(it) | Kind::Relayed(it) if is_data(it));
        let (Some(asker), Some(about)) = (asker, about) else {
            self.drops.add(Reason::NoMember, is_packet.into());
            return true;
        };
        match (kind, by) {
            (Kind::Channel(packet), _) => self.receive_on_channel(from, packet, now, output),
            (Kind::Seen(at), _) => {
                if let Some(peer) = self.peers.get_mut(&about) {
                    peer.paths.may_be_at(at);
                }
            }
            // What is relayed is not relayed again.
            (_, Path::Relayed(_) | Path::Stream) => {}
            (Kind::Relay(_), _) if self.direct(&about).is_none() => {
                self.drops.add(Reason::NoPath, is_packet.into());
            }
            (Kind::Relay(datagram), _) => {
                let control = Control { member: asker, kind: Kind::Relayed(datagram) };
                self.say(&about, control, now, output);
            }
            (Kind::Relayed(datagram), _) => {
                let from_member = SocketAddr::new(member.into(), 0);
                let by = Path::Relayed(*from);
                if !self.receive_by(by, BytesMut::from(datagram), from_member, now, output) {
                    self.drops.add(Reason::Unreadable, is_packet.into());
                }
            }
            (Kind::Look, Path::Direct(place)) => {
                if let Some(Path::Direct(at)) = self.direct(&about) {
                    self.say(from, Control { member, kind: Kind::Seen(at) }, now, output);
                    let seen = Control { member: asker, kind: Kind::Seen(place) };
                    self.say(&about, seen, now, output);
                }
            }
        }
        true
    }
}
