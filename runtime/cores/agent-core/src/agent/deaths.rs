//! Counts the engines that die, so that a program which kills each one neither keeps the node busy nor stops the agent for
//! good. The delay before the next engine doubles, and a trigger is given up after three deaths. Before that, an engine is asked
//! where a handler passes a limit. The caller reports each death, and each sign of progress.

use super::outbox::Outbox;
use crate::action::Order;
use crate::letters::storable;
use crate::triggers::{Batch, Item};
use std::time::Duration;
use synod_core::time::Time;
use synod_engine_api::Death;
use synod_engine_api::frame::{Level, Place, Trigger};

/// Deaths of engines on one trigger, after which it becomes a letter.
const MAX_DEATHS: u32 = 3;
/// The shortest and the longest delay before the next engine.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(5));
/// The least time between two searches for where a handler passes a limit, unless they are for letters.
const LOCATE_INTERVAL: Duration = Duration::from_secs(60);

/// A trigger whose handler has passed the limit of time, memory or inferences. The next engine finds where.
struct Overrun {
    trigger: Trigger,
    death: Death,
    is_asked: bool,
    place: Option<Place>,
}

/// What becomes of the trigger on which an engine has died.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Blame {
    /// It is not in the log, and is not sent again.
    Drop,
    Retry,
    GiveUp,
}

/// How many engines have died.
#[derive(Default)]
pub(super) struct Deaths {
    /// Since the agent last made progress.
    in_a_row: u32,
    /// While they loaded the program, since one has succeeded.
    on_load: u32,
    on_engine: u32,
    on_start: u32,
    overrun: Option<Overrun>,
    locates_from: Option<Time>,
}

impl Deaths {
    pub(super) fn skips_engine(&self) -> bool {
        self.on_engine >= MAX_DEATHS
    }

    /// Counts the death of an engine, and returns the delay before the next one.
    pub(super) fn delay_after_death(&mut self) -> Duration {
        back_off(&mut self.in_a_row)
    }

    /// Returns the delay after a trigger that has killed engines has become a letter.
    pub(super) fn delay_after_letter(&mut self) -> Duration {
        // The delay before the next engine does not grow over a series of such events.
        self.in_a_row = 0;
        self.delay_after_death()
    }

    /// Counts an engine that could not load the program, and returns the delay before the next one.
    pub(super) fn delay_after_load(&mut self) -> Duration {
        back_off(&mut self.on_load)
    }

    /// Counts a death against the trigger that was alone in its batch.
    pub(super) fn blame(&mut self, item: &mut Item) -> Blame {
        let deaths = match item.trigger {
            // Every engine is sent these again.
            Trigger::Engine => &mut self.on_engine,
            Trigger::Start => &mut self.on_start,
            _ if item.position.is_some() => &mut item.deaths,
            _ => return Blame::Drop,
        };
        *deaths += 1;
        if *deaths < MAX_DEATHS { Blame::Retry } else { Blame::GiveUp }
    }

    pub(super) fn on_loaded(&mut self) {
        self.on_load = 0;
    }

    /// Notes a run that began with this trigger. Returns whether it is a sign of progress.
    pub(super) fn on_handled(&mut self, first: Option<&Trigger>) -> bool {
        // Every fresh engine handles it first, so it is no sign of progress.
        if let Some(Trigger::Engine) = first {
            self.on_engine = 0;
            return false;
        }
        self.in_a_row = 0;
        true
    }

    /// Gives `on(engine)` of a program that was claimed anew another chance.
    pub(super) fn on_new_program(&mut self) {
        self.on_engine = 0;
    }

    /// Notes that the agent begins anew, with `on(start)`.
    pub(super) fn on_new_beginning(&mut self) {
        (self.on_start, self.in_a_row) = (0, 0);
    }

    /// Returns where the running handler has passed this limit before. That is looked for before its last run, or else
    /// after its only one.
    pub(super) fn note_overrun(&mut self, batch: &Batch, death: Death, now: Time) -> Option<Place> {
        let ([item], 0) = (&batch.items[..], batch.done) else { return None };
        let is_due = match item.trigger {
            Trigger::Engine => self.on_engine + 1 == MAX_DEATHS,
            Trigger::Start => self.on_start + 2 == MAX_DEATHS,
            _ if item.position.is_some() => item.deaths + 2 == MAX_DEATHS,
            _ => self.locates_from <= Some(now),
        };
        let known =
            self.overrun.take().filter(|it| it.trigger == item.trigger && it.death == death);
        if is_due {
            self.overrun = Some(Overrun {
                trigger: item.trigger.clone(),
                death,
                is_asked: false,
                place: None,
            });
            self.locates_from = Some(now + LOCATE_INTERVAL);
        }
        known?.place
    }

    /// Returns the order to look for that place, once.
    pub(super) fn overrun_to_locate(&mut self) -> Option<Order> {
        let overrun = self.overrun.as_mut().filter(|it| !it.is_asked)?;
        overrun.is_asked = true;
        Some(Order::Locate(overrun.trigger.clone(), overrun.death == Death::Inferences))
    }

    pub(super) fn on_located<C>(
        &mut self,
        place: Option<Place>,
        has_subjects: bool,
        out: &mut Outbox<C>,
    ) {
        let (Some(overrun), Some(place)) = (&mut self.overrun, place) else { return };
        let text = format!("a handler {} at {}", overrun.death, storable(&place, has_subjects));
        overrun.place = Some(place);
        out.log(Level::Error, text);
    }
}

/// Counts a failure, and returns the delay after it.
fn back_off(count: &mut u32) -> Duration {
    let before = std::mem::replace(count, count.saturating_add(1));
    (BACK_OFF.0 * 2_u32.saturating_pow(before)).min(BACK_OFF.1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_core::kb::Position;

    #[test]
    fn the_delay_doubles_until_something_other_than_on_engine_is_handled() {
        let mut deaths = Deaths::default();
        assert_eq!(deaths.delay_after_death(), BACK_OFF.0);
        assert!(!deaths.on_handled(Some(&Trigger::Engine)));
        assert_eq!(deaths.delay_after_death(), 2 * BACK_OFF.0);
        assert_eq!((0..100).map(|_| deaths.delay_after_death()).max(), Some(BACK_OFF.1));
        assert!(deaths.on_handled(Some(&Trigger::Start)));
        assert_eq!(deaths.delay_after_death(), BACK_OFF.0);
    }

    #[test]
    fn the_third_death_gives_a_trigger_up_and_the_second_has_its_overrun_located() {
        let (mut deaths, at) = (Deaths::default(), Position::default());
        let item = Item::positioned(Trigger::Gap { from: 1, to: 2 }, at, at);
        let mut batch = Batch { items: vec![item], ..Batch::default() };
        for expected in [(Blame::Retry, false), (Blame::Retry, true), (Blame::GiveUp, false)] {
            deaths.note_overrun(&batch, Death::Time, Time::ZERO);
            let blame = deaths.blame(&mut batch.items[0]);
            assert_eq!((blame, deaths.overrun_to_locate().is_some()), expected);
        }
    }
}
