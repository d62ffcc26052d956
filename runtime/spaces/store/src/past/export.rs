//! Exports of a space's history, piece by piece.
//!
//! Two threads share the work: one reads the log and writes envelopes, ahead of the caller, which computes the chain
//! and completes the envelopes with their checks. Commands that were added later are processed by the caller alone.

use super::envelopes::{EnvelopeSource, EnvelopeThread};
use super::{At, Past, PastError, Span, next_place};
use synod_core::apply::Chain;
use synod_core::export::{Envelopes, Writer};

pub use super::envelopes::PIECE;

/// An export of the commands of a span.
#[derive(Debug)]
pub struct Exporter {
    writer: Writer,
    /// The header, until it is returned.
    begin: Option<Vec<u8>>,
    /// The thread that writes envelopes. It ends when this is dropped.
    thread: Option<EnvelopeThread>,
    /// Writes envelopes once the thread has ended; `None` after an error.
    source: Option<EnvelopeSource>,
}

impl Exporter {
    /// Opens the export at the beginning of the span. Blocks.
    pub fn open(past: &Past, span: Span) -> Result<Self, PastError> {
        let span = past.corrected(span);
        let begins = span.point_before();
        let (mut state, mut commands) = past.state_before(begins)?;
        state.skip_changes(true);
        let held = loop {
            let Some((stamp, command)) = commands.next_command()? else { break None };
            let next = next_place(&state, stamp, &command);
            if span.holds(&next) || span.ends_before(&next) {
                break Some((stamp, command));
            }
            state.apply(stamp, &command);
        };
        let place = state.place();
        match begins {
            At::Index(asked) if asked > place.index => {
                return Err(PastError::Ahead { asked, last: place.index });
            }
            _ => {}
        }
        let mut begin = Vec::new();
        let writer = Writer::begin(past.id(), past.name(), &place, &mut begin);
        let thread = EnvelopeThread::start(EnvelopeSource::new(commands, span, state, held))?;
        Ok(Self { writer, begin: Some(begin), thread: Some(thread), source: None })
    }

    /// The place of the last command in the export.
    pub fn place(&self) -> &Chain {
        self.writer.place()
    }

    /// Whether the span has ended.
    pub fn is_over(&self) -> bool {
        self.source.as_ref().is_some_and(EnvelopeSource::is_over)
    }

    /// The next piece; `None` if there are no more commands at the moment. Blocks.
    pub fn next_piece(&mut self) -> Result<Option<Vec<u8>>, PastError> {
        self.next_piece_into(Vec::new)
    }

    /// Like [`Exporter::next_piece`], and reuses the buffer that `spare` returns for a later piece.
    pub fn next_piece_into(
        &mut self,
        spare: impl FnOnce() -> Vec<u8>,
    ) -> Result<Option<Vec<u8>>, PastError> {
        if let Some(begin) = self.begin.take() {
            return Ok(Some(begin));
        }
        if let Some(thread) = &mut self.thread {
            thread.return_buffer(spare());
            if let Some(envelopes) = thread.next_envelopes() {
                return Ok(Some(self.writer.seal(envelopes)));
            }
            self.source = self.thread.take().map(EnvelopeThread::end).transpose()?;
        }
        let Some(source) = &mut self.source else { return Ok(None) };
        let mut envelopes = Envelopes::default();
        source.fill(&mut envelopes)?;
        Ok((!envelopes.is_empty()).then(|| self.writer.seal(envelopes)))
    }

    /// Continues with the commands that have been added since.
    pub fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.source.as_mut().map_or(Ok(()), |source| source.renew(past))
    }

    /// The last piece.
    pub fn finish(self) -> Vec<u8> {
        let mut last = self.begin.unwrap_or_default();
        self.writer.end(&mut last);
        last
    }
}
