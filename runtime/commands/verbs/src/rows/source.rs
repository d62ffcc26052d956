//! The text of a large file, a piece at a time.

use super::decode::{Decoder, line_feeds};
use super::read::ReadError;
use std::io::Read;

const CHUNK: usize = 256 << 10;

pub(crate) struct Source<R> {
    pub(super) input: R,
    pub(super) decoder: Decoder,
    /// What is decoded and not yet read, and the number of lines before it.
    pub(crate) text: String,
    pub(super) before: usize,
    pub(super) has_ended: bool,
}

impl<R: Read> Source<R> {
    /// Reads the beginning, with at least one line unless that is too long.
    pub(crate) fn open(input: R) -> Result<Self, ReadError> {
        let (decoder, text) = Default::default();
        let mut source = Self { input, decoder, text, before: 0, has_ended: false };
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
        filled.map_err(|why| ReadError { line: self.before + line_feeds(&self.text) + 1, why })
    }
}
