//! The canonical bytes of a term.
//!
//! ```text
//! integer                 int, or tag 2/3 beyond 64 bits
//! float                   the shortest of the three widths that is exact
//! rational                tag 30 [n, d]
//! atom                    tag 39 on a text string;   [] is the empty array
//! string                  text string
//! list                    array
//! partial list            tag 27 [".", [item…], tail]
//! compound                tag 27 [name, argument…]
//! variable                tag 27 [null, n], numbered by first occurrence
//! ```
//!
//! The encoding is injective and deterministic: equal terms have equal bytes, different terms have different bytes, and
//! every byte string either decodes, with its [spelling](crate::spelling), to a term that encodes to the same bytes or is
//! rejected. A partial list cannot be
//! confused with a compound `'.'/2`, because that is a list cell.
//!
//! Neither direction recurses. Nesting takes memory, which [`MAX_DEPTH`](super::MAX_DEPTH) limits. A length in a head
//! reserves room for a few parts at most.

mod decode;
mod encode;
#[cfg(test)]
mod tests;

use super::{Term, TermError};
use crate::cbor::{Error, Reader, Writer};
pub(super) use decode::{decode_bignum, decode_integer};
pub(super) use encode::encode_integer;

/// Tags of RFC 8949
/// 3.4.3 and of the IANA registry.
pub(super) mod tag {
    pub(crate) const POSITIVE_BIGNUM: u64 = 2;
    pub(crate) const NEGATIVE_BIGNUM: u64 = 3;
    pub(crate) const OBJECT: u64 = 27;
    pub(crate) const RATIONAL: u64 = 30;
    pub(crate) const IDENTIFIER: u64 = 39;
}

impl Term {
    /// Returns the canonical bytes.
    pub fn encode(&self) -> Result<Vec<u8>, TermError> {
        let mut out = Vec::with_capacity(64);
        self.encode_into(&mut out)?;
        Ok(out)
    }

    /// Appends the canonical bytes to `out`; after an error, `out` is unchanged.
    pub fn encode_into(&self, out: &mut Vec<u8>) -> Result<(), TermError> {
        let start = out.len();
        let mut writer = Writer::onto(std::mem::take(out));
        let done = encode::encode(self, &mut writer);
        *out = writer.into_vec();
        if done.is_err() {
            out.truncate(start);
        }
        done
    }

    /// Decodes a term, in normal form.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut reader = Reader::new(bytes);
        let term = Self::decode_from(&mut reader)?;
        reader.end()?;
        Ok(term)
    }

    /// Reads the next term from `reader`.
    pub fn decode_from(reader: &mut Reader<'_>) -> Result<Self, Error> {
        decode::decode::<true>(reader, false)
    }

    /// Decodes a term as it was spelled.
    pub fn decode_spelled(bytes: &[u8]) -> Result<Self, Error> {
        let mut reader = Reader::new(bytes);
        let term = decode::decode::<true>(&mut reader, true)?;
        reader.end()?;
        Ok(term)
    }

    /// Returns the error that decoding would, and builds no term.
    pub fn check(bytes: &[u8]) -> Result<(), Error> {
        let mut reader = Reader::new(bytes);
        decode::decode::<false>(&mut reader, true)?;
        reader.end()
    }
}
