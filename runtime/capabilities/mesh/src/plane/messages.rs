//! The packets of [channels](crate::channel), which nodes send each other beside those of their hosts.

use super::control::{CONTENT, Control, Kind};
use super::width::NARROW;
use super::{Key, Output, Path, Plane};
use std::time::Instant;
use synod_udp_shim::network::DEVICE_MTU;

impl Plane {
    /// The path of UDP that works both ways with a peer, and the bytes that a channel's packet may have on it.
    pub(crate) fn channel_path(&self, key: &Key) -> Option<(Path, usize)> {
        let peer = self.peers.get(key)?;
        let path = peer.paths.proven().filter(|path| *path != Path::Stream)?;
        let bytes = if peer.width.is_wide(path) { DEVICE_MTU as usize } else { NARROW };
        Some((path, bytes - CONTENT))
    }

    /// Sends a packet of the channel with a peer.
    pub(crate) fn send_on_channel(
        &mut self,
        key: &Key,
        packet: &[u8],
        now: Instant,
        output: &mut impl Output,
    ) {
        let Some(peer) = self.peers.get_mut(key) else { return };
        let Some(to) = peer.address() else { return };
        peer.width.note_use();
        let control = Control { member: self.address, kind: Kind::Channel(packet) };
        self.send_to(key, &control.encode(self.address, to), now, output);
    }
}
