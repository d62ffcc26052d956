//! Whose streams are served: those of the members of a space.

use std::io;
use synod_api::hex::fixed;
use synod_bridge::PeerId;
use synod_net::Net;

/// Returns the id of a space that a peer names, if the peer is a member of it.
pub(crate) fn space_shared_with(peer: PeerId, id: &str, net: &Net) -> io::Result<[u8; 32]> {
    let id = fixed(id).ok_or_else(|| io::Error::other("a malformed id"))?;
    let space = net.spaces().into_iter().find(|space| space.id() == id);
    if space.is_none_or(|space| !space.admits(&peer.to_bytes())) {
        return Err(io::Error::other("the peer is not a member of any space of this node"));
    }
    Ok(id)
}
