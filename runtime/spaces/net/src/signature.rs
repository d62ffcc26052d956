//! Verification of nodes' signatures.

use synod_bridge::PeerId;

/// Whether a signature of a message is that of the peer with this id.
pub fn is_signed_by(peer: &[u8], message: &[u8], signature: &[u8]) -> bool {
    PeerId::from_bytes(peer).is_ok_and(|peer| synod_bridge::is_signed_by(&peer, message, signature))
}
