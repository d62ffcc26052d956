//! Client sessions, which ensure that a transaction happens once, however often it is sent.

use super::Outcome;
use super::answers::Answers;
use std::collections::BTreeMap;

/// The maximum number of open sessions. Opening another one closes the least recently used.
pub const MAX_SESSIONS: usize = 4096;
/// The maximum number of transactions that a client may have in flight, and of outcomes that a session keeps.
pub const MAX_IN_FLIGHT: usize = 4096;
/// The timeout of an unused session, as a number of commands of the space.
pub const MAX_IDLE_COMMANDS: u64 = 1_000_000;

/// A client session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Session {
    /// The name of the client, for people and for `From` in events.
    pub label: String,
    /// Identifies the request that opened it.
    pub nonce: [u8; 16],
    /// The index of the last command that used it.
    pub(super) used: u64,
    /// The client has acknowledged the outcomes up to this number, which are no longer kept.
    pub(super) acked: u64,
    pub(super) outcomes: BTreeMap<u64, Outcome>,
}

impl Session {
    fn is_open(&self, index: u64) -> bool {
        index.saturating_sub(self.used) <= MAX_IDLE_COMMANDS
    }
}

/// The result of checking the number of a transaction.
pub(super) enum Admission {
    /// The transaction is new.
    New,
    /// It was applied before, with this outcome.
    Repeated(Outcome),
    /// It is unknown whether it was applied: the client has acknowledged it, or has too many in flight.
    OutOfWindow,
}

/// The sessions of a space.
#[derive(Clone, Debug, Default)]
pub(super) struct Sessions {
    by_id: BTreeMap<u64, Session>,
    pub(super) answers: Answers,
}

impl Sessions {
    /// Opens a session with the command at `index`, or returns the one that an earlier copy of it has opened.
    pub(super) fn open(&mut self, index: u64, label: String, nonce: [u8; 16]) -> u64 {
        self.by_id.retain(|_, session| session.is_open(index));
        let known = self.by_id.iter().find(|(_, s)| s.nonce == nonce && s.label == label);
        if let Some((&id, _)) = known {
            return id;
        }
        if self.by_id.len() >= MAX_SESSIONS {
            let oldest = self.by_id.iter().min_by_key(|(_, session)| session.used);
            if let Some(id) = oldest.map(|(&id, _)| id) {
                self.by_id.remove(&id);
            }
        }
        let outcomes = BTreeMap::new();
        self.by_id.insert(index, Session { label, nonce, used: index, acked: 0, outcomes });
        index
    }

    /// Returns the session with this number, if it is open at `index`.
    pub(super) fn get(&self, id: u64, index: u64) -> Option<&Session> {
        self.by_id.get(&id).filter(|session| session.is_open(index))
    }

    /// Checks the number of the transaction at `index`, and removes acknowledged outcomes. Returns `None` if the
    /// session is not open.
    pub(super) fn admit(&mut self, id: u64, index: u64, seq: u64, acked: u64) -> Option<Admission> {
        self.get(id, index)?;
        let session = self.by_id.get_mut(&id)?;
        session.used = index;
        if acked > session.acked && acked < seq {
            session.acked = acked;
            // This is nearly always one outcome, for which splitting the map would be slower.
            while session.outcomes.first_key_value().is_some_and(|(&seq, _)| seq <= acked) {
                if let Some((seq, Outcome::Committed(at))) = session.outcomes.pop_first() {
                    self.answers.remove((at, id, seq));
                }
            }
        }
        if let Some(outcome) = session.outcomes.get(&seq) {
            return Some(Admission::Repeated(outcome.clone()));
        }
        // A refusal is permanent, so that no late copy of the command commits: `session.acked` only increases, and
        // `ahead` depends on the command alone. This also limits the number of outcomes.
        let ahead = seq.saturating_sub(acked);
        let is_in_window = seq > session.acked && (1..=MAX_IN_FLIGHT as u64).contains(&ahead);
        Some(if is_in_window { Admission::New } else { Admission::OutOfWindow })
    }

    /// Records the outcome of a transaction, unless a later one in the same command has acknowledged it.
    pub(super) fn record(&mut self, id: u64, seq: u64, outcome: &Outcome) {
        if let Some(session) = self.by_id.get_mut(&id).filter(|session| seq > session.acked) {
            session.outcomes.insert(seq, outcome.clone());
        }
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (&u64, &Session)> {
        self.by_id.iter()
    }

    /// Adds a session from a snapshot. Returns false if it already exists.
    pub(super) fn restore(&mut self, id: u64, session: Session) -> bool {
        self.by_id.insert(id, session).is_none()
    }
}
