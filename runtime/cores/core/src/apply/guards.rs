//! Refuses writes that nobody has checked against the [invariants](crate::invariant). Applying a command runs no
//! Prolog, so it only looks for the note by which the writer says that it has checked them. Which predicates are guarded is
//! computed from the stored invariants and then kept. The caller reports each write, so that this is computed again.

use super::conflicts::Conflicts;
use super::fact_store::FactStore;
use super::outcome::Refusal;
use crate::command::{Exchange, Op, Transaction};
use crate::invariant::{DECLARES, Definition, STORED, checked_in, owner, predicate, stored};
use crate::kb::{End, Indicator, Kb, key};
use crate::level::Level;
use crate::migration::MARKS;
use std::collections::BTreeMap;
use synod_term::shape;

/// For each guarded predicate, the index and the description of its newest invariant.
type Guarded = BTreeMap<Indicator, (u64, String)>;

fn guarded(kb: &Kb) -> Guarded {
    let mut all = Guarded::new();
    for (_, fact) in stored(kb) {
        let Some(it) = Definition::of(&fact.bytes) else { continue };
        let text = format!("{} of the agent {}", it.label(), owner(&fact.bytes));
        all.extend(it.predicates.into_iter().map(|of| (of, (fact.id.index, text.clone()))));
    }
    all
}

/// The predicates that invariants guard.
#[derive(Clone, Debug, Default)]
pub(super) struct Guards {
    /// Computed from the facts of invariants when it is needed.
    known: Option<Guarded>,
}

impl Guards {
    /// Notes that a fact of a predicate is asserted or retracted.
    pub(super) fn note_write(&mut self, predicate: &Indicator) {
        self.known.take_if(|_| &*predicate.name == STORED);
    }

    pub(super) fn check(
        &mut self,
        kb: &Kb,
        level: Level,
        transaction: &Transaction,
    ) -> Option<Refusal> {
        if !level.guards_invariants() {
            return None;
        }
        let notes = || {
            let ops = transaction.ops.iter().rev();
            ops.filter_map(|op| if let Op::Note { note } = op { Some(&**note) } else { None })
        };
        let guards = self.known.get_or_insert_with(|| guarded(kb));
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
}

/// Refuses an exchange of guarded facts unless nothing has changed since it was checked.
pub(super) fn check_exchange(
    facts: &mut FactStore,
    conflicts: &mut Conflicts,
    level: Level,
    exchange: &Exchange,
) -> Option<Refusal> {
    if !level.guards_invariants() {
        return None;
    }
    let mut exchanged = exchange.predicates.iter().flat_map(|(one, other)| [one, other]);
    if exchanged.clone().any(|of| *of == predicate()) {
        return Some(Refusal::Malformed);
    }
    let Some(checked) = &exchange.checked else {
        let guards = guarded(facts.kb());
        return exchanged
            .find_map(|of| Some(Refusal::Unchecked(guards.get(of)?.1.as_str().into())));
    };
    if checked.version < conflicts.key_versions().floor() {
        return Some(Refusal::TooOld);
    }
    let stale = conflicts.stale_keys(facts, checked.version, &checked.reads, &[]);
    stale.first().map(|key| Refusal::Conflict(vec![*key]))
}

/// Returns the writes that give an agent the invariants of the program that takes its place, and the marks of migrations.
pub(super) fn exchanged_invariants(kb: &Kb, exchange: &Exchange) -> Vec<Op> {
    let Some(checked) = &exchange.checked else { return Vec::new() };
    let old = stored(kb).filter(|(_, fact)| exchange.replaces(owner(&fact.bytes)));
    let old = old.map(|(order, _)| Op::Retract { predicate: predicate(), order });
    let is_mark = |fact| shape::predicate(fact).is_some_and(|(name, _)| name.starts_with(MARKS));
    let new = checked.ops.iter().filter(
            |op| matches!(op, Op::Assert { end: End::Last, fact } if is_mark(fact) || Definition::of(fact).is_some()),
        );
    old.chain(new.cloned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Origin;
    use crate::invariant::checked;
    use crate::kb::{Fact, Position};
    use synod_term::Term;

    #[test]
    fn a_write_needs_a_check_once_an_invariant_reads_its_predicate() {
        let (mut guards, mut kb) = (Guards::default(), Kb::new());
        let check = |guards: &mut Guards, kb: &Kb, note: Option<Op>| {
            let fact = Term::atom("p").encode().unwrap().into();
            let ops = [Op::Assert { end: End::Last, fact }].into_iter().chain(note).collect();
            let origin = Origin::Session { id: 1, seq: 1, acked: 0 };
            guards.check(kb, Level::SECOND, &Transaction::new(origin, 6, Vec::new(), ops))
        };
        assert_eq!(check(&mut guards, &kb, None), None);

        let (name, goal) = (Term::atom("no_p"), Term::atom("p"));
        let predicates = [Indicator::new("p", 0)].into();
        let bytes = Definition { name, goal, rules: Vec::new(), predicates }.fact("a").unwrap();
        kb.assert(&predicate(), End::Last, Fact { id: Position { index: 5, n: 0 }, bytes });
        guards.note_write(&predicate());
        assert!(matches!(check(&mut guards, &kb, None), Some(Refusal::Unchecked(_))));
        assert!(matches!(check(&mut guards, &kb, Some(checked(4))), Some(Refusal::Conflict(_))));
        assert_eq!(check(&mut guards, &kb, Some(checked(5))), None);
    }
}
