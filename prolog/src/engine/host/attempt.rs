//! The goal of an activity. As a transaction it runs again after a conflict, which must not repeat its calls: a run gets
//! the replies that earlier runs got to the same requests.

use super::Host;
use super::taking::MAX_ATTEMPT_CALLS;
use crate::activity::answer_note;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// One attempt of an activity.
#[derive(Debug, Default)]
pub(super) struct Attempt {
    /// The origin of what it starts and broadcasts.
    pub(super) origin: u64,
    /// How many events this run has broadcast.
    pub(super) events: u32,
    /// Whether the goal runs as one transaction.
    pub(super) is_atomic: bool,
}

impl Attempt {
    pub(super) fn new(origin: u64, is_atomic: bool) -> Self {
        Self { origin, is_atomic, ..Self::default() }
    }
}

impl Host {
    /// Whether the running goal is that of an activity, and one transaction.
    pub(super) fn is_atomic_attempt(&self) -> bool {
        self.goals.attempt.as_ref().is_some_and(|it| it.is_atomic)
    }

    /// Prepares the next run of a transaction that has conflicted. Fails if that would repeat calls of an activity.
    pub(super) fn repeat_attempt(&mut self) -> Result<(), Ball> {
        let Some(attempt) = self.goals.attempt.as_mut().filter(|it| it.is_atomic) else {
            return Ok(());
        };
        if self.taking.calls >= MAX_ATTEMPT_CALLS {
            return Err(errors::resource("calls_of_conflicting_activity"));
        }
        attempt.events = 0;
        self.taking.rewind(false);
        Ok(())
    }

    /// Whether such a goal has called another agent or system in this run.
    pub(super) fn has_attempt_called(&self) -> bool {
        self.taking.calls > 0
    }

    /// Takes the answer of such a goal. If the goal has written, its result is committed with those writes.
    pub(super) fn end_attempt(&mut self, answer: Term) -> Result<(), Ball> {
        match self.facts.is_read_only() {
            true => Ok(()),
            false => self.write_facts(|facts| facts.note(&answer_note(answer.clone()))),
        }
    }
}
