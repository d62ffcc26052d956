//! The notes of a list's handlers. They go into a command that is committed anyway, and never cause one.

use super::Batch;
use crate::engine::host::Host;
use crate::engine::host::notes::Note;
use crate::frame::{Effect, Trigger};
use synod_core::transaction::Savepoint;

impl Batch {
    /// Returns how many handlers of the list have ended whose triggers the command will list, since they have no position.
    pub(in crate::engine::host) fn ended_without_position(&self) -> u32 {
        let ended = &self.items[self.first..self.first + self.ended];
        ended.iter().filter(|it| !it.has_position()).count() as u32
    }
}

impl Host {
    /// Returns the note of the running handler, and whether the handler has to begin the next list to have room for it.
    pub(super) fn draft_note(&self, has_failed: bool) -> (Option<Note>, bool) {
        let writes = self.batch.mark.filter(|_| !has_failed).map(|it| it.savepoint);
        let is_first = self.batch.ended == 0;
        let note = self.handler_note(writes, is_first);
        let lacks_room = !is_first && note.as_ref().is_some_and(|it| !self.has_room_for(it));
        (note, lacks_room)
    }

    /// Ends the record of a handler that stays in the list.
    pub(super) fn end_record(&mut self, note: Option<Note>) {
        self.report_lacks();
        let Some(note) = note else { return };
        let has_only_notes = self.facts.savepoint() == self.batch.end_of_only_notes;
        self.facts.add_run_note(note.bytes);
        if has_only_notes {
            self.batch.end_of_only_notes = self.facts.savepoint();
        }
    }

    /// Drops the notes of a list that would not reach the log without them, such as that of an idle timer.
    pub(super) fn drop_idle_notes(&mut self) {
        let batch = &self.batch;
        if self.facts.is_read_only() || self.facts.savepoint() != batch.end_of_only_notes {
            return;
        }
        let is_watch = |it: &Effect| matches!(it, Effect::Watch { .. } | Effect::Unwatch { .. });
        let is_logged = |trigger: &Trigger| match trigger {
            Trigger::Start => true,
            Trigger::Recorded { .. } => batch.failed.is_empty(),
            _ => trigger.has_position(),
        };
        let is_committed = self.loading.records
            || self.run.effects.iter().any(is_watch)
            || batch.items[batch.first..batch.first + batch.len].iter().any(is_logged);
        if !is_committed {
            self.facts.rollback(Savepoint::default());
        }
    }
}
