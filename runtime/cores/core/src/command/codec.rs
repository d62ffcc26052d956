//! The encoding of commands. A command is a CBOR array that begins with its kind.

use super::compression::{COMPRESSED, compress, expand};
use super::{Admit, Checkpoint, Configure, Exchange, IssueTicket, MAX_PEER_BYTES, MAX_REVOKED};
use super::{Claim, Command, Declaration, Letter, MAX_DECLARATIONS, MAX_MODULE_BYTES};
use super::{Layout, MAX_PARTITIONS, MAX_RULE_BYTES, Recover, Rewind};
use super::{MAX_ADMITTED, MAX_LETTERS, MAX_NAME_BYTES, MAX_REASON_BYTES};
use super::{Mode, OnCommit, Op, Origin, Reservation, Transaction};
use crate::agenda::{WORKFLOW, WORKFLOW_FACTS};
use crate::kb::{Indicator, MAX_KEYS, Position};
use crate::level::Level;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_term::cbor::{Error, ErrorKind, Reader, Writer};

/// The maximum length of an encoded command, in bytes. With the head of a batch it fits into one log entry.
pub const MAX_COMMAND_BYTES: usize = crate::order::MAX_ENTRY_BYTES - 4096;

pub(super) const OPEN_SESSION: u64 = 0;
pub(super) const TRANSACT: u64 = 1;
const CLAIM: u64 = 2;
const LETTER: u64 = 3;
const RELEASE: u64 = 4;
const DROP_LETTERS: u64 = 5;
const PUBLISH_MODULE: u64 = 6;
pub(super) const ADMIT: u64 = 7;
const ISSUE_TICKET: u64 = 8;
const REVOKE_TICKETS: u64 = 9;
const CONFIGURE: u64 = 10;
pub(super) const RECOVER: u64 = 11;
pub(super) const CHECKPOINT: u64 = 12;
const REWIND: u64 = 13;
const EXCHANGE: u64 = 14;
pub(super) const RAISE: u64 = 15;
pub(super) const CORRECT_TIME: u64 = 16;
pub(super) const RESERVE: u64 = 18;
pub(super) const UNRESERVE: u64 = 19;

impl Command {
    /// Returns the command's bytes. Equal commands have equal bytes.
    pub fn encode(&self) -> Bytes {
        let mut w = Writer::new();
        match self {
            Self::OpenSession { label, nonce } => {
                w.array(3).uint(OPEN_SESSION).text(label).bytes(nonce);
            }
            Self::Transact(transaction) => {
                transaction.write(&mut w);
                if transaction.is_compressed {
                    return compress(w.into_vec().into());
                }
            }
            Self::Reserve(reservation) => reservation.write(w.array(6).uint(RESERVE)),
            Self::Unreserve { id, seen } => drop(w.array(3).uint(UNRESERVE).uint(*id).uint(*seen)),
            Self::Claim(claim) => write_claim(&mut w, claim),
            Self::Letter(letter) => {
                w.array(8 + usize::from(letter.time.is_some())).uint(LETTER);
                w.text(&letter.agent).uint(letter.epoch).uint(letter.seq);
                write_position(&mut w, letter.from);
                write_position(&mut w, letter.to);
                w.raw(&letter.event).text(&letter.reason);
                if let Some(time) = letter.time {
                    w.uint(time);
                }
            }
            Self::Release { agent, epoch } => {
                w.array(3).uint(RELEASE).text(agent).uint(*epoch);
            }
            Self::DropLetters { agent, positions } => {
                w.array(3).uint(DROP_LETTERS).text(agent).array(positions.len());
                positions.iter().for_each(|&position| write_position(&mut w, position));
            }
            Self::PublishModule { name, text, after } => {
                w.array(4).uint(PUBLISH_MODULE).text(name).text(text).uint(*after);
            }
            Self::Admit(admit) => {
                let len = 5 + usize::from(admit.ticket.is_some());
                w.array(len).uint(ADMIT).bytes(&admit.peer).text(&admit.node).bytes(&admit.nonce);
                w.uint(admit.after);
                if let Some(hash) = &admit.ticket {
                    w.bytes(hash);
                }
            }
            Self::IssueTicket(ticket) => {
                w.array(4 + usize::from(ticket.is_restricted))
                    .uint(ISSUE_TICKET)
                    .bytes(&ticket.hash)
                    .uint(ticket.until);
                w.uint(u64::from(ticket.uses));
                write_flag(&mut w, ticket.is_restricted);
            }
            Self::RevokeTickets { hashes, after } => {
                w.array(3).uint(REVOKE_TICKETS).uint(*after).array(hashes.len());
                for hash in hashes {
                    w.bytes(hash);
                }
            }
            Self::Configure(configure) => {
                w.array(4 + usize::from(configure.by.is_some())).uint(CONFIGURE);
                for ids in [&configure.voters, &configure.learners, &configure.removed] {
                    w.array(ids.len());
                    for &id in ids {
                        w.uint(id);
                    }
                }
                if let Some(by) = &configure.by {
                    w.text(by);
                }
            }
            Self::Recover(recover) => {
                w.array(6).uint(RECOVER).uint(recover.generation).uint(recover.voter);
                w.text(&recover.node).array(recover.dropped.len());
                for (&id, node) in &recover.dropped {
                    w.array(2).uint(id).text(node);
                }
                w.text(&recover.words);
            }
            Self::Checkpoint(checkpoint) => checkpoint.write(w.array(6).uint(CHECKPOINT)),
            Self::Rewind(rewind) => rewind.write(w.array(6).uint(REWIND)),
            Self::Exchange(it) => {
                it.write(w.array(6 + usize::from(it.checked.is_some())).uint(EXCHANGE))
            }
            Self::Raise { level, last_id } => {
                w.array(3).uint(RAISE).uint(level.0.into()).uint(*last_id);
            }
            Self::CorrectTime => {
                w.array(1).uint(CORRECT_TIME);
            }
        }
        w.into_vec().into()
    }

    /// Decodes a command. Facts and events remain slices of `bytes`; they are checked to be well-formed CBOR, and facts
    /// to be atoms or compounds. [`Command::check_terms`] does the rest.
    pub fn decode(bytes: &Bytes) -> Result<Self, Error> {
        let mut r = Reader::new(bytes);
        if bytes.len() > MAX_COMMAND_BYTES {
            return Err(r.error(ErrorKind::TooMany { bound: MAX_COMMAND_BYTES, of: "bytes" }));
        }
        let at = r.position();
        let len = r.array()?;
        let kind = r.uint()?;
        let expect = |wanted: usize| {
            let kind = ErrorKind::Invalid("a command of another length");
            if len == wanted { Ok(()) } else { Err(Error { at, kind }) }
        };
        let command = match kind {
            OPEN_SESSION => {
                expect(3)?;
                Self::OpenSession { label: read_name(&mut r)?, nonce: r.fixed()? }
            }
            TRANSACT => {
                expect(len.clamp(6, 8))?;
                let writes = Transaction::read(&mut r, bytes)?;
                let on_commit = OnCommit::read(&mut r, len - 6)?;
                Self::Transact(Transaction { on_commit, ..writes })
            }
            COMPRESSED => {
                expect(3)?;
                let plain =
                    Some(expand(&mut r, MAX_COMMAND_BYTES)?).filter(|it| is_plain_transaction(it));
                match Self::decode(&plain.ok_or_else(|| r.invalid("no compressed transaction"))?)? {
                    Self::Transact(it) => Self::Transact(Transaction { is_compressed: true, ..it }),
                    other => other,
                }
            }
            RESERVE => {
                expect(6)?;
                Self::Reserve(Reservation::read(&mut r)?)
            }
            UNRESERVE => {
                expect(3)?;
                Self::Unreserve { id: r.uint()?, seen: r.uint()? }
            }
            CLAIM => {
                expect(len.clamp(7, 8))?;
                Self::Claim(read_claim(&mut r, len == 8)?)
            }
            LETTER => {
                expect(len.clamp(8, 9))?;
                Self::Letter(Letter {
                    agent: read_name(&mut r)?,
                    epoch: r.uint()?,
                    seq: r.uint()?,
                    from: read_position(&mut r)?,
                    to: read_position(&mut r)?,
                    event: read_term(&mut r, bytes)?,
                    reason: read_reason(&mut r)?,
                    time: (len == 9).then(|| r.uint()).transpose()?,
                })
            }
            RELEASE => {
                expect(3)?;
                Self::Release { agent: read_name(&mut r)?, epoch: r.uint()? }
            }
            DROP_LETTERS => {
                expect(3)?;
                let agent = read_name(&mut r)?;
                let len = array_up_to(&mut r, MAX_LETTERS, "letters")?;
                let positions = (0..len).map(|_| read_position(&mut r));
                Self::DropLetters { agent, positions: positions.collect::<Result<_, _>>()? }
            }
            PUBLISH_MODULE => {
                expect(4)?;
                let name = read_name(&mut r)?;
                let text = read_bounded(&mut r, MAX_MODULE_BYTES, "bytes of a module")?;
                Self::PublishModule { name, text, after: r.uint()? }
            }
            ADMIT => {
                let with_ticket = len == 6;
                if !with_ticket {
                    expect(5)?;
                }
                let (peer, node) = (read_peer(&mut r)?, read_name(&mut r)?);
                let (nonce, after) = (r.fixed()?, r.uint()?);
                let ticket = if with_ticket { Some(r.fixed()?) } else { None };
                Self::Admit(Admit { peer, node, nonce, ticket, after })
            }
            ISSUE_TICKET => {
                expect(len.clamp(4, 5))?;
                let (hash, until, uses) = (r.fixed()?, r.uint()?, r.uint32()?);
                Self::IssueTicket(IssueTicket {
                    hash,
                    until,
                    uses,
                    is_restricted: read_flag(&mut r, len == 5)?,
                })
            }
            REVOKE_TICKETS => {
                expect(3)?;
                let after = r.uint()?;
                let len = array_up_to(&mut r, MAX_REVOKED, "tickets")?;
                let hashes = (0..len).map(|_| r.fixed()).collect::<Result<_, _>>()?;
                Self::RevokeTickets { hashes, after }
            }
            CONFIGURE => {
                expect(len.clamp(4, 5))?;
                let voters = read_ids(&mut r)?;
                let (learners, removed) = (read_ids(&mut r)?, read_ids(&mut r)?);
                Self::Configure(Configure {
                    voters,
                    learners,
                    removed,
                    by: (len == 5).then(|| read_name(&mut r)).transpose()?,
                })
            }
            RECOVER => {
                expect(6)?;
                Self::Recover(Recover {
                    generation: r.uint()?,
                    voter: r.uint()?,
                    node: read_name(&mut r)?,
                    dropped: read_node_names(&mut r)?,
                    words: read_reason(&mut r)?,
                })
            }
            CHECKPOINT => {
                expect(6)?;
                Self::Checkpoint(Checkpoint::read(&mut r)?)
            }
            REWIND => {
                expect(6)?;
                Self::Rewind(Rewind::read(&mut r)?)
            }
            EXCHANGE => {
                expect(len.clamp(6, 7))?;
                Self::Exchange(Exchange::read(&mut r, len == 7)?)
            }
            RAISE => {
                expect(3)?;
                Self::Raise { level: Level(r.uint32()?), last_id: r.uint()? }
            }
            CORRECT_TIME => expect(1).map(|()| Self::CorrectTime)?,
            _ => return Err(Error { at, kind: ErrorKind::Invalid("an unknown command") }),
        };
        r.end()?;
        Ok(command)
    }

    /// Checks that all facts and events are terms in canonical form. A node does so before it proposes commands from
    /// outside.
    pub fn check_terms(&self) -> Result<(), synod_term::DecodeError> {
        self.terms().try_for_each(|term| synod_term::Term::check(term))
    }

    /// The facts, events, notes and records in it.
    pub fn terms(&self) -> impl Iterator<Item = &Bytes> {
        let (ops, origin, event) = match self {
            Self::Transact(it) => (&it.ops[..], Some(&it.origin), None),
            Self::Letter(it) => (&[][..], None, Some(&it.event)),
            _ => (&[][..], None, None),
        };
        let record =
            if let Some(Origin::Agent { record, .. }) = origin { Some(record) } else { None };
        let recorded = record.into_iter().flat_map(|it| it.triggers.iter().chain(&it.sent));
        let written = ops.iter().filter_map(|op| match op {
            Op::Assert { fact: term, .. } | Op::Emit { event: term } | Op::Note { note: term } => {
                Some(term)
            }
            Op::Retract { .. } => None,
        });
        recorded.chain(written).chain(event)
    }
}

fn write_claim(w: &mut Writer, claim: &Claim) {
    let has_layout = claim.layout.count > 0;
    w.array(7 + usize::from(has_layout)).uint(CLAIM);
    w.text(&claim.agent).text(&claim.node).bytes(&claim.program);
    w.bool(claim.mode == Mode::Each).uint(claim.after);
    write_declared(w, &claim.declared);
    if has_layout {
        claim.layout.write(w);
    }
}

fn read_claim(r: &mut Reader<'_>, has_layout: bool) -> Result<Claim, Error> {
    let (agent, node, program) = (read_name(r)?, read_name(r)?, r.fixed()?);
    let mode = if r.bool()? { Mode::Each } else { Mode::One };
    let after = r.uint()?;
    let declared = read_declared(r)?;
    let layout = if has_layout { Layout::read(r)? } else { Layout::default() };
    if has_layout && layout.count == 0 {
        return Err(r.invalid("a layout without partitions"));
    }
    Ok(Claim { agent, node, program, mode, after, declared, layout })
}

pub(crate) fn write_declared(w: &mut Writer, declared: &[Declaration]) {
    w.array(declared.len());
    for declaration in declared {
        w.array(2);
        write_indicator(w, &declaration.predicate);
        write_keys(w, &declaration.keys);
    }
}

pub(crate) fn read_declared(r: &mut Reader<'_>) -> Result<Vec<Declaration>, Error> {
    let len = array_up_to(r, MAX_DECLARATIONS, "declarations")?;
    let mut declared = Vec::with_capacity(len);
    for _ in 0..len {
        r.array_of(2)?;
        declared.push(Declaration { predicate: read_indicator(r)?, keys: read_keys(r)? });
    }
    Ok(declared)
}

fn write_keys(w: &mut Writer, keys: &[u32]) {
    w.array(keys.len());
    for &key in keys {
        w.uint(u64::from(key));
    }
}

fn read_keys(r: &mut Reader<'_>) -> Result<Vec<u32>, Error> {
    (0..array_up_to(r, MAX_KEYS, "keys of a predicate")?).map(|_| r.uint32()).collect()
}

pub(crate) fn write_position(w: &mut Writer, position: Position) {
    w.array(2).uint(position.index).uint(u64::from(position.n));
}

pub(crate) fn read_position(r: &mut Reader<'_>) -> Result<Position, Error> {
    r.array_of(2)?;
    Ok(Position { index: r.uint()?, n: r.uint32()? })
}

pub(crate) fn write_indicator(w: &mut Writer, indicator: &Indicator) {
    w.array(2).text(&indicator.name).uint(u64::from(indicator.arity));
}

pub(crate) fn read_indicator(r: &mut Reader<'_>) -> Result<Indicator, Error> {
    r.array_of(2)?;
    Ok(Indicator::new(r.text()?, r.uint32()?))
}

pub(crate) fn read_name(r: &mut Reader<'_>) -> Result<String, Error> {
    read_bounded(r, MAX_NAME_BYTES, "bytes of a name")
}

pub(crate) fn read_reason(r: &mut Reader<'_>) -> Result<String, Error> {
    read_bounded(r, MAX_REASON_BYTES, "bytes of a reason")
}

pub(crate) fn read_peer(r: &mut Reader<'_>) -> Result<Bytes, Error> {
    read_bytes(r, MAX_PEER_BYTES, "bytes of a peer's id")
}

/// Reads a byte string of limited length. Copies it, so that the log entry need not stay in memory.
pub(super) fn read_bytes(
    r: &mut Reader<'_>,
    bound: usize,
    of: &'static str,
) -> Result<Bytes, Error> {
    let at = r.position();
    let bytes = r.bytes()?;
    if bytes.len() > bound {
        return Err(Error { at, kind: ErrorKind::TooMany { bound, of } });
    }
    Ok(Bytes::copy_from_slice(bytes))
}

fn read_ids(r: &mut Reader<'_>) -> Result<BTreeSet<u64>, Error> {
    let mut ids = BTreeSet::new();
    for _ in 0..array_up_to(r, crate::order::MAX_CHANGES, "members")? {
        let id = r.uint()?;
        if ids.last().is_some_and(|&last| last >= id) {
            return Err(r.invalid("ids that do not ascend"));
        }
        ids.insert(id);
    }
    Ok(ids)
}

/// Reads ids of members with the names of their nodes.
fn read_node_names(r: &mut Reader<'_>) -> Result<BTreeMap<u64, String>, Error> {
    let mut named = BTreeMap::new();
    for _ in 0..array_up_to(r, MAX_ADMITTED, "members")? {
        r.array_of(2)?;
        let id = r.uint()?;
        if named.last_key_value().is_some_and(|(&last, _)| last >= id) {
            return Err(r.invalid("ids that do not ascend"));
        }
        named.insert(id, read_name(r)?);
    }
    Ok(named)
}

/// Reads the head of an array of at most `bound` items.
pub(crate) fn array_up_to(
    r: &mut Reader<'_>,
    bound: usize,
    of: &'static str,
) -> Result<usize, Error> {
    let at = r.position();
    let len = r.array()?;
    if len > bound { Err(Error { at, kind: ErrorKind::TooMany { bound, of } }) } else { Ok(len) }
}

fn read_bounded(r: &mut Reader<'_>, bound: usize, of: &'static str) -> Result<String, Error> {
    let at = r.position();
    let text = r.text()?;
    if text.len() > bound {
        return Err(Error { at, kind: ErrorKind::TooMany { bound, of } });
    }
    Ok(text.to_owned())
}

pub(crate) fn read_term(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Bytes, Error> {
    let from = r.position();
    r.item()?;
    Ok(bytes.slice(from..r.position()))
}

impl Layout {
    pub(crate) fn write(&self, w: &mut Writer) {
        w.array(3).uint(self.count.into()).bytes(&self.rule).bytes(&self.files);
    }

    pub(crate) fn read(r: &mut Reader<'_>) -> Result<Self, Error> {
        r.array_of(3)?;
        let count @ 0..=MAX_PARTITIONS = r.uint32()? else {
            return Err(r.invalid("too many partitions"));
        };
        Ok(Self {
            count,
            rule: read_bytes(r, MAX_RULE_BYTES, "bytes of a rule")?,
            files: r.fixed()?,
        })
    }
}

/// Writes a last item that is left out unless it is true.
pub(crate) fn write_flag(w: &mut Writer, is_set: bool) {
    if is_set {
        w.bool(true);
    }
}

pub(crate) fn read_flag(r: &mut Reader<'_>, is_there: bool) -> Result<bool, Error> {
    if is_there && !r.bool()? {
        Err(r.invalid("a flag that is to be left out"))
    } else {
        Ok(is_there)
    }
}

impl Command {
    /// Compresses an encoded transaction that concerns workflows. The result needs the fourth level, as do the facts that
    /// workflows write from then on.
    pub fn compressed_if_of_workflows(command: Bytes) -> Bytes {
        let has = |name: &str| memchr::memmem::find(&command, name.as_bytes()).is_some();
        let is_wanted = is_plain_transaction(&command)
            && command.len() <= MAX_COMMAND_BYTES
            && (has(WORKFLOW) || has(WORKFLOW_FACTS));
        if is_wanted { compress(command) } else { command }
    }

    /// Whether an encoded command is compressed, so that its bytes do not show its terms.
    pub fn is_compressed(command: &[u8]) -> bool {
        matches!(command, [0x83, kind, ..] if u64::from(*kind) == COMPRESSED)
    }
}

fn is_plain_transaction(command: &[u8]) -> bool {
    matches!(command, [0x86..=0x88, kind, ..] if u64::from(*kind) == TRANSACT)
}
