//! Decoding canonical bytes.

use super::super::{MAX_ARITY, MAX_DEPTH, MAX_INTEGER_BYTES, MAX_TERM_BYTES, Rational, Term};
use super::encode::is_list;
use super::tag;
use crate::cbor::{Error, ErrorKind, Head, Reader};
use num_bigint::{BigInt, BigUint};

/// The most parts for which there is room before they are read. The length in a head may be a lie.
const MAX_RESERVED: usize = 16;

/// A term whose parts are being read.
struct Frame<'a> {
    kind: Kind<'a>,
    /// The number of parts that are missing.
    left: usize,
    parts: Vec<Term>,
    /// Offset of its head, for errors.
    at: usize,
}

enum Kind<'a> {
    List,
    Compound(&'a str),
    /// Its parts are the list of items, which need not be in normal form, and the tail.
    Partial,
    /// The items of a partial list.
    Items,
}

/// The result of reading a head.
enum Item<'a> {
    Whole(Term),
    Parts(Kind<'a>, usize),
}

/// Reads a term. Unless it `BUILDS` one, it allocates next to nothing, and its result only tells whether that is a list.
pub(super) fn decode<const BUILDS: bool>(
    r: &mut Reader<'_>,
    is_spelled: bool,
) -> Result<Term, Error> {
    let begin = r.position();
    // The innermost frame is apart, so that a fact with atomic arguments needs no stack.
    let (mut outer, mut inner) = (Vec::new(), None::<Frame<'_>>);
    let (mut variables, mut must_normalize) = (0, false);
    loop {
        let at = r.position();
        if at - begin > MAX_TERM_BYTES {
            return Err(too_long(begin));
        }
        let mut value = match read_item::<BUILDS>(r, &mut variables)? {
            Item::Whole(value) => value,
            Item::Parts(kind, left) => {
                outer.extend(inner.take());
                if matches!(kind, Kind::Items) {
                    outer.push(Frame { kind: Kind::Partial, left: 2, parts: Vec::new(), at });
                }
                let parts = Vec::with_capacity(if BUILDS { left.min(MAX_RESERVED) } else { 0 });
                inner = Some(Frame { kind, left, parts, at });
                if outer.len() >= MAX_DEPTH {
                    let kind = ErrorKind::TooMany { bound: MAX_DEPTH, of: "levels of nesting" };
                    return Err(Error { at, kind });
                }
                continue;
            }
        };
        // A value may complete its frame, which may complete the next one.
        loop {
            must_normalize |= !is_spelled && value.is_spelled_top();
            let Some(frame) = &mut inner else {
                if must_normalize {
                    value.normalize();
                }
                let whole = r.position() - begin <= MAX_TERM_BYTES;
                return if whole { Ok(value) } else { Err(too_long(begin)) };
            };
            if BUILDS || matches!(frame.kind, Kind::Partial) {
                frame.parts.push(value);
            }
            frame.left -= 1;
            if frame.left > 0 {
                break;
            }
            value = complete::<BUILDS>(frame)?;
            inner = outer.pop();
        }
    }
}

/// Returns the name or the text of a term, if that is built.
fn text<const BUILDS: bool>(text: &str) -> Box<str> {
    if BUILDS { text.into() } else { Box::default() }
}

#[inline]
fn read_item<'a, const BUILDS: bool>(
    r: &mut Reader<'a>,
    variables: &mut u32,
) -> Result<Item<'a>, Error> {
    let at = r.position();
    let head = r.head()?;
    let value = match head {
        Head::Tag(tag::OBJECT) => return read_object(r, at, variables),
        Head::Tag(tag::IDENTIFIER) => Term::Atom(text::<BUILDS>(r.text()?)),
        Head::Text(len) => Term::String(text::<BUILDS>(r.take_text(len)?)),
        Head::Array(0) => Term::EMPTY,
        Head::Array(len) => return Ok(Item::Parts(Kind::List, len)),
        Head::Float(f) if !f.is_finite() => {
            return Err(invalid(at, "NaN and infinities are no terms"));
        }
        Head::Float(f) => Term::Float(f),
        Head::Tag(tag::RATIONAL) => {
            r.array_of(2)?;
            let (num, den) = (decode_integer(r)?, decode_integer(r)?);
            match Rational::new(num, den) {
                Ok(rational) => Term::Rational(Box::new(rational)),
                Err(_) => return Err(invalid(at, "a rational that is not in lowest terms")),
            }
        }
        Head::Uint(n) => match i64::try_from(n) {
            Ok(n) => Term::Integer(n),
            Err(_) => Term::Big(n.into()),
        },
        Head::Negative(n) => match i64::try_from(n) {
            Ok(n) => Term::Integer(!n),
            Err(_) => Term::Big(-1 - BigInt::from(n)),
        },
        Head::Tag(tag::POSITIVE_BIGNUM) => Term::Big(decode_bignum(r)?.into()),
        Head::Tag(tag::NEGATIVE_BIGNUM) => Term::Big(-1 - BigInt::from(decode_bignum(r)?)),
        Head::Bytes(_) | Head::Map(_) | Head::Tag(_) | Head::Simple(_) => {
            return Err(Error {
                at,
                kind: ErrorKind::Unexpected { expected: "a term", found: head.kind() },
            });
        }
    };
    Ok(Item::Whole(value))
}

/// Content of tag 27: a compound, a partial list, or a variable.
fn read_object<'a>(r: &mut Reader<'a>, at: usize, variables: &mut u32) -> Result<Item<'a>, Error> {
    let len = r.array()?;
    if r.null() {
        let number = r.uint32()?;
        if len != 2 || number > *variables {
            return Err(invalid(at, "variables are numbered by first occurrence"));
        }
        *variables += u32::from(number == *variables);
        return Ok(Item::Whole(Term::Var(number)));
    }
    let name = r.text()?;
    match len {
        0 | 1 => Err(invalid(at, "a compound without arguments: foo() is no term")),
        3 if name == "." => match r.array()? {
            0 => Err(invalid(at, "a partial list without items")),
            items => Ok(Item::Parts(Kind::Items, items)),
        },
        // The arity of a compound is one less than the length.
        len if len > MAX_ARITY + 1 => {
            Err(Error { at, kind: ErrorKind::TooMany { bound: MAX_ARITY, of: "arguments" } })
        }
        len => Ok(Item::Parts(Kind::Compound(name), len - 1)),
    }
}

/// Builds the term whose parts have all been read.
fn complete<const BUILDS: bool>(frame: &mut Frame<'_>) -> Result<Term, Error> {
    let (at, mut parts) = (frame.at, std::mem::take(&mut frame.parts));
    parts.shrink_to_fit();
    match frame.kind {
        Kind::Compound(name) => Ok(Term::Compound(text::<BUILDS>(name), parts)),
        Kind::List | Kind::Items => Ok(Term::List(parts)),
        Kind::Partial => match <[Term; 2]>::try_from(parts) {
            Ok([Term::List(items), tail]) if !is_list(&tail) => {
                Ok(Term::Partial(items, Box::new(tail)))
            }
            _ => Err(invalid(at, "a partial list whose tail is a list")),
        },
    }
}

pub(in super::super) fn decode_integer(r: &mut Reader<'_>) -> Result<BigInt, Error> {
    let at = r.position();
    match r.head()? {
        Head::Uint(n) => Ok(n.into()),
        Head::Negative(n) => Ok(-1 - BigInt::from(n)),
        Head::Tag(tag::POSITIVE_BIGNUM) => Ok(decode_bignum(r)?.into()),
        Head::Tag(tag::NEGATIVE_BIGNUM) => Ok(-1 - BigInt::from(decode_bignum(r)?)),
        head => {
            let kind = ErrorKind::Unexpected { expected: "an integer", found: head.kind() };
            Err(Error { at, kind })
        }
    }
}

/// The byte string of a bignum; it must exceed the 64 bits of a CBOR integer.
pub(in super::super) fn decode_bignum(r: &mut Reader<'_>) -> Result<BigUint, Error> {
    let at = r.position();
    let bytes = r.bytes()?;
    if bytes.len() <= size_of::<u64>() || bytes.first() == Some(&0) {
        return Err(Error { at, kind: ErrorKind::NotDeterministic });
    }
    if bytes.len() > MAX_INTEGER_BYTES {
        return Err(Error {
            at,
            kind: ErrorKind::TooMany { bound: MAX_INTEGER_BYTES, of: "bytes of an integer" },
        });
    }
    Ok(BigUint::from_bytes_be(bytes))
}

fn invalid(at: usize, why: &'static str) -> Error {
    Error { at, kind: ErrorKind::Invalid(why) }
}

pub(super) fn too_long(at: usize) -> Error {
    Error { at, kind: ErrorKind::TooMany { bound: MAX_TERM_BYTES, of: "bytes of a term" } }
}
