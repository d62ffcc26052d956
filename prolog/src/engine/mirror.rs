//! What a machine is told that keeps copies of facts as clauses of its own.

use synod_core::kb::{End, Indicator, Kb, Predicate};
use synod_core::transaction::View;
use synod_term::Term;

/// Keeps copies equal to what the running goal is to see. Their calls do not reach the view, so each counts as read.
#[expect(unused_variables, reason = "by default there are no copies")]
pub(crate) trait Mirror: Send {
    /// Counts a look-up by the first argument, and may copy the predicate or the key.
    fn looked_up(&mut self, indicator: &Indicator, predicate: Option<&Predicate>, first: &Term) {}
    /// Follows a fact that the running goal has added.
    fn added(&mut self, indicator: &Indicator, end: End, fact: &[u8]) {}
    /// Follows a retraction by the running goal. The fact may be unknown.
    fn retracted(&mut self, indicator: &Indicator, fact: Option<&[u8]>) {}
    /// Follows a fact that is about to be added to the replica, at one of its ends or between other facts.
    fn replica_adds(&mut self, indicator: &Indicator, end: Option<End>, fact: &[u8]) {}
    /// Follows a fact that is about to be removed from the replica.
    fn replica_removes(&mut self, indicator: &Indicator, fact: &[u8]) {}
    /// Drops copies with writes of the running goal, because these were rolled back or have reached the replica.
    fn reset_own_writes(&mut self) {}
    /// Drops the copies of a predicate whose facts were replaced.
    fn drop_predicate(&mut self, indicator: &Indicator) {}
    /// Drops all copies.
    fn drop_all(&mut self) {}
    /// Follows the change to a new view, and notes in it what is read from the beginning.
    fn begin_view(&mut self, kb: &Kb, view: &mut View) {}
    /// Notes in the view what else the goal may have read.
    fn note_reads(&self, view: &mut View) {}
    /// Whether the machine has updates to make.
    fn has_updates(&self) -> bool {
        false
    }
    /// Takes these updates. `present` is what the running goal sees, unless it reads the past.
    fn updates(&mut self, present: Option<(&mut Kb, &mut View)>) -> Option<Term> {
        None
    }
    /// Returns what was done so far, for tests and benches.
    fn counters(&self) -> Term {
        Term::EMPTY
    }
}

impl Mirror for () {}
