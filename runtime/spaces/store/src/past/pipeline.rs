//! Reading an export as a stream: one thread parses it, and the caller verifies the chain.
//!
//! Between two threads there is a queue of [`QUEUE`] groups of [`GROUP`] commands. Only verified commands are passed
//! on.

use bytes::Bytes;
use std::io::{self, Read};
use std::sync::mpsc::SyncSender;
use synod_core::apply::Chain;
use synod_core::export::{End, Envelope, ExportError, Header, Item, Parser, Verifier};

/// The maximum number of commands in a group.
const GROUP: usize = 1024;
/// The size at which a group is complete, in bytes of commands.
const GROUP_BYTES: usize = 256 << 10;
/// The maximum number of groups in a queue.
pub(super) const QUEUE: usize = 4;
/// The number of bytes that are read at once.
const CHUNK: usize = 256 << 10;

/// Why an export cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum StreamError {
    /// The input cannot be read.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The export is invalid or incomplete.
    #[error(transparent)]
    Export(#[from] ExportError),
}

/// A message between two threads.
pub(super) enum Step<T> {
    Header(Header),
    Commands(Vec<T>),
    /// The end, with its offset in the file.
    End(End, u64),
}

/// The next step, or the final error.
pub(super) type Message<T> = Result<Step<T>, StreamError>;

/// Reads and parses an export until its end, or until the receiver is dropped.
pub(super) fn read(source: impl Read, to: &SyncSender<Message<Envelope>>) {
    let mut reading = Reading { group: Vec::with_capacity(GROUP), bytes: 0, end: None, to };
    let ended = reading.all(source);
    // Commands before an error are valid, and an earlier error has to be reported first.
    if reading.flush().is_none() {
        return;
    }
    let last = match (ended, reading.end.take()) {
        (Some(Ok(())), Some((end, offset))) => Ok(Step::End(end, offset)),
        (Some(Ok(())), None) => Err(ExportError::NotAnExport.into()),
        (Some(Err(e)), _) => Err(e),
        (None, _) => return,
    };
    drop(to.send(last));
}

struct Reading<'a> {
    group: Vec<Envelope>,
    bytes: usize,
    end: Option<(End, u64)>,
    to: &'a SyncSender<Message<Envelope>>,
}

impl Reading<'_> {
    /// Returns `None` if the receiver was dropped.
    fn all(&mut self, mut source: impl Read) -> Option<Result<(), StreamError>> {
        let mut parser = Parser::new();
        loop {
            loop {
                match parser.next_item() {
                    Ok(None) => break,
                    Ok(Some(item)) => self.take(item)?,
                    Err(e) => return Some(Err(e.into())),
                }
            }
            let mut chunk = vec![0; CHUNK];
            match source.read(&mut chunk) {
                Ok(0) => return Some(parser.finish().map_err(StreamError::from)),
                Ok(len) => {
                    chunk.truncate(len);
                    parser.push(chunk.into());
                }
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Some(Err(e.into())),
            }
        }
    }

    fn take(&mut self, item: Item) -> Option<()> {
        match item {
            Item::Header(header) => self.to.send(Ok(Step::Header(header))).ok(),
            Item::Envelope(envelope) => {
                self.bytes += envelope.command.len();
                self.group.push(envelope);
                let is_full = self.group.len() >= GROUP || self.bytes >= GROUP_BYTES;
                if is_full { self.flush() } else { Some(()) }
            }
            Item::End { end, offset } => {
                self.end = Some((end, offset));
                Some(())
            }
        }
    }

    fn flush(&mut self) -> Option<()> {
        self.bytes = 0;
        let group = std::mem::replace(&mut self.group, Vec::with_capacity(GROUP));
        if group.is_empty() { Some(()) } else { self.to.send(Ok(Step::Commands(group))).ok() }
    }
}

/// Verifies the chain of an export.
#[derive(Default)]
pub(super) struct ChainVerifier(Option<Verifier>);

impl ChainVerifier {
    /// Returns the verified part of a step, and the error that ended the verification, if any.
    pub(super) fn step(
        &mut self,
        step: Message<Envelope>,
    ) -> (Option<Step<(Chain, Bytes)>>, Option<StreamError>) {
        match (step, &mut self.0) {
            (Err(e), _) => (None, Some(e)),
            (Ok(Step::Header(header)), verifier) => {
                *verifier = Some(Verifier::new(&header));
                (Some(Step::Header(header)), None)
            }
            (Ok(Step::Commands(envelopes)), Some(verifier)) => {
                let mut group = Vec::with_capacity(envelopes.len());
                for envelope in envelopes {
                    if let Err(e) = verifier.envelope(&envelope) {
                        return (Some(Step::Commands(group)), Some(e.into()));
                    }
                    group.push((*verifier.place(), envelope.command));
                }
                (Some(Step::Commands(group)), None)
            }
            (Ok(Step::End(end, offset)), Some(verifier)) => match verifier.end(&end, offset) {
                Ok(()) => (Some(Step::End(end, offset)), None),
                Err(e) => (None, Some(e.into())),
            },
            // The sender begins with a header.
            (Ok(_), None) => (None, Some(ExportError::NotAnExport.into())),
        }
    }
}
