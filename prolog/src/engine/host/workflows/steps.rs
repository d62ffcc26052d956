//! The steps of workflows within the handler of a trigger: their savepoints, their budget, and the search for lost
//! choices. One trigger may wake any number of steps, and all of them go into one transaction, so they share a budget.
//! A search runs goals of the program only to see whether they hold, so all that it does is put back. The caller has
//! the steps forgotten before each run of a handler or a goal.

use crate::engine::facts::{Calls, Facts};
use crate::engine::host::handler::Handler;
use crate::engine::output::{self, Output};
use crate::engine::run::{Mark, RunState};
use crate::terms::errors::{self, Ball};

use synod_term::Term;

/// After so many steps or bytes, a trigger leaves the rest of its work to later transactions.
const MAX_STEPS: u32 = 256;
const MAX_BYTES: usize = 1 << 20;
/// The evaluator leaves a search to the machine, which counts inferences, after so many thousands of instructions.
const MAX_EVALUATED: u32 = 100;

/// What the steps of one trigger share.
#[derive(Debug, Default)]
pub(in crate::engine::host) struct Steps {
    spent: u32,
    /// The bytes of the transaction before the trigger.
    bytes_before: usize,
    /// The key and the trace of the step that runs.
    running: Option<(Term, u64)>,
    search: Option<Search>,
    /// The keys and slots of the large branches that were taken. Their parts stay for the next branch in that slot.
    taken: Vec<(Term, Term)>,
}

/// What is put back after a search (`lib/workflow/choices.pl`).
#[derive(Debug)]
struct Search {
    mark: Mark,
    nesting: usize,
    traced: u32,
    was_refused: bool,
    output: Option<Vec<u8>>,
    evaluated: u32,
}

impl Steps {
    /// Begins a trigger, when the transaction has so many bytes.
    pub(super) fn begin_trigger(&mut self, bytes_before: usize) {
        *self = Self { bytes_before, ..Self::default() };
    }

    /// Counts a step, when the transaction has so many bytes. Returns whether the budget has room for it.
    pub(super) fn spend(&mut self, bytes: usize) -> bool {
        self.spent += 1;
        self.spent <= MAX_STEPS && bytes.saturating_sub(self.bytes_before) < MAX_BYTES
    }

    pub(super) fn begin_step(&mut self, key: Term, trace: u64) {
        self.running = Some((key, trace));
    }

    pub(super) fn end_step(&mut self) {
        self.running = None;
    }

    /// Ends a step that is undone, together with its search.
    pub(super) fn abandon_step(&mut self) {
        (self.running, self.search) = (None, None);
    }

    pub(super) fn running(&self) -> Option<&(Term, u64)> {
        self.running.as_ref()
    }

    /// Notes that a large branch was taken from its slot.
    pub(super) fn note_taken(&mut self, key: &Term, slot: &Term) {
        self.taken.push((key.clone(), slot.clone()));
    }

    pub(super) fn take_taken(&mut self) -> Vec<(Term, Term)> {
        std::mem::take(&mut self.taken)
    }

    /// Whether the running search has written or refused.
    pub(super) fn has_search_acted(&self, facts: &Facts, run: &RunState) -> bool {
        self.search.as_ref().is_some_and(|it| {
            run.has_acted_since(facts, it.mark) || run.refusal.is_some() && !it.was_refused
        })
    }

    /// Precedes each run of a handler or a goal.
    pub(in crate::engine::host) fn forget(&mut self, facts: &mut Facts, run: &mut RunState) {
        (*self, run.memo, facts.calls) = Default::default();
    }

    /// Whether what runs only tries an alternative, and must leave no trace.
    pub(in crate::engine::host) fn is_searching(&self) -> bool {
        self.search.is_some()
    }

    pub(in crate::engine::host) fn may_search_on(&mut self) -> bool {
        self.search.as_mut().is_none_or(|it| {
            it.evaluated += 1;
            it.evaluated <= MAX_EVALUATED
        })
    }

    pub(super) fn begin_search(
        &mut self,
        facts: &mut Facts,
        run: &RunState,
        handler: &Handler,
        output: &mut Output,
        prints: bool,
    ) {
        self.search = Some(Search {
            mark: run.mark(facts),
            nesting: run.nesting(),
            traced: handler.traced(),
            was_refused: run.refusal.is_some(),
            output: prints.then(|| output.drain()),
            evaluated: 0,
        });
        facts.calls = Some(Calls::default());
    }

    pub(super) fn undo_search(&self, facts: &mut Facts, run: &mut RunState, handler: &mut Handler) {
        let Some(search) = &self.search else { return };
        run.keep_nested(search.nesting);
        run.discard_since(facts, search.mark);
        run.refusal.take_if(|_| !search.was_refused);
        handler.roll_back_traced(search.traced);
    }

    pub(super) fn end_search(
        &mut self,
        facts: &mut Facts,
        run: &mut RunState,
        handler: &mut Handler,
        output: &mut Output,
    ) -> Result<(), Ball> {
        self.undo_search(facts, run, handler);
        facts.calls = None;
        let Some(before) = self.search.take().and_then(|it| it.output) else {
            return Ok(());
        };
        output.drain();
        output::put(&before).map_err(|why| errors::system(why.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_trigger_has_its_own_budget_of_steps_and_bytes() {
        let mut steps = Steps::default();
        assert!((0..MAX_STEPS).all(|_| steps.spend(0)));
        assert!(!steps.spend(0));
        steps.begin_trigger(MAX_BYTES);
        assert!(steps.spend(2 * MAX_BYTES - 1));
        assert!(!steps.spend(2 * MAX_BYTES));
    }
}
