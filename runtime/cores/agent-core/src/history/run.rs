//! One past run, as the trigger that repeats it.

use super::tally::Reason;
use bytes::Bytes;
use std::collections::BTreeSet;
use std::ops::Range;
use synod_core::apply::{Change, Effect};
use synod_core::kb::Indicator;
use synod_core::runs::RunNote;
use synod_engine_api::frame::{self, PastWrite, Trigger, What};
use synod_term::Term;

/// A handler or a call that can run again, or else its writes.
#[derive(Clone, Debug, PartialEq)]
pub struct Run {
    /// Its place among the runs of its command. That stays the same when a subject is forgotten.
    pub n: u32,
    /// What an engine gets.
    pub trigger: Trigger,
    /// Why only its writes are repeated, and what had run, if that is known.
    pub carried: Vec<(Reason, Option<String>)>,
    /// For a goal: its effects in the command's change.
    pub effects: Range<usize>,
}

impl Run {
    pub(super) fn new(n: u32, trigger: Trigger) -> Self {
        Self { n, trigger, carried: Vec::new(), effects: 0..0 }
    }

    /// Returns the run that only makes the writes among some effects.
    pub fn of_writes(
        n: u32,
        change: &Change,
        effects: Range<usize>,
        carried: Vec<(Reason, Option<String>)>,
    ) -> Self {
        let write = |(_, effect): &(u32, Effect)| {
            let (what, fact) = match effect {
                Effect::Asserted { order: ..0, fact, .. } => (What::Asserta, fact),
                Effect::Asserted { fact, .. } => (What::Assertz, fact),
                Effect::Retracted { fact, .. } => (What::Retract, fact),
                Effect::Emitted { .. } | Effect::Noted { .. } => return None,
            };
            Some(PastWrite { what, fact: fact.to_vec() })
        };
        let writes = change.effects[effects.clone()].iter().filter_map(write).collect();
        Self { n, trigger: Trigger::PastWrites { writes, is_part: false }, carried, effects }
    }

    /// Returns the events that it has broadcast in the change of its command, if it is a call.
    pub(super) fn broadcast_in(&self, change: Option<&Change>) -> Vec<Bytes> {
        let change = change.filter(|_| matches!(self.trigger, Trigger::PastCall { .. }));
        let effects = change.and_then(|it| it.effects.get(self.effects.clone()));
        let event = |(_, effect): &(u32, Effect)| match effect {
            Effect::Emitted { event } => Some(event.clone()),
            _ => None,
        };
        effects.into_iter().flatten().filter_map(event).collect()
    }

    /// Drops the writes to other predicates. Returns whether anything is left to do.
    pub fn keep_writes(&mut self, is_wanted: impl Fn(&Indicator) -> bool) -> bool {
        let Trigger::PastWrites { writes, .. } = &mut self.trigger else { return true };
        writes.retain(|it| Indicator::of(&it.fact).is_some_and(|of| is_wanted(&of)));
        !writes.is_empty()
    }

    /// Returns why it does not run again, each reason with the names to count for it.
    pub fn reasons(&self) -> Vec<(Reason, BTreeSet<String>)> {
        let named = |(why, name): &(Reason, Option<String>)| {
            (*why, name.clone().map_or_else(|| predicates_in(&self.trigger), |it| [it].into()))
        };
        self.carried.iter().map(named).collect()
    }
}

/// Returns the predicate that a past call runs, or those that past writes change.
pub(crate) fn predicates_in(trigger: &Trigger) -> BTreeSet<String> {
    let all: BTreeSet<Indicator> = match trigger {
        Trigger::PastCall { goal, .. } => Indicator::of(goal).into_iter().collect(),
        Trigger::PastWrites { .. } => written_by(trigger),
        _ => [Indicator::new("on", 1)].into(),
    };
    all.iter().map(Indicator::to_string).collect()
}

pub(super) fn written_by(trigger: &Trigger) -> BTreeSet<Indicator> {
    let Trigger::PastWrites { writes, .. } = trigger else { return BTreeSet::new() };
    writes.iter().filter_map(|it| Indicator::of(&it.fact)).collect()
}

/// Returns the notes of a change's runs, each with its place among the effects.
pub(super) fn notes_in(change: &Change) -> impl Iterator<Item = (usize, RunNote)> {
    change.effects.iter().enumerate().filter_map(|(place, (_, effect))| match effect {
        Effect::Noted { note } => Some((place, RunNote::decode(note)?)),
        _ => None,
    })
}

/// Returns what a run took from outside, as an engine gets it.
pub(super) fn taken_by(note: Option<&RunNote>) -> Vec<u8> {
    let list =
        note.map(|it| &it.taken).filter(|it| matches!(it, Term::List(all) if !all.is_empty()));
    list.and_then(|it| it.encode().ok()).unwrap_or_default()
}

/// Returns the position of a run whose trigger had none.
pub(super) fn timed(time: u64, note: Option<&RunNote>) -> frame::Position {
    frame::Position { taken: taken_by(note), ..frame::Position::new(0, 0, time) }
}
