//! Moves the cursor over events that the agent has passed over without its engine.
//!
//! That takes a command, so it is left to the next handler's commit or to `Serving::rest`, unless somebody goes by the cursor: the
//! agent's next program would get these events, and a rebuild or a replay would lack them.

use super::{Agent, Phase, Purpose};
use crate::action::Action;
use crate::input::View;
use synod_core::command::{Command, Op, Record, Transaction};
use synod_core::kb::Position;

impl<C: Clone> Agent<C> {
    /// Returns where the cursor belongs, if it is before such events and can be moved now. It answers once for them.
    pub(super) fn take_passed(&mut self, view: &impl View) -> Option<Position> {
        let Phase::Serving(serving) = self.phase else { return None };
        let cursor = self.tenure.cursor;
        let may_move = |at: &mut Position| *at >= cursor && serving.is_idle() && view.can_write();
        self.queue.scan.passed.take_if(may_move)?;
        // What comes after a new version of a module, or after the last event before a swap, is for another engine to judge.
        let ends = serving.modules().1.into_iter().chain(self.queue.scan.last);
        let ends = ends.map(|index| Position { index: index + 1, n: 0 });
        Some(ends.fold(self.queue.next(), Position::min)).filter(|to| *to > cursor)
    }

    /// Commits a command that only moves the cursor.
    pub(super) fn move_cursor(&mut self, view: &impl View, to: Position, note: Option<Op>) {
        let command = self.cursor_command(view, to, note);
        self.commit(command, Purpose::Cursor(to));
    }

    /// Leaves such a command to the driver of an agent that is about to end.
    pub(super) fn leave_cursor(&mut self, view: &impl View) {
        if let Some(to) = self.take_passed(view) {
            let command = self.cursor_command(view, to, None).encode();
            self.out.act(Action::LastCommand(command));
        }
    }

    fn cursor_command(&mut self, view: &impl View, to: Position, note: Option<Op>) -> Command {
        let origin = self.tenure.origin(to, Record::default(), None);
        // A replay has another program handle the events at this version.
        Command::Transact(Transaction::new(
            origin,
            view.applied(),
            Vec::new(),
            Vec::from_iter(note),
        ))
    }
}
