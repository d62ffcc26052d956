//! Facts that a program knows by another name than the space. While an agent is rebuilt, its new program works on facts of
//! its own, beside those of the old one.

use crate::frame;
use bytes::Bytes;
use std::collections::BTreeSet;
use synod_core::apply::{Change, Effect};
use synod_core::command::{Op, RangeRead};
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::Draft;
use synod_term::shape;

/// Returns the predicate that `net_address/2` and `net_peers/1` read. Nodes write it, and every program sees it without declaring it.
pub(super) fn network_members() -> Indicator {
    Indicator::new("$net", 4)
}

/// How the names of predicates in the program differ from those in the space: by a prefix, except for shared ones.
#[derive(Debug, Default)]
pub(super) struct Alias {
    prefix: String,
    shared: BTreeSet<Indicator>,
}

impl Alias {
    pub(super) fn new(alias: Option<&frame::Alias>) -> Self {
        let Some(frame::Alias { prefix, shared, .. }) = alias else { return Self::default() };
        let shared = shared.iter().map(|of| Indicator::new(&of.name, of.arity));
        let shared = shared.chain([network_members()]).collect();
        Self { prefix: prefix.clone(), shared }
    }

    pub(super) fn is_none(&self) -> bool {
        self.prefix.is_empty()
    }

    /// Returns the name of a program's predicate in the space.
    pub(super) fn stored(&self, known: &Indicator) -> Indicator {
        match self.is_none() || self.shared.contains(known) {
            true => known.clone(),
            false => Indicator::new(&format!("{}{}", self.prefix, known.name), known.arity),
        }
    }

    /// Returns the name of a space's predicate in the program. `None` if the program knows another one by that name.
    fn known(&self, stored: &Indicator) -> Option<Indicator> {
        match stored.name.strip_prefix(&*self.prefix) {
            Some(name) if !self.is_none() => Some(Indicator::new(name, stored.arity)),
            _ => (self.is_none() || self.shared.contains(stored)).then(|| stored.clone()),
        }
    }

    /// Gives restored facts their names in the program.
    pub(super) fn rename(&self, kb: &mut Kb, known: &BTreeSet<Indicator>) {
        for known in known {
            let stored = self.stored(known);
            if stored != *known {
                kb.rename(&stored, known);
            }
        }
    }

    /// Returns a change of the space as the program sees it.
    pub(super) fn change(&self, change: Change) -> Change {
        if self.is_none() {
            return change;
        }
        let fact = |known: &Indicator, fact: Bytes| {
            shape::renamed(&fact, &known.name).map_or(fact, Bytes::from)
        };
        let effects = change.effects.into_iter().filter_map(|(n, effect)| {
            let effect = match effect {
                Effect::Asserted { predicate, order, fact: bytes } => {
                    let predicate = self.known(&predicate)?;
                    let bytes = fact(&predicate, bytes);
                    Effect::Asserted { predicate, order, fact: bytes }
                }
                Effect::Retracted { predicate, order, fact: bytes } => {
                    let predicate = self.known(&predicate)?;
                    let bytes = fact(&predicate, bytes);
                    Effect::Retracted { predicate, order, fact: bytes }
                }
                Effect::Emitted { .. } | Effect::Noted { .. } => effect,
            };
            Some((n, effect))
        });
        Change { effects: effects.collect(), ..change }
    }

    /// Returns what a run wrote as the space is to write it. Nobody else writes the facts of a rebuild, so it does not
    /// matter what the run has read.
    pub(super) fn draft(&self, draft: &Draft) -> Option<Draft> {
        if self.is_none() {
            return None;
        }
        let stored = |fact: &Bytes| {
            let known = Indicator::of(fact)?;
            shape::renamed(fact, &self.stored(&known).name).map(Bytes::from)
        };
        let ops = draft
            .ops
            .iter()
            .filter(|op| !matches!(op, Op::Note { note } if RangeRead::is_one(note)));
        let ops = ops.map(|op| match op {
            Op::Assert { end, fact } => {
                Op::Assert { end: *end, fact: stored(fact).unwrap_or_else(|| fact.clone()) }
            }
            Op::Retract { predicate, order } => {
                Op::Retract { predicate: self.stored(predicate), order: *order }
            }
            Op::Emit { .. } | Op::Note { .. } => op.clone(),
        });
        Some(Draft { version: draft.version, reads: Vec::new(), ops: ops.collect() })
    }
}
