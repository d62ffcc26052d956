//! Reports what a rebuild would have done outside of its own facts, and has held back for good.

use std::collections::BTreeMap;
use synod_api::json::text_of;
use synod_context::AgentHandle;
use synod_core::agenda::{Entry, SCHEDULES};
use synod_core::command::Op;
use synod_core::kb::Indicator;
use synod_prolog::frame::Effect;

/// The terms that are named in the log. The others are only counted.
const MAX_NAMED: u64 = 1000;

/// Notes what one rebuild holds back.
pub(super) struct HeldBack<'a> {
    pub(super) handle: &'a AgentHandle,
    /// The events that its program has clauses for, if these are all.
    pub(super) events: Option<&'a Vec<String>>,
}

impl HeldBack<'_> {
    pub(super) fn effect(&self, effect: &Effect) {
        match (effect, effect.sent_term().flatten()) {
            (_, Some(term)) => self.add(&text_of(&term)),
            (Effect::After { term, .. } | Effect::Every { term, .. }, _) => {
                self.add(&format!("timer({})", text_of(term)));
            }
            // Watches and subscriptions are set up again when the program takes the agent's place.
            (Effect::Watch { name, arity, .. }, _) => {
                self.handle
                    .status
                    .doubts()
                    .watched
                    .insert(Indicator::new(name, *arity).to_string());
            }
            _ => {}
        }
    }

    pub(super) fn write(&self, op: Op) {
        let (what, shared) = match op {
            Op::Assert { fact, .. } => {
                (format!("assertz({})", text_of(&fact)), Indicator::of(&fact))
            }
            Op::Retract { predicate, .. } => (format!("retract of {predicate}"), Some(predicate)),
            Op::Note { note } => match Entry::decode(&note) {
                Some(it) if it.owner == SCHEDULES => (format!("the schedule of {}", it.key), None),
                Some(it) => (format!("the activity {}", it.key), None),
                None => return,
            },
            Op::Emit { event } => {
                self.count_event(&event, &mut self.handle.status.doubts().broadcast);
                (format!("broadcast({})", text_of(&event)), None)
            }
        };
        // The agent has removed the answers that were due.
        let shared = shared.filter(|of| *of != synod_programs::outside_answers::predicate());
        self.handle.status.doubts().unwritten.extend(shared.map(|of| of.to_string()));
        self.add(&what);
    }

    /// Counts an event, if the program has a clause for it.
    pub(super) fn count_event(&self, event: &[u8], counts: &mut BTreeMap<String, u64>) {
        let Some(kind) = Indicator::of(event).map(|of| of.to_string()) else { return };
        if self.events.is_none_or(|handled| handled.contains(&kind)) {
            *counts.entry(kind).or_default() += 1;
        }
    }

    fn add(&self, what: &str) {
        let count = self.handle.status.add_held_back();
        if count <= MAX_NAMED {
            self.handle.log_line("info", &format!("held back: {what}"));
        }
        if count == MAX_NAMED {
            self.handle
                .log_line("info", "further terms that are held back are counted, but not logged");
        }
    }
}
