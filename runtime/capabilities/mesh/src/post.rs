//! The channels of one data plane: which node each leads to, and on which path. Pure, like the plane.

use super::channel::{Channel, room};
use super::plane::{Key, Output, Path, Plane};
use std::collections::HashMap;
use std::time::Instant;
use synod_bridge::PeerId;
use synod_capability::Message;
use synod_net::Place;

/// Messages that have arrived from a node.
pub(crate) type Arrived = (Place, Vec<Vec<u8>>);

#[derive(Debug)]
pub(crate) struct Post {
    ends: HashMap<Key, End>,
    keys: HashMap<PeerId, Key>,
    /// The packets of one peer that the socket can hold.
    capacity: u32,
}

#[derive(Debug)]
struct End {
    place: Place,
    channel: Channel,
    /// The path, and the bytes of a packet on it.
    path: Option<(Path, usize)>,
}

impl Post {
    pub(crate) fn new(capacity: u32) -> Self {
        Self { ends: HashMap::new(), keys: HashMap::new(), capacity }
    }

    /// Sets the nodes. New channels number their packets from `first` on.
    pub(crate) fn set_nodes(&mut self, nodes: Vec<(Key, Place)>, first: u64) {
        self.keys = nodes.iter().map(|(key, place)| (place.peer, *key)).collect();
        self.ends.retain(|key, end| self.keys.get(&end.place.peer) == Some(key));
        for (key, place) in nodes {
            let new = || End { place, channel: Channel::new(first, self.capacity), path: None };
            self.ends.entry(key).or_insert_with(new);
        }
        // A node that names the key of another must not be taken for it.
        self.keys.retain(|peer, key| self.ends.get(key).is_some_and(|end| end.place.peer == *peer));
    }

    pub(crate) fn key_of(&self, peer: PeerId) -> Option<Key> {
        self.keys.get(&peer).copied()
    }

    /// The bytes of a message that fit into one packet to a node, if there is a path.
    pub(crate) fn room(&self, peer: PeerId) -> Option<usize> {
        self.ends.get(self.keys.get(&peer)?)?.path.map(|(_, bytes)| room(bytes))
    }

    pub(crate) fn push(&mut self, to: PeerId, messages: Vec<Message>, now: Instant) {
        match self.keys.get(&to).and_then(|key| self.ends.get_mut(key)) {
            Some(end) => messages.into_iter().for_each(|message| end.channel.push(message, now)),
            None => messages.into_iter().for_each(Message::discard),
        }
    }

    /// Sends what may be sent to a peer now.
    pub(crate) fn send(
        &mut self,
        key: &Key,
        plane: &mut Plane,
        now: Instant,
        output: &mut impl Output,
    ) {
        if let Some(end) = self.ends.get_mut(key) {
            end.send(key, plane, now, output);
        }
    }

    /// The same for all peers.
    pub(crate) fn send_all(&mut self, plane: &mut Plane, now: Instant, output: &mut impl Output) {
        self.ends.iter_mut().for_each(|(key, end)| end.send(key, plane, now, output));
    }

    /// Handles packets of channels, and returns their messages.
    pub(crate) fn receive(
        &mut self,
        packets: &[(Key, Vec<u8>)],
        plane: &mut Plane,
        now: Instant,
        output: &mut impl Output,
    ) -> Vec<Arrived> {
        let mut arrived = Vec::new();
        for run in packets.chunk_by(|one, other| one.0 == other.0) {
            let (key, mut messages) = (&run[0].0, Vec::new());
            let Some(end) = self.ends.get_mut(key) else { continue };
            for (_, packet) in run {
                if let Some(ack) = end.channel.receive(packet, now, &mut messages) {
                    plane.send_on_channel(key, &ack, now, output);
                }
            }
            end.send(key, plane, now, output);
            if !messages.is_empty() {
                arrived.push((end.place.clone(), messages));
            }
        }
        arrived
    }
}

impl End {
    fn send(&mut self, key: &Key, plane: &mut Plane, now: Instant, output: &mut impl Output) {
        let before = std::mem::replace(&mut self.path, plane.channel_path(key));
        let Some((path, bytes)) = self.path else { return self.channel.expire(now) };
        if before.is_none_or(|(before, _)| before != path) {
            self.channel.restart();
        }
        while let Some(packet) = self.channel.next_packet(bytes, now) {
            plane.send_on_channel(key, &packet, now, output);
        }
    }
}
