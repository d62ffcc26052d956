//! What a part of a run has read and written: a step of `explore/2`, a pass of a live goal, or the search for a workflow's discarded choices.

use super::Facts;
use crate::engine::request::TableRequest;
use crate::engine::test_actors::Thing;
use crate::terms::errors::{self, Ball};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use synod_core::kb::Indicator;
use synod_core::kb::key::{self, Keyer};
use synod_core::transaction::{Reading, Savepoint};
use synod_term::{Term, shape};

const MAX_CALLS: usize = 256;

/// The calls of facts, while somebody wants to know them.
#[derive(Debug, Default)]
pub(in crate::engine) struct Calls {
    pub(in crate::engine) goals: BTreeSet<Vec<u8>>,
    /// Whether there were too many, or a table may have answered some.
    pub(in crate::engine) has_others: bool,
}

impl Facts {
    pub(super) fn note_call(&mut self, goal: &[u8]) {
        self.tables.called(&self.replica.kb, goal);
        self.named.add_of(&self.replica.subjects, goal);
        if let Some(calls) = self.calls.as_mut().filter(|it| !it.has_others) {
            calls.goals.insert(goal.to_vec());
            calls.has_others = calls.goals.len() > MAX_CALLS;
        }
    }

    /// Returns the encoded subjects that the run is about when it stores something under a key.
    pub(in crate::engine) fn subjects_behind(
        &mut self,
        key: &Term,
        trigger: impl FnOnce() -> Option<Vec<u8>>,
    ) -> Vec<Vec<u8>> {
        self.named.add_of_trigger(&self.replica.subjects, trigger);
        self.named.behind(key)
    }

    /// Replaces notes that the run has written, at its end.
    pub(in crate::engine) fn replace_notes(
        &mut self,
        notes: &BTreeMap<Bytes, Bytes>,
    ) -> Result<(), Ball> {
        if notes.is_empty() {
            return Ok(());
        }
        self.journal.replace_notes(notes);
        self.view.replace_notes(notes).map_err(errors::unwritable)
    }

    /// Precedes a commit after which the goal may backtrack into its calls.
    pub(in crate::engine) fn keep_enumerations(&mut self) {
        self.enumerations.complete_inner(&self.replica.kb, &mut self.view);
    }

    /// Has the view track the keys of so many handlers.
    pub(in crate::engine) fn expect_handlers(&mut self, count: usize) {
        self.view.track_keys(4 * count);
    }

    /// Begins to note the keys of calls, if they are those of the space.
    pub(in crate::engine) fn log_keys(&mut self) {
        if self.replica.alias.is_none() {
            self.view.log_keys();
        }
    }

    /// See [`View::take_keys`](synod_core::transaction::View::take_keys).
    pub(in crate::engine) fn take_keys(&mut self) -> Option<Vec<u64>> {
        self.tables.note_reads(&mut self.view);
        self.view.take_keys()
    }

    /// Carries out the request of a host call `table/1`.
    pub(crate) fn table(&mut self, request: TableRequest<'_>) -> Result<Term, Ball> {
        if let (Some(calls), TableRequest::Call(_) | TableRequest::SolverCall(_)) =
            (&mut self.calls, &request)
        {
            calls.has_others = true;
        }
        let replica = &self.replica;
        self.tables.request(request, &mut self.view, || replica.predicates().cloned().collect())
    }

    /// Nothing would tell who has called a copy.
    pub(in crate::engine) fn allow_copies(&mut self, is_allowed: bool) {
        self.has_copies = is_allowed;
        self.copies.drop_all();
    }

    /// Returns what was read since the last call. Only a run that never commits may forget that.
    pub(in crate::engine) fn take_reads(&mut self) -> BTreeSet<Thing> {
        self.tables.clear(&mut self.view);
        let keys = |Reading { predicate, mut keys, ranges }| {
            keys.extend((keys.is_empty() || !ranges.is_empty()).then(|| key::whole(&predicate).0));
            keys
        };
        self.view.take_readings().into_iter().flat_map(keys).map(Thing::Facts).collect()
    }

    /// Returns the facts that were added or retracted, each with what that has written.
    pub(in crate::engine) fn changed_since(&self, since: Savepoint) -> Vec<(Bytes, Vec<Thing>)> {
        let changed = self.view.touched_since(&self.replica.kb, since).into_iter();
        changed.map(|fact| (fact.clone(), Self::written_by(&fact))).collect()
    }

    pub(in crate::engine) fn written_by(fact: &[u8]) -> Vec<Thing> {
        let Some(of) = Indicator::of(fact) else { return Vec::new() };
        let mut keys = vec![key::whole(&of)];
        for n in 1..=of.arity {
            let written =
                shape::argument(fact, n as usize).map(|it| Keyer::new(&of, n).written(it));
            keys.extend(written.unwrap_or_default().iter());
        }
        keys.into_iter().map(|it| Thing::Facts(it.0)).collect()
    }
}
