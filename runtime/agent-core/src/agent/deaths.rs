//! What follows the end of an engine: a fresh one after a delay, a letter for the trigger that kills them, or a pause.

use super::rebuilding::failure_line;
use super::{Agent, Pending, Phase, Purpose};
use crate::action::{Action, Failure, LettersFirst, Note, Order, Question};
use crate::input::View;
use crate::letters::{Letters, NewLetter, storable};
use crate::triggers::Item;
use std::time::Duration;
use synod_core::command::Command;
use synod_core::kb::Position;
use synod_core::time::Time;
use synod_engine_api::Death;
use synod_engine_api::frame::{Level, Place, Trigger};

/// Deaths of engines on one trigger, after which it becomes a letter.
const MAX_DEATHS: u32 = 3;
/// The shortest and the longest delay before the next engine.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(5));
/// The least time between two searches for where a handler passes a limit, unless they are for letters.
const LOCATE_INTERVAL: Duration = Duration::from_secs(60);

/// A trigger whose handler has passed the limit of time or of inferences. The next engine finds where.
struct Overrun {
    trigger: Trigger,
    death: Death,
    is_asked: bool,
    place: Option<Place>,
}

/// How many engines have died.
#[derive(Default)]
pub(super) struct Deaths {
    /// Since the agent last made progress.
    pub(super) in_a_row: u32,
    /// While they loaded the program, since one has succeeded.
    pub(super) on_load: u32,
    pub(super) on_engine: u32,
    pub(super) on_start: u32,
    overrun: Option<Overrun>,
    locates_from: Option<Time>,
}

impl Deaths {
    pub(super) fn skips_engine(&self) -> bool {
        self.on_engine >= MAX_DEATHS
    }
}

/// Counts a failure, and returns the delay after it.
pub(super) fn back_off(count: &mut u32) -> Duration {
    let before = std::mem::replace(count, count.saturating_add(1));
    (BACK_OFF.0 * 2_u32.saturating_pow(before)).min(BACK_OFF.1)
}

impl<C: Clone> Agent<C> {
    pub(super) fn on_death(&mut self, view: &impl View, death: Death) {
        let is_used = matches!(self.phase, Phase::Serving(serving) if serving.is_used);
        // Earlier triggers may have left it too little of a limited resource. Then its batch is not to blame.
        match death {
            Death::Memory if is_used => self.note(Note::Died(death.to_string())),
            Death::Spent => {}
            Death::Time | Death::Inferences => {
                let place =
                    self.note_overrun(death).map(|it| storable(&it, view.subjects().is_some()));
                return self.engine_died_at(&death.to_string(), place);
            }
            _ => return self.engine_died(&death.to_string()),
        }
        self.replace_engine(view);
        self.log(Level::Info, format!("the engine {death}; starting a new engine"));
    }

    /// Returns where the running handler has passed this limit before. That is looked for before its last run, or else
    /// after its only one.
    fn note_overrun(&mut self, death: Death) -> Option<Place> {
        let ([item], 0) = (&self.queue.batch.items[..], self.queue.batch.done) else { return None };
        let is_due = match item.trigger {
            Trigger::Engine => self.deaths.on_engine + 1 == MAX_DEATHS,
            Trigger::Start => self.deaths.on_start + 2 == MAX_DEATHS,
            _ if item.position.is_some() => item.deaths + 2 == MAX_DEATHS,
            _ => self.deaths.locates_from <= Some(self.now),
        };
        let known =
            self.deaths.overrun.take().filter(|it| it.trigger == item.trigger && it.death == death);
        if is_due {
            self.deaths.overrun = Some(Overrun {
                trigger: item.trigger.clone(),
                death,
                is_asked: false,
                place: None,
            });
            self.deaths.locates_from = Some(self.now + LOCATE_INTERVAL);
        }
        known?.place
    }

    /// Returns the order to look for that place, once.
    pub(super) fn overrun_to_locate(&mut self) -> Option<Order> {
        let overrun = self.deaths.overrun.as_mut().filter(|it| !it.is_asked)?;
        overrun.is_asked = true;
        Some(Order::Locate(overrun.trigger.clone(), overrun.death == Death::Inferences))
    }

    pub(super) fn on_located(&mut self, view: &impl View, place: Option<Place>) {
        let (Some(overrun), Some(place)) = (&mut self.deaths.overrun, place) else { return };
        let text = format!(
            "a handler {} at {}",
            overrun.death,
            storable(&place, view.subjects().is_some())
        );
        overrun.place = Some(place);
        self.log(Level::Error, text);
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
        self.act(Action::Kill);
        self.drop_renewal();
    }

    /// Handles nothing until somebody has the program loaded again.
    pub(super) fn pause(&mut self, view: &impl View, why: &str) {
        self.replace_engine(view);
        self.drop_retries("the agent is paused");
        (self.phase, self.retries.first) = (Phase::Paused, LettersFirst::Done);
        let remedy =
            format!("Fix the program, then run `synod agent reload {}`", self.settings.name);
        self.note(Note::Paused(format!("{why}, so the agent is paused. {remedy}")));
    }

    pub(super) fn engine_died(&mut self, why: &str) {
        self.engine_died_at(why, None);
    }

    fn engine_died_at(&mut self, why: &str, place: Option<String>) {
        let delay = back_off(&mut self.deaths.in_a_row);
        self.end_engine(delay);
        self.note(Note::Died(why.to_owned()));
        self.log(Level::Warning, format!("the engine {why}; starting a new engine"));
        let blamed = self.queue.blame();
        if self.retries.current().is_some() {
            return self.end_retry(Err(format!("the engine {why} again")));
        }
        let Some(mut item) = blamed else { return };
        let deaths = match item.trigger {
            // Every engine is sent these again.
            Trigger::Engine => &mut self.deaths.on_engine,
            Trigger::Start => &mut self.deaths.on_start,
            _ if item.position.is_some() => &mut item.deaths,
            _ => {
                let text =
                    "the trigger on which the engine died is not in the log, so it is dropped";
                return self.log(Level::Error, text);
            }
        };
        *deaths += 1;
        if *deaths < MAX_DEATHS {
            return self.keep_suspect(item);
        }
        match NewLetter::of(
            &item.trigger,
            format!("three engines died on this event; the last one {why}"),
            place,
        ) {
            Some(letter) => self.ask(Question::Letters(None), Pending::Letter(item.into(), letter)),
            None if item.step.is_some() => {
                self.note(failure_line(&item, Some(&format!("the engine {why}"))));
                self.take_steps(self.after_steps(&[item], |_, _| true, &[], &[]));
            }
            None => {
                self.log(Level::Error, "on(engine) is skipped, because three engines died on it")
            }
        }
    }

    /// Without this, the next commit would move the cursor over the item.
    fn keep_suspect(&mut self, item: Item) {
        if item.position.is_some() {
            self.queue.suspects.push_front(item);
        }
    }

    pub(super) fn give_up(
        &mut self,
        view: &impl View,
        item: Item,
        mut new: NewLetter,
        among: &Letters,
    ) {
        let to = item.cursor(true).map(|to| self.moved_to(to));
        match self.letter_command(view, &mut new, to, among) {
            Ok(command) => {
                self.is_started |= item.trigger == Trigger::Start;
                self.commit(command, Purpose::Letter(Box::new(item), new));
            }
            Err(full) => {
                self.keep_suspect(item);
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
        let keys = view.subjects();
        letter.place(among, to, keys.as_deref());
        let keeps_all = self.failures.keeps_all_letters() || self.program.layout.count > 0;
        if !letter.displaced.is_empty() && keeps_all
            || letter.displaces_work(among, keys.as_deref())
        {
            let remedy =
                format!("`synod agent letters {}` lists and drops them", self.settings.name);
            return Err(format!("the limit of dead letters is reached ({remedy})"));
        }
        letter.time.take_if(|_| !view.has_second_level());
        Ok(self.tenure.letter(letter, to.unwrap_or(self.tenure.cursor)))
    }

    pub(super) fn on_letter(&mut self, item: Item, letter: &NewLetter, is_written: bool) {
        if !is_written {
            let text = format!(
                "an event stays queued, because its dead letter could not be written: {}",
                letter.why
            );
            self.log(Level::Error, text);
            return self.keep_suspect(item);
        }
        self.tenure.cursor = item.cursor(true).map_or(self.tenure.cursor, |to| self.moved_to(to));
        self.take_steps(self.after_steps(&[item], |_, _| false, &[], &[]));
        // The delay before the next engine does not grow over a series of such events.
        self.deaths.in_a_row = 0;
        self.phase = Phase::Down(self.now + back_off(&mut self.deaths.in_a_row));
        self.note(Note::Handled(0, vec![Failure::default()]));
        self.log_letter(letter);
    }

    pub(super) fn log_letter(&mut self, NewLetter { why, displaced, .. }: &NewLetter) {
        self.log(Level::Error, format!("an event became a dead letter: {why}"));
        self.note(Note::Letter(displaced.len()));
        if !displaced.is_empty() {
            let positions: Vec<String> = displaced.iter().map(Position::to_string).collect();
            let text = "the limit of dead letters is reached, so the oldest were dropped";
            self.log(Level::Warning, format!("{text}: {}", positions.join(", ")));
        }
    }
}
