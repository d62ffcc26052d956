//! Reference model of sessions and agents: which of their transactions are new, repeated or refused. All results are
//! kept; the rules say which of them a repeated transaction may return.

use super::verdict::{Reason, Verdict};
use std::collections::BTreeMap;
use synod_core::apply::MAX_IN_FLIGHT;
use synod_core::command::{Claim, Letter};
use synod_core::kb::Position;

/// Whether an origin admits a transaction. This is decided before the transaction is validated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Admission {
    New,
    /// It was applied before, with this result.
    Again(Verdict),
    Refused(Reason),
}

/// A client's session.
#[derive(Clone, Debug)]
pub struct Session {
    /// Its number.
    pub id: u64,
    label: String,
    nonce: [u8; 16],
    acked: u64,
    verdicts: BTreeMap<u64, Verdict>,
}

impl Session {
    pub(super) fn new(id: u64, label: String, nonce: [u8; 16]) -> Self {
        Self { id, label, nonce, acked: 0, verdicts: BTreeMap::new() }
    }

    pub(super) fn is_of(&self, label: &str, nonce: &[u8; 16]) -> bool {
        self.label == label && self.nonce == *nonce
    }

    pub(super) fn admit(&mut self, seq: u64, acked: u64) -> Admission {
        if acked < seq {
            self.acked = self.acked.max(acked);
        }
        match self.verdicts.get(&seq) {
            Some(verdict) if seq > self.acked => Admission::Again(*verdict),
            _ if seq <= self.acked || seq <= acked => Admission::Refused(Reason::OutOfWindow),
            _ if seq - acked > MAX_IN_FLIGHT as u64 => Admission::Refused(Reason::OutOfWindow),
            _ => Admission::New,
        }
    }

    /// Records a result. Conflicts are not kept, since a rerun may use the same number.
    pub(super) fn record(&mut self, seq: u64, verdict: Verdict) {
        if !matches!(verdict, Verdict::Refused(_, Reason::Conflict | Reason::TooOld)) {
            self.verdicts.insert(seq, verdict);
        }
    }

    /// Returns the number after the highest used one.
    pub fn next(&self) -> u64 {
        self.verdicts.last_key_value().map_or(0, |(&last, _)| last).max(self.acked) + 1
    }
}

/// An agent.
#[derive(Clone, Debug)]
pub struct Agent {
    /// The claim that began its epoch.
    pub claim: Claim,
    /// The index of that claim.
    pub epoch: u64,
    /// Whether a node holds it.
    pub is_held: bool,
    /// The first position that it has not handled.
    pub cursor: Position,
    /// Its dead letters.
    pub letters: BTreeMap<Position, Letter>,
    verdicts: BTreeMap<u64, Verdict>,
}

/// The part of an agent's command that [`Agent::admit`] checks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    pub(super) epoch: u64,
    pub(super) seq: u64,
    pub(super) from: Position,
    pub(super) to: Position,
}

impl Agent {
    pub(super) fn new(claim: Claim, epoch: u64) -> Self {
        let cursor = Position { index: epoch, n: 0 };
        let (letters, verdicts) = (BTreeMap::new(), BTreeMap::new());
        Self { claim, epoch, is_held: true, cursor, letters, verdicts }
    }

    /// Begins another epoch if the claim names the current one.
    pub(super) fn claim(&mut self, claim: Claim, index: u64) -> Verdict {
        if self.is_held && self.claim == claim {
            return Verdict::Committed(self.epoch);
        }
        if claim.after != self.epoch {
            return Verdict::Refused(index, Reason::StaleEpoch);
        }
        let (cursor, letters) = (self.cursor, std::mem::take(&mut self.letters));
        *self = Self { cursor, letters, ..Self::new(claim, index) };
        Verdict::Committed(index)
    }

    pub(super) fn admit(&mut self, turn: Turn, index: u64) -> Admission {
        if !self.is_held || turn.epoch != self.epoch {
            return Admission::Refused(Reason::StaleEpoch);
        }
        let last = self.verdicts.last_key_value();
        match last.map(|(&last, verdict)| (turn.seq.cmp(&last), *verdict)) {
            Some((std::cmp::Ordering::Equal, verdict)) => return Admission::Again(verdict),
            Some((std::cmp::Ordering::Less, _)) => return Admission::Refused(Reason::OutOfWindow),
            Some((std::cmp::Ordering::Greater, _)) | None => {}
        }
        if turn.from != self.cursor || turn.to < turn.from || turn.to.index > index {
            self.record(turn, Verdict::Refused(index, Reason::StaleCursor));
            return Admission::Refused(Reason::StaleCursor);
        }
        Admission::New
    }

    pub(super) fn record(&mut self, turn: Turn, verdict: Verdict) {
        self.verdicts.insert(turn.seq, verdict);
        if let Verdict::Committed(_) = verdict {
            self.cursor = turn.to;
        }
    }

    /// Returns the number after the last used one.
    pub fn next(&self) -> u64 {
        self.verdicts.last_key_value().map_or(0, |(&last, _)| last) + 1
    }
}
