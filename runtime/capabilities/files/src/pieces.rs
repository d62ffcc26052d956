//! Pieces of a file, each with the hashes that tie it to the file's hash: BLAKE3's verified streaming (Bao).
//!
//! The *outboard* of a file is the inner nodes of its hash tree, down to groups of 16 KiB. Only the last piece proves
//! the size of the file.

use crate::types::Hash;
use bao_tree::io::BaoContentItem;
use bao_tree::io::outboard::PreOrderOutboard;
use bao_tree::io::sync::{self, DecodeResponseIter, OutboardMut, ReadAt, Size, WriteAt};
use bao_tree::{BaoTree, BlockSize, ChunkNum, ChunkRanges};
use bytes::Bytes;
use std::io::{self, Read};

/// The bytes that are asked for, checked and recorded as one.
pub const PIECE_BYTES: u64 = 512 << 10;
/// The largest file. The record of its pieces has 1 MiB.
pub const MAX_FILE_BYTES: u64 = 4 << 40;
/// The largest encoded piece: it has 31 inner nodes of 64 bytes, and fewer above it.
pub const MAX_ENCODED_BYTES: usize = PIECE_BYTES as usize + 64 * 64;
const GROUP: BlockSize = BlockSize::from_chunk_log(4);

/// The bytes of a file, as a hash and a size name them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Content {
    /// The hash.
    pub hash: Hash,
    /// The size.
    pub size: u64,
}

/// A piece that is part of its file.
#[derive(Debug, Default)]
pub(crate) struct Verified {
    /// Its bytes, in order.
    pub(crate) groups: Vec<Bytes>,
    parents: Vec<bao_tree::io::Parent>,
}

impl Content {
    /// Reads `size` bytes, and writes their outboard.
    pub fn hash(data: impl Read, size: u64, outboard: impl WriteAt) -> io::Result<Self> {
        let unknown = Self { hash: Hash([0; 32]), size };
        let hash = sync::outboard(data, unknown.tree(), unknown.outboard(outboard))?;
        Ok(Self { hash: hash.into(), size })
    }

    /// The number of pieces. An empty file has one.
    pub fn pieces(self) -> u64 {
        self.size.div_ceil(PIECE_BYTES).max(1)
    }

    /// The number of the file's bytes in a piece.
    pub fn piece_bytes(self, piece: u64) -> u64 {
        self.size.saturating_sub(piece.saturating_mul(PIECE_BYTES)).min(PIECE_BYTES)
    }

    /// Whether it has more than one group, and so an outboard.
    pub(crate) fn has_outboard(self) -> bool {
        self.size > GROUP.bytes() as u64
    }

    /// Appends a piece with its proof to `out`. Fails if the data or the outboard does not fit the hash.
    pub fn encode(
        self,
        piece: u64,
        data: impl ReadAt + Size,
        outboard: impl ReadAt,
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        if piece >= self.pieces() {
            return Err(io::Error::other("a piece beyond the end of the file"));
        }
        Ok(sync::encode_ranges_validated(data, self.outboard(outboard), &self.ranges(piece), out)?)
    }

    /// Checks an encoded piece. `None` if a byte is wrong, missing or too many.
    pub(crate) fn verify(self, piece: u64, mut encoded: &[u8]) -> Option<Verified> {
        let (ranges, mut verified) = (self.ranges(piece), Verified::default());
        let root = blake3::Hash::from_bytes(self.hash.0);
        for item in DecodeResponseIter::new(root, self.tree(), &mut encoded, &ranges) {
            match item.ok()? {
                BaoContentItem::Parent(parent) => verified.parents.push(parent),
                BaoContentItem::Leaf(leaf) => verified.groups.push(leaf.data),
            }
        }
        let bytes: usize = verified.groups.iter().map(Bytes::len).sum();
        let is_whole = !verified.groups.is_empty() && bytes as u64 == self.piece_bytes(piece);
        (is_whole && encoded.is_empty()).then_some(verified)
    }

    /// Writes the proof of a piece to the outboard, so that the piece can be served on.
    pub(crate) fn save_proof(self, piece: &Verified, outboard: impl WriteAt) -> io::Result<()> {
        let mut outboard = self.outboard(outboard);
        piece.parents.iter().try_for_each(|parent| outboard.save(parent.node, &parent.pair))
    }

    fn tree(self) -> BaoTree {
        BaoTree::new(self.size, GROUP)
    }

    fn outboard<D>(self, data: D) -> PreOrderOutboard<D> {
        PreOrderOutboard { root: blake3::Hash::from_bytes(self.hash.0), tree: self.tree(), data }
    }

    fn ranges(self, piece: u64) -> ChunkRanges {
        let start = |piece| ChunkNum::full_chunks(piece * PIECE_BYTES);
        match piece + 1 == self.pieces() {
            true => ChunkRanges::from(start(piece)..),
            false => ChunkRanges::from(start(piece)..start(piece + 1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn file(size: u64) -> (Vec<u8>, Vec<u8>, Content) {
        let (mut data, mut outboard) = (vec![0; size as usize], Vec::new());
        blake3::Hasher::new().finalize_xof().fill(&mut data);
        let content = Content::hash(&data[..], size, &mut outboard).unwrap();
        (data, outboard, content)
    }

    #[test]
    fn pieces_make_the_file_and_its_outboard_again() {
        let piece = PIECE_BYTES;
        for size in [0, 1, 1024, 16_384, 16_385, piece, piece + 1, 3 * piece + 20_000] {
            let (data, outboard, content) = file(size);
            assert_eq!(content.hash, Hash::of(&data), "the hash is that of b3sum");
            assert_eq!(content.has_outboard(), !outboard.is_empty());
            let (mut copy, mut proofs) = (Vec::new(), Vec::new());
            for piece in 0..content.pieces() {
                let mut encoded = Vec::new();
                content.encode(piece, &data[..], &outboard[..], &mut encoded).unwrap();
                let verified = content.verify(piece, &encoded).unwrap();
                copy.extend(verified.groups.concat());
                content.save_proof(&verified, &mut proofs).unwrap();
            }
            assert!(copy == data && proofs == outboard, "{size}");
        }
        assert!(Content { hash: Hash::of(b"x"), size: 0 }.verify(0, b"").is_none());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn no_other_bytes_or_size_pass(
            size in 1..2 * PIECE_BYTES,
            other in prop_oneof![0..3 * PIECE_BYTES, 0..MAX_FILE_BYTES],
            at in any::<prop::sample::Index>(),
        ) {
            let (data, outboard, content) = file(size);
            let (last, mut encoded) = (content.pieces() - 1, Vec::new());
            content.encode(last, &data[..], &outboard[..], &mut encoded).unwrap();
            let claimed = Content { size: other, ..content };
            prop_assert_eq!(claimed.verify(claimed.pieces() - 1, &encoded).is_some(), other == size);
            let at = at.index(encoded.len());
            prop_assert!(content.verify(last, &encoded[..at]).is_none());
            prop_assert!(content.verify(last, &[&encoded[..], &[0]].concat()).is_none());
            encoded[at] ^= 1;
            prop_assert!(content.verify(last, &encoded).is_none());
        }
    }
}
