//! The path of captured datagrams into a space's log.
//!
//! The caller has to:
//!
//! 1. pass captured datagrams to [`Publisher::offer`], in order; those that do not fit are counted;
//! 2. open a session, report it with [`Publisher::opened`], and propose the command of [`Publisher::give`];
//! 3. return it with [`Publisher::take_back`] if it was not accepted, or else report its outcome with
//!    [`Publisher::ended`].
//!
//! A datagram is in one command, which has one number of one session and may be proposed repeatedly, so it happens
//! once. Each command acknowledges all earlier ones. So a command that reaches the log after a later one is refused,
//! and the datagrams of a node keep their order.
//!
//! Therefore only one command is under way. On its way to the leader a command can be lost or overtaken, as when a
//! direct connection replaces a relayed one, and a later command would close its number before it is sent again.

use super::event::{Capturer, event};
use crate::apply::{Outcome, Refusal};
use crate::command::{Command, Op, Origin, Transaction};
use crate::time::Time;
use bytes::Bytes;
use core::net::SocketAddr;
use std::collections::VecDeque;
use std::time::Duration;

/// The maximum number of datagrams that are queued or proposed.
pub const MAX_WAITING: usize = 65_536;
/// Their maximum size, in bytes.
pub const MAX_WAITING_BYTES: usize = 64 << 20;
/// The time after which a queued datagram is dropped, if no other was ordered meanwhile.
pub const MAX_WAIT: Duration = Duration::from_secs(10);
/// The maximum number of datagrams in a command.
pub const MAX_BATCH: usize = 4096;
/// Their maximum size, in bytes, unless there is only one.
pub const MAX_BATCH_BYTES: usize = 512 << 10;
/// What a datagram counts for at least, since its event has more than the payload.
const LEAST_BYTES: usize = MAX_BATCH_BYTES / MAX_BATCH;

/// A captured datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Captured {
    /// The time of the capture.
    pub at: Time,
    /// The group and port that it was sent to.
    pub to: SocketAddr,
    /// Its source, as other nodes see it.
    pub from: SocketAddr,
    /// Its payload.
    pub bytes: Box<[u8]>,
}

/// The datagrams of one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The session.
    pub session: u64,
    /// Its number in the session, which is higher than that of earlier commands.
    pub seq: u64,
    datagrams: Vec<Captured>,
}

/// The outcome of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// It is in the log and applied.
    Ordered,
    /// It is not in the log, and never will be.
    Not,
    /// Its session has expired. It may have been applied before.
    SessionOver,
    /// The outcome is unknown.
    Unknown,
}

impl From<&Outcome> for End {
    fn from(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Committed(_) => Self::Ordered,
            Outcome::Refused(_, Refusal::NoSession) => Self::SessionOver,
            // A later command was applied, so this one may have been applied before without a known outcome.
            Outcome::Refused(_, Refusal::OutOfWindow) => Self::Unknown,
            Outcome::Refused(..) => Self::Not,
        }
    }
}

/// Counters of datagrams by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Datagrams that are in the space's log.
    pub ordered: u64,
    /// Their size in bytes.
    pub ordered_bytes: u64,
    /// Datagrams that were dropped because the queue was full.
    pub full: u64,
    /// Datagrams that could not be ordered in time.
    pub late: u64,
    /// Datagrams with an unknown outcome.
    pub unknown: u64,
}

impl Counts {
    /// Datagrams that are not known to be in the log, and never will be.
    pub fn lost(&self) -> u64 {
        self.full + self.late + self.unknown
    }
}

/// The queue of one tunnel's datagrams for a space.
#[derive(Debug, Default)]
pub struct Publisher {
    waiting: VecDeque<Captured>,
    /// The last command, until it has an outcome.
    proposed: Option<Proposed>,
    /// The number of queued and proposed datagrams.
    held: usize,
    held_bytes: usize,
    session: Option<u64>,
    /// The number of the last command.
    last_seq: u64,
    counts: Counts,
    /// When datagrams were last seen to have been ordered, and how many in all.
    progress: (Time, u64),
}

#[derive(Clone, Copy, Debug)]
struct Proposed {
    session: u64,
    datagrams: usize,
    bytes: usize,
}

impl Publisher {
    /// Queues a datagram. Returns `false` if it does not fit, and counts it.
    pub fn offer(&mut self, datagram: Captured) -> bool {
        let len = datagram.bytes.len();
        let fits = self.held < MAX_WAITING && self.held_bytes + len <= MAX_WAITING_BYTES;
        if fits {
            (self.held, self.held_bytes) = (self.held + 1, self.held_bytes + len);
            self.waiting.push_back(datagram);
        } else {
            self.counts.full += 1;
        }
        fits
    }

    /// Drops the datagrams that have been queued for [`MAX_WAIT`], unless the queue moves: a slow link loses none.
    pub fn expire(&mut self, now: Time) {
        if self.progress.1 != self.counts.ordered {
            self.progress = (now, self.counts.ordered);
        }
        if now.since(self.progress.0) < MAX_WAIT {
            return;
        }
        while let Some(old) = self.waiting.pop_front_if(|first| now.since(first.at) >= MAX_WAIT) {
            (self.held, self.held_bytes) = (self.held - 1, self.held_bytes - old.bytes.len());
            self.counts.late += 1;
        }
    }

    /// Whether datagrams can be proposed now, given a session.
    pub fn is_due(&self) -> bool {
        !self.waiting.is_empty() && self.proposed.is_none()
    }

    /// The session, if there is one.
    pub fn session(&self) -> Option<u64> {
        self.session
    }

    /// Sets the session. No other publisher may have used it.
    pub fn opened(&mut self, session: u64) {
        self.session = Some(session);
    }

    /// Forgets the session, because it has expired or belongs to another space.
    pub fn clear_session(&mut self) {
        self.session = None;
    }

    /// Returns the next command's datagrams; `None` without a session, or if nothing can be proposed. `size` is at most
    /// [`MAX_BATCH_BYTES`].
    pub fn give(&mut self, size: usize) -> Option<Batch> {
        let session = self.session.filter(|_| self.is_due())?;
        let (mut datagrams, mut bytes) = (Vec::new(), 0);
        while datagrams.len() < size / LEAST_BYTES {
            let is_first = datagrams.is_empty();
            let fits = |next: &mut Captured| is_first || bytes + next.bytes.len() <= size;
            let Some(next) = self.waiting.pop_front_if(fits) else { break };
            bytes += next.bytes.len();
            datagrams.push(next);
        }
        self.last_seq += 1;
        self.proposed = Some(Proposed { session, datagrams: datagrams.len(), bytes });
        Some(Batch { session, seq: self.last_seq, datagrams })
    }

    /// Queues the datagrams of the last command again, because it is not in the log and never will be.
    pub fn take_back(&mut self, batch: Batch) {
        if batch.seq == self.last_seq && self.proposed.take().is_some() {
            self.last_seq -= 1;
            batch.datagrams.into_iter().rev().for_each(|one| self.waiting.push_front(one));
        }
    }

    /// Records the outcome of a command.
    pub fn ended(&mut self, seq: u64, end: End) {
        let proposed = self.proposed.take_if(|_| seq == self.last_seq);
        let Some(Proposed { session, datagrams, bytes }) = proposed else { return };
        (self.held, self.held_bytes) = (self.held - datagrams, self.held_bytes - bytes);
        let Counts { ordered, ordered_bytes, full: _, late, unknown } = &mut self.counts;
        let datagrams = datagrams as u64;
        match end {
            End::Ordered => {
                (*ordered, *ordered_bytes) = (*ordered + datagrams, *ordered_bytes + bytes as u64)
            }
            End::Not => *late += datagrams,
            End::SessionOver | End::Unknown => *unknown += datagrams,
        }
        if end == End::SessionOver && self.session == Some(session) {
            self.session = None;
        }
    }

    /// The number of datagrams that are queued or proposed.
    pub fn held(&self) -> usize {
        self.held
    }

    /// The counters of the other datagrams.
    pub fn counts(&self) -> Counts {
        self.counts
    }
}

impl Batch {
    /// Returns the least size for which [`Publisher::give`] would give it.
    pub fn size(&self) -> usize {
        let bytes: usize = self.datagrams.iter().map(|one| one.bytes.len()).sum();
        bytes.max(self.datagrams.len() * LEAST_BYTES)
    }

    /// Returns the encoded command. Events that cannot be encoded because a name is too long are left out.
    pub fn command(&self, by: &Capturer) -> Bytes {
        let Self { session: id, seq, datagrams } = self;
        let emit = |one: &Captured| {
            let event = event(by, one.to, one.from, &one.bytes);
            event.ok().map(|event| Op::Emit { event })
        };
        let ops = datagrams.iter().filter_map(emit).collect();
        let origin = Origin::Session { id: *id, seq: *seq, acked: seq - 1 };
        Command::Transact(Transaction::new(origin, 0, Vec::new(), ops)).encode()
    }
}
