//! The encoding of Raft's messages. Each is one CBOR item, which is decoded strictly and with limits. So no bytes of a
//! peer reach a protobuf decoder.
//!
//! ```text
//! message = [1, group: bstr .size 32, generation, from, to, body]
//! body    = [0, term, log_term, index, commit, [* [term, kind, data: bstr]]]  append
//!         / [1, term, index, commit, null / [hint_index, hint_term]]          append reply; a hint rejects
//!         / [2, term, commit, context: bstr]                                  heartbeat
//!         / [3, term, commit, context: bstr]                                  heartbeat reply
//!         / [4, term, index, log_term, commit, commit_term, bool]             vote; true: transfer
//!         / [5, term, commit, commit_term, bool]                              vote reply; true rejects
//!         / [6, term, index, log_term, commit, commit_term]                   pre-vote
//!         / [7, term, commit, commit_term, bool]                              pre-vote reply
//!         / [8, term, index, snapshot_term, members]                          snapshot
//!         / [9, term]                                                         campaign now
//!         / [10, context: bstr]                                               read index
//!         / [11, term, index, context: bstr]                                  read index reply
//! ```
//!
//! Raft's other messages are never sent: only the leader itself proposes and transfers the leadership. Entries have no
//! indexes, since these follow from the index of the message.

use super::store::{self, snapshot_from_raft, snapshot_to_raft};
use super::types::{Entry, EntryKind, Position, SnapshotMeta};
use super::{MAX_ENTRY_BYTES, Members};
use bytes::Bytes;
use raft::eraftpb::{self, Message, MessageType};
use synod_term::cbor::{Error, Reader, Writer};

/// The version of this format. Messages of other versions are rejected.
const VERSION: u64 = 1;
/// The limit of terms and indexes, which leaves room for additions without overflow.
const MAX_NUMBER: u64 = 1 << 62;
/// The maximum number of entries in one message. More are sent as several messages.
pub(super) const MAX_ENTRIES: usize = 4096;
/// The maximum size of the context of heartbeats and reads, in bytes.
pub(super) const MAX_CONTEXT_BYTES: usize = 64;

/// The context by which raft-rs marks vote requests that follow from a transfer of the leadership.
const TRANSFER: &[u8] = raft::CAMPAIGN_TRANSFER;

/// The fields that are the same in all messages of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) group: [u8; 32],
    pub(super) generation: u64,
}

/// Encodes a message: as none if it is not to be sent, and as several if it has too many entries.
pub(super) fn encode(header: &Header, message: &Message) -> Vec<Bytes> {
    let kind = message.get_msg_type();
    if kind != MessageType::MsgAppend || message.entries.len() <= MAX_ENTRIES {
        return body(message, message.index, message.log_term, &message.entries)
            .map(|body| with_header(header, message, &body))
            .into_iter()
            .collect();
    }
    let (mut index, mut log_term) = (message.index, message.log_term);
    let mut parts = Vec::new();
    for entries in message.entries.chunks(MAX_ENTRIES) {
        parts.extend(
            body(message, index, log_term, entries).map(|b| with_header(header, message, &b)),
        );
        (index, log_term) = entries.last().map_or((index, log_term), |e| (e.index, e.term));
    }
    parts
}

/// Decodes a message and its header. The caller has to check the sender and the receiver.
pub(super) fn decode(bytes: &Bytes) -> Result<(Header, Message), Error> {
    let mut r = Reader::new(bytes);
    r.array_of(6)?;
    if r.clone().uint()? != VERSION {
        return Err(r.invalid("another version of this format"));
    }
    r.uint()?;
    let header = Header { group: r.fixed()?, generation: r.uint()? };
    let mut m = Message::default();
    (m.from, m.to) = (member(&mut r)?, member(&mut r)?);
    let start = r.clone();
    let len = r.array()?;
    let kind = r.uint()?;
    m.set_msg_type(kind_of(kind).ok_or_else(|| start.invalid("an unknown kind of message"))?);
    if len != length(m.get_msg_type()) {
        return Err(start.invalid("a message of another length"));
    }
    read_body(&mut r, &mut m, bytes)?;
    r.end()?;
    Ok((header, m))
}

/// Returns the sender that a message names, and whether it comes with a snapshot. Neither is checked.
pub fn peek(bytes: &[u8]) -> Result<(u64, bool), Error> {
    let mut r = Reader::new(bytes);
    r.array_of(6)?;
    r.uint()?;
    let _group: [u8; 32] = r.fixed()?;
    r.uint()?;
    let (from, _to) = (r.uint()?, r.uint()?);
    r.array()?;
    let kind = kind_of(r.uint()?);
    Ok((from, kind == Some(MessageType::MsgSnapshot)))
}

fn with_header(header: &Header, message: &Message, body: &[u8]) -> Bytes {
    let mut w = Writer::onto(Vec::with_capacity(body.len() + 72));
    w.array(6).uint(VERSION).bytes(&header.group).uint(header.generation);
    w.uint(message.from).uint(message.to).raw(body);
    w.into_vec().into()
}

/// The message types in the order of their numbers, and the number of items in each body.
const KINDS: [(MessageType, usize); 12] = [
    (MessageType::MsgAppend, 6),
    (MessageType::MsgAppendResponse, 5),
    (MessageType::MsgHeartbeat, 4),
    (MessageType::MsgHeartbeatResponse, 4),
    (MessageType::MsgRequestVote, 7),
    (MessageType::MsgRequestVoteResponse, 5),
    (MessageType::MsgRequestPreVote, 6),
    (MessageType::MsgRequestPreVoteResponse, 5),
    (MessageType::MsgSnapshot, 5),
    (MessageType::MsgTimeoutNow, 2),
    (MessageType::MsgReadIndex, 2),
    (MessageType::MsgReadIndexResp, 4),
];

fn kind_of(number: u64) -> Option<MessageType> {
    let number = usize::try_from(number).ok()?;
    KINDS.get(number).map(|(kind, _)| *kind)
}

fn length(kind: MessageType) -> usize {
    KINDS.iter().find(|(k, _)| *k == kind).map_or(0, |(_, length)| *length)
}

fn body(m: &Message, index: u64, log_term: u64, entries: &[eraftpb::Entry]) -> Option<Vec<u8>> {
    let kind = m.get_msg_type();
    let number = KINDS.iter().position(|(k, _)| *k == kind)?;
    let size: usize = entries.iter().map(|e| e.data.len() + e.context.len() + 24).sum();
    let mut w = Writer::onto(Vec::with_capacity(64 + size));
    w.array(length(kind)).uint(number as u64);
    if kind != MessageType::MsgReadIndex {
        w.uint(m.term);
    }
    match kind {
        MessageType::MsgAppend => {
            w.uint(log_term).uint(index).uint(m.commit).array(entries.len());
            for entry in entries.iter().map(store::from_raft) {
                w.array(3).uint(entry.term).uint(entry.kind.number()).bytes(&entry.data);
            }
        }
        MessageType::MsgAppendResponse => {
            w.uint(index).uint(m.commit);
            if m.reject {
                w.array(2).uint(m.reject_hint).uint(log_term);
            } else {
                w.null();
            }
        }
        MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => {
            w.uint(m.commit).bytes(&m.context);
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
            w.uint(index).uint(log_term).uint(m.commit).uint(m.commit_term);
            if kind == MessageType::MsgRequestVote {
                w.bool(m.context == TRANSFER);
            }
        }
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            w.uint(m.commit).uint(m.commit_term).bool(m.reject);
        }
        MessageType::MsgSnapshot => {
            let meta = snapshot_from_raft(m.get_snapshot());
            w.uint(meta.position.index).uint(meta.position.term);
            meta.members.encode_into(&mut w);
        }
        MessageType::MsgReadIndex => {
            w.bytes(read_context(m));
        }
        MessageType::MsgReadIndexResp => {
            w.uint(index).bytes(read_context(m));
        }
        _ => {}
    }
    Some(w.into_vec())
}

fn read_body(r: &mut Reader<'_>, m: &mut Message, bytes: &Bytes) -> Result<(), Error> {
    let kind = m.get_msg_type();
    if kind != MessageType::MsgReadIndex {
        m.term = number(r)?;
        if m.term == 0 {
            return Err(r.invalid("term 0 has no messages"));
        }
    }
    match kind {
        MessageType::MsgAppend => {
            (m.log_term, m.index, m.commit) = (number(r)?, number(r)?, number(r)?);
            // raft-rs uses term 0 for all indexes outside of its log, and would accept it there.
            if (m.log_term == 0) != (m.index == 0) {
                return Err(r.invalid("term 0 stands before index 1 and nowhere else"));
            }
            m.set_entries(read_entries(r, m, bytes)?.into());
        }
        MessageType::MsgAppendResponse => {
            (m.index, m.commit) = (number(r)?, number(r)?);
            if !r.null() {
                r.array_of(2)?;
                (m.reject, m.reject_hint, m.log_term) = (true, number(r)?, number(r)?);
            }
        }
        MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse => {
            (m.commit, m.context) = (number(r)?, context(r, bytes)?);
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
            (m.index, m.log_term) = (number(r)?, number(r)?);
            (m.commit, m.commit_term) = (number(r)?, number(r)?);
            if kind == MessageType::MsgRequestVote && r.bool()? {
                m.context = Bytes::from_static(TRANSFER);
            }
        }
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            (m.commit, m.commit_term, m.reject) = (number(r)?, number(r)?, r.bool()?);
        }
        MessageType::MsgSnapshot => {
            let position = Position { index: number(r)?, term: number(r)? };
            if position.index == 0 || position.term == 0 || position.term > m.term {
                return Err(r.invalid("a snapshot of no place in the log"));
            }
            let members = Members::decode_from(r)?;
            m.set_snapshot(snapshot_to_raft(&SnapshotMeta { position, members }));
        }
        MessageType::MsgReadIndex => {
            m.set_entries(vec![read_entry(context(r, bytes)?)].into());
        }
        MessageType::MsgReadIndexResp => {
            m.index = number(r)?;
            m.set_entries(vec![read_entry(context(r, bytes)?)].into());
        }
        _ => {}
    }
    Ok(())
}

/// Reads entries. Their terms must not decrease, and not exceed the leader's.
fn read_entries(
    r: &mut Reader<'_>,
    m: &Message,
    bytes: &Bytes,
) -> Result<Vec<eraftpb::Entry>, Error> {
    let len = r.array()?;
    if len > MAX_ENTRIES {
        return Err(r.invalid("too many entries"));
    }
    let mut entries = Vec::with_capacity(len);
    let (mut index, mut term) = (m.index, m.log_term.max(1));
    for _ in 0..len {
        r.array_of(3)?;
        let ascending = term..=m.term;
        term = number(r)?;
        if !ascending.contains(&term) {
            return Err(r.invalid("an entry of a term out of order"));
        }
        index += 1;
        let kind = EntryKind::from_number(r.uint()?);
        let kind = kind.ok_or_else(|| r.invalid("an unknown kind of entry"))?;
        let data = r.bytes()?;
        if data.len() > MAX_ENTRY_BYTES {
            return Err(r.invalid("an entry that is too large"));
        }
        let data = bytes.slice_ref(data);
        entries.push(store::to_raft(Entry { term, index, kind, data }));
    }
    Ok(entries)
}

fn number(r: &mut Reader<'_>) -> Result<u64, Error> {
    match r.uint()? {
        n if n < MAX_NUMBER => Ok(n),
        _ => Err(r.invalid("a term or an index that is too large")),
    }
}

fn member(r: &mut Reader<'_>) -> Result<u64, Error> {
    match r.uint()? {
        0 => Err(r.invalid("0 is not the id of a member")),
        id => Ok(id),
    }
}

fn context(r: &mut Reader<'_>, bytes: &Bytes) -> Result<Bytes, Error> {
    let context = r.bytes()?;
    if context.len() > MAX_CONTEXT_BYTES {
        return Err(r.invalid("a context that is too long"));
    }
    Ok(bytes.slice_ref(context))
}

fn read_context(m: &Message) -> &[u8] {
    m.entries.first().map_or(&[], |entry| &entry.data)
}

fn read_entry(context: Bytes) -> eraftpb::Entry {
    eraftpb::Entry { data: context, ..eraftpb::Entry::default() }
}
