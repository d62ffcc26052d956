//! Heads: signed statements of voters about where the log of a space ends.
//!
//! ```text
//! head = [level, space: bstr .size 32, generation, term, entry, index, time, chain: bstr .size 32,
//!         said, voter: bstr, signature: bstr]
//! ```
//! `term` and `entry` are Raft's position of the last entry. `index`, `time` and `chain` are the position in the hash
//! chain after its commands, so a node that has an earlier position and the entries between the two can verify them.
//! `said` is the voter's clock, in microseconds since 1970 (UTC). It increases with each head of a voter, so a head
//! that others replay is recognised.

use crate::apply::Chain;
use crate::command::MAX_SIGNATURE_BYTES;
use crate::level::Level;
use crate::log::Position;
use bytes::Bytes;
use synod_term::cbor::{Error, Reader, Writer};

/// The beginning of every signed statement, so that a signature for another purpose is never valid here.
const PURPOSE: &str = "synod head 1";
/// The maximum length of a peer id, in bytes.
const MAX_PEER_BYTES: usize = 128;

/// A position in Raft's log, with the position in the hash chain that the entries up to there lead to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The last entry.
    pub at: Position,
    /// The position in the chain after its commands.
    pub chain: Chain,
}

/// A signed log position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// The space's feature level. It stands in the place of a version, so an observer that lacks it takes no entries.
    pub level: Level,
    /// The space.
    pub space: [u8; 32],
    /// The generation of the space.
    pub generation: u64,
    /// The end of the log.
    pub place: Place,
    /// The voter's clock, in microseconds since 1970 (UTC), higher in each of its heads.
    pub signed_at: u64,
    /// The voter's peer id.
    pub voter: Bytes,
    /// The voter's signature over [`Head::statement`].
    pub signature: Bytes,
}

impl Head {
    /// Creates a head without a signature.
    pub fn new(
        space: [u8; 32],
        generation: u64,
        place: Place,
        signed_at: u64,
        voter: Bytes,
    ) -> Self {
        let (level, signature) = (Level::FIRST, Bytes::new());
        Self { level, space, generation, place, signed_at, voter, signature }
    }

    /// Returns the bytes that the voter signs.
    pub fn statement(&self) -> Vec<u8> {
        let Place { at, chain } = &self.place;
        let mut w = Writer::new();
        w.array(9).text(PURPOSE).bytes(&self.space).uint(self.generation);
        w.uint(at.term).uint(at.index).uint(chain.index).uint(chain.time).bytes(&chain.hash);
        w.uint(self.signed_at);
        w.into_vec()
    }

    /// Encodes the head.
    pub fn write(&self, w: &mut Writer) {
        let Place { at, chain } = &self.place;
        w.array(11).uint(self.level.0.into()).bytes(&self.space).uint(self.generation);
        w.uint(at.term).uint(at.index).uint(chain.index).uint(chain.time).bytes(&chain.hash);
        w.uint(self.signed_at).bytes(&self.voter).bytes(&self.signature);
    }

    /// Decodes a head, without verifying its signature.
    pub fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        r.array_of(11)?;
        let level = Level(r.uint32()?);
        if !(Level::FIRST..=Level::SUPPORTED).contains(&level) {
            return Err(r.invalid("a feature level that needs a newer Synod"));
        }
        let (space, generation) = (r.fixed()?, r.uint()?);
        let at = Position { term: r.uint()?, index: r.uint()? };
        let chain = Chain { index: r.uint()?, time: r.uint()?, hash: r.fixed()? };
        let (signed_at, voter, signature) = (r.uint()?, r.bytes()?, r.bytes()?);
        if voter.len() > MAX_PEER_BYTES || signature.len() > MAX_SIGNATURE_BYTES {
            return Err(r.invalid("a voter's id or a signature that is too long"));
        }
        let voter = Bytes::copy_from_slice(voter);
        let signature = Bytes::copy_from_slice(signature);
        Ok(Self {
            level,
            space,
            generation,
            place: Place { at, chain },
            signed_at,
            voter,
            signature,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_head_has_these_bytes_and_comes_back() {
        let place = Place {
            at: Position { term: 2, index: 300 },
            chain: Chain { index: 7, time: 9, hash: [3; 32] },
        };
        let mut head = Head::new([1; 32], 4, place, 5, "voter".into());
        head.signature = "signed".into();
        let mut w = Writer::new();
        head.write(&mut w);
        let hex: String = w.as_slice().iter().map(|byte| format!("{byte:02x}")).collect();
        let golden = format!(
            "8b015820{}040219012c07095820{}0545766f746572467369676e6564",
            "01".repeat(32),
            "03".repeat(32)
        );
        assert_eq!(hex, golden);
        assert_eq!(Head::read(&mut Reader::new(w.as_slice())).unwrap(), head);
        for cut in 0..w.len() {
            assert!(Head::read(&mut Reader::new(&w.as_slice()[..cut])).is_err(), "{cut}");
        }
        head.voter = vec![0; MAX_PEER_BYTES + 1].into();
        let mut w = Writer::new();
        head.write(&mut w);
        assert!(Head::read(&mut Reader::new(w.as_slice())).is_err());
    }

    #[test]
    fn what_is_signed_tells_places_spaces_and_generations_apart() {
        let place = |index, hash| Place {
            at: Position { term: 1, index: 5 },
            chain: Chain { index, time: 0, hash: [hash; 32] },
        };
        let head = |space, generation, place, signed_at| {
            Head::new([space; 32], generation, place, signed_at, Bytes::new())
        };
        let all = [
            head(1, 0, place(1, 1), 0),
            head(2, 0, place(1, 1), 0),
            head(1, 1, place(1, 1), 0),
            head(1, 0, place(2, 1), 0),
            head(1, 0, place(1, 2), 0),
            head(1, 0, place(1, 1), 1),
        ];
        let mut statements: Vec<_> = all.iter().map(Head::statement).collect();
        statements.sort();
        statements.dedup();
        assert_eq!(statements.len(), all.len());
    }
}
