//! Parsing of exports, chunk by chunk.

use super::{CHECK_BYTES, END, End, ExportError, Flaw, HEADER_ITEMS, Header, Void};
use super::{MAGIC, MAX_ITEM, OLDEST_VERSION, VERSION};
use crate::command::{MAX_COMMAND_BYTES, MAX_NAME_BYTES};
use crate::log::SELF_DESCRIBED;
use bytes::{Bytes, BytesMut};
use synod_term::cbor::{Error, ErrorKind, Reader};

/// A command in an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// Its index.
    pub index: u64,
    /// Its time, in microseconds since 1970 (UTC).
    pub time: u64,
    /// Its bytes, a slice of the input.
    pub command: Bytes,
    /// The first bytes of the chain, or of a hash of the chain and `void`.
    pub check: [u8; CHECK_BYTES],
    /// Why the command had no effect; `None` if it had.
    pub void: Option<Void>,
    /// Its offset in the export, in bytes.
    pub offset: u64,
}

/// An item of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// The header, which is the first item.
    Header(Header),
    /// A command.
    Envelope(Envelope),
    /// The end, which is the last item.
    End {
        /// The end.
        end: End,
        /// Its offset in the export, in bytes.
        offset: u64,
    },
}

/// Parses an export. Checks the form of the items and the order of indexes; the [`Verifier`](super::Verifier) checks
/// their contents.
#[derive(Debug, Default)]
pub struct Parser {
    bytes: Bytes,
    at: usize,
    /// The offset of `bytes` in the export.
    offset: u64,
    version: u64,
    /// The expected index; `None` before the header.
    due: Option<u64>,
    is_ended: bool,
}

impl Parser {
    /// Creates a parser at the start of an export.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of bytes that are not parsed yet: at most one item and the last chunk.
    pub fn waiting(&self) -> usize {
        self.bytes.len() - self.at
    }

    /// Adds a chunk of the export. Items are slices of it, and keep it in memory.
    pub fn push(&mut self, chunk: Bytes) {
        let left = self.bytes.slice(self.at..);
        self.offset += self.at as u64;
        self.at = 0;
        if left.is_empty() {
            self.bytes = chunk;
            return;
        }
        let mut joined = BytesMut::with_capacity(left.len() + chunk.len());
        joined.extend_from_slice(&left);
        joined.extend_from_slice(&chunk);
        self.bytes = joined.freeze();
    }

    /// Returns the next item, or `None` if it is not complete yet. Must not be called after an error.
    pub fn next_item(&mut self) -> Result<Option<Item>, ExportError> {
        let rest = &self.bytes[self.at..];
        if rest.is_empty() {
            return Ok(None);
        }
        if self.is_ended {
            return Err(self.flaw_at(Flaw::Trailing));
        }
        let Some(due) = self.due else { return self.header() };
        let mut r = Reader::new(rest);
        match self.item(&mut r, due) {
            Ok(item) => {
                self.at += r.position();
                match &item {
                    Item::End { .. } => self.is_ended = true,
                    _ => self.due = Some(due.saturating_add(1)),
                }
                Ok(Some(item))
            }
            Err(ItemError::Cbor(Error { kind: ErrorKind::Truncated, .. }))
                if rest.len() <= MAX_ITEM =>
            {
                Ok(None)
            }
            Err(ItemError::Cbor(Error { kind: ErrorKind::Truncated, .. })) => {
                Err(self.flaw_at(Flaw::TooLong))
            }
            Err(ItemError::Cbor(Error {
                kind: ErrorKind::Unexpected { .. } | ErrorKind::Invalid(_),
                ..
            })) => Err(self.flaw_at(Flaw::NotAnItem)),
            Err(ItemError::Cbor(Error { kind, .. })) => Err(self.flaw_at(Flaw::NotCbor(kind))),
            Err(ItemError::Flaw(flaw)) => Err(self.flaw_at(flaw)),
        }
    }

    /// Must be called at the end of the input. Returns an error if the export is incomplete.
    pub fn finish(&self) -> Result<(), ExportError> {
        match self.due {
            _ if self.is_ended && self.waiting() == 0 => Ok(()),
            // Input without a complete header.
            None => Err(ExportError::NotAnExport),
            Some(_) => Err(self.flaw_at(Flaw::Cut { inside: self.waiting() > 0 })),
        }
    }

    fn flaw_at(&self, flaw: Flaw) -> ExportError {
        let offset = self.offset + self.at as u64;
        ExportError::Flawed { index: self.due.unwrap_or_default(), offset, flaw }
    }

    fn header(&mut self) -> Result<Option<Item>, ExportError> {
        /// The maximum length of a header, in bytes.
        const MAX_HEADER: usize = MAX_NAME_BYTES + 128;
        let rest = &self.bytes[self.at..];
        let mut r = Reader::new(rest);
        let magic = read_magic(&mut r);
        self.version = magic.as_ref().map_or(0, |(_, version)| *version);
        let read = match magic {
            Ok((_, version)) if !(OLDEST_VERSION..=VERSION).contains(&version) => {
                return Err(ExportError::OtherVersion(version));
            }
            Ok((items, _)) => read_header(&mut r, items),
            Err(error) => Err(error),
        };
        let header = match read {
            Ok(header) if (1..u64::MAX).contains(&header.first) => header,
            Err(Error { kind: ErrorKind::Truncated, .. }) if rest.len() <= MAX_HEADER => {
                return Ok(None);
            }
            _ => return Err(ExportError::NotAnExport),
        };
        let len = r.position();
        if header.is_whole() && header.chain != header.space {
            return Err(self.flaw_at(Flaw::Beginning));
        }
        self.at += len;
        self.due = Some(header.first);
        Ok(Some(Item::Header(header)))
    }

    fn item(&self, r: &mut Reader<'_>, due: u64) -> Result<Item, ItemError> {
        let offset = self.offset + self.at as u64;
        let items = r.array()?;
        if items == 3 {
            let end = read_end(r)?;
            let last = due - 1;
            if end.index != last {
                return Err(ItemError::Flaw(Flaw::OtherEnd { last, found: end.index }));
            }
            return Ok(Item::End { end, offset });
        }
        if !(items == 4 || (items == 5 && self.version > OLDEST_VERSION)) {
            return Err(r.invalid("neither an envelope nor the end").into());
        }
        let index = r.uint()?;
        if index != due {
            return Err(ItemError::Flaw(Flaw::OutOfOrder { due, found: index }));
        }
        let time = r.uint()?;
        let from = self.at + r.position();
        let command = r.item()?;
        if command.len() > MAX_COMMAND_BYTES {
            return Err(ItemError::Flaw(Flaw::TooLong));
        }
        let command = self.bytes.slice(from..from + command.len());
        let check = r.fixed()?;
        let void = if items == 5 { Some(Void::read(r)?) } else { None };
        Ok(Item::Envelope(Envelope { index, time, command, check, void, offset }))
    }
}

/// Why an item could not be read.
enum ItemError {
    Cbor(Error),
    Flaw(Flaw),
}

impl From<Error> for ItemError {
    fn from(error: Error) -> Self {
        Self::Cbor(error)
    }
}

/// Reads the beginning of the header: the number of its items, and the version.
fn read_magic(r: &mut Reader<'_>) -> Result<(usize, u64), Error> {
    r.tag(SELF_DESCRIBED)?;
    let items = r.array()?;
    if r.text()? != MAGIC {
        return Err(r.invalid("another kind of file"));
    }
    Ok((items, r.uint()?))
}

fn read_header(r: &mut Reader<'_>, items: usize) -> Result<Header, Error> {
    if items != HEADER_ITEMS {
        return Err(r.invalid("a header of another length"));
    }
    let space = r.fixed()?;
    let name = r.text()?;
    if name.len() > MAX_NAME_BYTES {
        return Err(r.invalid("a name that is too long"));
    }
    Ok(Header { space, name: name.to_owned(), first: r.uint()?, chain: r.fixed()? })
}

fn read_end(r: &mut Reader<'_>) -> Result<End, Error> {
    if r.text()? != END {
        return Err(r.invalid("not the end"));
    }
    Ok(End { index: r.uint()?, chain: r.fixed()? })
}
