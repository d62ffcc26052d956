//! Writing an export's envelopes on a separate thread, ahead of the caller that completes them with the chain.

use super::{Commands, Past, PastError, Span};
use bytes::Bytes;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use synod_core::apply::{Chain, State};
use synod_core::command::Command;
use synod_core::export::{EnvelopeWriter, Envelopes, Void};
use synod_core::kb::catch_damage;

/// The maximum length of the queues of envelopes and of spare buffers.
const MAX_QUEUED: usize = 4;
/// The initial capacity of a buffer, in bytes. Its last command may exceed [`PIECE`].
const BUFFER_BYTES: usize = PIECE + PIECE / 4;

/// Writes the envelopes of a span without their checks.
#[derive(Debug)]
pub(super) struct EnvelopeSource {
    commands: Commands,
    span: Span,
    envelope_writer: EnvelopeWriter,
    /// The state after the commands so far. It shows which of the next ones have no effect.
    state: State,
    /// The first command, if it was already read.
    first: Option<(u64, Bytes)>,
    is_over: bool,
}

impl EnvelopeSource {
    /// Begins with the commands after `state`; `first` is the first one, if it was already read.
    pub(super) fn new(
        commands: Commands,
        span: Span,
        state: State,
        first: Option<(u64, Bytes)>,
    ) -> Self {
        let envelope_writer = EnvelopeWriter::after(&state.place());
        Self { commands, span, envelope_writer, state, first, is_over: false }
    }

    /// Whether the span has ended.
    pub(super) fn is_over(&self) -> bool {
        self.is_over
    }

    /// Writes the envelopes of the available commands, up to the size of a piece. Blocks while reading.
    pub(super) fn fill(&mut self, envelopes: &mut Envelopes) -> Result<(), PastError> {
        let Self { commands, span, envelope_writer, state, first, is_over } = self;
        while !*is_over && envelopes.len() < PIECE {
            let next = match first.take() {
                Some(first) => Some(first),
                None => commands.next_command()?,
            };
            let Some((stamp, command)) = next else { break };
            // Only the index and the time: the writer computes the chain.
            let (index, time) = envelope_writer.next(stamp, &command);
            let place = Chain { index, time, hash: [0; 32] };
            *is_over = span.ends_before(&place);
            if !*is_over {
                let void = void(state, &place, &command);
                envelope_writer.envelope(stamp, &command, void.as_ref(), envelopes);
            }
        }
        Ok(())
    }

    /// Continues with the commands that have been added since.
    pub(super) fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.commands.renew(past)
    }
}

/// Applies a command, and returns why it had no effect, if so.
fn void(state: &mut State, place: &Chain, command: &Bytes) -> Option<Void> {
    let command = Command::decode(command).ok();
    // Opening a session again returns its number, which is an effect.
    let opens = matches!(command, Some(Command::OpenSession { .. }));
    let applied = state.apply_decoded(place, command);
    Void::of(place.index, &applied.outcome).filter(|_| !opens)
}

/// A thread that writes envelopes until the end of the available commands, or until this is dropped.
#[derive(Debug)]
pub(super) struct EnvelopeThread {
    finished: Option<Receiver<Envelopes>>,
    /// Buffers of pieces that were written, for reuse.
    used: SyncSender<Vec<u8>>,
    thread: Option<JoinHandle<Result<EnvelopeSource, PastError>>>,
}

impl EnvelopeThread {
    pub(super) fn start(mut source: EnvelopeSource) -> Result<Self, PastError> {
        let (sender, finished) = sync_channel(MAX_QUEUED);
        let (used, buffers) = sync_channel::<Vec<u8>>(MAX_QUEUED);
        let work = move || {
            loop {
                let mut buffer = buffers.try_recv().unwrap_or_default();
                buffer.clear();
                buffer.reserve(BUFFER_BYTES);
                let mut envelopes = Envelopes::onto(buffer);
                let filled = catch_damage(|| source.fill(&mut envelopes))?;
                let is_last = envelopes.len() < PIECE;
                // What was read before an error is valid, and comes first.
                if !envelopes.is_empty() && sender.send(envelopes).is_err() {
                    return Ok(source);
                }
                filled?;
                if is_last {
                    return Ok(source);
                }
            }
        };
        let thread = thread::Builder::new().name("envelopes".to_owned()).spawn(work);
        let thread = Some(thread.map_err(PastError::Thread)?);
        Ok(Self { finished: Some(finished), used, thread })
    }

    /// Returns a buffer for reuse.
    pub(super) fn return_buffer(&self, buffer: Vec<u8>) {
        if buffer.capacity() > 0 {
            // If enough buffers are waiting, this one is not needed.
            drop(self.used.try_send(buffer));
        }
    }

    /// The next envelopes; `None` at the end.
    pub(super) fn next_envelopes(&mut self) -> Option<Envelopes> {
        self.finished.as_ref()?.recv().ok()
    }

    /// Waits for the thread, and returns its source for the following commands, or its error.
    pub(super) fn end(mut self) -> Result<EnvelopeSource, PastError> {
        match self.stop() {
            Some(Ok(ended)) => ended,
            // The thread has panicked, or was already joined.
            Some(Err(_)) | None => Err(PastError::Closed),
        }
    }

    fn stop(&mut self) -> Option<thread::Result<Result<EnvelopeSource, PastError>>> {
        self.finished = None;
        self.thread.take().map(JoinHandle::join)
    }
}

impl Drop for EnvelopeThread {
    fn drop(&mut self) {
        // The result is not needed.
        drop(self.stop());
    }
}

/// The size of a piece, in bytes.
pub const PIECE: usize = 256 << 10;
