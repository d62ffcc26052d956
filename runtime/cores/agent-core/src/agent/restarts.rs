//! What follows the end of an engine: a fresh one after a delay, a letter for the trigger that kills them, or a pause.

use super::deaths::Blame;
use super::rebuilding::{failure_line, take_steps};
use super::{Agent, Pending, Phase, Purpose};
use crate::action::{Action, Failure, Note, Question};
use crate::input::View;
use crate::letters::{Letters, NewLetter, storable};
use crate::triggers::Item;
use std::time::Duration;
use synod_core::command::Command;
use synod_core::kb::Position;
use synod_engine_api::Death;
use synod_engine_api::frame::{Level, Trigger};

impl<C: Clone> Agent<C> {
    pub(super) fn on_death(&mut self, view: &impl View, death: Death) {
        let is_used = matches!(self.phase, Phase::Serving(serving) if serving.is_used());
        // Earlier triggers may have left it too little of a limited resource. Then its batch is not to blame.
        match death {
            Death::Memory if is_used => self.out.note(Note::Died(death.to_string())),
            Death::Spent => {}
            Death::Time | Death::Inferences | Death::Memory => {
                let place = self.deaths.note_overrun(&self.queue.batch, death, self.now);
                let place = place.map(|it| storable(&it, view.subjects().is_some()));
                return self.engine_died_at(&death.to_string(), place);
            }
            _ => return self.engine_died(&death.to_string()),
        }
        self.replace_engine(view);
        self.out.log(Level::Info, format!("the engine {death}; starting a new engine"));
    }

    /// Has a fresh engine handle what is left of the batch.
    pub(super) fn replace_engine(&mut self, view: &impl View) {
        self.end_engine(Duration::ZERO);
        self.put_back(view);
    }

    pub(super) fn put_back(&mut self, view: &impl View) {
        self.retries.put_back();
        self.queue.put_back(&mut view.mailbox());
    }

    fn end_engine(&mut self, delay: Duration) {
        self.phase = Phase::Down(self.now + delay);
        self.out.act(Action::Kill);
        self.next_engine.drop_renewal(&mut self.out);
    }

    /// Handles nothing until somebody has the program loaded again.
    pub(super) fn pause(&mut self, view: &impl View, why: &str) {
        self.replace_engine(view);
        self.retries.pause(&mut self.out);
        self.phase = Phase::Paused;
        let remedy =
            format!("Fix the program, then run `synod agent reload {}`", self.settings.name);
        self.out.note(Note::Paused(format!("{why}, so the agent is paused. {remedy}")));
    }

    pub(super) fn engine_died(&mut self, why: &str) {
        self.engine_died_at(why, None);
    }

    fn engine_died_at(&mut self, why: &str, place: Option<String>) {
        let delay = self.deaths.delay_after_death();
        self.end_engine(delay);
        self.out.note(Note::Died(why.to_owned()));
        self.out.log(Level::Warning, format!("the engine {why}; starting a new engine"));
        let blamed = self.queue.blame();
        if self.retries.current().is_some() {
            return self.retries.end(Err(format!("the engine {why} again")), &mut self.out);
        }
        let Some(mut item) = blamed else { return };
        match self.deaths.blame(&mut item) {
            Blame::Drop => {
                let text =
                    "the trigger on which the engine died is not in the log, so it is dropped";
                return self.out.log(Level::Error, text);
            }
            Blame::Retry => return self.queue.keep_suspect(item),
            Blame::GiveUp => {}
        }
        match NewLetter::of(
            &item.trigger,
            format!("three engines died on this event; the last one {why}"),
            place,
        ) {
            Some(letter) => self.ask(Question::Letters(None), Pending::Letter(item.into(), letter)),
            None if item.step.is_some() => {
                self.out.note(failure_line(&item, Some(&format!("the engine {why}"))));
                self.pass_step(item, true);
            }
            None => self
                .out
                .log(Level::Error, "on(engine) is skipped, because three engines died on it"),
        }
    }

    /// Has a rebuild go on after a step that was given up.
    fn pass_step(&mut self, item: Item, has_failed: bool) {
        let unrepeated = &mut self.queue.scan.unrepeated;
        let after = self.rebuilding.after_steps(unrepeated, &[item], |_, _| has_failed, &[], &[]);
        take_steps(unrepeated, after, &mut self.out);
    }

    pub(super) fn give_up(
        &mut self,
        view: &impl View,
        item: Item,
        mut new: NewLetter,
        among: &Letters,
    ) {
        let to = item.cursor(true).map(|to| self.rebuilding.moved_to(self.tenure.cursor, to));
        match self.letter_command(view, &mut new, to, among) {
            Ok(command) => {
                self.is_started |= item.trigger == Trigger::Start;
                self.commit(command, Purpose::Letter(Box::new(item), new));
            }
            Err(full) => {
                self.queue.keep_suspect(item);
                self.pause(view, &full);
            }
        }
    }

    /// Returns the command that writes a letter. The error is why the agent is to pause instead.
    pub(super) fn letter_command(
        &mut self,
        view: &impl View,
        letter: &mut NewLetter,
        to: Option<Position>,
        among: &Letters,
    ) -> Result<Command, String> {
        if !view.keeps_spellings() {
            synod_term::spelling::normalize(&mut letter.event);
        }
        if !view.has_fifth_level() && letter.displaces_one_of(among) {
            let remedy =
                format!("`synod agent letters {}` lists and drops them", self.settings.name);
            return Err(format!("the limit of dead letters is reached ({remedy})"));
        }
        Ok(self.tenure.letter(letter, to.unwrap_or(self.tenure.cursor)))
    }

    pub(super) fn on_letter(&mut self, item: Item, letter: &NewLetter, is_written: bool) {
        if !is_written {
            let text = format!(
                "an event stays queued, because its dead letter could not be written: {}",
                letter.why
            );
            self.out.log(Level::Error, text);
            return self.queue.keep_suspect(item);
        }
        self.tenure.cursor = item
            .cursor(true)
            .map_or(self.tenure.cursor, |to| self.rebuilding.moved_to(self.tenure.cursor, to));
        self.pass_step(item, false);
        self.phase = Phase::Down(self.now + self.deaths.delay_after_letter());
        self.out.note(Note::Handled(0, vec![Failure::default()]));
        self.out.log(Level::Error, format!("an event became a dead letter: {}", letter.why));
        self.out.note(Note::Letter);
    }
}
