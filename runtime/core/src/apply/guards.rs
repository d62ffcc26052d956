//! Refuses writes that nobody has checked against the [invariants](crate::invariant).

use super::{Refusal, State};
use crate::command::{Exchange, Op, Transaction};
use crate::invariant::{DECLARES, Definition, STORED, checked_in, owner, predicate, stored};
use crate::kb::{End, Indicator, Kb, key};
use crate::level::Level;
use crate::migration::MARKS;
use std::collections::BTreeMap;
use synod_term::shape;

/// For each guarded predicate, the index and the description of its newest invariant.
pub(super) type Guards = BTreeMap<Indicator, (u64, String)>;

fn guards(kb: &Kb) -> Guards {
    let mut all = Guards::new();
    for (_, fact) in stored(kb) {
        let Some(it) = Definition::of(&fact.bytes) else { continue };
        let text = format!("{} of the agent {}", it.label(), owner(&fact.bytes));
        all.extend(it.predicates.into_iter().map(|of| (of, (fact.id.index, text.clone()))));
    }
    all
}

impl State {
    pub(super) fn check_guards(&mut self, transaction: &Transaction) -> Option<Refusal> {
        if self.level() < Level::SECOND {
            return None;
        }
        let notes = || {
            let ops = transaction.ops.iter().rev();
            ops.filter_map(|op| if let Op::Note { note } = op { Some(&**note) } else { None })
        };
        let guards = self.guards.get_or_insert_with(|| guards(&self.kb));
        let checked = if guards.is_empty() { None } else { notes().find_map(checked_in) };
        transaction.ops.iter().filter_map(Op::written).find_map(|(name, arity)| {
            if (name, arity) == (STORED, 5) {
                let declares = notes().any(|it| shape::predicate(it) == Some((DECLARES, 1)));
                return (!declares).then_some(Refusal::Malformed);
            }
            guards.first_key_value()?;
            let (since, invariant) = guards.get(&Indicator::new(name, arity))?;
            // Its writer could not know of the invariant, and does when it runs again.
            if checked.map_or((1..*since).contains(&transaction.version), |at| at < *since) {
                return Some(Refusal::Conflict(vec![key::whole(&predicate()).0]));
            }
            checked.is_none().then(|| Refusal::Unchecked(invariant.as_str().into()))
        })
    }

    /// Refuses an exchange of guarded facts unless nothing has changed since it was checked.
    pub(super) fn check_exchange(&mut self, exchange: &Exchange) -> Option<Refusal> {
        if self.level() < Level::SECOND {
            return None;
        }
        let mut exchanged = exchange.predicates.iter().flat_map(|(one, other)| [one, other]);
        if exchanged.clone().any(|of| *of == predicate()) {
            return Some(Refusal::Malformed);
        }
        let Some(checked) = &exchange.checked else {
            let guards = guards(&self.kb);
            return exchanged
                .find_map(|of| Some(Refusal::Unchecked(guards.get(of)?.1.as_str().into())));
        };
        if checked.version < self.key_versions.floor() {
            return Some(Refusal::TooOld);
        }
        let stale = self.stale_keys(checked.version, &checked.reads, &[]);
        stale.first().map(|key| Refusal::Conflict(vec![*key]))
    }

    /// Gives an agent the invariants of the program that takes its place, and writes the marks of migrations.
    pub(super) fn exchange_invariants(&mut self, exchange: &Exchange) {
        let Some(checked) = &exchange.checked else { return };
        let old = stored(&self.kb).filter(|(_, fact)| exchange.replaces(owner(&fact.bytes)));
        let old = old.map(|(order, _)| Op::Retract { predicate: predicate(), order });
        let is_mark =
            |fact| shape::predicate(fact).is_some_and(|(name, _)| name.starts_with(MARKS));
        let new = checked.ops.iter().filter(
            |op| matches!(op, Op::Assert { end: End::Last, fact } if is_mark(fact) || Definition::of(fact).is_some()),
        );
        for (n, op) in (0..).zip(old.chain(new.cloned()).collect::<Vec<_>>()) {
            self.write(n, &op, &mut None);
        }
    }
}
