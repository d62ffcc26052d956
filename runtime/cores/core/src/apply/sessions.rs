//! Client sessions, which ensure that a transaction happens once, however often it is sent. A client numbers its
//! transactions, and its session keeps their outcomes until it acknowledges them. The caller asks [`Sessions::check`] before
//! it applies a transaction, and tells [`Sessions::settle`] the outcome.

use super::answers::{Answers, Place};
use super::outcome::{Outcome, Refusal};
use crate::command::ClientNumber;
use bytes::Bytes;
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
enum Admission {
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
    answers: Answers,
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

    /// Returns the outcome of the transaction at `index` if it is not to be applied under these numbers, which may be the
    /// recorded one of an earlier copy.
    pub(super) fn check(&mut self, numbers: &[ClientNumber], index: u64) -> Option<Outcome> {
        let refused = |why| Some(Outcome::Refused(index, why));
        let mut earlier = Vec::new();
        for &ClientNumber { id, seq, acked } in numbers {
            match self.admit(id, index, seq, acked) {
                None => return refused(Refusal::NoSession),
                Some(Admission::OutOfWindow) => return refused(Refusal::OutOfWindow),
                Some(Admission::Repeated(outcome)) => earlier.push(outcome),
                Some(Admission::New) => {}
            }
        }
        let first = earlier.first()?;
        let is_copy = earlier.len() == numbers.len() && earlier.iter().all(|of| of == first);
        // What some of them have done already cannot be told from what the others are to do.
        if is_copy { Some(first.clone()) } else { refused(Refusal::OutOfWindow) }
    }

    /// Keeps the outcome of a transaction that has passed [`Self::check`], and an answer for each of its numbers.
    pub(super) fn settle(
        &mut self,
        numbers: &[ClientNumber],
        outcome: &Outcome,
        answers: &[Bytes],
    ) {
        // A conflict is not recorded, so that a rerun of the goal may use the same number. A late copy of this command
        // would conflict again, since key versions only increase and no retracted fact returns.
        if !matches!(outcome, Outcome::Refused(_, Refusal::Conflict(_) | Refusal::TooOld)) {
            for ClientNumber { id, seq, .. } in numbers {
                self.record(*id, *seq, outcome);
            }
        }
        let Outcome::Committed(index) = *outcome else { return };
        for (number, answer) in numbers.iter().zip(answers) {
            if !answer.is_empty() {
                self.answers.keep((index, number.id, number.seq), answer.clone());
            }
        }
    }

    /// Checks the number of the transaction at `index`, and removes acknowledged outcomes. Returns `None` if the
    /// session is not open.
    fn admit(&mut self, id: u64, index: u64, seq: u64, acked: u64) -> Option<Admission> {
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

    pub(super) fn answers(&self) -> &Answers {
        &self.answers
    }

    pub(super) fn drop_answers(&mut self) {
        self.answers = Answers::default();
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (&u64, &Session)> {
        self.by_id.iter()
    }

    /// Adds a session from a snapshot. Returns false if it already exists.
    pub(super) fn restore(&mut self, id: u64, session: Session) -> bool {
        self.by_id.insert(id, session).is_none()
    }

    /// Adds an answer from a snapshot. Returns false if it already exists.
    pub(super) fn restore_answer(&mut self, place: Place, answer: Bytes) -> bool {
        self.answers.keep(place, answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_session() -> (Sessions, [ClientNumber; 2]) {
        let mut sessions = Sessions::default();
        let id = sessions.open(1, "client".into(), [0; 16]);
        (sessions, [1, 2].map(|seq| ClientNumber { id, seq, acked: 0 }))
    }

    #[test]
    fn a_number_is_free_again_after_a_conflict_and_not_after_a_commit() {
        let (mut sessions, [number, _]) = with_session();
        let answers = [Bytes::from_static(b"yes")];
        sessions.settle(&[number], &Outcome::Refused(2, Refusal::Conflict(vec![7])), &answers);
        assert_eq!(sessions.check(&[number], 3), None);
        assert_eq!(sessions.answers().iter().count(), 0);
        sessions.settle(&[number], &Outcome::Committed(3), &answers);
        assert_eq!(sessions.check(&[number], 4), Some(Outcome::Committed(3)));
        assert_eq!(sessions.answers().get((3, number.id, 1)), answers.first());
    }

    #[test]
    fn a_transaction_with_a_used_and_a_new_number_is_refused() {
        let (mut sessions, both) = with_session();
        sessions.settle(&both[..1], &Outcome::Committed(2), &[]);
        assert_eq!(sessions.check(&both, 3), Some(Outcome::Refused(3, Refusal::OutOfWindow)));
    }
}
