//! Answers as the values of the goal's variables. The machine takes several times as long to write or read a term as the
//! host, so between the two goes only what an answer adds to its goal.

use synod_term::Term;

/// Variables of a goal, at most.
const MAX_VALUES: usize = 64;
/// Levels of a goal, at most.
const MAX_LEVELS: usize = 16;

/// Returns `v(…)` with these variables, or the atom `v` if there are none.
pub(crate) fn of_variables(variables: impl Iterator<Item = u32>) -> Term {
    let variables = variables.map(Term::Var).collect();
    Term::compound("v", variables).unwrap_or_else(|_| Term::atom("v"))
}

/// A goal whose variables are arguments of compounds, in the order of their first occurrence.
#[derive(Clone, Debug)]
pub(crate) struct Shape {
    goal: Term,
    variables: Vec<u32>,
}

impl Shape {
    /// Returns the shape of a goal; `None` if it has variables in lists, too many of them, or too many levels.
    pub(crate) fn of(goal: &Term) -> Option<Self> {
        let mut variables = Vec::new();
        collect(goal, MAX_LEVELS, &mut variables)?;
        (variables.len() <= MAX_VALUES).then(|| Self { goal: goal.clone(), variables })
    }

    /// Returns `v(…)` with the variables of the goal, or the atom `v` if it has none.
    pub(crate) fn variables(&self) -> Term {
        of_variables(self.variables.iter().copied())
    }

    /// Returns the goal with these values, the arguments of `v(…)`.
    pub(crate) fn with(&self, values: &[Term]) -> Option<Term> {
        (values.len() == self.variables.len()).then(|| self.fill(&self.goal, values))
    }

    fn fill(&self, term: &Term, values: &[Term]) -> Term {
        match term {
            Term::Var(n) => {
                let at = self.variables.iter().position(|known| known == n);
                at.and_then(|at| values.get(at)).cloned().unwrap_or(Term::Var(*n))
            }
            Term::Compound(name, args) => {
                let filled = args.iter().map(|arg| self.fill(arg, values)).collect();
                Term::Compound(name.clone(), filled)
            }
            other => other.clone(),
        }
    }

    /// Returns the values of an answer to the goal as `v(…)`, or the atom `v` if there are none.
    pub(crate) fn values(&self, answer: &Term) -> Option<Term> {
        let mut values = vec![None; self.variables.len()];
        self.find(&self.goal, answer, &mut values)?;
        let values = values.into_iter().map(|value| value.cloned()).collect::<Option<Vec<_>>>()?;
        match values.is_empty() {
            true => Some(Term::atom("v")),
            false => Term::compound("v", values).ok(),
        }
    }

    fn find<'a>(
        &self,
        goal: &Term,
        answer: &'a Term,
        values: &mut [Option<&'a Term>],
    ) -> Option<()> {
        match (goal, answer) {
            (Term::Var(n), value) => {
                let at = self.variables.iter().position(|known| known == n)?;
                *values.get_mut(at)? = Some(value);
                Some(())
            }
            (Term::Compound(_, goal), Term::Compound(_, answer)) if goal.len() == answer.len() => {
                goal.iter()
                    .zip(answer)
                    .try_for_each(|(goal, answer)| self.find(goal, answer, values))
            }
            // A ground part is the same in all answers.
            (Term::Compound(..), _) => None,
            _ => Some(()),
        }
    }
}

fn collect(term: &Term, levels: usize, variables: &mut Vec<u32>) -> Option<()> {
    match term {
        Term::Var(n) => {
            if !variables.contains(n) {
                variables.push(*n);
            }
            Some(())
        }
        Term::Compound(_, args) => {
            let below = levels.checked_sub(1)?;
            args.iter().try_for_each(|arg| collect(arg, below, variables))
        }
        Term::List(items) => items.iter().all(is_atomic).then_some(()),
        Term::Partial(..) => None,
        _ => Some(()),
    }
}

fn is_atomic(term: &Term) -> bool {
    !matches!(term, Term::Var(_) | Term::Compound(..) | Term::List(_) | Term::Partial(..))
}

#[cfg(test)]
mod tests {
    use super::*;
    use synod_term::text::{Dialect, read};

    fn term(text: &str) -> Term {
        read(text, Dialect::Scryer).unwrap()
    }

    #[test]
    fn values_are_what_an_answer_adds_to_its_goal() {
        for (goal, answer, values) in [
            ("p(X, a, f(Y, X))", "p(1, a, f(\"two\", 1))", "v(1, \"two\")"),
            ("p(a, [1,2])", "p(a, [1,2])", "v"),
            ("p(X, Y)", "p(Z, Z)", "v(A, A)"),
            ("p(X)", "p([1,Y|T])", "v([1,Y|T])"),
        ] {
            let shape = Shape::of(&term(goal)).unwrap();
            let found = shape.values(&term(answer)).unwrap();
            assert_eq!(found.to_string(), term(values).to_string(), "{goal}");
            assert_eq!(
                shape.with(crate::terms::arguments::arguments(&found)),
                Some(term(answer)),
                "{goal}"
            );
        }
    }

    #[test]
    fn other_goals_have_no_shape() {
        assert!(Shape::of(&term("p([X])")).is_none());
        assert!(Shape::of(&term("p([a|T])")).is_none());
        assert!(Shape::of(&term("p([f(X)])")).is_none());
        let many = (0..100).map(|n| format!("X{n}")).collect::<Vec<_>>().join(",");
        assert!(Shape::of(&term(&format!("p({many})"))).is_none());
    }
}
