//! The goal of an activity. As a transaction it runs again after a conflict, which must not repeat its calls: a run gets
//! the replies that earlier runs got to the same requests.

use super::taking::{MAX_ATTEMPT_CALLS, Taking};
use crate::activity::Commit;
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// The attempt of an activity, if the running goal is one.
#[derive(Debug, Default)]
pub(super) struct Attempt {
    /// The origin of what it starts and broadcasts. `None` for any other goal.
    origin: Option<u64>,
    /// How many events this run has broadcast.
    events: u32,
    /// Whether the goal runs as one transaction.
    is_atomic: bool,
    /// How many HTTP requests with an effect all its runs have sent, and how many of them this run has made.
    sent: usize,
    made: usize,
}

impl Attempt {
    pub(super) fn new(origin: u64, commit: Commit) -> Self {
        Self { origin: Some(origin), is_atomic: commit == Commit::Result, ..Self::default() }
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
        (self.events, self.made) = (0, 0);
        taking.rewind(false);
        Ok(())
    }

    /// Counts an HTTP request with an effect. Fails for a new one that takes the place of an earlier run's, as when a conflict has
    /// changed its body: the other system would act on both.
    pub(super) fn count_request(&mut self, is_new: bool) -> Result<(), Ball> {
        if is_new && self.made < self.sent {
            let formal = ["send", "other_request", "activity"].map(Term::atom);
            let why = "after a conflict, the goal would send another HTTP request than it has sent: \
                       compute the request before start_activity/3";
            let formal = Term::structure("permission_error", formal);
            return Err(Term::structure("error", [formal, Term::atom(why)]));
        }
        self.made += 1;
        self.sent += usize::from(is_new);
        Ok(())
    }
}
