//! Registers with the node what an agent wants to be told of.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use synod_context::{AgentHandle, Context, Publishers};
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

impl Watches {
    /// Carries out effects of the agent that has `name` in its space.
    pub(super) async fn perform(
        &mut self,
        context: &Arc<Context>,
        handle: &AgentHandle,
        name: &str,
        all: Vec<Effect>,
    ) {
        let mut leaving = Vec::new();
        for effect in all {
            if effect.is_of_agent() {
                effects::perform(context, handle, &Rights::Own, take(&mut leaving)).await;
                self.register(context, handle, name, &effect);
            } else {
                leaving.push(effect);
            }
        }
        effects::perform(context, handle, &Rights::Own, leaving).await;
    }

    fn register(
        &mut self,
        context: &Arc<Context>,
        handle: &AgentHandle,
        name: &str,
        effect: &Effect,
    ) {
        let Self { predicates, goals } = self;
        handle.status.watches().apply(effect);
        match effect {
            Effect::Watch { name: functor, arity, others } => {
                let (of, not_by) = (Indicator::new(functor, *arity), others.then_some(name));
                predicates
                    .insert(of.clone(), handle.space.feed().watched().watch(Some(of), not_by));
            }
            Effect::Unwatch { name, arity } => {
                drop(predicates.remove(&Indicator::new(name, *arity)))
            }
            Effect::WatchGoal { goal } => {
                if let Err(why) = goals.watch(context, handle, goal.clone()) {
                    handle.log_line("error", &format!("cannot watch a goal: {}", why.message));
                }
            }
            Effect::UnwatchGoal { goal } => goals.unwatch(goal),
            Effect::Subscribe { topic, from_anyone } => {
                let publishers =
                    if *from_anyone { Publishers::Anyone } else { Publishers::Members };
                handle.subscribe(topic, publishers);
            }
            Effect::Unsubscribe { topic } => handle.unsubscribe(topic),
            _ => {}
        }
        handle.mailbox.lock().cancel(effect);
    }

    /// Ends all registrations, and empties the agent's mailbox.
    pub(super) fn clear(&mut self, handle: &AgentHandle) {
        *self = Self::default();
        *handle.status.watches() = Default::default();
        handle.unsubscribe_all();
        handle.mailbox.restart();
    }
}
