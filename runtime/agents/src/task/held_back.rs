//! What a rebuild would do outside of its own facts is held back for good: the old agent did it long ago.

use super::Task;
use crate::agent::record::sent_term;
use crate::agent::triggers::Item;
use crate::program::alias::prefix;
use std::collections::BTreeMap;
use synod_api::json::text_of;
use synod_core::command::Op;
use synod_core::kb::Indicator;
use synod_core::transaction::Draft;
use synod_prolog::frame::{Effect, Trigger};

/// The terms that are named in the log. The others are only counted.
const MAX_NAMED: u64 = 1000;

impl Task {
    /// Returns an effect that is to be carried out. A rebuild only prints and logs.
    pub(super) fn hold_back(&mut self, effect: Effect) -> Option<Effect> {
        if self.definition.options.rebuild.is_none()
            || matches!(effect, Effect::Output { .. } | Effect::Log { .. })
        {
            return Some(effect);
        }
        let what = match (&effect, sent_term(&effect)) {
            (_, Some(Some(term))) => text_of(&term),
            (Effect::After { term, .. } | Effect::Every { term, .. }, _) => {
                format!("timer({})", text_of(term))
            }
            // Watches and subscriptions are set up again when the program takes the agent's place.
            (Effect::Watch { name, arity, .. }, _) => {
                self.status().doubts().watched.insert(Indicator::new(name, *arity).to_string());
                return None;
            }
            _ => return None,
        };
        self.held_back(&what);
        None
    }

    /// Returns what a draft writes to the agent's own facts. A rebuild emits no events, and writes no facts of others.
    pub(super) fn own_writes(&mut self, draft: Draft) -> Draft {
        let Some(of) = &self.definition.options.rebuild else { return draft };
        let prefix = prefix(&of.agent);
        let is_own = |predicate: &Indicator| predicate.name.starts_with(&*prefix);
        let (own, others): (Vec<Op>, Vec<Op>) = draft.ops.into_iter().partition(|op| match op {
            Op::Assert { fact, .. } => Indicator::of(fact).is_some_and(|of| is_own(&of)),
            Op::Retract { predicate, .. } => is_own(predicate),
            Op::Emit { .. } => false,
        });
        for op in others {
            let shared = match &op {
                Op::Assert { fact, .. } => Indicator::of(fact),
                Op::Retract { predicate, .. } => Some(predicate.clone()),
                Op::Emit { .. } => None,
            };
            // The agent has removed the answers that were due.
            let shared = shared.filter(|of| *of != crate::ask::outside::predicate());
            self.status().doubts().unwritten.extend(shared.map(|of| of.to_string()));
            let what = match op {
                Op::Assert { fact, .. } => format!("assertz({})", text_of(&fact)),
                Op::Retract { predicate, .. } => format!("retract of {predicate}"),
                Op::Emit { event } => {
                    self.count_event(&event, &mut self.status().doubts().broadcast);
                    format!("broadcast({})", text_of(&event))
                }
            };
            self.held_back(&what);
        }
        Draft { ops: own, ..draft }
    }

    /// Notes the events that a rebuild has got from its agent, in place of those that it holds back.
    pub(super) fn note_own_events(&self, handled: &[Item]) {
        let Some(of) = &self.definition.options.rebuild else { return };
        for item in handled {
            if let Trigger::Event { from, term, .. } = &item.trigger
                && *from == of.agent
            {
                self.count_event(term, &mut self.status().doubts().received);
            }
        }
    }

    /// Counts an event, if the program has a clause for it.
    fn count_event(&self, event: &[u8], counts: &mut BTreeMap<String, u64>) {
        let Some(kind) = Indicator::of(event).map(|of| of.to_string()) else { return };
        if self.claimed.events.as_ref().is_none_or(|handled| handled.contains(&kind)) {
            *counts.entry(kind).or_default() += 1;
        }
    }

    fn held_back(&self, what: &str) {
        let count = self.status().add_held_back();
        if count <= MAX_NAMED {
            self.log("info", &format!("held back: {what}"));
        }
        if count == MAX_NAMED {
            self.log("info", "further terms that are held back are only counted");
        }
    }
}
