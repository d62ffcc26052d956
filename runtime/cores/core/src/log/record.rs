//! The format of segments: a header and records, each a CBOR item (the grammar is `log.cddl`).
//!
//! A record ends with a CRC-32C of the segment's number, the record's offset in the file, and the record's bytes before
//! the checksum, so a copy in another place is invalid. Each record contains its *batch*: the length of the file that
//! was safe when the record was written. So a valid record proves that everything before its batch was safe once, and
//! recovery can distinguish damage from a write that a crash has interrupted.

use super::{Entry, HardState, MAX_KIND, MAX_PAYLOAD, Position, SpaceId};
use std::ops::Range;
use synod_term::cbor::{self, Head, Reader, Writer};

/// The version of the format; no other can be read.
pub const VERSION: u64 = 4;
/// The tag that marks a file as CBOR (RFC 8949
/// 3.4.6).
pub const SELF_DESCRIBED: u64 = 55_799;
/// The maximum length of a header, in bytes: the fixed part, and six integers of nine bytes.
pub(super) const MAX_HEADER: usize = 128;
/// The maximum length of a record without its payload, in bytes: seven heads of nine bytes, and the checksum.
pub(super) const MAX_OVERHEAD: usize = 72;
/// The maximum length of a record, in bytes.
pub(super) const MAX_RECORD: usize = MAX_PAYLOAD + MAX_OVERHEAD;

const MAGIC: &str = "synod-log";
const HEADER_ITEMS: usize = 11;
const HARD_STATE: u64 = MAX_KIND as u64 + 1;
const RESTART: u64 = HARD_STATE + 1;
const CLOSED: u64 = RESTART + 1;
/// The length of the checksum as an item: its head and four bytes.
const CRC_ITEM: usize = 5;

/// The kinds of damage in a segment or a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Flaw {
    /// The record's batch is smaller than that of an earlier record.
    #[error("a record's batch does not fit its place")]
    Batch,
    /// The checksum does not match.
    #[error("the checksum does not match")]
    Checksum,
    /// The commit index of the hard state exceeds the last entry.
    #[error("entries up to {commit} are committed, but the log ends at {last}")]
    Commit {
        /// The commit index.
        commit: u64,
        /// The index of the last entry.
        last: u64,
    },
    /// All checksums match, but the digest of the file does not.
    #[error("the digest does not match")]
    Digest,
    /// The file ends in the middle of an item, or items are missing.
    #[error("the file ends too early")]
    Ends,
    /// The length of the segment differs from that in the header of the next one.
    #[error("the file holds {found} bytes, but the next segment was begun after {expected}")]
    Length {
        /// The length in the header of the next segment.
        expected: u64,
        /// The length of the file.
        found: u64,
    },
    /// The bytes are not valid CBOR.
    #[error("{0}")]
    NotCbor(cbor::ErrorKind),
    /// The bytes are valid CBOR, but not the expected header.
    #[error("invalid file header")]
    NotAHeader,
    /// The bytes are valid CBOR, but not a record.
    #[error("not a record")]
    NotARecord,
    /// The number in the header differs from that in the file name.
    #[error("the header is that of segment {0}")]
    OtherSegment(u64),
    /// An entry has another index than expected.
    #[error("found entry {found}, expected {due}")]
    OutOfOrder {
        /// The expected index.
        due: u64,
        /// The index that was found.
        found: u64,
    },
    /// The payload is too long.
    #[error("a payload of {0} bytes")]
    TooLong(usize),
}

impl Flaw {
    /// Whether the item has a valid checksum, so that a crash cannot be the cause.
    pub(super) fn is_whole(&self) -> bool {
        matches!(self, Self::Batch | Self::OtherSegment(_) | Self::OutOfOrder { .. })
    }
}

/// The header of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) space: SpaceId,
    /// The segment's number. Segments are numbered without gaps, from 1.
    pub(super) number: u64,
    /// The length of the previous segment, in bytes.
    pub(super) previous: u64,
    /// The last entry before this segment.
    pub(super) after: Position,
    /// The hard state before this segment. It is repeated here because older segments may be removed.
    pub(super) hard_state: HardState,
}

/// Why a header is rejected.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum HeaderFlaw {
    OtherVersion(u64),
    Flaw(Flaw),
}

/// A record, with its payload as a range of the parsed bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    Entry { kind: u8, at: Position, data: Range<usize> },
    HardState(HardState),
    Restart(Position),
    Closed,
}

/// A record with its batch and length.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Parsed {
    pub(super) record: Record,
    pub(super) batch: u64,
    /// The length in bytes.
    pub(super) len: usize,
}

impl Header {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.tag(SELF_DESCRIBED).array(HEADER_ITEMS).text(MAGIC).uint(VERSION).bytes(&self.space);
        w.uint(self.number).uint(self.previous);
        w.uint(self.after.index).uint(self.after.term);
        let HardState { term, vote, commit } = self.hard_state;
        w.uint(term).uint(vote).uint(commit);
        let mut out = w.into_vec();
        seal(&mut out, 0, self.number, 0);
        out
    }

    /// Parses the header at the start of `input`, and returns its length.
    pub(super) fn parse(input: &[u8], number: u64) -> Result<(Self, usize), HeaderFlaw> {
        let mut r = Reader::new(input);
        magic(&mut r, MAGIC, HEADER_ITEMS, VERSION)?;
        let header = Self::parse_rest(&mut r)?;
        let len = check(input, r.position(), header.number, 0)?;
        if header.number != number {
            return Err(Flaw::OtherSegment(header.number).into());
        }
        Ok((header, len))
    }

    fn parse_rest(r: &mut Reader<'_>) -> Result<Self, cbor::Error> {
        let space = r.fixed()?;
        let (number, previous) = (r.uint()?, r.uint()?);
        let after = Position { index: r.uint()?, term: r.uint()? };
        let hard_state = HardState { term: r.uint()?, vote: r.uint()?, commit: r.uint()? };
        Ok(Self { space, number, previous, after, hard_state })
    }
}

/// The place where a batch of records is written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Place {
    /// The number of the segment.
    pub(super) number: u64,
    /// The length of the safe part of the segment.
    pub(super) batch: u64,
}

impl Place {
    /// Appends an entry to `out`, which contains the batch so far.
    pub(super) fn entry(self, out: &mut Vec<u8>, entry: &Entry) {
        let start = out.len();
        out.reserve(entry.data.len() + MAX_OVERHEAD);
        let mut w = Writer::onto(std::mem::take(out));
        w.array(6).uint(entry.kind.into()).uint(self.batch);
        w.uint(entry.term).uint(entry.index).bytes(&entry.data);
        self.close(out, w, start);
    }

    pub(super) fn hard_state(self, out: &mut Vec<u8>, state: HardState) {
        let start = out.len();
        let mut w = Writer::onto(std::mem::take(out));
        w.array(6).uint(HARD_STATE).uint(self.batch);
        w.uint(state.term).uint(state.vote).uint(state.commit);
        self.close(out, w, start);
    }

    pub(super) fn restart(self, out: &mut Vec<u8>, at: Position) {
        let start = out.len();
        let mut w = Writer::onto(std::mem::take(out));
        w.array(5).uint(RESTART).uint(self.batch).uint(at.term).uint(at.index);
        self.close(out, w, start);
    }

    pub(super) fn closed(self, out: &mut Vec<u8>) {
        let start = out.len();
        let mut w = Writer::onto(std::mem::take(out));
        w.array(3).uint(CLOSED).uint(self.batch);
        self.close(out, w, start);
    }

    fn close(self, out: &mut Vec<u8>, w: Writer, start: usize) {
        *out = w.into_vec();
        seal(out, start, self.number, self.batch + start as u64);
    }
}

/// Parses the record at the start of `input`, which begins at `offset` of segment `number`. [`Flaw::Ends`] means that a
/// longer input may contain a record.
pub(super) fn parse(input: &[u8], number: u64, offset: u64) -> Result<Parsed, Flaw> {
    let mut r = Reader::new(input);
    let (items, kind, batch) = (r.array()?, r.uint()?, r.uint()?);
    if batch > offset {
        return Err(Flaw::NotARecord);
    }
    let record = match (kind, items) {
        (HARD_STATE, 6) => {
            Record::HardState(HardState { term: r.uint()?, vote: r.uint()?, commit: r.uint()? })
        }
        (RESTART, 5) => Record::Restart(Position { term: r.uint()?, index: r.uint()? }),
        (CLOSED, 3) => Record::Closed,
        (kind, 6) if kind <= MAX_KIND.into() => {
            let at = Position { term: r.uint()?, index: r.uint()? };
            let Head::Bytes(len) = r.head()? else { return Err(Flaw::NotARecord) };
            if len > MAX_PAYLOAD {
                return Err(Flaw::TooLong(len));
            }
            let start = r.position();
            r.take(len)?;
            Record::Entry { kind: kind as u8, at, data: start..start + len }
        }
        _ => return Err(Flaw::NotARecord),
    };
    let len = check(input, r.position(), number, offset)?;
    Ok(Parsed { record, batch, len })
}

/// Returns the batch of the record at the start of `input`, if the bytes look like a record. This is much cheaper than
/// verifying the checksum.
pub(super) fn peek_batch(input: &[u8]) -> Option<u64> {
    // The head of an array of three, five or six items excludes most other bytes.
    if !matches!(input.first(), Some(0x83 | 0x85 | 0x86)) {
        return None;
    }
    let mut r = Reader::new(input);
    let (_, kind, batch) = (r.array().ok()?, r.uint().ok()?, r.uint().ok()?);
    (kind <= CLOSED).then_some(batch)
}

/// Reads the beginning of a file's header, up to its version.
pub(crate) fn magic(
    r: &mut Reader<'_>,
    name: &str,
    items: usize,
    version: u64,
) -> Result<(), HeaderFlaw> {
    r.tag(SELF_DESCRIBED)?;
    let found_items = r.array()?;
    if r.text()? != name {
        return Err(Flaw::NotAHeader.into());
    }
    // Other versions may have other headers, so the version is checked first.
    match r.uint()? {
        found if found != version => Err(HeaderFlaw::OtherVersion(found)),
        _ if found_items == items => Ok(()),
        _ => Err(Flaw::NotAHeader.into()),
    }
}

impl From<Flaw> for HeaderFlaw {
    fn from(flaw: Flaw) -> Self {
        Self::Flaw(flaw)
    }
}

impl From<cbor::Error> for HeaderFlaw {
    fn from(e: cbor::Error) -> Self {
        Self::Flaw(e.into())
    }
}

impl From<cbor::Error> for Flaw {
    fn from(e: cbor::Error) -> Self {
        match e.kind {
            cbor::ErrorKind::Truncated => Self::Ends,
            kind => Self::NotCbor(kind),
        }
    }
}

/// Appends the checksum of the bytes in `out` from `start` on, which will be at `offset` of file `number`.
pub(crate) fn seal(out: &mut Vec<u8>, start: usize, number: u64, offset: u64) {
    let crc = checksum(&out[start..], number, offset);
    out.push(0x44); // a byte string of length 4
    out.extend_from_slice(&crc.to_be_bytes());
}

/// Verifies the checksum at `end` of `input`, and returns the end of the record.
pub(crate) fn check(input: &[u8], end: usize, number: u64, offset: u64) -> Result<usize, Flaw> {
    let item = input.get(end..end + CRC_ITEM).ok_or(Flaw::Ends)?;
    let crc = checksum(&input[..end], number, offset).to_be_bytes();
    if item[0] == 0x44 && item[1..] == crc { Ok(end + CRC_ITEM) } else { Err(Flaw::Checksum) }
}

fn checksum(bytes: &[u8], number: u64, offset: u64) -> u32 {
    let mut place = [0; 16];
    place[..8].copy_from_slice(&number.to_be_bytes());
    place[8..].copy_from_slice(&offset.to_be_bytes());
    crc32c::crc32c_append(crc32c::crc32c(&place), bytes)
}
