//! The file descriptors that handlers leave open. A handler that finds none left would fail for the fault of earlier
//! events, so it is undone, and a new engine runs it. The caller asks after each handler, and ends the engine once the
//! list is committed.

use crate::engine::descriptors::{Descriptors, Left};
use crate::engine::run::Phase;
use crate::frame::Start;

/// What handlers have done to the engine's descriptors.
#[derive(Debug, Default)]
pub(super) struct HandlerFiles {
    descriptors: Descriptors,
    /// Whether a handler of an event has run in this engine.
    has_run: bool,
    /// Whether earlier events have left too few descriptors, so that a new engine has to continue.
    are_exhausted: bool,
}

impl HandlerFiles {
    /// Precedes a list of handlers.
    pub(super) fn begin(&mut self) {
        self.descriptors.begin();
    }

    /// Notes that a handler has ended in this phase.
    pub(super) fn note_run(&mut self, phase: Phase) {
        self.has_run |= phase == Phase::Handler;
    }

    /// Returns whether a handler may have behaved differently for lack of descriptors.
    pub(super) fn may_lack(&self, start: &Start, has_failed: bool) -> bool {
        let sandbox = &start.sandbox;
        // Only connections keep their descriptors, and a goal that cannot open one fails without an error.
        let may_lack = has_failed || sandbox.net || !sandbox.on;
        may_lack
            && match self.descriptors.left() {
                Left::Enough => false,
                Left::Half(_) => has_failed && self.has_run,
                Left::Nothing => true,
            }
    }

    pub(super) fn set_exhausted(&mut self, are_exhausted: bool) {
        self.are_exhausted = are_exhausted;
    }

    pub(super) fn are_exhausted(&self) -> bool {
        self.are_exhausted
    }

    pub(super) fn has_run(&self) -> bool {
        self.has_run
    }

    pub(super) fn left(&self) -> Left {
        self.descriptors.left()
    }
}
