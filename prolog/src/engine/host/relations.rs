//! Declaring replicated predicates with columns.

use super::problems::Problems;
use crate::engine::invariants::Invariants;
use crate::frame::ProblemKind;
use crate::frame::{Problem, Severity, Start};
use crate::invariant::relation;
use crate::reading::Reading;
use crate::terms::errors::Ball;
use synod_core::kb::MAX_KEYS;
use synod_json::Relation;
use synod_term::Term;

impl Invariants {
    /// Takes a typed declaration. Returns `d(Name, Arity, Keys, Subjects)`, by which it is declared as any other.
    pub(super) fn declare_relation(
        &mut self,
        reading: &mut Reading,
        declaration: &Term,
    ) -> Result<Term, Ball> {
        let new = Relation::of(declaration)?;
        let (name, arity) = (Term::atom(new.name()), Term::integer(new.arity()));
        let wrong = |why: &str| {
            let of = Term::structure("/", [name.clone(), arity.clone()]);
            let formal = Term::structure("domain_error", [Term::atom("declaration"), of]);
            Term::structure("error", [formal, Term::atom(why)])
        };
        let of = relation::predicate(&new);
        match self.relations.iter().find(|it| relation::predicate(it) == of) {
            Some(known) if *known == new => {}
            Some(_) => {
                return Err(wrong("it is declared differently before: keep one declaration"));
            }
            None => {
                self.add(&relation::definition(&new)).map_err(|why| wrong(&why))?;
                reading.add_record(new.record.clone());
                self.relations.push(new.clone());
            }
        }
        let number = |n: &usize| Term::integer(n + 1);
        let ordered = new.ordered.iter().map(|n| Term::structure("ordered", [number(n)]));
        let mut keys: Vec<Term> = new.keys.iter().map(number).chain(ordered).collect();
        // Checks look facts up by these columns. The first one is always a key.
        let checked = new.unique.iter().chain(new.references.iter().map(|it| &it.columns));
        for key in checked.flatten().filter(|n| **n > 0).map(number) {
            if keys.len() < MAX_KEYS && !keys.contains(&key) {
                keys.push(key);
            }
        }
        let subjects = Term::List(new.subjects.iter().map(number).collect());
        Ok(Term::structure("d", [name, arity, Term::List(keys), subjects]))
    }

    /// Adds the invariants for the references of a program with this text. They may name predicates that are declared later.
    pub(super) fn declare_references(
        &mut self,
        start: &Start,
        problems: &mut Problems,
        text: &str,
    ) {
        let all = self.relations.clone();
        for (from, reference) in
            all.iter().flat_map(|it| it.references.iter().map(move |to| (it, to)))
        {
            let made = relation::of_reference(from, reference, &all);
            let Err(why) = made.and_then(|it| self.add(&it)) else { continue };
            let (column, target) =
                (&from.record.columns[reference.columns[0]].name, &reference.target);
            let names_both = |rest: &str| rest.contains(&**column) && rest.contains(&**target);
            let place = |(line, n): (&str, u32)| {
                let (before, rest) = line.split_once("references(")?;
                (!before.contains('%') && names_both(rest))
                    .then(|| (n, before.chars().count() as u32 + 1))
            };
            let (line, column) = text.lines().zip(1..).find_map(place).unwrap_or((1, 1));
            let (file, of) = (start.program.clone(), relation::predicate(from));
            let text = format!("{of} cannot refer to {target}: {why}");
            problems.add(Problem {
                severity: Severity::Error,
                kind: ProblemKind::Other,
                file,
                line,
                column,
                text,
            });
        }
    }
}
