//! The node's own session in a space, for clients that have none.

use super::proposing::Room;
use super::{Ended, Space};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use synod_api::Once;
use synod_core::apply::{MAX_IN_FLIGHT, Outcome, State};
use synod_core::command::Command;

/// The maximum number of numbers that stay in use because their outcomes are unknown.
const MAX_UNKNOWN: usize = 256;
/// How far such a number may be below the last one, because the numbers in use have to fit into a session's window.
const UNKNOWN_WINDOW: u64 = MAX_IN_FLIGHT as u64 / 2;
/// The maximum number of outcomes that are kept because they became known late.
const MAX_LATE: usize = 4096;

/// Assigns the numbers of a session, which is opened for the first of them.
#[derive(Debug)]
pub struct NodeSession {
    label: String,
    nonce: [u8; 16],
    id: tokio::sync::Mutex<Option<u64>>,
    numbers: Mutex<Numbers>,
}

#[derive(Debug, Default)]
struct Numbers {
    last: u64,
    in_use: BTreeSet<u64>,
    /// Those in use whose outcomes were reported as unknown.
    unknown: BTreeSet<u64>,
    /// Outcomes that became known after that, by session and number.
    late: BTreeMap<(u64, u64), Outcome>,
}

/// A number in use. The space forgets the outcomes below the lowest of these.
pub struct SessionNumber<'a> {
    session: &'a NodeSession,
    /// The number.
    pub once: Once,
}

impl NodeSession {
    /// `label` is the node's name, and `nonce` is unique to this process.
    pub(super) fn new(label: String, nonce: [u8; 16]) -> Self {
        Self { label, nonce, id: Default::default(), numbers: Mutex::default() }
    }

    pub(super) fn label(&self) -> &str {
        &self.label
    }

    /// Returns the next number. The error is the result of opening the session, if it is known.
    pub async fn next(&self, space: &Space) -> Result<SessionNumber<'_>, Option<Ended>> {
        self.next_using(space, Room::Usual).await
    }

    /// As [`NodeSession::next`], with the room that opening the session may use.
    pub(super) async fn next_using(
        &self,
        space: &Space,
        room: Room,
    ) -> Result<SessionNumber<'_>, Option<Ended>> {
        let session = self.open(space, room).await?;
        self.check_unknown(space, session).await;
        let mut numbers = self.numbers();
        numbers.last += 1;
        let seq = numbers.last;
        let acked = numbers.in_use.first().map_or(seq, |&first| first) - 1;
        numbers.in_use.insert(seq);
        Ok(SessionNumber { session: self, once: Once { session, seq, acked, proof: None } })
    }

    async fn open(&self, space: &Space, room: Room) -> Result<u64, Option<Ended>> {
        let mut id = self.id.lock().await;
        if let Some(session) = *id {
            let is_open = space.read_state(move |state| state.session(session).is_some()).await;
            if is_open.unwrap_or(false) {
                return Ok(session);
            }
            let late = std::mem::take(&mut self.numbers().late);
            *self.numbers() = Numbers { late, ..Numbers::default() };
        }
        let (label, nonce) = (self.label.clone(), self.nonce);
        match space.proposer().commit_using(room, &Command::OpenSession { label, nonce }).await {
            Some(Ended::Applied(Outcome::Committed(session))) => {
                *id = Some(session);
                Ok(session)
            }
            ended => Err(ended),
        }
    }

    /// Returns the outcome of a number that was reported as unknown, if it has become known since.
    pub fn late(&self, session: u64, seq: u64) -> Option<Outcome> {
        self.numbers().late.get(&(session, seq)).cloned()
    }

    /// Looks up the unknown outcomes, before a new number lets the space forget them.
    async fn check_unknown(&self, space: &Space, session: u64) {
        let unknown = self.numbers().unknown.clone();
        if unknown.is_empty() {
            return;
        }
        let find = move |state: &State| {
            let outcome = |seq| Some((seq, state.outcome(session, seq)?.clone()));
            unknown.into_iter().filter_map(outcome).collect::<Vec<_>>()
        };
        let known = space.read_state(find).await.unwrap_or_default();
        let mut numbers = self.numbers();
        for (seq, outcome) in known {
            numbers.late.insert((session, seq), outcome);
            numbers.release(seq);
        }
        while numbers.late.len() > MAX_LATE {
            numbers.late.pop_first();
        }
        // The space refuses a number that was released, so its command cannot be applied later.
        while let Some(&first) = numbers.unknown.first()
            && (numbers.unknown.len() > MAX_UNKNOWN || numbers.last - first > UNKNOWN_WINDOW)
        {
            numbers.release(first);
        }
    }

    fn numbers(&self) -> MutexGuard<'_, Numbers> {
        self.numbers.lock()
    }
}

impl Numbers {
    fn release(&mut self, seq: u64) {
        self.unknown.remove(&seq);
        self.in_use.remove(&seq);
    }
}

impl SessionNumber<'_> {
    /// Keeps the number in use until its outcome is known.
    pub fn keep(&self) {
        self.session.numbers().unknown.insert(self.once.seq);
    }
}

impl Drop for SessionNumber<'_> {
    fn drop(&mut self) {
        let mut numbers = self.session.numbers();
        if !numbers.unknown.contains(&self.once.seq) {
            numbers.in_use.remove(&self.once.seq);
        }
    }
}
