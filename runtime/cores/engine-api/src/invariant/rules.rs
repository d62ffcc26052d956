//! Clauses by their predicates.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use synod_core::kb::Indicator;
use synod_term::Term;

/// Heads and bodies.
pub(super) type Rules<'a> = BTreeMap<Indicator, Vec<(&'a Term, &'a Term)>>;

static TRUE: LazyLock<Term> = LazyLock::new(|| Term::atom("true"));

pub(super) fn rules<'a>(clauses: impl Iterator<Item = &'a Term>) -> Rules<'a> {
    let mut all = Rules::new();
    for clause in clauses {
        let (head, body) = match split(clause) {
            (":-", [head, body]) => (head, body),
            _ => (clause, &*TRUE),
        };
        all.entry(predicate_of(head)).or_default().push((head, body));
    }
    all
}

/// Returns the name and the arguments of a goal. What is none has no name.
pub(super) fn split(goal: &Term) -> (&str, &[Term]) {
    match goal {
        Term::Compound(name, args) => (name, args),
        Term::Atom(name) => (name, &[]),
        _ => ("", &[]),
    }
}

pub(super) fn predicate_of(goal: &Term) -> Indicator {
    let (name, args) = split(goal);
    Indicator::new(name, args.len() as u32)
}
