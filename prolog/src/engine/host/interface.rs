//! What the adapters of the machines call beside [`Host::request`] and the goals' main loop. The parts do the work.

use super::fallback::Fallback;
use super::{Host, invariants, loading, role, versions};
use crate::frame::Trigger;
use crate::invariant::Source;
use crate::terms::errors::Ball;
use std::ops::Range;
use synod_term::Term;

impl Host {
    /// Returns the triggers of a [`super::Reply::Triggers`].
    pub(crate) fn triggers(&self, range: Range<usize>) -> &[Trigger] {
        self.batch.triggers(range)
    }

    /// Notes an error that a host call returns to the running handler.
    pub(crate) fn note_error(&mut self, ball: &Ball) {
        self.handler.note_error(&mut self.facts, ball);
    }

    /// Notes what the goal has thrown.
    pub(crate) fn goal_threw(&mut self, text: String, ball: Option<&Term>) {
        self.goals.stream.threw(&self.goals.secrets, text, ball);
    }

    /// Writes to the agent's log what the program has written to `user_error`.
    pub(crate) fn write_log(&self, bytes: &[u8]) {
        role::write_log(&self.start, bytes);
    }

    /// Returns the bytes to take for a file of the program, whose `saved` ones may be others.
    pub(crate) fn contents(&mut self, path: &str, saved: Option<Vec<u8>>) -> Option<Vec<u8>> {
        loading::contents(self, path, saved)
    }

    /// Fills the replica anew, for all predicates that are declared so far.
    pub(crate) fn fetch_facts(&mut self) -> Result<(), Ball> {
        versions::fetch_facts(&self.start, &mut self.facts, &mut self.link)
    }

    /// Returns what invariants and key rules have to know of the program's replicated predicates.
    pub(crate) fn source_of_facts(&self) -> Source<'static> {
        invariants::source_of_facts(&self.facts)
    }

    /// Adds an invariant of the program, or returns why it cannot be checked.
    pub(crate) fn declare_invariant(
        &mut self,
        source: &Source<'_>,
        name: &Term,
        goal: &Term,
    ) -> Result<(), String> {
        self.facts.invariants.add(&source.define(name, goal)?)
    }

    /// Takes the rule for the keys of events from a program's clauses.
    pub(crate) fn declare_key_rule(&mut self, source: &Source<'_>) {
        self.partitions.declare_key_rule(source);
    }

    /// Ends the load of a program with this text. Returns whether it has succeeded.
    pub(crate) fn loaded(&mut self, text: &str) -> bool {
        loading::loaded(self, text)
    }

    /// Has the machine run all handlers and goals from now on.
    pub(crate) fn drop_evaluator(&mut self, reason: &str) {
        self.evaluator = None;
        self.fallbacks.blame(Fallback::Program(reason.to_owned()));
    }

    /// Returns the time that the running member may take, in milliseconds; 0 if nobody waits for it.
    pub(crate) fn slice_millis(&self) -> u128 {
        self.group.slice().map_or(0, |slice| slice.as_millis())
    }
}
