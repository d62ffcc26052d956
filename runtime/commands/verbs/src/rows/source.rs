//! The text of a large file or of a pipe, a piece at a time.
//!
//! Such an input does not fit into memory, and a piece may end within a character. A [`Source`] decodes what it reads and
//! appends it to its text. Its reader removes what it has used, and adds the lines of that to `before`, so that errors
//! name the right line.

use super::decode::{Decoder, line_feeds};
use super::read::ReadError;
use std::io::{ErrorKind, Read};

const CHUNK: usize = 256 << 10;
/// What a pipe holds.
const PIPE_BYTES: usize = 64 << 10;

pub(crate) struct Source<R> {
    input: R,
    decoder: Decoder,
    /// What is decoded and not yet read, and the number of lines before it.
    pub(crate) text: String,
    pub(super) before: usize,
    pub(super) has_ended: bool,
}

impl<R: Read> Source<R> {
    /// Reads nothing yet.
    pub(super) fn new(input: R) -> Self {
        let (decoder, text) = Default::default();
        Self { input, decoder, text, before: 0, has_ended: false }
    }

    /// Reads the beginning, with at least one line unless that is too long.
    pub(crate) fn open(input: R) -> Result<Self, ReadError> {
        let mut source = Self::new(input);
        while source.can_grow() && !source.text.trim_start().contains(['\n', '\r']) {
            source.fill()?;
        }
        Ok(source)
    }

    pub(super) fn can_grow(&self) -> bool {
        !self.has_ended && self.text.len() <= synod_term::MAX_TEXT_BYTES
    }

    /// Reads at least as much as it has, so that searching a long text again and again takes linear time.
    pub(super) fn fill(&mut self) -> Result<(), ReadError> {
        let wanted = CHUNK.max(self.text.len());
        let read = self.input.by_ref().take(wanted as u64).read_to_end(&mut self.decoder.bytes);
        let filled = read.map_err(|e| e.to_string()).and_then(|len| {
            self.has_ended = len < wanted;
            Ok(self.decoder.decode(self.has_ended, &mut self.text)?)
        });
        filled.map_err(|why| self.error_at_end(why))
    }

    /// Waits for more text, and takes what has arrived. Returns false if a signal has interrupted the wait.
    pub(super) fn fill_once(&mut self) -> Result<bool, String> {
        let mut chunk = [0; PIPE_BYTES];
        let len = match self.input.read(&mut chunk) {
            Err(e) if e.kind() == ErrorKind::Interrupted => return Ok(false),
            read => read.map_err(|e| e.to_string())?,
        };
        self.has_ended = len == 0;
        self.decoder.bytes.extend_from_slice(&chunk[..len]);
        self.decoder.decode(self.has_ended, &mut self.text)?;
        Ok(true)
    }

    /// Returns an error in the line where the text ends.
    pub(super) fn error_at_end(&self, why: String) -> ReadError {
        ReadError { line: self.before + line_feeds(&self.text) + 1, why }
    }
}
