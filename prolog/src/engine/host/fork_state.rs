//! What a fork of the engine owes to that engine. A fork ends with its goal, and with it would end the tables that it
//! has filled and, in a group, what it has written. So it sends these through pipes. The caller marks the process as a
//! fork at once, and ends it only by [`ForkState::end`] or [`ForkState::tell_parent`].

use crate::engine::exit;
use crate::engine::facts::Facts;
use crate::engine::fork::{self, Ending};
use crate::engine::run::{Mark, RunState};
use crate::engine::watchdog::Watchdog;
use crate::frame::{ForkedMember, Frame, MemberResult};
use std::io::{self, PipeReader, PipeWriter, Write};
use synod_core::command::{Op, RangeRead};
use synod_term::cbor::Writer;

/// Whether this process is a fork, and its way to the engine.
#[derive(Default)]
pub(super) struct ForkState {
    /// Whether this process was forked for the goal.
    is_child: bool,
    /// Only in a fork: the way of its tables to the engine.
    handover: Option<Handover>,
}

/// What a fork needs to hand the tables that it completes to the engine.
pub(super) struct Handover {
    pipe: PipeWriter,
    /// The version of the engine's replica, for which alone the tables are of use.
    version: u64,
    mark: u64,
}

impl Handover {
    /// Precedes a fork. Returns the engine's end of a pipe and what the fork needs, if the program has tables to keep.
    pub(super) fn open(facts: &Facts) -> Option<(PipeReader, Self)> {
        let (version, mark) = (facts.replica.version(), facts.tables.mark());
        let has_tables = !facts.tables.purity().tables.is_empty();
        let (tables, pipe) = has_tables.then(io::pipe)?.ok()?;
        Some((tables, Self { pipe, version, mark }))
    }
}

impl ForkState {
    /// Returns the state of a process that has just been forked.
    pub(super) fn of_child(handover: Option<Handover>) -> Self {
        Self { is_child: true, handover }
    }

    pub(super) fn is_child(&self) -> bool {
        self.is_child
    }

    /// Ends this fork, whose goal is solved.
    pub(super) fn end(&mut self, facts: &mut Facts, watchdog: &Watchdog) -> ! {
        let version = facts.replica.version();
        if let Some(mut handover) = self.handover.take().filter(|it| it.version == version) {
            watchdog.stop_timer();
            drop(handover.pipe.write_all(&facts.tables.hand_over(handover.mark)));
        }
        fork::end(Ending::Solved)
    }

    /// Tells the engine what this fork has done, and ends it.
    pub(super) fn tell_parent(
        &mut self,
        facts: &mut Facts,
        watchdog: &Watchdog,
        mut pipe: PipeWriter,
        told: &ForkedMember,
    ) -> ! {
        if told.write_to(&mut pipe).is_err() {
            exit::with(exit::SETUP);
        }
        self.end(facts, watchdog)
    }
}

/// Takes what the member that began at `mark` has done in this fork.
pub(super) fn done_since(
    facts: &mut Facts,
    run: &RunState,
    mark: Mark,
    result: MemberResult,
    must_commit: bool,
) -> ForkedMember {
    let mut reads = Writer::new();
    let mut draft = facts.finish();
    draft.ops.retain(|op| matches!(op, Op::Note { note } if RangeRead::is_one(note)));
    draft.write(&mut reads);
    ForkedMember {
        result,
        writes: facts.journal.take(),
        reads: reads.into_vec(),
        effects: run.effects_since(mark).to_vec(),
        must_commit,
    }
}
