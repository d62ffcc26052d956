//! The encoding of `/v1/propose`: splits the chunks of a request into items, and writes the answers.

use super::MAX_DRAFT_BYTES;
use bytes::{Bytes, BytesMut};
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::MAX_NAME_BYTES;
use synod_core::command::Op;
use synod_core::transaction::Draft;
use synod_space::{Ended, refusal_error};
use synod_term::Term;
use synod_term::cbor::{Error, ErrorKind, Head, Reader, Writer};
use synod_term::shape::is_ground;

const COMMITTED: u64 = 0;
const REFUSED: u64 = 1;
const NOT_PROPOSED: u64 = 2;

/// An item of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Item {
    /// Opens a session with this label.
    Hello(String),
    /// Resumes a session.
    Resume(u64),
    Proposal(Proposal),
}

/// A transaction to be proposed. Its draft has not been decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Proposal {
    pub(super) seq: u64,
    pub(super) acked: u64,
    pub(super) draft: Bytes,
}

impl Proposal {
    /// Decodes the draft. Its terms are checked when it is proposed.
    pub(super) fn read_draft(&self) -> Result<Draft, Error> {
        let draft = Draft::read(&self.draft)?;
        let has_variable =
            |event| !is_ground(event) && Term::decode_spelled(event).is_ok_and(|it| !it.is_data());
        let fault = draft.ops.iter().find_map(|op| match op {
            Op::Note { .. } => Some("a note, which only nodes write"),
            Op::Emit { event } if has_variable(event) => {
                Some("an event with a variable, which matches anything")
            }
            _ => None,
        });
        fault.map_or(Ok(draft), |why| Err(Reader::new(&self.draft).invalid(why)))
    }
}

/// Splits the chunks of a request into items. An item is copied only if it spans several chunks.
#[derive(Debug, Default)]
pub(super) struct Inbox {
    /// Input that has not been split: complete items, and perhaps a partial one.
    rest: Bytes,
    /// The beginning of an item that continues in the next chunk.
    partial: BytesMut,
    /// The least number of bytes that `partial` must have to be complete.
    wanted: usize,
}

/// The next item and its length.
enum Measured {
    Whole(Item, usize),
    /// The item is incomplete and has at least so many bytes.
    Partial(usize),
}

impl Inbox {
    /// Adds a chunk. [`Inbox::next`] must have returned `None` before.
    pub(super) fn push(&mut self, chunk: Bytes) {
        debug_assert!(self.rest.is_empty());
        if self.partial.is_empty() {
            self.rest = chunk;
            return;
        }
        self.partial.extend_from_slice(&chunk);
        if self.partial.len() >= self.wanted {
            self.rest = self.partial.split().freeze();
        }
    }

    /// Returns the next complete item.
    pub(super) fn next(&mut self) -> Result<Option<Item>, Error> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        match measure(&self.rest)? {
            Measured::Whole(item, len) => {
                self.rest = self.rest.slice(len..);
                Ok(Some(item))
            }
            Measured::Partial(wanted) => {
                self.wanted = wanted;
                self.partial.reserve(wanted);
                self.partial.extend_from_slice(&self.rest);
                self.rest = Bytes::new();
                Ok(None)
            }
        }
    }

    /// Whether there is an incomplete item.
    pub(super) fn is_inside_item(&self) -> bool {
        !self.rest.is_empty() || !self.partial.is_empty()
    }
}

fn measure(input: &Bytes) -> Result<Measured, Error> {
    let mut r = Reader::new(input);
    match cut(input, &mut r) {
        Ok(item) => Ok(Measured::Whole(item, r.position())),
        Err(Stop::Short(wanted)) => Ok(Measured::Partial(wanted)),
        // The length is unknown until the head is complete. It has at most nine bytes, so this happens at most nine
        // times.
        Err(Stop::Wrong(Error { kind: ErrorKind::Truncated, .. })) => {
            Ok(Measured::Partial(input.len() + 1))
        }
        Err(Stop::Wrong(error)) => Err(error),
    }
}

enum Stop {
    Short(usize),
    Wrong(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Self::Wrong(error)
    }
}

fn cut(input: &Bytes, r: &mut Reader<'_>) -> Result<Item, Stop> {
    let at = r.position();
    match r.head()? {
        Head::Array(1) => match r.head()? {
            Head::Uint(session) => Ok(Item::Resume(session)),
            Head::Text(len) if len <= MAX_NAME_BYTES => {
                expect(input, r, len)?;
                Ok(Item::Hello(r.take_text(len)?.to_owned()))
            }
            _ => Err(invalid(at, "a hello is [label] or [session]")),
        },
        Head::Array(3) => {
            let (seq, acked) = (r.uint()?, r.uint()?);
            if seq == 0 {
                return Err(invalid(at, "proposals are counted from 1"));
            }
            match r.head()? {
                Head::Bytes(len) if len > MAX_DRAFT_BYTES => {
                    let kind =
                        ErrorKind::TooMany { bound: MAX_DRAFT_BYTES, of: "bytes of a draft" };
                    Err(Stop::Wrong(Error { at, kind }))
                }
                Head::Bytes(len) => {
                    expect(input, r, len)?;
                    let from = r.position();
                    r.take(len)?;
                    Ok(Item::Proposal(Proposal {
                        seq,
                        acked,
                        draft: input.slice(from..from + len),
                    }))
                }
                _ => Err(invalid(at, "a draft is a byte string")),
            }
        }
        _ => Err(invalid(at, "an item is [label], [session] or [seq, acked, draft]")),
    }
}

/// Fails if the input has less than `len` further bytes.
fn expect(input: &Bytes, r: &Reader<'_>, len: usize) -> Result<(), Stop> {
    let wanted = r.position() + len;
    if input.len() < wanted { Err(Stop::Short(wanted)) } else { Ok(()) }
}

fn invalid(at: usize, why: &'static str) -> Stop {
    Stop::Wrong(Error { at, kind: ErrorKind::Invalid(why) })
}

/// Writes that the session is open.
pub(super) fn write_opened(w: &mut Writer, session: u64) {
    w.array(2).uint(0).uint(session);
}

/// Writes why the stream ends.
pub(super) fn write_ended(w: &mut Writer, code: &str, text: &str) {
    w.array(3).uint(0).text(code).text(text);
}

/// Writes the outcome of a proposal.
pub(super) fn write_outcome(w: &mut Writer, seq: u64, outcome: &Ended) {
    match outcome {
        Ended::Applied(Outcome::Committed(index)) => {
            w.array(3).uint(seq).uint(COMMITTED).uint(*index);
        }
        Ended::Applied(Outcome::Refused(_, why)) => {
            write_refused(w, seq, code_of(why), &refusal_error(why).message);
        }
        Ended::NotProposed(why) => {
            w.array(3).uint(seq).uint(NOT_PROPOSED).text(&why.to_string());
        }
    }
}

/// Writes that a proposal was refused and can never be committed.
pub(super) fn write_refused(w: &mut Writer, seq: u64, code: &str, text: &str) {
    w.array(4).uint(seq).uint(REFUSED).text(code).text(text);
}

fn code_of(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::Conflict(_) => "conflict",
        Refusal::TooOld => "too_old",
        Refusal::NoSession => "no_session",
        Refusal::OutOfWindow => "out_of_window",
        Refusal::StaleEpoch => "stale_epoch",
        Refusal::StaleCursor => "stale_cursor",
        Refusal::Full(_) => "full",
        Refusal::Malformed => "malformed",
        Refusal::NoLetter => "no_letter",
        Refusal::NoTicket => "no_ticket",
        Refusal::NameTaken => "name_taken",
        Refusal::StaleModule => "stale_module",
        Refusal::Removed => "removed",
        Refusal::Unchecked(_) => "invariant",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use synod_core::command::Op;
    use synod_space::Unavailable;
    use synod_term::Term;

    fn draft(event: &Term) -> Draft {
        let ops = vec![Op::Emit { event: event.encode().unwrap().into() }];
        Draft { version: 0, reads: Vec::new(), ops }
    }

    fn write_proposal(w: &mut Writer, seq: u64, draft: &[u8]) {
        w.array(3).uint(seq).uint(seq - 1).bytes(draft);
    }

    fn stream() -> (Bytes, Vec<Item>) {
        let mut w = Writer::new();
        w.array(1).text("bench");
        let mut wanted = vec![Item::Hello("bench".into())];
        w.array(1).uint(300);
        wanted.push(Item::Resume(300));
        for seq in [1, 23, 24, 70_000] {
            let mut bytes = Writer::new();
            draft(&Term::string("x".repeat(seq as usize % 999))).write(&mut bytes);
            write_proposal(&mut w, seq, bytes.as_slice());
            let draft = bytes.into_vec().into();
            wanted.push(Item::Proposal(Proposal { seq, acked: seq - 1, draft }));
        }
        (w.into_vec().into(), wanted)
    }

    fn take_all(inbox: &mut Inbox) -> Vec<Item> {
        std::iter::from_fn(|| inbox.next().unwrap()).collect()
    }

    #[test]
    fn items_do_not_depend_on_the_chunks() {
        let (bytes, wanted) = stream();
        for size in (1..=40).chain([100, 1000, bytes.len()]) {
            let mut inbox = Inbox::default();
            let mut found = Vec::new();
            for chunk in bytes.chunks(size) {
                inbox.push(Bytes::copy_from_slice(chunk));
                found.extend(take_all(&mut inbox));
            }
            assert_eq!(found, wanted, "in chunks of {size}");
            assert!(!inbox.is_inside_item());
        }
    }

    #[test]
    fn a_draft_reads_back() {
        let mut w = Writer::new();
        let wanted = draft(&Term::structure("open", [Term::atom("alice")]));
        wanted.write(&mut w);
        let read = |bytes: &[u8]| {
            let draft = Bytes::copy_from_slice(bytes);
            Proposal { seq: 1, acked: 0, draft }.read_draft()
        };
        assert_eq!(read(w.as_slice()).unwrap(), wanted);
        assert!(read(&[]).is_err());
    }

    #[test]
    fn a_draft_that_is_too_long_is_refused_by_its_head() {
        let mut inbox = Inbox::default();
        let mut w = Writer::new();
        w.array(3).uint(1).uint(0);
        let mut bytes = w.into_vec();
        bytes.extend_from_slice(&[0x5b, 0, 0, 0, 1, 0, 0, 0, 0]);
        inbox.push(bytes.into());
        let error = inbox.next().unwrap_err();
        assert!(matches!(error.kind, ErrorKind::TooMany { .. }), "{error}");
    }

    #[test]
    fn invalid_items_are_refused() {
        for bytes in [&[0x00][..], &[0x83, 0, 0, 0x40], &[0x83, 1, 0, 0x60], &[0x81, 0xf6], &[0x80]]
        {
            let mut inbox = Inbox::default();
            inbox.push(Bytes::copy_from_slice(bytes));
            let error = inbox.next().unwrap_err();
            assert!(matches!(error.kind, ErrorKind::Invalid(_)), "{bytes:?}: {error}");
        }
    }

    #[test]
    fn outcomes_are_written_as_the_cddl_says() {
        let mut w = Writer::new();
        write_opened(&mut w, 5);
        write_outcome(&mut w, 1, &Ended::Applied(Outcome::Committed(500)));
        write_outcome(&mut w, 2, &Ended::Applied(Outcome::Refused(501, Refusal::TooOld)));
        write_outcome(&mut w, 3, &Ended::NotProposed(Unavailable::DiskFull("full".into()).into()));
        write_ended(&mut w, "bad_request", "no");
        let mut wanted = Writer::new();
        wanted.array(2).uint(0).uint(5).array(3).uint(1).uint(0).uint(500);
        wanted.array(4).uint(2).uint(1).text("too_old");
        wanted.text("the transaction read its facts too long ago: run it again");
        wanted.array(3).uint(3).uint(2).text("full");
        wanted.array(3).uint(0).text("bad_request").text("no");
        assert_eq!(w.into_vec(), wanted.into_vec());
    }

    proptest! {
        #[test]
        fn any_bytes_in_any_chunks_are_read_or_refused(
            bytes in proptest::collection::vec(any::<u8>(), 0..200),
            size in 1..50usize,
        ) {
            let mut inbox = Inbox::default();
            'stream: for chunk in bytes.chunks(size) {
                inbox.push(Bytes::copy_from_slice(chunk));
                loop {
                    match inbox.next() {
                        Ok(Some(Item::Proposal(proposal))) => drop(proposal.read_draft()),
                        Ok(Some(_)) => {}
                        Ok(None) => break,
                        Err(_) => break 'stream,
                    }
                }
            }
        }
    }
}
