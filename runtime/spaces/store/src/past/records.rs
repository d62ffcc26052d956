//! Keeps the recorded inputs and answers of runs from those who may read a log, but not everything.
//!
//! An export has each command byte for byte, or its hash chain would not fit. So it cannot leave them out, and is refused.

use super::{Commands, Past, PastError, Span};
use synod_core::apply::{Chain, time_after};
use synod_core::command::Command;
use synod_core::runs::{Input, RunNote, Work};
use synod_term::Term;

/// Searches a span for records that are not sealed.
#[derive(Debug)]
pub struct RecordGuard {
    commands: Commands,
    /// The index and the time of the last command that was searched.
    place: Chain,
    span: Span,
}

impl RecordGuard {
    /// Fails if the span has such a record so far. Blocks.
    pub fn open(past: &Past, span: Span) -> Result<Self, PastError> {
        let span = past.corrected(span);
        let (place, commands) = past.place_before(span.point_before())?;
        let mut guard = Self { commands, place, span };
        guard.check().map(|()| guard)
    }

    /// Continues with the commands that have been added since.
    pub fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.commands.renew(past)
    }

    /// Fails if one of these has such a record. Blocks.
    pub fn check(&mut self) -> Result<(), PastError> {
        while !self.span.ends_before(&self.place)
            && let Some((stamp, command)) = self.commands.next_command()?
        {
            self.place.index += 1;
            self.place.time = time_after(self.place.time, stamp, &command);
            if !self.span.holds(&self.place) {
                continue;
            }
            // An export that has begun goes on if the log's time is set back.
            self.span.since = None;
            let Ok(Command::Transact(it)) = Command::decode(&command) else { continue };
            let mut runs = it.ops.iter().filter_map(|op| RunNote::decode(RunNote::in_op(op)?));
            if runs.any(|run| is_private(&run)) {
                return Err(PastError::Recorded(self.place.index));
            }
        }
        Ok(())
    }
}

/// Whether a note tells more than the log does anyway: ids, the time, the node, and a watched change.
fn is_private(run: &RunNote) -> bool {
    let is_public = |item: &Term| {
        let key = item.parts().next().and_then(Term::predicate);
        item.predicate() == Some(("ids", 2))
            || matches!(key, Some(("time" | "event_time" | "node", 0)))
    };
    matches!(run.input, Input::Recorded(_)) && !matches!(run.work, Work::At(_))
        || !run.taken.parts().all(is_public)
}
