//! The timers, watches and subscriptions that `on(start)` has begun. When a new version has another `on(start)`, they give way
//! to those of that one. What other handlers have begun goes on.

use synod_engine_api::frame::Effect;

/// The effects that would end them.
#[derive(Default)]
pub(super) struct Begun(Vec<Effect>);

impl Begun {
    /// Notes the effects of a run of `on(start)`, and returns those that have to precede them.
    pub(super) fn replace(&mut self, effects: &[Effect]) -> Vec<Effect> {
        let mut old = std::mem::replace(&mut self.0, effects.iter().filter_map(ending).collect());
        // A timer that is set again would run twice. A watch or a subscription goes on, so that it misses nothing.
        old.retain(|it| matches!(it, Effect::Cancel { .. }) || !self.0.contains(it));
        old
    }
}

fn ending(effect: &Effect) -> Option<Effect> {
    Some(match effect {
        Effect::After { term, .. } | Effect::Every { term, .. } => {
            Effect::Cancel { term: term.clone() }
        }
        Effect::Watch { name, arity, .. } => Effect::Unwatch { name: name.clone(), arity: *arity },
        Effect::WatchGoal { goal } => Effect::UnwatchGoal { goal: goal.clone() },
        Effect::Subscribe { topic, .. } => Effect::Unsubscribe { topic: topic.clone() },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_end_and_only_those_subscriptions_that_are_not_begun_again() {
        let hears = |topic: &str| Effect::Subscribe { topic: topic.into(), from_anyone: false };
        let (mut begun, tick) = (Begun::default(), Effect::After { micros: 1, term: vec![1] });
        assert_eq!(begun.replace(&[hears("old"), hears("kept"), tick.clone()]), []);
        assert_eq!(
            begun.replace(&[hears("kept"), hears("new"), tick]),
            [Effect::Unsubscribe { topic: "old".into() }, Effect::Cancel { term: vec![1] }]
        );
    }
}
