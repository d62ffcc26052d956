//! Exports: a space's log as a file for other programs, written by `synod log export`.
//!
//! An export is a CBOR sequence (RFC 8742; the grammar is `export.cddl`) of a header, an *envelope* for each command,
//! and an end. An envelope contains the command's index and time and the first bytes of the chain, so a command that
//! was changed, removed, moved or left out is detected at its own index. The end contains the whole chain, so a
//! truncated export is detected too. Forged exports are detected by the signatures of voters in the checkpoints among
//! the commands, which [`Signed`] checks.
//!
//! [`Writer`] writes an export, or seals the envelopes of an [`EnvelopeWriter`]. [`Parser`] reads items from chunks of
//! bytes, in memory that is limited by one item, whatever lengths the input claims. [`Verifier`] checks the chain. The
//! two are separate so that two threads can share the work; [`Reader`] combines them.

mod error;
mod parse;
mod signed;
mod verify;
mod void;
mod write;

pub use error::{ExportError, Flaw};
pub use parse::{Envelope, Item, Parser};
pub use signed::{Forged, Signed, SignedPart, Signer};
pub use verify::{Reader, Verifier};
pub use void::Void;
pub use write::{EnvelopeWriter, Envelopes, Writer};

use crate::apply::Chain;
use crate::command::{MAX_COMMAND_BYTES, MAX_NAME_BYTES};

/// The version that is written.
pub const VERSION: u64 = 4;
/// The oldest version that can be read. Its envelopes do not say whether their commands had an effect.
pub const OLDEST_VERSION: u64 = 2;

/// The media type of a CBOR sequence (RFC 8742 §6.1).
pub const MEDIA_TYPE: &str = "application/cbor-seq";
/// The length of the part of the chain in each envelope, in bytes.
pub const CHECK_BYTES: usize = 8;
/// The maximum length of an item, in bytes. Diverged from the command, an envelope takes 289.
pub const MAX_ITEM: usize = MAX_COMMAND_BYTES + 4096;

const MAGIC: &str = "synod-export";
const END: &str = "end";
/// The number of items in the header's array.
const HEADER_ITEMS: usize = 6;

/// The header of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// The space's id.
    pub space: [u8; 32],
    /// The space's name on the exporting node, of at most [`MAX_NAME_BYTES`] bytes.
    pub name: String,
    /// The index of the first envelope.
    pub first: u64,
    /// The chain before the first envelope.
    pub chain: [u8; 32],
}

impl Header {
    /// The header of an export of all commands after `place`.
    pub fn after(space: [u8; 32], name: &str, place: &Chain) -> Self {
        // Truncated if it is too long.
        let name = name[..name.floor_char_boundary(MAX_NAME_BYTES)].to_owned();
        Self { space, name, first: place.index.saturating_add(1), chain: place.hash }
    }

    /// Whether the export begins with the first command of the space.
    pub fn is_whole(&self) -> bool {
        self.first == 1
    }
}

/// The end of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct End {
    /// The last index.
    pub index: u64,
    /// The chain at that index.
    pub chain: [u8; 32],
}
