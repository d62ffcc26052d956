//! Strict, deterministic CBOR (RFC 8949
//! 4.2.1), the basis of every format of this project.
//!
//! Lengths are definite and heads are as short as possible. `ciborium-ll` encodes floats and simple values; this module
//! adds strictness, bounds and borrowing.

use ciborium_ll::{Decoder, Encoder, Header};
use std::fmt;

/// The byte of `null`. Every variable of a term has one.
const NULL: u8 = 7 << 5 | ciborium_ll::simple::NULL;

/// An error in the input, with its position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("byte {at}: {kind}")]
pub struct Error {
    /// Offset of the invalid item, in bytes from the start of the input.
    pub at: usize,
    /// What is wrong.
    pub kind: ErrorKind,
}

/// The reasons for which an item is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ErrorKind {
    /// The input ended inside an item.
    #[error("the input ends inside an item")]
    Truncated,
    /// Bytes follow the last item.
    #[error("bytes follow the last item")]
    Trailing,
    /// The head is reserved or malformed.
    #[error("not a well-formed CBOR head")]
    Malformed,
    /// The head is longer than necessary, or the length is indefinite.
    #[error("not in deterministic form (RFC 8949 §4.2.1)")]
    NotDeterministic,
    /// The item is of another kind than expected.
    #[error("expected {expected}, found {found}")]
    Unexpected {
        /// The expected kind.
        expected: &'static str,
        /// The kind that was found.
        found: &'static str,
    },
    /// A text string is not UTF-8.
    #[error("a text string is not UTF-8")]
    NotUtf8,
    /// The item is of the right kind, but its value is invalid.
    #[error("{0}")]
    Invalid(&'static str),
    /// A limit is exceeded.
    #[error("more than {bound} {of}")]
    TooMany {
        /// The limit.
        bound: usize,
        /// What is limited.
        of: &'static str,
    },
}

/// A buffer to which items are appended. Appending never fails.
#[derive(Clone, Debug, Default)]
pub struct Writer {
    out: Vec<u8>,
}

impl Writer {
    /// Creates an empty buffer.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a writer that appends to `out`.
    pub fn onto(out: Vec<u8>) -> Self {
        Self { out }
    }

    /// An unsigned integer.
    #[inline]
    pub fn uint(&mut self, n: u64) -> &mut Self {
        self.argument(0, n)
    }

    /// A signed integer.
    #[inline]
    pub fn int(&mut self, n: i64) -> &mut Self {
        match u64::try_from(n) {
            Ok(n) => self.uint(n),
            // RFC 8949 §3.1: major type 1 holds -1 - n, which is the complement's magnitude.
            Err(_) => self.negative((!n) as u64),
        }
    }

    /// The integer -1 - `n`.
    #[inline]
    pub fn negative(&mut self, n: u64) -> &mut Self {
        self.argument(1, n)
    }

    /// A float in the shortest of the three widths that holds it exactly.
    pub fn float(&mut self, f: f64) -> &mut Self {
        self.head(Header::Float(f))
    }

    /// A byte string.
    #[inline]
    pub fn bytes(&mut self, bytes: &[u8]) -> &mut Self {
        self.argument(2, bytes.len() as u64);
        self.out.extend_from_slice(bytes);
        self
    }

    /// A text string.
    #[inline]
    pub fn text(&mut self, text: &str) -> &mut Self {
        self.argument(3, text.len() as u64);
        self.out.extend_from_slice(text.as_bytes());
        self
    }

    /// The head of an array of `len` items, which the caller has to append.
    #[inline]
    pub fn array(&mut self, len: usize) -> &mut Self {
        self.argument(4, len as u64)
    }

    /// The head of a map of `len` pairs, which the caller has to append in the order of their encoded keys.
    pub fn map(&mut self, len: usize) -> &mut Self {
        self.argument(5, len as u64)
    }

    /// A tag; the caller has to append the tagged item.
    #[inline]
    pub fn tag(&mut self, tag: u64) -> &mut Self {
        self.argument(6, tag)
    }

    /// A simple value (`false` is 20, `true` 21, `null` 22, `undefined` 23).
    pub fn simple(&mut self, n: u8) -> &mut Self {
        self.head(Header::Simple(n))
    }

    /// `null`.
    #[inline]
    pub fn null(&mut self) -> &mut Self {
        self.raw(&[NULL])
    }

    /// `true` or `false`.
    pub fn bool(&mut self, b: bool) -> &mut Self {
        self.simple(if b { ciborium_ll::simple::TRUE } else { ciborium_ll::simple::FALSE })
    }

    /// Items that are already encoded.
    #[inline]
    pub fn raw(&mut self, items: &[u8]) -> &mut Self {
        self.out.extend_from_slice(items);
        self
    }

    /// The number of bytes written so far.
    #[inline]
    pub fn len(&self) -> usize {
        self.out.len()
    }

    /// Whether nothing has been written yet.
    pub fn is_empty(&self) -> bool {
        self.out.is_empty()
    }

    /// The bytes written so far.
    pub fn as_slice(&self) -> &[u8] {
        &self.out
    }

    /// Returns the bytes.
    pub fn into_vec(self) -> Vec<u8> {
        self.out
    }

    /// A head of a major type below 7, in its shortest form.
    #[inline]
    fn argument(&mut self, major: u8, n: u64) -> &mut Self {
        let major = major << 5;
        match n {
            0..24 => self.out.push(major | n as u8),
            24..=0xff => self.out.extend_from_slice(&[major | 24, n as u8]),
            0x100..=0xffff => self.long_argument::<3>(major | 25, n),
            0x1_0000..=0xffff_ffff => self.long_argument::<5>(major | 26, n),
            _ => self.long_argument::<9>(major | 27, n),
        }
        self
    }

    #[inline]
    fn long_argument<const N: usize>(&mut self, first: u8, n: u64) {
        let mut head = [first; N];
        head[1..].copy_from_slice(&n.to_be_bytes()[9 - N..]);
        self.out.extend_from_slice(&head);
    }

    fn head(&mut self, header: Header) -> &mut Self {
        let Ok(()) = Encoder::from(&mut self.out).push(header);
        self
    }
}

/// The head of an item. Lengths are checked against the input only when the content is read.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Head {
    /// A non-negative integer.
    Uint(u64),
    /// The integer -1 - n.
    Negative(u64),
    /// A float.
    Float(f64),
    /// A byte string of this length; [`Reader::take`] reads the content.
    Bytes(usize),
    /// A text string of this length; [`Reader::take_text`] reads the content.
    Text(usize),
    /// An array with this number of items, which follow.
    Array(usize),
    /// A map with this number of pairs, which follow.
    Map(usize),
    /// A tag on the item that follows.
    Tag(u64),
    /// A simple value.
    Simple(u8),
}

impl Head {
    /// A head of a major type below 7; `None` if the length exceeds `usize`.
    #[inline]
    fn new(major: u8, n: u64) -> Option<Self> {
        let len = usize::try_from(n).ok();
        match major {
            0 => Some(Self::Uint(n)),
            1 => Some(Self::Negative(n)),
            2 => len.map(Self::Bytes),
            3 => len.map(Self::Text),
            4 => len.map(Self::Array),
            5 => len.map(Self::Map),
            _ => Some(Self::Tag(n)),
        }
    }

    /// The kind of item, for error messages.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Uint(_) => "an unsigned integer",
            Self::Negative(_) => "a negative integer",
            Self::Float(_) => "a float",
            Self::Bytes(_) => "a byte string",
            Self::Text(_) => "a text string",
            Self::Array(_) => "an array",
            Self::Map(_) => "a map",
            Self::Tag(_) => "a tag",
            Self::Simple(_) => "a simple value",
        }
    }
}

/// A strict reader: it rejects everything that [`Writer`] does not write.
#[derive(Clone)]
pub struct Reader<'a> {
    input: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    /// Creates a reader at the start of `input`.
    #[inline]
    pub fn new(input: &'a [u8]) -> Self {
        Self { input, at: 0 }
    }

    /// The offset of the next item, in bytes from the start of the input.
    #[inline]
    pub fn position(&self) -> usize {
        self.at
    }

    /// Whether all of the input has been read.
    #[inline]
    pub fn is_at_end(&self) -> bool {
        self.at == self.input.len()
    }

    /// The unread part of the input.
    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        &self.input[self.at..]
    }

    /// Returns an error if input is left.
    #[inline]
    pub fn end(&self) -> Result<(), Error> {
        if self.is_at_end() { Ok(()) } else { Err(self.error(ErrorKind::Trailing)) }
    }

    /// Returns an error at the position of the next item.
    #[inline]
    pub fn error(&self, kind: ErrorKind) -> Error {
        Error { at: self.at, kind }
    }

    /// Returns an error of kind [`ErrorKind::Invalid`] at the position of the next item.
    pub fn invalid(&self, why: &'static str) -> Error {
        self.error(ErrorKind::Invalid(why))
    }

    /// Reads a head. The content of strings, and the items of arrays, maps and tags, follow.
    // Most of its work falls away where the kind of item is known, but the compiler finds it too large to inline.
    #[inline(always)]
    pub fn head(&mut self) -> Result<Head, Error> {
        if let [first, rest @ ..] = self.rest()
            && let major @ 0..7 = first >> 5
            && let Some((n, len)) = shortest(first & 31, rest)
            && let Some(head) = Head::new(major, n)
        {
            self.at += len;
            return Ok(head);
        }
        if self.null() {
            return Ok(Head::Simple(ciborium_ll::simple::NULL));
        }
        let (head, len) = self.clone().other_head()?;
        self.at += len;
        Ok(head)
    }

    /// Returns a float or a simple value with its length, or why the head is invalid. It takes a copy of the reader, so
    /// that the caller's can stay in registers.
    #[cold]
    fn other_head(self) -> Result<(Head, usize), Error> {
        let rest = self.rest();
        let mut decoder = Decoder::from(rest);
        let header = decoder.pull().map_err(|e| match e {
            ciborium_ll::Error::Io(_) => self.error(ErrorKind::Truncated),
            ciborium_ll::Error::Syntax(_) => self.error(ErrorKind::Malformed),
        })?;
        let read = decoder.offset();
        let head = match header {
            Header::Float(f) => Head::Float(f),
            Header::Simple(n) => Head::Simple(n),
            // `head` has already accepted every other header that is in its shortest form.
            _ => return Err(self.error(ErrorKind::NotDeterministic)),
        };
        let mut shortest = [0u8; 16];
        let mut left = &mut shortest[..];
        if Encoder::from(&mut left).push(header).is_err() {
            return Err(self.error(ErrorKind::Malformed));
        }
        let len = 16 - left.len();
        if shortest.get(..len) != rest.get(..read) {
            return Err(self.error(ErrorKind::NotDeterministic));
        }
        // RFC 8949 §3.3: two bytes do not encode a simple value below 32.
        if matches!(header, Header::Simple(24..32)) {
            return Err(self.error(ErrorKind::Malformed));
        }
        Ok((head, read))
    }

    /// Reads `len` raw bytes, the content of a string whose head has just been read.
    #[inline]
    pub fn take(&mut self, len: usize) -> Result<&'a [u8], Error> {
        let taken = self.rest().get(..len).ok_or_else(|| self.error(ErrorKind::Truncated))?;
        self.at += len;
        Ok(taken)
    }

    /// Reads `len` bytes, which must be UTF-8.
    #[inline]
    pub fn take_text(&mut self, len: usize) -> Result<&'a str, Error> {
        let (at, bytes) = (self.at, self.take(len)?);
        // Most texts are short names, for which the general check is slow.
        if bytes.is_ascii() {
            // SAFETY: ASCII is UTF-8.
            return Ok(unsafe { std::str::from_utf8_unchecked(bytes) });
        }
        std::str::from_utf8(bytes).map_err(|_| Error { at, kind: ErrorKind::NotUtf8 })
    }

    /// An unsigned integer.
    #[inline]
    pub fn uint(&mut self) -> Result<u64, Error> {
        self.argument(0, "an unsigned integer")
    }

    /// An unsigned integer of at most 32 bits.
    #[inline]
    pub fn uint32(&mut self) -> Result<u32, Error> {
        let at = self.at;
        let invalid = ErrorKind::Invalid("does not fit 32 bits");
        u32::try_from(self.uint()?).map_err(|_| Error { at, kind: invalid })
    }

    /// A signed integer of 64 bits.
    #[inline]
    pub fn int(&mut self) -> Result<i64, Error> {
        let (at, head) = self.next()?;
        let wide = Error { at, kind: ErrorKind::Invalid("does not fit 64 bits") };
        match head {
            Head::Uint(n) => i64::try_from(n).map_err(|_| wide),
            Head::Negative(n) => i64::try_from(n).map(|n| !n).map_err(|_| wide),
            head => Err(unexpected(at, "an integer", head)),
        }
    }

    /// A byte string.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], Error> {
        let len = self.argument(2, "a byte string")?;
        self.take(usize::try_from(len).unwrap_or(usize::MAX))
    }

    /// A byte string of exactly `N` bytes.
    pub fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Error> {
        let at = self.at;
        let kind = ErrorKind::Invalid("a byte string of another length");
        self.bytes()?.try_into().map_err(|_| Error { at, kind })
    }

    /// A text string.
    #[inline]
    pub fn text(&mut self) -> Result<&'a str, Error> {
        let len = self.argument(3, "a text string")?;
        self.take_text(usize::try_from(len).unwrap_or(usize::MAX))
    }

    /// The head of an array; its items follow. The length never exceeds the remaining input, so it may be used to
    /// reserve memory.
    #[inline]
    pub fn array(&mut self) -> Result<usize, Error> {
        let at = self.at;
        match usize::try_from(self.argument(4, "an array")?) {
            Ok(len) if len <= self.input.len() - self.at => Ok(len),
            _ => Err(Error { at, kind: ErrorKind::Truncated }),
        }
    }

    /// The head of an array of exactly `len` items.
    #[inline]
    pub fn array_of(&mut self, len: usize) -> Result<(), Error> {
        let at = self.at;
        if self.array()? == len {
            Ok(())
        } else {
            Err(Error { at, kind: ErrorKind::Invalid("an array of another length") })
        }
    }

    /// A tag with exactly this number.
    pub fn tag(&mut self, tag: u64) -> Result<(), Error> {
        match self.next()? {
            (_, Head::Tag(n)) if n == tag => Ok(()),
            (at, Head::Tag(_)) => Err(Error { at, kind: ErrorKind::Invalid("another tag") }),
            (at, head) => Err(unexpected(at, "a tag", head)),
        }
    }

    /// `true` or `false`.
    pub fn bool(&mut self) -> Result<bool, Error> {
        match self.next()? {
            (_, Head::Simple(ciborium_ll::simple::TRUE)) => Ok(true),
            (_, Head::Simple(ciborium_ll::simple::FALSE)) => Ok(false),
            (at, head) => Err(unexpected(at, "a truth value", head)),
        }
    }

    /// Reads the next item if it is `null`, and returns whether it was.
    #[inline]
    pub fn null(&mut self) -> bool {
        let is_null = self.rest().first() == Some(&NULL);
        if is_null {
            self.at += 1;
        }
        is_null
    }

    /// Returns the bytes of the next item, which must be well-formed and have deterministic heads. Nesting of any depth
    /// needs constant stack.
    pub fn item(&mut self) -> Result<&'a [u8], Error> {
        let (mut r, mut pending) = (self.clone(), 1_usize);
        while pending > 0 {
            pending -= 1;
            let at = r.at;
            let more = match r.head()? {
                Head::Bytes(n) => r.take(n).map(|_| 0)?,
                Head::Text(n) => r.take_text(n).map(|_| 0)?,
                Head::Array(n) => n,
                Head::Map(n) => n.saturating_mul(2),
                Head::Tag(_) => 1,
                Head::Uint(_) | Head::Negative(_) | Head::Float(_) | Head::Simple(_) => 0,
            };
            pending = pending.saturating_add(more);
            // Every item takes at least one byte.
            if pending > r.input.len() - r.at {
                return Err(Error { at, kind: ErrorKind::Truncated });
            }
        }
        Ok(&r.input[std::mem::replace(&mut self.at, r.at)..r.at])
    }

    /// Reads a head of a major type below 7, and returns its argument.
    #[inline(always)]
    fn argument(&mut self, major: u8, expected: &'static str) -> Result<u64, Error> {
        if let [first, rest @ ..] = self.rest()
            && first >> 5 == major
            && let Some((n, len)) = shortest(first & 31, rest)
        {
            self.at += len;
            return Ok(n);
        }
        Err(self.clone().instead_of(expected))
    }

    #[cold]
    fn instead_of(mut self, expected: &'static str) -> Error {
        self.next().map_or_else(|e| e, |(at, head)| unexpected(at, expected, head))
    }

    #[inline(always)]
    fn next(&mut self) -> Result<(usize, Head), Error> {
        let at = self.at;
        Ok((at, self.head()?))
    }
}

impl fmt::Debug for Reader<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Reader at {} of {}", self.at, self.input.len())
    }
}

/// The argument of a head whose first byte ends in `minor`, and the length of the head; `None` if it is not the
/// shortest form.
#[inline]
fn shortest(minor: u8, rest: &[u8]) -> Option<(u64, usize)> {
    let (n, len, least) = match minor {
        0..24 => return Some((u64::from(minor), 1)),
        24 => (u64::from(*rest.first()?), 2, 24),
        25 => (u64::from(u16::from_be_bytes(*rest.first_chunk()?)), 3, 1 << 8),
        26 => (u64::from(u32::from_be_bytes(*rest.first_chunk()?)), 5, 1 << 16),
        27 => (u64::from_be_bytes(*rest.first_chunk()?), 9, 1 << 32),
        _ => return None,
    };
    (n >= least).then_some((n, len))
}

fn unexpected(at: usize, expected: &'static str, head: Head) -> Error {
    Error { at, kind: ErrorKind::Unexpected { expected, found: head.kind() } }
}

#[cfg(test)]
mod tests;
