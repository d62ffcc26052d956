//! Checkpoints: what most voters agree that the log leads to.

use super::codec::{array_up_to, read_bytes, read_peer};
use crate::order::MAX_VOTERS;
use bytes::Bytes;
use synod_term::cbor::{Error, Reader, Writer};

/// The maximum length of a signature, in bytes.
pub const MAX_SIGNATURE_BYTES: usize = 128;

/// The state at an index shortly before this command, signed by a majority of the voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The generation of the space in which the voters signed.
    pub generation: u64,
    /// The index, the chain and the digest that they signed.
    pub mark: Mark,
    /// The signatures, by member; each is over [`statement`](crate::group::statement).
    pub signatures: Vec<Signature>,
}

/// A voter's signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Signature {
    /// The voter.
    pub member: u64,
    /// Its peer id, which contains the public key.
    pub peer: Bytes,
    /// The signature.
    pub bytes: Bytes,
}

impl Checkpoint {
    /// Whether these bytes may be a checkpoint: a cheap test for finding one among many commands.
    pub fn may_be_checkpoint(command: &[u8]) -> bool {
        command.starts_with(&[0x86, super::codec::CHECKPOINT as u8])
    }

    /// Appends five items.
    pub(crate) fn write(&self, w: &mut Writer) {
        let Mark { index, chain, digest } = &self.mark;
        w.uint(self.generation).uint(*index).bytes(chain).bytes(digest);
        w.array(self.signatures.len());
        for Signature { member, peer, bytes } in &self.signatures {
            w.array(3).uint(*member).bytes(peer).bytes(bytes);
        }
    }

    /// Reads what [`Checkpoint::write`] wrote.
    pub(crate) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        let generation = r.uint()?;
        let mark = Mark { index: r.uint()?, chain: r.fixed()?, digest: r.fixed()? };
        let len = array_up_to(r, MAX_VOTERS, "signatures")?;
        let mut signatures: Vec<Signature> = Vec::with_capacity(len);
        for _ in 0..len {
            r.array_of(3)?;
            let member = r.uint()?;
            if signatures.last().is_some_and(|last| last.member >= member) {
                return Err(r.invalid("members that do not ascend"));
            }
            let peer = read_peer(r)?;
            let bytes = read_bytes(r, MAX_SIGNATURE_BYTES, "bytes of a signature")?;
            signatures.push(Signature { member, peer, bytes });
        }
        Ok(Self { generation, mark, signatures })
    }
}

/// The state of a replica at an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    /// The index.
    pub index: u64,
    /// The hash chain at this index.
    pub chain: [u8; 32],
    /// The digest of the state at this index.
    pub digest: [u8; 32],
}
