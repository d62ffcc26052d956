//! Errors in exports, with their positions.

use super::{MAX_ITEM, OLDEST_VERSION, VERSION};
use crate::level::TooNew;
use std::fmt;
use synod_term::cbor;

/// Why an export is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ExportError {
    /// The bytes do not begin with an export's header.
    #[error(
        "not an export of a Synod log: those begin with the header that `synod log export` writes"
    )]
    NotAnExport,
    /// The version is not supported.
    #[error(
        "an export of version {0}, and this Synod reads versions {OLDEST_VERSION} to {VERSION}: use the Synod \
         that wrote it"
    )]
    OtherVersion(u64),
    /// The log goes on at a level that is not supported.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// An item is invalid.
    #[error("index {index}, byte {}: {flaw}", Thousands(*offset))]
    Flawed {
        /// The index at this position, or the one expected there.
        index: u64,
        /// The offset of the item, in bytes from the start.
        offset: u64,
        /// What is wrong.
        flaw: Flaw,
    },
}

/// What is wrong with an item.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Flaw {
    /// The bytes are not valid CBOR.
    #[error("invalid CBOR for an export: {0}")]
    NotCbor(cbor::ErrorKind),
    /// The bytes are valid CBOR, but not an item of an export.
    #[error("neither an envelope nor the end")]
    NotAnItem,
    /// An item exceeds [`MAX_ITEM`].
    #[error("an item of more than {MAX_ITEM} bytes")]
    TooLong,
    /// An envelope has another index than expected.
    #[error("found the command of index {found}, expected {due}: {}", misplaced(*found, *due))]
    OutOfOrder {
        /// The expected index.
        due: u64,
        /// The index that was found.
        found: u64,
    },
    /// The chain before the first command is not the space's id.
    #[error("the chain before the first command is not the space's id")]
    Beginning,
    /// The time is earlier than that of the previous command.
    #[error("its time is before that of the command before it")]
    Backwards,
    /// The chain differs from that in the envelope.
    #[error("checksum mismatch: this command, its index or its time is not what was written")]
    Check,
    /// The end has another index than the last command.
    #[error("the end is that of index {found}, and the last command is {last}: {}",
        if found > last { "what is between them is missing" } else { "what is behind it was added" })]
    OtherEnd {
        /// The last index.
        last: u64,
        /// That of the end.
        found: u64,
    },
    /// The chain at the end does not match.
    #[error("the chain at the end is not that of the commands before it")]
    EndChain,
    /// The end is missing.
    #[error("cut: the file ends {}, and its end is missing", if *inside { "inside an item" } else { "here" })]
    Cut {
        /// Whether the file ends in the middle of an item.
        inside: bool,
    },
    /// Bytes follow the end.
    #[error("bytes follow the end")]
    Trailing,
}

fn misplaced(found: u64, due: u64) -> &'static str {
    if found > due {
        "something is missing, or in another order"
    } else {
        "it is there twice, or in another order"
    }
}

/// A number with thousands separators.
struct Thousands(u64);

impl fmt::Display for Thousands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digits = self.0.to_string();
        let first = match digits.len() % 3 {
            0 => 3,
            n => n,
        };
        f.write_str(&digits[..first.min(digits.len())])?;
        let rest = digits.get(first..).unwrap_or_default();
        for group in rest.as_bytes().chunks(3) {
            write!(f, ",{}", String::from_utf8_lossy(group))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_by_thousands() {
        for (n, text) in [(0, "0"), (999, "999"), (2034, "2,034"), (123_456_789, "123,456,789")] {
            assert_eq!(Thousands(n).to_string(), text);
        }
    }
}
