//! What can be asked of a state. Each question goes to the part that has the answer. Those that take `&mut self` build
//! indexes or caches, and change nothing that the digest covers.

use super::{Agent, Chain, Facts, Goal, Membership, Module, Outcome, Queued, ReadError, Selection};
use super::{Session, State, agenda, records};
use crate::agenda::Agenda;
use crate::command::{Declaration, Draft, Op};
use crate::kb::{Indicator, Kb, Position};
use crate::level::Level;
use crate::receipt::{Kind, Receipt};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

impl State {
    /// The index of the last command applied.
    pub fn index(&self) -> u64 {
        self.place.index
    }

    /// The time of the last command applied, in microseconds since 1970 (UTC).
    pub fn time(&self) -> u64 {
        self.place.time
    }

    /// The hash of the chain at [`State::index`].
    pub fn chain(&self) -> [u8; 32] {
        self.place.hash
    }

    /// The chain up to the last command applied.
    pub fn place(&self) -> Chain {
        self.place
    }

    /// The members and tickets of the space.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The space's feature level.
    pub fn level(&self) -> Level {
        self.membership.level()
    }

    /// The facts.
    pub fn kb(&self) -> &Kb {
        self.facts.kb()
    }

    /// Returns only the facts, for a replica that was restored as a state.
    pub fn into_kb(self) -> Kb {
        self.facts.into_kb()
    }

    /// Returns the facts that match a goal: at most `max_facts`, and at most `max_bytes` except for the first one. The
    /// first read of a predicate creates its indexes, which are kept.
    ///
    /// # Errors
    /// If more than [`MAX_SCANNED_FACTS`](super::MAX_SCANNED_FACTS) facts would have to be checked.
    pub fn read(
        &mut self,
        goal: &Goal,
        max_facts: usize,
        max_bytes: usize,
    ) -> Result<Facts, ReadError> {
        goal.read(&mut self.facts, self.place.index, max_facts, max_bytes)
    }

    /// As [`State::read`], if an index that is there leads to a few small facts. So it takes microseconds.
    pub fn read_quickly(&self, goal: &Goal, max_facts: usize, max_bytes: usize) -> Option<Facts> {
        goal.read_quickly(self.kb(), self.place.index, max_facts, max_bytes)
    }

    /// Selects all facts that may match a goal, however many they are.
    pub fn select(&mut self, goal: Goal) -> Selection {
        goal.select(&mut self.facts, self.place.index)
    }

    /// Returns the receipt with a key, and the index of its commit.
    pub fn receipt(&mut self, kind: Kind, key: &str) -> Option<(Receipt, u64)> {
        records::receipt(&mut self.facts, kind, key)
    }

    /// The number of declared keys, which only grows.
    pub fn declared_keys(&self) -> usize {
        self.conflicts.declared_keys()
    }

    /// Whether versions of all these keys are kept. A transaction that reads by another key is refused.
    pub fn keeps_versions_of(&self, declared: &[Declaration]) -> bool {
        self.facts.has_keys(declared)
    }

    /// Whether a predicate may have been written after an index. The versions of keys reach back only so far.
    pub fn may_be_written_after(&mut self, predicate: &Indicator, index: u64) -> bool {
        self.conflicts.may_be_written_after(predicate, index)
    }

    /// Returns the keys that were written since a transaction has read them.
    pub fn stale_keys(&mut self, version: u64, reads: &[u64], ops: &[Op]) -> BTreeSet<u64> {
        self.conflicts.stale_keys(&mut self.facts, version, reads, ops)
    }

    /// Returns the keys that a draft writes, or is likely to write when its goal runs again.
    pub fn written_keys(&mut self, draft: &Draft) -> BTreeSet<u64> {
        self.conflicts.written_keys(&mut self.facts, draft)
    }

    /// The reservations, oldest first.
    pub fn reservations(&self) -> &[Queued] {
        self.reservations.queue()
    }

    /// The index of the pending schedules and activities.
    pub fn agenda(&self) -> &Agenda {
        self.agenda.index()
    }

    /// Returns the entry of the agenda with a number, as it is stored.
    pub fn planned(&self, number: i64) -> Option<Bytes> {
        agenda::planned(self.kb(), number)
    }

    /// Whether the key of an entry names a subject that was declared after it, and is not sealed yet.
    pub fn has_unsealed_entries(&mut self) -> bool {
        self.agenda.has_unsealed_entries(self.facts.kb(), self.level())
    }

    /// The agents, by name.
    pub fn agents(&self) -> &BTreeMap<String, Agent> {
        self.agents.by_name()
    }

    /// Returns an agent, and then its partitions in their order.
    pub fn parts_of<'a>(&'a self, agent: &'a str) -> impl Iterator<Item = &'a Agent> {
        self.agents.parts_of(agent)
    }

    /// Returns the position before which an agent has handled everything, in all of its partitions.
    pub fn cursor_of(&self, agent: &str) -> Option<Position> {
        self.agents.cursor_of(agent)
    }

    /// Whether an agent has got beyond its first claim, by a command of its own or by another claim.
    pub fn has_begun(&self, agent: &str) -> bool {
        self.agents.has_begun(agent)
    }

    /// Whether one cursor does not tell what an agent has handled.
    pub fn is_partitioned(&self, agent: &str) -> bool {
        self.agents.is_partitioned(agent)
    }

    /// The published modules, by name.
    pub fn modules(&self) -> &BTreeMap<String, Module> {
        self.modules.by_name()
    }

    /// Returns a session, if it is open.
    pub fn session(&self, id: u64) -> Option<&Session> {
        self.sessions.get(id, self.place.index)
    }

    /// Returns the outcome of a session's transaction, if it was applied and its outcome is still kept.
    pub fn outcome(&self, session: u64, seq: u64) -> Option<&Outcome> {
        self.session(session)?.outcomes.get(&seq)
    }

    /// Returns the answer of a session's transaction, if it was committed and its answer is still kept.
    pub fn answer(&self, session: u64, seq: u64) -> Option<&Bytes> {
        let Outcome::Committed(index) = self.outcome(session, seq)? else { return None };
        self.sessions.answers().get((*index, session, seq))
    }
}
