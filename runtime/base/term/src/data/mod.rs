//! CBOR (RFC 8949) of other programs as terms, and back, for `library(cbor)`.
//!
//! ```text
//! integer, bignum        integer                  map            {K-V, …}; without pairs {}
//! float                  float                    tag            tag(T, X)
//! NaN, infinities        @not_a_number            simple value   simple(N)
//!                        @infinity                true, false    @true, @false
//!                        @negative_infinity       null           @null
//! byte string            bytes(Cs)                undefined      @undefined
//! text string            string                   tag 30 [n, d]  a rational, in lowest terms
//! array                  list
//! ```
//!
//! `Cs` is a string of characters 0 to 255. **The empty text string is the atom `''`**, because `""` is `[]`, the empty
//! array. The names are those of Logtalk's `cbor`.
//!
//! Decoding accepts all well-formed CBOR, with indefinite lengths, long heads and unsorted keys, but no duplicate keys.
//! Items with the same meaning may become the same term (a float of any width, a small bignum). Items with different
//! meanings become different terms, except for −0.0, which Scryer does not have, and for the payload of a NaN.
//!
//! Encoding is deterministic (RFC 8949
//! 4.2.1): shortest heads, definite lengths, sorted keys. It accepts a little more than decoding returns: an atom
//!    becomes a text string, and `bytes/1` may contain a list of integers.
//!
//! A map is nested as deep as it has pairs, so [`MAX_DEPTH`](super::MAX_DEPTH) also limits the number of pairs.

mod bytes;
mod decode;
mod encode;
#[cfg(test)]
mod tests;

pub use decode::{decode, decode_next};
pub use encode::{EncodeError, encode};

/// The maximum length of an item that is decoded or encoded, in bytes.
pub const MAX_DATA_BYTES: usize = 16 << 20;
/// The maximum number of items in one item, including arrays, maps and tags.
pub const MAX_DATA_ITEMS: usize = 1 << 20;
/// The maximum nesting of maps in keys of maps. Each level is encoded to find duplicate keys.
pub const MAX_KEY_DEPTH: usize = 16;

/// The names of the values of `@`, with the numbers of their simple values.
const NAMED_SIMPLE: [(u8, &str); 4] =
    [(20, "false"), (21, "true"), (22, "null"), (23, "undefined")];
const NOT_A_NUMBER: &str = "not_a_number";
const INFINITY: &str = "infinity";
const NEGATIVE_INFINITY: &str = "negative_infinity";
