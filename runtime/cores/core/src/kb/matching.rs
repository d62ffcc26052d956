//! Whether a fact matches a goal.
//!
//! This saves the engine the facts that do not, lets `retract/1` remove a fact in the host call that finds it, and is
//! the last word for readers that have no engine.

use super::unify::unifies;
use synod_term::{Term, shape};

/// A goal that facts are compared with, both in normal form.
#[derive(Clone, Debug)]
pub struct Pattern {
    goal: Term,
    /// Whether every argument is ground or a distinct variable. Then a fact that the knowledge base finds matches if
    /// it is ground where the goal is, and need not be compared.
    is_plain: bool,
}

impl Pattern {
    /// Creates a pattern for a goal, which is an atom or a compound.
    pub fn new(mut goal: Term) -> Self {
        goal.normalize();
        let is_plain = match &goal {
            Term::Compound(_, args) => {
                let mut seen: Vec<u32> = Vec::new();
                args.iter().all(|arg| match arg {
                    Term::Var(n) if seen.contains(n) => false,
                    Term::Var(n) => {
                        seen.push(*n);
                        true
                    }
                    arg => arg.is_ground(),
                })
            }
            _ => true,
        };
        Self { goal, is_plain }
    }

    /// Like [`Pattern::new`], for facts that were selected by their predicate only.
    pub fn exact(goal: Term) -> Self {
        Self { goal: goal.normalized(), is_plain: false }
    }

    /// Whether the encoded `fact`, which the knowledge base found for this goal, matches it.
    pub fn matches(&self, fact: &[u8]) -> bool {
        if self.is_plain && self.is_ground_where_bound(fact) {
            return true;
        }
        Term::decode(fact).is_ok_and(|fact| unifies(&self.goal, &fact))
    }

    /// Reads no further than the goal's last bound argument, which is mostly a short key before long values.
    fn is_ground_where_bound(&self, fact: &[u8]) -> bool {
        let Term::Compound(_, args) = &self.goal else { return true };
        let is_bound = |arg: &Term| !matches!(arg, Term::Var(_));
        let end = args.iter().rposition(is_bound).map_or(0, |last| last + 1);
        let mut pairs = args[..end].iter().zip(shape::arguments(fact));
        pairs.all(|(arg, value)| !is_bound(arg) || shape::is_ground(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn matches(goal: Vec<Term>, fact: Vec<Term>) -> bool {
        let goal = Term::compound("p", goal).unwrap();
        let fact = Term::compound("p", fact).unwrap().encode().unwrap();
        Pattern::new(goal).matches(&fact)
    }

    fn a(name: &str) -> Term {
        Term::atom(name)
    }

    #[test]
    fn variables_match_anything_once_and_the_same_thing_twice() {
        let (x, y) = (|| Term::Var(0), || Term::Var(1));
        assert!(matches(vec![x(), y()], vec![a("a"), a("b")]));
        assert!(!matches(vec![x(), x()], vec![a("a"), a("b")]));
        assert!(matches(vec![x(), x()], vec![a("a"), a("a")]));
        // The variables of a fact are not those of the goal.
        assert!(matches(vec![a("a"), x()], vec![x(), x()]));
        assert!(!matches(vec![a("a"), a("b")], vec![x(), x()]));
        assert!(matches(vec![x(), a("b")], vec![Term::structure("f", [x()]), y()]));
    }

    #[test]
    fn partly_bound_arguments_are_compared_inside() {
        let f = |arg| Term::structure("f", [arg]);
        assert!(matches(vec![f(Term::Var(0))], vec![f(a("a"))]));
        assert!(!matches(vec![f(Term::Var(0))], vec![Term::structure("g", [a("a")])]));
        assert!(!matches(vec![f(f(Term::Var(0)))], vec![f(a("a"))]));
    }

    #[test]
    fn lists_of_every_form_match_as_lists_do() {
        let list = |items: Vec<Term>| Term::list(items);
        let open = |items: Vec<Term>| Term::partial(items, Term::Var(7));
        assert!(matches(vec![open(vec![a("a")])], vec![Term::string("ab")]));
        assert!(matches(vec![open(vec![a("a")])], vec![Term::string("a")]));
        assert!(!matches(vec![open(vec![a("x")])], vec![Term::string("ab")]));
        assert!(!matches(vec![open(vec![a("a")])], vec![Term::EMPTY]));
        assert!(matches(vec![open(vec![Term::Integer(1)])], vec![list(vec![1.into(), 2.into()])]));
        assert!(!matches(vec![open(vec![1.into(), 2.into()])], vec![list(vec![1.into()])]));
        assert!(matches(
            vec![list(vec![Term::Var(0), 2.into()])],
            vec![list(vec![1.into(), 2.into()])]
        ));
        assert!(matches(vec![list(vec![Term::Var(0), a("b")])], vec![Term::string("ab")]));
        assert!(!matches(vec![list(vec![Term::Var(0)])], vec![Term::string("ab")]));
    }
}
