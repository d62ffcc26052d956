//! Random facts and goals. They are made of few predicates and few arguments, so that goals often match facts.

use proptest::prelude::*;
use synod_term::{BigInt, Term};

/// The names and arities of the predicates.
pub const PREDICATES: &[(&str, usize)] =
    &[("go", 0), ("p", 1), ("q", 2), ("q", 3), ("account", 2), ("[]", 0)];

/// Returns a configuration for `cases` cases, or for as many as the environment variable `PROPTEST_CASES` says.
pub fn cases(cases: u32) -> ProptestConfig {
    match std::env::var_os("PROPTEST_CASES") {
        Some(_) => ProptestConfig::default(),
        None => ProptestConfig::with_cases(cases),
    }
}

/// A fact of any of [`PREDICATES`].
pub fn fact() -> impl Strategy<Value = Term> {
    of_predicates(PREDICATES, argument().boxed())
}

/// A fact of one predicate.
pub fn fact_of(name: &'static str, arity: usize) -> impl Strategy<Value = Term> {
    of_predicate((name, arity), argument().boxed())
}

/// A call of any of [`PREDICATES`], with more variables than facts have.
pub fn goal() -> impl Strategy<Value = Term> {
    of_predicates(PREDICATES, open_argument())
}

/// A call of one predicate.
pub fn goal_of(name: &'static str, arity: usize) -> impl Strategy<Value = Term> {
    of_predicate((name, arity), open_argument())
}

/// An argument, mostly one of a few.
pub fn argument() -> impl Strategy<Value = Term> {
    let nested = prop::sample::select(samples()).prop_recursive(2, 8, 2, |inner| {
        let two = (inner.clone(), inner.clone());
        prop_oneof![
            2 => inner.prop_map(|x| Term::structure("f", [x])),
            1 => two.clone().prop_map(|(x, y)| Term::structure("f", [x, y])),
            1 => two.clone().prop_map(|(x, y)| Term::structure("rdiv", [x, y])),
            1 => two.clone().prop_map(|(x, y)| Term::list(vec![x, y])),
            1 => two.prop_map(|(x, y)| Term::partial(vec![x], y)),
        ]
    });
    prop_oneof![3 => prop::sample::select(samples()), 1 => nested]
}

/// Returns a term of each kind that an index or the conflict check distinguishes, or might confuse.
fn samples() -> Vec<Term> {
    let (a, x) = (Term::atom("a"), Term::Var(0));
    vec![
        a.clone(),
        Term::atom("b"),
        // An atom, a string and compounds with the same name.
        Term::atom("f"),
        Term::string("f"),
        Term::structure("f", [a.clone()]),
        Term::structure("f", [x.clone()]),
        Term::structure("f", [x.clone(), x.clone()]),
        Term::structure("g", [a.clone()]),
        // Numbers that are equal in value.
        Term::Integer(1),
        Term::Float(1.0),
        Term::integer(i128::from(i64::MAX) + 1),
        // A rational unifies with `rdiv/2`.
        Term::rational(BigInt::from(1), BigInt::from(3)).unwrap_or(Term::EMPTY),
        Term::structure("rdiv", [x.clone(), Term::Integer(3)]),
        Term::structure("rdiv", [Term::Integer(2), Term::Integer(6)]),
        // All representations of lists.
        Term::EMPTY,
        Term::string("ab"),
        Term::list(vec![a.clone(), Term::Integer(1)]),
        Term::partial(vec![a], Term::Var(1)),
        Term::partial(vec![Term::Var(1)], Term::atom("b")),
        // Longer than a block of the hash.
        Term::string("long: more than what fits into one block of a hash, as a few values will be"),
        x,
        Term::Var(1),
    ]
}

fn open_argument() -> BoxedStrategy<Term> {
    prop_oneof![2 => argument(), 1 => (0u32..3).prop_map(Term::Var)].boxed()
}

fn of_predicates(
    predicates: &'static [(&'static str, usize)],
    argument: BoxedStrategy<Term>,
) -> impl Strategy<Value = Term> {
    prop::sample::select(predicates)
        .prop_flat_map(move |predicate| of_predicate(predicate, argument.clone()))
}

fn of_predicate(
    (name, arity): (&'static str, usize),
    argument: BoxedStrategy<Term>,
) -> impl Strategy<Value = Term> {
    prop::collection::vec(argument, arity).prop_map(move |args| {
        if args.is_empty() { Term::atom(name) } else { Term::Compound(name.into(), args) }
    })
}
