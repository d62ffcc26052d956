//! Replaces an agent's engine. The fresh engine loads the program beside the old one, and takes over between two
//! events.
//!
//! | | program unchanged | program changed |
//! |---|---|---|
//! | renewal, reload | the epoch goes on | a new epoch; timers, watches and subscriptions go on |
//! | restart | a new epoch, from nothing | a new epoch, from nothing |
//!
//! A changed program is claimed in the log by the same holder: all nodes must know what it declares, and by which
//! keys it reads, before its first handler runs. A claim keeps the cursor and the letters. `on(start)` runs again
//! after a restart or a change of the holder, and if the new program has another one. `on(engine)` runs in every engine.

use super::standby::set_shared;
use super::{Agent, Pending, Phase};
use crate::action::{Action, LettersFirst, Note, Order, Question};
use crate::failures::Failures;
use crate::input::{LoadReason, View};
use crate::tenure::Program;
use synod_api::ErrorBody;
use synod_core::kb::Position;
use synod_engine_api::frame::Level;

impl<C: Clone> Agent<C> {
    /// Starts an engine. One that is still loading is dropped, since the program may have changed.
    pub(super) fn load(&mut self, view: &impl View, reason: LoadReason, client: Option<C>) {
        self.next_engine.begin(reason, client);
        let is_requested = self.next_engine.reason() != LoadReason::Renew;
        // The fresh engine may get what is left of the batch.
        let left = self.queue.batch.items.get(self.queue.batch.done).and_then(|it| it.place());
        let at = left.map_or(self.queue.next_index(), |at| at.index).max(self.tenure.cursor.index);
        let (epoch, begins_at) = match self.phase {
            Phase::Standby(_) => (0, None),
            _ => (self.tenure.epoch, Some(if at <= view.applied() { at } else { 0 })),
        };
        self.out.act(Action::Load { epoch, is_requested, begins_at });
    }

    pub(super) fn take_over(&mut self, view: &impl View) {
        let is_restart = self.next_engine.reason() == LoadReason::Restart;
        match (self.next_engine.take_loaded(), &mut self.phase) {
            (None, _) => {}
            (Some(Err(why)), _) => self.reject(view, why),
            (Some(Ok(program)), Phase::Standby(standby)) => {
                standby.on_load(self.now, true);
                self.accept(program);
                self.next_engine.finish(&Ok((self.tenure.epoch, false)), &mut self.out);
            }
            (Some(Ok(program)), _) if is_restart || !program.is_same_as(&self.program) => {
                if self.queue.selects_otherwise(&program)
                    && let Some(to) = self.take_passed(view)
                {
                    self.next_engine.on_loaded(Ok(program));
                    return self.move_cursor(view, to, None);
                }
                self.ask(Question::Standing, Pending::Epoch(program.into(), false));
            }
            // The program's own text is the same, but files that it loads may have changed.
            (Some(Ok(program)), _) => self.adopt(view, program, false),
        }
    }

    pub(super) fn on_epoch(
        &mut self,
        view: &impl View,
        program: Program,
        was_here: bool,
        claimed: Result<(u64, Position), (ErrorBody, bool)>,
    ) {
        let (epoch, cursor) = match claimed {
            Ok(claimed) => claimed,
            Err((why, _)) => return self.reject(view, why),
        };
        // Another node has run the agent meanwhile, and has handled what waits here.
        // A new layout moves the cursor, too.
        let was_elsewhere = !was_here && cursor != self.tenure.cursor;
        self.begin_epoch(epoch, cursor, program.hash);
        self.deaths.on_new_program();
        let is_restart = self.next_engine.reason() == LoadReason::Restart;
        if is_restart || was_elsewhere {
            self.deaths.on_new_beginning();
            self.reset();
        }
        if !is_restart {
            self.out.note(Note::Changed(epoch));
        }
        self.adopt(view, program, true);
    }

    pub(super) fn begin_epoch(&mut self, epoch: u64, cursor: Position, program: [u8; 32]) {
        (self.tenure.epoch, self.tenure.seq, self.tenure.cursor) = (epoch, 0, cursor);
        set_shared(&mut self.settings.shared, program, &mut self.out);
    }

    fn adopt(&mut self, view: &impl View, program: Program, is_new_epoch: bool) {
        let reason = self.next_engine.reason();
        // A swap has the same program run without its partitions for a moment.
        let is_regrouped = (program.layout.count == 0) != (self.program.layout.count == 0)
            && program.hash == self.program.hash;
        let is_edited = !is_regrouped && !program.is_same_as(&self.program)
            || program.files != self.program.files;
        self.put_back(view);
        self.accept(program);
        self.out.note(Note::Takeover(reason, is_edited));
        if reason != LoadReason::Renew {
            self.failures = Failures::new(&self.settings.options, self.program.letters);
        }
        if is_edited {
            // Events that killed the old program may be harmless for the new one.
            self.queue.forget_deaths();
        }
        if is_edited && self.program.letters && !self.tenure.is_partition() {
            self.retries.set_first(LettersFirst::Due, &mut self.out);
        }
        self.serve();
        self.next_engine.finish(&Ok((self.tenure.epoch, is_new_epoch)), &mut self.out);
    }

    /// Makes the fresh engine and its program the agent's.
    fn accept(&mut self, program: Program) {
        // Also if a renewal or a standby has loaded it.
        if program.letters != self.program.letters {
            self.failures = Failures::new(&self.settings.options, program.letters);
        }
        if program.start != self.program.start {
            self.is_started &= self.tenure.is_partition() || self.rebuilding.is_rebuild();
        }
        self.queue.select_for(&program, self.tenure.cursor);
        self.deaths.on_loaded();
        self.program = program;
        self.out.extend([Action::Engine(Order::Shutdown), Action::Kill, Action::Adopt]);
    }

    /// Goes on without the fresh engine, as before.
    fn reject(&mut self, view: &impl View, why: ErrorBody) {
        let is_renewal = self.next_engine.is_renewal();
        let line = |text: &str| Note::Log(Level::Error, format!("{text}: {}", why.message));
        let goes_on = vec![line("Reload failed. The previous version is still running. Cause")];
        let waits = |text: &str| vec![line(text), Note::Waiting(why.message.clone())];
        let notes = match &mut self.phase {
            Phase::Serving(serving) if is_renewal => {
                serving.on_modules(0, None);
                self.out.order(Order::KeepModules);
                goes_on
            }
            Phase::Serving(_) => goes_on,
            Phase::Standby(standby) => {
                standby.on_load(self.now, false);
                if standby.has_engine() { goes_on } else { waits("this node cannot be a standby") }
            }
            Phase::Down(until) if is_renewal => {
                *until = self.now + self.deaths.delay_after_load();
                waits("cannot start a new engine")
            }
            _ => Vec::new(),
        };
        self.out.act(Action::Discard);
        self.out.extend(notes.into_iter().map(Action::Note));
        self.next_engine.finish(&Err(why), &mut self.out);
        self.wake(view);
    }
}
