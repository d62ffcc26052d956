//! libp2p's signed peer records (RFC 0003): a peer's addresses, which others can hand on and cannot change.

use crate::identity::Identity;
use libp2p::core::{PeerRecord, SignedEnvelope};
use libp2p::{Multiaddr, PeerId};

/// The names under which a record is signed. A program reads only those of its own library.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// As rust-libp2p signs them.
    Rust,
    /// As the specification says, and go-libp2p and js-libp2p do.
    Standard,
}

/// A record whose signature is right.
#[derive(Clone, Debug)]
pub struct Record {
    /// Who signed it.
    pub peer: PeerId,
    /// Where that peer says that it is.
    pub addresses: Vec<Multiaddr>,
    /// How it is signed.
    pub format: Format,
}

/// Returns the bytes of a record, or `None` if the key cannot sign.
pub fn sign(identity: &Identity, addresses: Vec<Multiaddr>, format: Format) -> Option<Vec<u8>> {
    let record = match format {
        Format::Rust => PeerRecord::new(identity.keypair(), addresses),
        Format::Standard => PeerRecord::new_interop(identity.keypair(), addresses),
    };
    Some(record.ok()?.into_signed_envelope().into_protobuf_encoding())
}

/// Reads a record. Returns `None` if it is malformed, or not signed by the peer that it names.
pub fn verify(bytes: &[u8]) -> Option<Record> {
    let envelope = SignedEnvelope::from_protobuf_encoding(bytes).ok()?;
    let (record, format) = match PeerRecord::from_signed_envelope(envelope.clone()) {
        Ok(record) => (record, Format::Rust),
        Err(_) => (PeerRecord::from_signed_envelope_interop(envelope).ok()?, Format::Standard),
    };
    Some(Record { peer: record.peer_id(), addresses: record.addresses().to_vec(), format })
}
