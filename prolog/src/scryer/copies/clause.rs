//! The clause that holds the facts of one key.
//!
//! ```text
//! p(7, x).                                                         the only fact of a number or an atom
//! p(8, A, Cut)          :- var(A), '$set_cp_by_default'(Cut), ( A = x ; A = y ).        no or several facts
//! p(Hash, "ab", A, Cut) :- '$set_cp_by_default'(Cut), A = z.                                a string's facts
//! ```
//! The first form is called as a condition, which takes half the time of the others. The caller of the others leaves a
//! choice point for keys that have no clause, and passes in `Cut` where to cut it.
//!
//! One clause holds all facts of a key, so that a running call continues with the facts that were there when it began.
//!
//! If another argument of a call is bound, the clause would leave a choice point behind the last fact that matches, and
//! the host does not. Such calls go to the host when there are several facts.

use bytes::Bytes;
use synod_core::kb::Indicator;
use synod_term::Term;

/// The most characters of a string or an atom that is a key; also in `synod_copies.pl`.
const MAX_TEXT_CHARS: usize = 256;
/// How many of a string's last characters its hash depends on; also in `synod_copies.pl`.
const HASHED_CHARS: usize = 8;
/// The bits of a hash; also in `synod_copies.pl`.
const HASH_BITS: u32 = 24;
/// The bound of the machine's small integers, which its index distinguishes.
const MAX_SMALL: i64 = 1 << 54;
/// The most arguments of a predicate that is copied by key: a clause compares each pair of them.
const MAX_ARITY: u32 = 8;

/// Returns whether facts with this first argument can be copied by key.
pub(super) fn is_key(indicator: &Indicator, first: &Term) -> bool {
    indicator.arity <= MAX_ARITY
        && match first {
            Term::Integer(n) => (-MAX_SMALL..MAX_SMALL).contains(n),
            Term::Atom(text) | Term::String(text) => text.chars().count() <= MAX_TEXT_CHARS,
            _ => false,
        }
}

/// Returns the goal that reads the facts of a key.
pub(in crate::scryer) fn goal(indicator: &Indicator, first: Term) -> Term {
    let others = (1..indicator.arity).map(Term::Var);
    Term::Compound((&*indicator.name).into(), std::iter::once(first).chain(others).collect())
}

/// The module that holds a key's clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::scryer) enum Kind {
    /// `synod_single`: the only facts of their keys.
    Single,
    /// `synod_keyed`: numbers and atoms.
    Keyed,
    /// `synod_text`: strings.
    Text,
}

impl Kind {
    /// Returns the kind for a key with this many facts.
    pub(super) fn of(first: &Term, facts: usize) -> Self {
        match (first, facts) {
            (Term::String(_), _) => Self::Text,
            (_, 1) => Self::Single,
            _ => Self::Keyed,
        }
    }
}

/// Returns the clause for a key's facts, which are all ground.
pub(super) fn of(indicator: &Indicator, first: &Term, facts: &[Bytes]) -> Option<Term> {
    let kind = Kind::of(first, facts.len());
    if let (Kind::Single, [fact]) = (kind, facts) {
        return Term::decode(fact).ok();
    }
    let mut rows = Vec::with_capacity(facts.len());
    for fact in facts {
        let Ok(Term::Compound(_, values)) = Term::decode(fact) else { return None };
        let cells = (1..).zip(values.into_iter().skip(1));
        let goals = cells.map(|(n, value)| Term::structure("=", [Term::Var(n), value]));
        rows.push(join(",", goals.collect()).unwrap_or_else(|| Term::atom("true")));
    }
    let mut goals = if rows.len() > 1 { are_distinct_variables(indicator) } else { Vec::new() };
    goals.push(Term::structure("$set_cp_by_default", [Term::Var(0)]));
    goals.push(join(";", rows).unwrap_or_else(|| Term::atom("fail")));
    Some(Term::structure(":-", [head(indicator, first, kind), join(",", goals)?]))
}

/// Returns goals that succeed if the other arguments of a call are distinct variables.
fn are_distinct_variables(indicator: &Indicator) -> Vec<Term> {
    let free = (1..indicator.arity).map(|n| Term::structure("var", [Term::Var(n)]));
    let pairs = (1..indicator.arity).flat_map(|n| (1..n).map(move |m| (m, n)));
    let differ = pairs.map(|(m, n)| Term::structure("\\==", [Term::Var(m), Term::Var(n)]));
    free.chain(differ).collect()
}

/// Returns the head of a key's clause, or a pattern of its only fact.
pub(super) fn head(indicator: &Indicator, first: &Term, kind: Kind) -> Term {
    if kind == Kind::Single {
        return goal(indicator, first.clone());
    }
    let hash = match first {
        Term::String(text) => Some(Term::Integer(hash(text))),
        _ => None,
    };
    let others = (1..indicator.arity).map(Term::Var).chain([Term::Var(0)]);
    let args = hash.into_iter().chain([first.clone()]).chain(others);
    Term::Compound((&*indicator.name).into(), args.collect())
}

/// Computes the hash as `synod_copies:hash/3` does.
fn hash(text: &str) -> i64 {
    let len = text.chars().count();
    let start = i64::try_from(len).unwrap_or(i64::MAX);
    let hashed = text.chars().skip(len.saturating_sub(HASHED_CHARS));
    hashed.fold(start, |hash, c| (hash * 31 + i64::from(u32::from(c))) & ((1 << HASH_BITS) - 1))
}

/// Joins goals by an operator.
fn join(operator: &str, goals: Vec<Term>) -> Option<Term> {
    goals.into_iter().rev().reduce(|right, left| Term::structure(operator, [left, right]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clause(first: Term, facts: &[Term]) -> String {
        let facts: Vec<Bytes> = facts.iter().map(|f| f.encode().unwrap().into()).collect();
        of(&Indicator::new("p", 3), &first, &facts).unwrap().to_string()
    }

    #[test]
    fn a_key_s_facts_are_one_clause() {
        let fact = |key: Term, n: i64| Term::structure("p", [key, n.into(), Term::atom("x")]);
        let body = "'$set_cp_by_default'(_0)";
        assert_eq!(clause(7.into(), &[]), format!("p(7,_1,_2,_0):-{body},fail"));
        assert_eq!(
            clause(7.into(), &[fact(7.into(), 1), fact(7.into(), 2)]),
            format!("p(7,_1,_2,_0):-var(_1),var(_2),_1\\==_2,{body},(_1=1,_2=x;_1=2,_2=x)")
        );
        assert_eq!(clause(7.into(), &[fact(7.into(), 1)]), "p(7,1,x)");
        let key = Term::string("ab");
        let hash = (2 * 31 + 97) * 31 + 98;
        assert_eq!(
            clause(key.clone(), &[fact(key, 1)]),
            format!("p({hash},\"ab\",_1,_2,_0):-{body},_1=1,_2=x")
        );
    }

    #[test]
    fn long_strings_and_what_the_machine_s_index_does_not_know_are_no_keys() {
        let p = Indicator::new("p", 2);
        for (first, is) in [
            (Term::Integer(-3), true),
            (Term::Integer(i64::MAX), false),
            (Term::atom("a"), true),
            (Term::EMPTY, false),
            (Term::string("x".repeat(MAX_TEXT_CHARS)), true),
            (Term::string("x".repeat(MAX_TEXT_CHARS + 1)), false),
            (Term::structure("f", [1.into()]), false),
            (Term::Float(1.0), false),
        ] {
            assert_eq!(is_key(&p, &first), is, "{first}");
        }
        assert!(!is_key(&Indicator::new("p", MAX_ARITY + 1), &Term::Integer(1)));
    }
}
