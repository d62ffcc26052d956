//! Keeps a handler that calls other agents or systems apart from its neighbours. What a call has done is not rolled back, so the conflict or
//! the limit of another handler must not have it made again.

use crate::frame::Trigger;
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use synod_core::agenda::workflow_in;
use synod_core::kb::Indicator;

/// The most kinds of triggers that are remembered.
const MAX_KINDS: usize = 1024;

/// With which list a handler is committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Turn {
    /// With the one that runs.
    #[default]
    Shared,
    /// It has called, as the first of its list, which ends with it.
    Alone,
    /// It was about to call, and has to begin the next list.
    Next,
}

/// What is known of handlers that call.
#[derive(Debug, Default)]
pub(super) struct Callers {
    turn: Turn,
    /// Within how many goals of `once_outside/2` the running handler is. They are not repeated and must not be interrupted.
    outside: usize,
    /// The kinds of triggers whose handlers have called in the machine. They begin a list from then on: the machine is stopped by
    /// an exception, and what a handler has done to its clauses or to files by then stays.
    kinds: BTreeSet<Option<Indicator>>,
}

impl Callers {
    pub(super) fn begin_handler(&mut self) {
        (self.turn, self.outside) = (Turn::Shared, 0);
    }

    pub(super) fn turn(&self) -> Turn {
        self.turn
    }

    /// Whether the handler of such a trigger has called before.
    pub(super) fn has(&self, trigger: &Trigger) -> bool {
        !self.kinds.is_empty() && self.kinds.contains(&kind_of(trigger))
    }

    /// Notes that the running handler is about to call, and its trigger if the machine runs it.
    pub(super) fn call(&mut self, trigger: Option<&Trigger>, is_first: bool) -> Result<(), Ball> {
        if self.outside > 0 {
            return Ok(());
        }
        if self.kinds.len() < MAX_KINDS {
            self.kinds.extend(trigger.map(kind_of));
        }
        self.turn = if is_first { Turn::Alone } else { Turn::Next };
        self.check_turn()
    }

    /// Notes that a goal of `once_outside/2` begins.
    pub(super) fn enter_outside(&mut self) {
        self.outside += 1;
    }

    /// Notes that such a goal has succeeded, failed or thrown.
    pub(super) fn leave_outside(&mut self) {
        self.outside = self.outside.saturating_sub(1);
    }

    /// Fails if the handler has to begin the next list, and so goes on only because it has caught the error that says so.
    fn check_turn(&self) -> Result<(), Ball> {
        if self.turn == Turn::Next { Err(errors::resource("batch")) } else { Ok(()) }
    }
}

/// Returns the name and arity of a trigger's term, if it has one.
fn kind_of(trigger: &Trigger) -> Option<Indicator> {
    let about = trigger.properties().about?;
    Indicator::of(workflow_in(about).map_or(about, |[.., what]| what))
}
