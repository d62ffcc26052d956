//! Writing of exports.

use super::void::{check, encoded};
use super::{CHECK_BYTES, END, HEADER_ITEMS, Header, MAGIC, VERSION, Void};
use crate::apply::{Chain, time_after};
use crate::log::SELF_DESCRIBED;
use std::ops::Range;
use synod_term::cbor;

/// The length of a check's head, in bytes.
const CHECK_HEAD: usize = 1;

/// Appends an export to buffers of the caller, item by item.
#[derive(Clone, Debug)]
pub struct Writer {
    chain: Chain,
}

impl Writer {
    /// Begins an export of all commands after `place`.
    pub fn begin(space: [u8; 32], name: &str, place: &Chain, out: &mut Vec<u8>) -> Self {
        let header = Header::after(space, name, place);
        append(out, |w| {
            w.tag(SELF_DESCRIBED).array(HEADER_ITEMS).text(MAGIC).uint(VERSION);
            w.bytes(&header.space).text(&header.name).uint(header.first).bytes(&header.chain);
        });
        Self { chain: *place }
    }

    /// The place of the last command that was written.
    pub fn place(&self) -> &Chain {
        &self.chain
    }

    /// Writes the next command with its time stamp, and why it had no effect, if so.
    pub fn envelope(&mut self, stamp: u64, command: &[u8], void: Option<&Void>, out: &mut Vec<u8>) {
        self.chain.follow(stamp, command);
        let (Chain { index, time, hash }, void) = (&self.chain, encoded(void));
        append(out, |w| {
            w.array(items(&void)).uint(*index).uint(*time).raw(command);
            w.bytes(&check(hash, &void)).raw(&void);
        });
    }

    /// Completes the checks of envelopes, which must contain the next commands, and returns their bytes.
    pub fn seal(&mut self, envelopes: Envelopes) -> Vec<u8> {
        let Envelopes { mut bytes, ranges } = envelopes;
        for EnvelopeRange { time, command, end: item } in ranges {
            let Range { start, end } = command;
            self.chain.follow(time, &bytes[start..end]);
            let at = end + CHECK_HEAD;
            let sealed = check(&self.chain.hash, &bytes[at + CHECK_BYTES..item]);
            bytes[at..at + CHECK_BYTES].copy_from_slice(&sealed);
        }
        bytes
    }

    /// Writes the end.
    pub fn end(self, out: &mut Vec<u8>) {
        append(out, |w| {
            w.array(3).text(END).uint(self.chain.index).bytes(&self.chain.hash);
        });
    }
}

/// Envelopes without checks, which [`Writer::seal`] completes.
#[derive(Clone, Debug, Default)]
pub struct Envelopes {
    bytes: Vec<u8>,
    ranges: Vec<EnvelopeRange>,
}

#[derive(Clone, Debug)]
struct EnvelopeRange {
    time: u64,
    /// The range of the command; the check follows it.
    command: Range<usize>,
    /// The end of the envelope.
    end: usize,
}

impl Envelopes {
    /// Creates an empty list that reuses `buffer`.
    pub fn onto(mut buffer: Vec<u8>) -> Self {
        buffer.clear();
        Self { bytes: buffer, ranges: Vec::new() }
    }

    /// The length in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Whether there are no envelopes.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }
}

/// Writes envelopes without checks. This needs no chain, so it can run on another thread.
#[derive(Clone, Copy, Debug)]
pub struct EnvelopeWriter {
    index: u64,
    time: u64,
}

impl EnvelopeWriter {
    /// Starts after `place`.
    pub fn after(place: &Chain) -> Self {
        Self { index: place.index, time: place.time }
    }

    /// The index and time of the next command with this time stamp.
    pub fn next(&self, stamp: u64, command: &[u8]) -> (u64, u64) {
        (self.index + 1, time_after(self.time, stamp, command))
    }

    /// Writes the next command with its time stamp, and why it had no effect, if so.
    pub fn envelope(
        &mut self,
        stamp: u64,
        command: &[u8],
        void: Option<&Void>,
        envelopes: &mut Envelopes,
    ) {
        (self.index, self.time) = self.next(stamp, command);
        let (index, time) = (self.index, self.time);
        let (mut start, void) = (0, encoded(void));
        append(&mut envelopes.bytes, |w| {
            start = w.array(items(&void)).uint(index).uint(time).len();
            w.raw(command).bytes(&[0; CHECK_BYTES]).raw(&void);
        });
        let (command, end) = (start..start + command.len(), envelopes.bytes.len());
        envelopes.ranges.push(EnvelopeRange { time, command, end });
    }
}

/// The number of items in an envelope.
fn items(void: &[u8]) -> usize {
    if void.is_empty() { 4 } else { 5 }
}

fn append(out: &mut Vec<u8>, write: impl FnOnce(&mut cbor::Writer)) {
    let mut w = cbor::Writer::onto(std::mem::take(out));
    write(&mut w);
    *out = w.into_vec();
}
