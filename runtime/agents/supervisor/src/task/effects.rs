//! Registers with the node what an agent wants to be told of.

use super::Task;
use std::collections::BTreeMap;
use synod_core::kb::Indicator;
use synod_goals::effects;
use synod_goals::live::WatchedGoals;
use synod_net::Rights;
use synod_prolog::frame::Effect;
use synod_space::Watch;

/// Registrations, which end when they are dropped.
#[derive(Default)]
pub(super) struct Watches {
    predicates: BTreeMap<Indicator, Watch>,
    goals: WatchedGoals,
}

impl Task {
    pub(super) async fn perform(&mut self, effect: Effect) {
        let (context, handle) = (&self.context, &self.handle);
        let Watches { predicates, goals } = &mut self.watches;
        handle.status.watches().apply(&effect);
        match &effect {
            Effect::Watch { name, arity, others } => {
                let (of, not_by) = (Indicator::new(name, *arity), others.then_some(&*self.name));
                predicates
                    .insert(of.clone(), handle.space.feed().watched().watch(Some(of), not_by));
            }
            Effect::Unwatch { name, arity } => {
                drop(predicates.remove(&Indicator::new(name, *arity)))
            }
            Effect::WatchGoal { goal } => {
                if let Err(why) = goals.watch(context, handle, goal.clone()) {
                    self.log("error", &format!("cannot watch a goal: {}", why.message));
                }
            }
            Effect::UnwatchGoal { goal } => goals.unwatch(goal),
            Effect::Subscribe { topic } => handle.subscribe(topic),
            Effect::Unsubscribe { topic } => handle.unsubscribe(topic),
            _ if effect.is_of_agent() => {}
            _ => return effects::perform(context, handle, &Rights::Own, effect).await,
        }
        handle.mailbox.lock().cancel(&effect);
    }

    pub(super) fn reset(&mut self) {
        (self.watches, self.reader, self.log_end) = Default::default();
        *self.handle.status.watches() = Default::default();
        self.handle.unsubscribe_all();
        self.handle.mailbox.restart();
    }
}
