//! Reading of items from a file, one by one. Memory is limited to one chunk and one item.

use super::READ_CHUNK;
use super::disk::{DiskError, File};
use super::record::Flaw;
use bytes::{Bytes, BytesMut};

/// A position in a file, with the bytes after it.
#[derive(Debug)]
pub(crate) struct Scan<F> {
    file: F,
    number: u64,
    /// Bytes of the file from `chunk_at` on.
    chunk: Bytes,
    chunk_at: u64,
    /// The offset of the next item in the chunk.
    next: usize,
    /// The offset at which reading ends.
    end: u64,
}

/// The result of reading an item.
#[derive(Debug)]
pub(crate) enum Step<T> {
    Item(T),
    Flaw(Flaw),
    End,
}

/// Parses the item at the start of the bytes, given the file's number and the item's offset. [`Flaw::Ends`] means that
/// a longer input may contain an item.
pub(crate) type Parse<T> = fn(&[u8], u64, u64) -> Result<T, Flaw>;

impl<F: File> Scan<F> {
    /// Reads the file with this number from `offset` to `end`.
    pub(crate) fn new(file: F, number: u64, offset: u64, end: u64) -> Self {
        Self { file, number, chunk: Bytes::new(), chunk_at: offset, next: 0, end }
    }

    /// The offset of the next item in the file.
    pub(crate) fn offset(&self) -> u64 {
        self.chunk_at + self.next as u64
    }

    /// The number of the file.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Sets the number of the file, once it is known.
    pub(crate) fn set_number(&mut self, number: u64) {
        self.number = number;
    }

    /// The bytes from the current position on that have been read. [`Scan::pass`] skips them.
    pub(crate) fn rest(&self) -> &[u8] {
        &self.chunk[self.next..]
    }

    /// Parses the next item, of at most `longest` bytes, without skipping it.
    pub(crate) fn step<T>(
        &mut self,
        longest: usize,
        parse: Parse<T>,
    ) -> Result<Step<T>, DiskError> {
        if self.next == self.chunk.len() && !self.fill(1)? {
            return Ok(Step::End);
        }
        loop {
            match parse(self.rest(), self.number, self.offset()) {
                Ok(item) => return Ok(Step::Item(item)),
                Err(Flaw::Ends) => {
                    let wanted = self.rest().len() + 1;
                    if wanted > longest || !self.fill(wanted)? {
                        return Ok(Step::Flaw(Flaw::Ends));
                    }
                }
                Err(flaw) => return Ok(Step::Flaw(flaw)),
            }
        }
    }

    /// Skips `len` bytes that have been read.
    pub(crate) fn pass(&mut self, len: usize) {
        self.next = (self.next + len).min(self.chunk.len());
    }

    /// A range of the bytes from the current position on. It shares the chunk, which therefore remains in memory.
    pub(crate) fn slice(&self, range: std::ops::Range<usize>) -> Bytes {
        self.chunk.slice(self.next + range.start..self.next + range.end)
    }

    /// Reads until at least `wanted` bytes are available and the chunk is full, or the file ends. Returns whether they
    /// are available.
    pub(crate) fn fill(&mut self, wanted: usize) -> Result<bool, DiskError> {
        let have = self.rest().len();
        if have >= wanted {
            return Ok(true);
        }
        let at = self.offset();
        let left = usize::try_from(self.end.saturating_sub(at)).unwrap_or(usize::MAX);
        // For an item longer than a chunk, the size is doubled, so that the total cost of copying is linear.
        let size = (have * 2).max(wanted).max(READ_CHUNK).min(left);
        if size == have {
            return Ok(false);
        }
        let mut chunk = match std::mem::take(&mut self.chunk).try_into_mut() {
            Ok(mut mine) => {
                mine.copy_within(self.next.., 0);
                mine.resize(size, 0);
                mine
            }
            Err(shared) => {
                let mut fresh = BytesMut::zeroed(size);
                fresh[..have].copy_from_slice(&shared[self.next..]);
                fresh
            }
        };
        let read = self.file.read_at(at + have as u64, &mut chunk[have..])?;
        chunk.truncate(have + read);
        (self.chunk, self.chunk_at, self.next) = (chunk.freeze(), at, 0);
        Ok(have + read >= wanted)
    }
}
