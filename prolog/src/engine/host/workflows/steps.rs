//! The steps of workflows within the handler of a trigger: their savepoints, their budget, and the search for lost choices.

use crate::engine::facts::Calls;
use crate::engine::host::{Host, Reply};
use crate::engine::run::Mark;
use crate::frame::Trigger;
use crate::terms::arguments::{index, is_true, number, take};
use crate::terms::errors::{self, Ball};
use std::io::{self, Write};
use synod_core::agenda::Entry;
use synod_term::Term;

/// After so many steps or bytes, a trigger leaves the rest of its work to later transactions.
const MAX_STEPS: u32 = 256;
const MAX_BYTES: usize = 1 << 20;
/// The evaluator leaves a search to the machine, which counts inferences, after so many thousands of instructions.
const MAX_EVALUATED: u32 = 100;

/// What the steps of one trigger share.
#[derive(Debug, Default)]
pub(super) struct Steps {
    spent: u32,
    /// The bytes of the transaction before the trigger.
    bytes_before: usize,
    /// The key and the trace of the step that runs.
    pub(super) running: Option<(Term, u64)>,
    search: Option<Search>,
    /// The evaluator has no global variables for the state of the search.
    search_state: Option<Term>,
    /// The keys and slots of the large branches that were taken. Their parts stay for the next branch in that slot.
    pub(super) taken: Vec<(Term, Term)>,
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

impl Host {
    /// Precedes each run of a handler or a goal.
    pub(in crate::engine::host) fn forget_steps(&mut self) {
        (self.workflows.steps, self.run.memo, self.facts.calls) = Default::default();
    }

    /// Whether what runs only tries an alternative, and must leave no trace.
    pub(in crate::engine::host) fn is_searching(&self) -> bool {
        self.workflows.steps.search.is_some()
    }

    pub(in crate::engine::host) fn may_search_on(&mut self) -> bool {
        self.workflows.steps.search.as_mut().is_none_or(|it| {
            it.evaluated += 1;
            it.evaluated <= MAX_EVALUATED
        })
    }

    pub(super) fn carry_out_step(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        let steps = &mut self.workflows.steps;
        match (name, args) {
            ("search", []) => {
                return Ok(Reply::Term(steps.search_state.clone().unwrap_or(Term::EMPTY)));
            }
            ("set_search", [state]) => {
                steps.search_state = Some(take(state));
                return Ok(true.into());
            }
            ("begin_search", [prints]) => {
                self.begin_choice_search(is_true(prints));
                return Ok(true.into());
            }
            ("searched", []) => {
                let has = |it: &Search| {
                    self.run.has_acted_since(&self.facts, it.mark)
                        || self.run.refusal.is_some() && !it.was_refused
                };
                let has_written = steps.search.as_ref().is_some_and(has);
                return self.describe_search(has_written).map(Reply::Term);
            }
            ("has_changed", [read]) => return self.have_other_answers(read).map(Reply::from),
            ("undo_search", []) => self.undo_search(),
            ("end_search", []) => self.end_choice_search()?,
            ("begin_trigger", []) => {
                *steps = Steps { bytes_before: self.facts.savepoint().bytes(), ..Steps::default() };
            }
            ("end_trigger", []) => self.remove_unused_parts()?,
            ("spend", []) => {
                steps.spent += 1;
                let bytes = self.facts.savepoint().bytes().saturating_sub(steps.bytes_before);
                let has_room = steps.spent <= MAX_STEPS && bytes < MAX_BYTES;
                return Ok((has_room || !self.has_current_workflows()).into());
            }
            ("step", [key, trace]) => {
                (steps.running, self.run.memo) =
                    (Some((take(key), number(trace)?)), Default::default());
                // The budget bounds the steps of a trigger, so each can have the whole time limit.
                if self.has_current_workflows() && self.run.recorded.is_none() {
                    self.watchdog.start_timer();
                }
                let level = self.run.nesting();
                self.run.begin_nested(&self.facts);
                return Ok(Reply::Term(Term::integer(level)));
            }
            ("running_key", []) => {
                let outside =
                    || errors::permission("start", "child", Term::atom("outside_workflow"));
                return steps.running.clone().map(|it| Reply::Term(it.0)).ok_or_else(outside);
            }
            // A refusal or a broken invariant would otherwise undo the whole handler, and lose its trigger.
            ("keep", [level]) => {
                steps.running = None;
                self.check_unrefused()?;
                self.check_invariants(self.run.nested_since(index(level)?))?;
                self.run.keep_nested(index(level)?);
            }
            ("undo", [level]) => {
                (steps.running, steps.search, self.run.refusal, self.facts.calls) =
                    Default::default();
                self.run.roll_back_nested(&mut self.facts, index(level)?);
            }
            (name, args) => return self.use_slot(name, args),
        }
        Ok(Reply::Done)
    }

    fn begin_choice_search(&mut self, prints: bool) {
        self.workflows.steps.search = Some(Search {
            mark: self.run.mark(&self.facts),
            nesting: self.run.nesting(),
            traced: self.batch.traced,
            was_refused: self.run.refusal.is_some(),
            output: prints.then(|| self.output.drain()),
            evaluated: 0,
        });
        self.facts.calls = Some(Calls::default());
    }

    fn undo_search(&mut self) {
        let Some(search) = &self.workflows.steps.search else { return };
        self.run.keep_nested(search.nesting);
        self.run.discard_since(&mut self.facts, search.mark);
        self.run.refusal.take_if(|_| !search.was_refused);
        self.batch.traced = search.traced;
    }

    fn end_choice_search(&mut self) -> Result<(), Ball> {
        self.undo_search();
        self.facts.calls = None;
        let Some(before) = self.workflows.steps.search.take().and_then(|it| it.output) else {
            return Ok(());
        };
        self.output.drain();
        let written = io::stdout().write_all(&before).and_then(|()| io::stdout().flush());
        written.map_err(|why| errors::system(why.to_string()))
    }

    /// Returns the note for a deadline of `after/1`. It counts from the commit, which may be long after the trigger.
    pub(in crate::engine::host) fn deadline_note(&mut self, entry: Entry) -> Result<Term, Ball> {
        if !self.has_current_workflows() {
            return Ok(entry.note());
        }
        let delay = entry.due.saturating_sub(self.cause()?.time);
        let past = self.batch.handled_trigger().and_then(Trigger::position);
        Ok(match past.map(|it| it.committed_at).filter(|it| *it > 0) {
            Some(time) => Entry { due: time + delay, ..entry }.note(),
            None if self.repeats_runs() => entry.note(),
            None => entry.delayed_note(delay),
        })
    }
}
