//! The clauses that the evaluator has of its own, whatever the machine sends.

use crate::library::{EVALUATED, Evaluated};
use crate::terms::arguments::arguments;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use synod_solver::{list_predicates, read_clauses};
use synod_term::Term;

/// The clauses of the libraries that every program has. The first is `system`.
pub(super) static COMMON: LazyLock<Vec<Vec<Term>>> =
    LazyLock::new(|| EVALUATED.iter().map(clauses_of).collect());

/// What the evaluator has in the place of predicates of Scryer's libraries.
static PROVIDED: LazyLock<BTreeSet<(&'static str, u32)>> = LazyLock::new(|| {
    let system = COMMON[0].iter().filter_map(predicate).map(|(name, arity)| (name, arity as u32));
    system.chain(list_predicates()).collect()
});

pub(super) fn is_provided(name: &str, arity: u32) -> bool {
    PROVIDED.contains(&(name, arity))
}

pub(super) fn is_provided_name(name: &str) -> bool {
    PROVIDED.range((name, 0)..=(name, u32::MAX)).next().is_some()
}

pub(super) fn clauses_of(library: &Evaluated) -> Vec<Term> {
    let (own, mut clauses) = (read_clauses(library.own).0, read_clauses(library.shared).0);
    let replaced: BTreeSet<_> = own.iter().filter_map(predicate).collect();
    // The others are directives, and hooks for the loader.
    clauses.retain(|clause| {
        predicate(clause).is_some_and(|it| ![":", ":-"].contains(&it.0) && !replaced.contains(&it))
    });
    clauses.extend(own);
    clauses
}

pub(super) fn predicate(clause: &Term) -> Option<(&str, usize)> {
    match (clause.predicate()?, arguments(clause)) {
        ((":-", _), [head, _]) => head.predicate(),
        (fact, _) => Some(fact),
    }
}
