//! Byte strings as terms, and the integers that tags make of them.

use crate::bytes::tag;
use crate::{BigInt, Term};
use num_bigint::BigUint;

/// The integer that tag `n` with this content encodes, if any.
pub(super) fn bignum(n: u64, content: &Term) -> Option<BigInt> {
    if n != tag::POSITIVE_BIGNUM && n != tag::NEGATIVE_BIGNUM {
        return None;
    }
    let Term::Compound(name, args) = content else { return None };
    let bytes = match (&**name, &args[..]) {
        ("bytes", [cs]) => byte_string(cs)?,
        _ => return None,
    };
    let magnitude = BigInt::from(BigUint::from_bytes_be(&bytes));
    Some(if n == tag::POSITIVE_BIGNUM { magnitude } else { -1 - magnitude })
}

/// The bytes of `bytes(Cs)`, where `Cs` are characters 0 to 255 or integers.
pub(super) fn byte_string(cs: &Term) -> Option<Vec<u8>> {
    match cs {
        Term::String(text) => text.chars().map(|c| u8::try_from(c).ok()).collect(),
        Term::List(items) => items
            .iter()
            .map(|item| match item {
                Term::Integer(n) if !items[0].is_char() => u8::try_from(*n).ok(),
                Term::Atom(name) if items[0].is_char() => {
                    u8::try_from(name.parse::<char>().ok()?).ok()
                }
                _ => None,
            })
            .collect(),
        _ => None,
    }
}
