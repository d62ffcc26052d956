//! Which release the members of a space run, as far as their connections tell.

use super::Peers;
use synod_space::Space;

/// Whether a member or an observer of a space is connected, and does not speak this version of the protocol.
pub fn meets_older(peers: &Peers, space: &Space, version: u16) -> bool {
    let Some(net) = peers.net().filter(|_| !space.is_alone()) else { return false };
    let is_older = |peer: &[u8]| net.is_connected(peer) && !net.speaks(peer, version);
    space.membership().members().values().any(|member| is_older(&member.peer))
        || net.nodes().observers_of(&space.id()).iter().any(|(_, peer, _)| is_older(peer))
}
