//! The text of a large file or of a pipe, a piece at a time.
//!
//! Such an input does not fit into memory, and a piece may end within a character. A [`Source`] decodes what it reads and
//! appends it to its text. Its reader removes what it has used, and adds the lines of that to `before`, so that errors
//! name the right line.

use super::decode::{advice, line_feeds};
use super::read::ReadError;
use std::io::{ErrorKind, Read};
use synod_term::plain_text::{Decoder, Encoding};

const CHUNK: usize = 256 << 10;
/// What a pipe holds.
const PIPE_BYTES: usize = 64 << 10;

pub(crate) struct Source<R> {
    input: R,
    decoder: Option<Decoder>,
    /// What is decoded and not yet read, and the number of lines before it.
    pub(crate) text: String,
    pub(super) before: usize,
    pub(super) has_ended: bool,
}

impl<R: Read> Source<R> {
    /// Reads nothing yet.
    pub(super) fn new(input: R, encoding: Option<&'static Encoding>) -> Self {
        let (decoder, text) = (Some(Decoder::new(encoding)), String::new());
        Self { input, decoder, text, before: 0, has_ended: false }
    }

    /// Reads the beginning, with at least one line unless that is too long.
    pub(crate) fn open(input: R, encoding: Option<&'static Encoding>) -> Result<Self, ReadError> {
        let mut source = Self::new(input, encoding);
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
        let mut bytes = Vec::new();
        let read = self.input.by_ref().take(wanted as u64).read_to_end(&mut bytes);
        let filled =
            read.map_err(|e| e.to_string()).and_then(|len| self.take(&bytes, len < wanted));
        filled.map_err(|why| self.error_at_end(why))
    }

    /// Waits for more text, and takes what has arrived. Returns false if a signal has interrupted the wait.
    pub(super) fn fill_once(&mut self) -> Result<bool, String> {
        let mut chunk = [0; PIPE_BYTES];
        let len = match self.input.read(&mut chunk) {
            Err(e) if e.kind() == ErrorKind::Interrupted => return Ok(false),
            read => read.map_err(|e| e.to_string())?,
        };
        self.take(&chunk[..len], len == 0).map(|()| true)
    }

    fn take(&mut self, bytes: &[u8], is_end: bool) -> Result<(), String> {
        self.has_ended = is_end;
        // A decoder that has ended takes nothing more, and a short file is asked once more for its end.
        let Some(decoder) = &mut self.decoder else { return Ok(()) };
        let decoded = decoder.decode(bytes, is_end, &mut self.text);
        self.decoder.take_if(|_| is_end || decoded.is_err());
        decoded.map_err(advice)
    }

    /// Returns an error in the line where the text ends.
    pub(super) fn error_at_end(&self, why: String) -> ReadError {
        ReadError { line: self.before + line_feeds(&self.text) + 1, why }
    }
}
