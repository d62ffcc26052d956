//! Carries out the effects of runs outside the knowledge base: output, timers, watches, messages.

use super::Task;
use super::timers::MAX_TIMERS;
use crate::effects;
use std::time::Duration;
use synod_core::kb::Indicator;
use synod_net::Rights;
use synod_prolog::frame::Effect;
use tokio::time::Instant;

impl Task {
    /// Carries out the effects of a committed run, in order.
    pub(super) async fn perform(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            let Some(effect) = self.hold_back(effect) else { continue };
            match effect {
                Effect::After { micros, term } => self.arm(micros, false, term),
                Effect::Every { micros, term } => self.arm(micros, true, term),
                Effect::Cancel { ref term } => {
                    self.timers.cancel(term);
                    self.handle.mailbox.remove_timer(term);
                    self.drop_taken(|item| effect.cancels(&item.trigger));
                }
                Effect::Watch { .. } | Effect::Unwatch { .. }
                    if !self.watches.are_changed_by(&effect) => {}
                Effect::Watch { name, arity, others } => {
                    let watched = self.space.feed().watched();
                    let predicate = Indicator::new(&name, arity);
                    self.watches.watch(watched, &self.agent, predicate, others);
                    self.select_again();
                }
                Effect::Unwatch { name, arity } => {
                    self.watches.unwatch(&Indicator::new(&name, arity));
                    self.select_again();
                }
                Effect::WatchGoal { goal } => {
                    let watched = self.watched_goals.watch(&self.context, &self.handle, goal);
                    if let Err(why) = watched {
                        self.log("error", &format!("a goal is not watched: {}", why.message));
                    }
                }
                Effect::UnwatchGoal { ref goal } => {
                    self.watched_goals.unwatch(goal);
                    self.drop_waiting(&effect);
                }
                Effect::Subscribe { topic } => self.handle.subscribe(&topic),
                Effect::Unsubscribe { ref topic } => {
                    self.handle.unsubscribe(topic);
                    self.drop_waiting(&effect);
                }
                outward => {
                    effects::perform(&self.context, &self.handle, &Rights::Own, outward).await
                }
            }
        }
    }

    fn drop_waiting(&mut self, effect: &Effect) {
        self.handle.mailbox.remove(|trigger| effect.cancels(trigger));
        self.drop_taken(|item| effect.cancels(&item.trigger));
    }

    fn arm(&mut self, micros: u64, every: bool, term: Vec<u8>) {
        let after = Duration::from_micros(micros);
        if !self.timers.arm(Instant::now(), after, every, term) {
            let bound = MAX_TIMERS;
            self.log("error", &format!("a timer was not armed: there are {bound} already"));
        }
    }
}
