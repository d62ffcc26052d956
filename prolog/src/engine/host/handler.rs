//! The running handler. How it ends depends on what has happened to it on the way: whether it has passed a limit, lost
//! a call or run in a fork. Host calls note that here, and [`super::batch`] reads it at the handler's end. The caller
//! begins each run with a mark, to which the handler can be undone.

use super::callers::Callers;
use super::fallback::contradiction;
use super::lists::Batch;
use super::program::Program;
use crate::engine::facts::Facts;
use crate::engine::run::{Mark, Phase, RunState};
use crate::frame::Start;
use crate::terms::errors::{self, Ball};
use std::io::PipeWriter;
use synod_term::Term;

/// What is known of the handler that runs.
#[derive(Debug, Default)]
pub(super) struct Handler {
    /// The state before the running handler.
    mark: Option<Mark>,
    /// Whether the running handler has passed a limit.
    has_passed_limit: bool,
    /// Whether a call of the running handler has not reached its agent or predicate, or got no answer.
    has_lost_call: bool,
    /// Whether its clauses have failed, and not thrown.
    has_failed: bool,
    /// Whether `on/1` has no clause for its trigger.
    is_skipped: bool,
    /// Whether it has failed in the evaluator, and the machine only runs it again to report that.
    has_failed_before: bool,
    /// Whether it has failed there, and does not run again.
    has_failed_in_evaluator: bool,
    pub(super) callers: Callers,
    /// How many events of the running handler have got an origin.
    traced: u32,
    /// In the fork of a past call: the way to the engine. In the engine: why the call has not succeeded there.
    to_parent: Option<PipeWriter>,
    failure_of_fork: Option<String>,
}

impl Handler {
    /// Precedes each run of a handler, which begins at this mark.
    pub(super) fn begin(&mut self, mark: Mark) {
        self.mark = Some(mark);
        self.has_passed_limit = false;
        self.has_lost_call = false;
        self.has_failed = false;
        self.is_skipped = false;
        self.has_failed_before = false;
        self.has_failed_in_evaluator = false;
        self.traced = 0;
        self.callers.begin_handler();
    }

    /// Undoes all that the running handler has done.
    pub(super) fn undo(&self, run: &mut RunState, facts: &mut Facts) {
        if let Some(mark) = self.mark {
            run.roll_back_all(facts, mark);
        }
    }

    /// Notes an error that a host call returns to the running handler.
    pub(super) fn note_error(&mut self, facts: &mut Facts, ball: &Ball) {
        self.has_passed_limit |= errors::is_limit(ball);
        facts.tables.spoil();
    }

    /// Returns an error if the running handler has to begin a list before it halts, so that those before it are committed.
    pub(super) fn check_halt(&mut self, run: &RunState, batch: &Batch) -> Result<(), Ball> {
        if run.phase != Phase::Handler || batch.is_first() {
            return Ok(());
        }
        self.has_passed_limit = true;
        Err(errors::permission("halt", "engine", Term::atom("batch")))
    }

    /// Returns an error if the running handler has to begin a list before it calls. It is undone then, whatever it does next.
    pub(super) fn check_call(
        &mut self,
        start: &Start,
        program: &Program,
        run: &RunState,
        batch: &Batch,
        is_in_machine: bool,
    ) -> Result<(), Ball> {
        run.check_unrefused()?;
        // The calls of a rebuild only read, and a replay makes none.
        let may_share = program.max_batch().is_some() || start.alias.is_some() || batch.is_fixed();
        let Some(trigger) = batch.handled_trigger() else { return Ok(()) };
        if may_share || run.phase != Phase::Handler {
            return Ok(());
        }
        self.callers.call(is_in_machine.then_some(trigger), batch.is_first())
    }

    pub(super) fn note_failure(&mut self) {
        self.has_failed = true;
    }

    pub(super) fn has_failed(&self) -> bool {
        self.has_failed
    }

    pub(super) fn note_failure_in_evaluator(&mut self) {
        self.has_failed_in_evaluator = true;
    }

    pub(super) fn has_failed_in_evaluator(&self) -> bool {
        self.has_failed_in_evaluator
    }

    pub(super) fn note_earlier_failure(&mut self) {
        self.has_failed_before = true;
    }

    /// Returns the error of a run that has succeeded though it was only to report a failure.
    pub(super) fn contradiction(&self) -> Option<String> {
        (self.has_failed_before && !self.is_skipped).then(|| contradiction().to_string())
    }

    pub(super) fn note_skipped(&mut self) {
        self.is_skipped = true;
    }

    pub(super) fn is_skipped(&self) -> bool {
        self.is_skipped
    }

    pub(super) fn note_lost_call(&mut self, is_lost: bool) {
        self.has_lost_call |= is_lost;
    }

    /// Counts an event that gets an origin, and returns its number.
    pub(super) fn trace_event(&mut self) -> u32 {
        self.traced += 1;
        self.traced
    }

    /// Gives the numbers of events that were undone to the next ones.
    pub(super) fn roll_back_traced(&mut self, traced: u32) {
        self.traced = traced;
    }

    /// Notes that this process is the fork of a past call, which tells the engine its end through a pipe.
    pub(super) fn enter_fork(&mut self, to_parent: Option<PipeWriter>) {
        self.to_parent = to_parent;
    }

    pub(super) fn take_pipe_to_parent(&mut self) -> Option<PipeWriter> {
        self.to_parent.take()
    }

    pub(super) fn set_failure_of_fork(&mut self, failure: Option<String>) {
        self.failure_of_fork = failure;
    }

    pub(super) fn take_failure_of_fork(&mut self) -> Option<String> {
        self.failure_of_fork.take()
    }

    pub(super) fn mark(&self) -> Option<Mark> {
        self.mark
    }

    pub(super) fn has_passed_limit(&self) -> bool {
        self.has_passed_limit
    }

    pub(super) fn has_lost_call(&self) -> bool {
        self.has_lost_call
    }

    pub(super) fn traced(&self) -> u32 {
        self.traced
    }
}
