//! Goals that are arguments of a library's predicate. Each is compiled as a predicate without a name, so that it means what it
//! means in its clause, and the argument is a closure of that predicate with the goal's variables.

use super::{Compiler, MAX_LEVELS, collect, is_goal};
use crate::program::{COMPILED, Instruction, Predicate, Shape};
use crate::stop::Beyond;
use crate::store::Cell;
use synod_term::Term;

/// How a predicate calls an argument.
#[derive(Clone, Copy)]
enum Called {
    /// With so many further arguments.
    With(u32),
    /// As `bagof/3` does, which sees its variables.
    Quantified,
}

/// Returns how a library's predicate calls the argument at a position, if it does.
fn called(name: &str, arity: usize, position: usize) -> Option<Called> {
    Some(match (name, arity, position) {
        ("transaction", 1 | 2, 0) | ("ignore" | "not", 1, 0) | ("countall", 2, 0) => {
            Called::With(0)
        }
        ("findall", 4, 1) | ("aggregate_all", 3, 1) | ("if_", 3, 1 | 2) => Called::With(0),
        ("bagof" | "setof" | "aggregate", 3, 1) => Called::Quantified,
        ("include" | "exclude" | "if_", 3, 0) => Called::With(1),
        ("call" | "maplist" | "foldl", 2.., 0) => Called::With(arity as u32 - 1),
        _ => return None,
    })
}

impl Compiler<'_> {
    /// Returns the arguments for a library's predicate.
    pub(super) fn arguments(
        &mut self,
        name: &str,
        args: &[Term],
        level: usize,
    ) -> Result<Box<[Shape]>, Beyond> {
        let argument = |(n, arg): (usize, &Term)| match called(name, args.len(), n) {
            Some(how) => self.closure(arg, how, level),
            // A library passes its own goal on as data.
            None if self.scope.is_library() && is_qualified(arg) => {
                self.closure(arg, Called::With(0), level)
            }
            None => self.shape(arg, 0),
        };
        args.iter().enumerate().map(argument).collect()
    }

    fn closure(&mut self, goal: &Term, how: Called, level: usize) -> Result<Shape, Beyond> {
        let more = match (goal, how) {
            (Term::Compound(name, args), Called::Quantified)
                if &**name == "^" && args.len() == 2 && level <= MAX_LEVELS =>
            {
                let parts = [self.shape(&args[0], 0)?, self.closure(&args[1], how, level + 1)?];
                return Ok(Shape::Compound(self.store.symbol("^"), parts.into()));
            }
            (Term::Atom(_) | Term::Compound(..), Called::With(more)) => more,
            (Term::Atom(_) | Term::Compound(..), Called::Quantified) => 0,
            _ => return self.shape(goal, 0),
        };
        // The program's closures are looked up when they are called.
        if !is_goal(goal, 0) || more > 0 && !self.scope.is_library() {
            return self.shape(goal, 0);
        }
        let mut variables = Vec::new();
        collect(goal, 0, &mut variables)?;
        let mut args: Vec<Term> = variables.iter().map(|(n, _)| Term::Var(*n)).collect();
        let number = Shape::Constant(Cell::Integer(self.program.predicates.len() as i64));
        let closure = [number].into_iter().chain(self.shapes(&args)?).collect();

        let first = self.variables.iter().max().map_or(0, |n| n + 1);
        variables.extend((first..first + more).map(|n| (n, 1)));
        let added: Vec<Term> = (first..first + more).map(Term::Var).collect();
        args.extend_from_slice(&added);
        let (head, body) = (Term::Compound(COMPILED.into(), args), completed(goal, &added));
        let single = if matches!(how, Called::Quantified) { &[] } else { self.single };
        let (predicate, jump) = (self.program.predicates.len(), self.add(Instruction::Fail));
        self.program.predicates.push(Predicate::default());
        let mut inner = Compiler::new(self.program, self.store, self.scope, &variables, single);
        inner.is_part = true;
        let clause = inner.clause(&head, Some(&body), level + 1)?;
        self.program.predicates[predicate].clauses.push(clause);
        self.program.code[jump] = Instruction::Jump(self.here());
        Ok(Shape::Compound(self.program.compiled, closure))
    }
}

fn is_qualified(term: &Term) -> bool {
    let Term::Compound(name, args) = term else { return false };
    &**name == ":" && matches!(args.as_slice(), [Term::Atom(_), Term::Compound(..)])
}

/// Returns a closure with further arguments.
fn completed(closure: &Term, more: &[Term]) -> Term {
    match closure {
        _ if more.is_empty() => closure.clone(),
        Term::Compound(name, args) if &**name == ":" && args.len() == 2 => {
            Term::structure(":", [args[0].clone(), completed(&args[1], more)])
        }
        Term::Compound(name, args) => Term::Compound(name.clone(), [args, more].concat()),
        Term::Atom(name) => Term::Compound(name.clone(), more.to_vec()),
        other => Term::Compound("call".into(), [std::slice::from_ref(other), more].concat()),
    }
}
