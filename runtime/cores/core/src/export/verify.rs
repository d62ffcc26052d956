//! Verification of an export's chain.

use super::void::{check as check_of, encoded};
use super::{End, Envelope, ExportError, Flaw, Header, Item, Parser};
use crate::apply::Chain;
use crate::command::Command;
use bytes::Bytes;

/// Compares the commands of an export with its chain.
#[derive(Clone, Debug)]
pub struct Verifier {
    chain: Chain,
}

impl Verifier {
    /// Starts after the header of an export.
    pub fn new(header: &Header) -> Self {
        let index = header.first.saturating_sub(1);
        Self { chain: Chain { index, time: 0, hash: header.chain } }
    }

    /// The place of the last command.
    pub fn place(&self) -> &Chain {
        &self.chain
    }

    /// Verifies the next command.
    pub fn envelope(&mut self, envelope: &Envelope) -> Result<(), ExportError> {
        let &Envelope { index, time, ref command, check, ref void, offset } = envelope;
        let fail = |flaw| Err(ExportError::Flawed { index, offset, flaw });
        if index != self.chain.index.saturating_add(1) {
            let due = self.chain.index.saturating_add(1);
            return fail(Flaw::OutOfOrder { due, found: index });
        }
        if time < self.chain.time && !Command::corrects_time(command) {
            return fail(Flaw::Backwards);
        }
        self.chain.follow(time, command);
        if check_of(&self.chain.hash, &encoded(void.as_ref())) != check {
            return fail(Flaw::Check);
        }
        Ok(Command::check_supported(command)?)
    }

    /// Verifies the end.
    pub fn end(&self, end: &End, offset: u64) -> Result<(), ExportError> {
        let index = self.chain.index;
        let fail = |flaw| Err(ExportError::Flawed { index, offset, flaw });
        if end.index != index {
            return fail(Flaw::OtherEnd { last: index, found: end.index });
        }
        if end.chain != self.chain.hash {
            return fail(Flaw::EndChain);
        }
        Ok(())
    }
}

/// Parses and verifies an export, chunk by chunk.
#[derive(Debug, Default)]
pub struct Reader {
    parser: Parser,
    verifier: Option<Verifier>,
    end: Option<End>,
}

impl Reader {
    /// Creates a reader at the start of an export.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a chunk of the export.
    pub fn push(&mut self, chunk: Bytes) {
        self.parser.push(chunk);
    }

    /// Returns the next item, verified, or `None` if it is not complete yet.
    pub fn next_item(&mut self) -> Result<Option<Item>, ExportError> {
        let item = self.parser.next_item()?;
        match (&item, &mut self.verifier) {
            (Some(Item::Header(header)), verifier) => {
                *verifier = Some(Verifier::new(header));
            }
            (Some(Item::Envelope(envelope)), Some(verifier)) => verifier.envelope(envelope)?,
            (Some(Item::End { end, offset }), Some(verifier)) => {
                verifier.end(end, *offset)?;
                self.end = Some(end.clone());
            }
            // The parser returns the header first.
            (Some(_), None) | (None, _) => {}
        }
        Ok(item)
    }

    /// The last verified index with its time and chain; `None` before the header.
    pub fn place(&self) -> Option<&Chain> {
        self.verifier.as_ref().map(Verifier::place)
    }

    /// Must be called at the end of the input. Returns the end if the export is complete.
    pub fn finish(self) -> Result<End, ExportError> {
        self.parser.finish()?;
        self.end.ok_or(ExportError::NotAnExport)
    }
}
