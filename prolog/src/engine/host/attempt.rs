//! The goal of an activity. As a transaction it runs again after a conflict, which must not repeat its calls: a run gets
//! the replies that earlier runs got to the same requests.

use super::taking::{MAX_ATTEMPT_CALLS, Taking};
use crate::terms::errors::{self, Ball};

/// The attempt of an activity, if the running goal is one.
#[derive(Debug, Default)]
pub(super) struct Attempt {
    /// The origin of what it starts and broadcasts. `None` for any other goal.
    origin: Option<u64>,
    /// How many events this run has broadcast.
    events: u32,
    /// Whether the goal runs as one transaction.
    is_atomic: bool,
}

impl Attempt {
    pub(super) fn new(origin: u64, is_atomic: bool) -> Self {
        Self { origin: Some(origin), events: 0, is_atomic }
    }

    pub(super) fn origin(&self) -> Option<u64> {
        self.origin
    }

    /// Whether the running goal is that of an activity, and one transaction.
    pub(super) fn is_atomic(&self) -> bool {
        self.is_atomic
    }

    /// Counts an event that gets an origin, and returns its number.
    pub(super) fn trace_event(&mut self) -> u32 {
        self.events += 1;
        self.events
    }

    /// Prepares the next run of a transaction that has conflicted. Fails if that would repeat calls of an activity.
    pub(super) fn repeat(&mut self, taking: &mut Taking) -> Result<(), Ball> {
        if !self.is_atomic {
            return Ok(());
        }
        if taking.calls() >= MAX_ATTEMPT_CALLS {
            return Err(errors::resource("calls_of_conflicting_activity"));
        }
        self.events = 0;
        taking.rewind(false);
        Ok(())
    }
}
