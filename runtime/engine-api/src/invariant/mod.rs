//! Checks [invariants](synod_core::invariant). It needs no Prolog machine, so an invariant means the same to each writer,
//! whatever its program and its engine, and to the node that declares it.
//!
//! ```text
//! goal, rules ─► analysis: what it calls ─► plan: a goal for each call of facts ─► solver ─► View
//! ```

mod analysis;
mod builtins;
mod heap;
mod key_rule;
mod number;
mod plan;
mod rules;
mod solver;

use crate::terms::errors;
use analysis::{Analysis, Risk, is_provided};
use heap::{Cell, cells_of};
pub use key_rule::KEY_RULE;
pub use key_rule::KeyRule;
use plan::Plan;
use rules::{predicate_of, rules, split};
use solver::{Clauses, Solver};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::invariant::Definition;
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{View, Written};
use synod_term::{Term, shape};

/// The steps that a check may take, and those that each fact of its predicates adds.
const MAX_STEPS: usize = 10_000_000;
const STEPS_PER_FACT: usize = 500;

/// What an invariant can use of a program.
#[derive(Debug, Default)]
pub struct Source<'a> {
    /// Its replicated predicates.
    pub facts: BTreeSet<Indicator>,
    /// The clauses in its files.
    pub clauses: Vec<&'a Term>,
    /// The predicates whose clauses do not tell what they mean.
    pub opaque: BTreeSet<Indicator>,
    /// Those that other files than the invariant's define, perhaps only for themselves.
    pub foreign: BTreeSet<Indicator>,
}

impl Source<'_> {
    /// Returns an invariant with the rules that it needs, or why it cannot be checked.
    pub fn define(&self, name: &Term, goal: &Term) -> Result<Definition, String> {
        if split(name).0.is_empty() {
            return Err("the name must be an atom or a compound, such as overdrawn(A)".to_owned());
        }
        let all = rules(self.clauses.iter().copied());
        let (mut analysis, names) = (Analysis::new(&self.facts, &all), &mut BTreeMap::new());
        let (name, goal) = (analysis.rename(name, names, 0)?, analysis.rename(goal, names, 0)?);
        let (calls, mut rules) = (analysis.calls(&goal), Vec::new());
        for of in std::mem::take(&mut analysis.called).difference(&self.facts) {
            if self.opaque.contains(of) || self.foreign.contains(of) && is_provided(of) {
                return Err(format!(
                    "it calls {of}, which is dynamic, tabled, expanded or defined in several places: other writers \
                     can follow only replicated facts and plain rules"
                ));
            }
            for &(head, body) in all.get(of).into_iter().flatten() {
                let clause = Term::structure(":-", [head.clone(), body.clone()]);
                rules.push(analysis.rename(&clause, &mut BTreeMap::new(), 0)?);
            }
        }
        let predicates: BTreeSet<_> = calls?.iter().map(|(call, _)| predicate_of(call)).collect();
        if predicates.is_empty() {
            return Err("it calls no replicated predicate".to_owned());
        }
        if let Some(of) = predicates.iter().find(|of| of.name.starts_with('$')) {
            return Err(format!("it calls {of}, and names with $ are for Synod's own facts"));
        }
        let definition = Definition { name, goal, rules, predicates };
        Checker::new(&definition).map(|_| definition)
    }
}

/// An invariant that is ready to be checked. Errors of checks are terms for a program to throw.
#[derive(Debug)]
pub struct Checker {
    name: Term,
    predicates: BTreeSet<Indicator>,
    clauses: Clauses,
    /// `Name-Goal`.
    whole: Vec<Cell>,
    plans: Vec<Plan>,
}

impl Checker {
    /// Prepares an invariant, or returns why it cannot be checked.
    pub fn new(of: &Definition) -> Result<Self, String> {
        let rules = rules(of.rules.iter());
        let (mut analysis, names) = (Analysis::new(&of.predicates, &rules), &mut BTreeMap::new());
        let name = analysis.rename(&of.name, names, 0)?;
        let goal = analysis.rename(&of.goal, names, 0)?;
        Ok(Self {
            plans: plan::plans(&mut analysis, &name, &goal)?,
            whole: cells_of(&Term::structure("-", [name.clone(), goal])),
            name,
            predicates: of.predicates.clone(),
            clauses: solver::clauses(&rules),
        })
    }

    /// Fails if these writes of a view have given the goal a solution. The view notes what this reads.
    pub fn check(&self, kb: &mut Kb, view: &mut View, written: &[Written]) -> Result<(), Term> {
        let added =
            written.iter().filter(|it| it.is_added && self.predicates.contains(&it.predicate));
        added.into_iter().try_for_each(|it| self.check_ground(&it.fact))?;
        let mut solver = self.solver(kb, view, written.len());
        for plan in &self.plans {
            let harmless =
                |it: &Written| if it.is_added { Risk::Retracted } else { Risk::Asserted };
            let is_risk =
                |it: &&Written| it.predicate == plan.predicate && plan.risk != harmless(it);
            let mut tried = BTreeSet::new();
            for written in written.iter().filter(is_risk) {
                solver.heap.undo((0, 0));
                let fact = solver.heap.load(&plan.cells).map_err(|why| self.undecided(why))? + 1;
                let (values, name, goal) = (fact + 1, fact + 2, fact + 3);
                let mut solve = || {
                    if !solver.matches(fact, &written.fact)? {
                        return Ok(false);
                    }
                    let values = solver.heap.export(values)?.encode().ok();
                    let is_new = values.is_none_or(|it| !shape::is_ground(&it) || tried.insert(it));
                    Ok(is_new && solver.solve(goal)?)
                };
                match solve() {
                    Ok(false) => {}
                    Ok(true) => {
                        let name = self.name_at(&mut solver, name);
                        return Err(errors::error(Term::structure("invariant_violated", [name])));
                    }
                    Err(why) => return Err(undecided(self.name_at(&mut solver, name), why)),
                }
            }
        }
        Ok(())
    }

    /// Returns up to `max` different solutions of the whole goal, each as an instance of the name.
    pub fn violations(&self, kb: &mut Kb, max: usize) -> Result<Vec<Term>, Term> {
        for facts in self.predicates.iter().filter_map(|of| kb.predicate(of)) {
            facts.facts_after(None).try_for_each(|(_, fact)| self.check_ground(&fact.bytes))?;
        }
        let (mut view, mut all) = (View::default(), Vec::new());
        let mut solver = self.solver(kb, &mut view, 0);
        let name = solver.heap.load(&self.whole).map_err(|why| self.undecided(why))? + 1;
        let mut found = solver.solve(name + 1);
        while found == Ok(true) && all.len() < max {
            all.extend(Some(self.name_at(&mut solver, name)).filter(|it| !all.contains(it)));
            found = solver.again();
        }
        match found {
            Err(why) if all.is_empty() => Err(undecided(self.name_at(&mut solver, name), why)),
            _ => Ok(all),
        }
    }

    fn solver<'a>(&'a self, kb: &'a mut Kb, view: &'a mut View, written: usize) -> Solver<'a> {
        let facts = self.predicates.iter().filter_map(|of| Some(kb.predicate(of)?.len()));
        // Each fact may be looked up in a table of clauses, which has no index.
        let of_each = STEPS_PER_FACT + 8 * self.clauses.values().map(Vec::len).sum::<usize>();
        let steps = MAX_STEPS + of_each * (written + facts.sum::<usize>());
        let mut solver = Solver::new(&self.predicates, &self.clauses, kb, view);
        solver.heap.steps = steps;
        solver
    }

    fn name_at(&self, solver: &mut Solver<'_>, at: usize) -> Term {
        // Encoding numbers the variables from the beginning.
        let name = solver.heap.export(at).ok().and_then(|it| Term::decode(&it.encode().ok()?).ok());
        name.unwrap_or_else(|| self.name.clone())
    }

    fn check_ground(&self, fact: &[u8]) -> Result<(), Term> {
        let culprit = || Term::decode(fact).unwrap_or(Term::EMPTY);
        let error = || self.undecided(number::type_error("ground_fact", culprit()));
        (shape::is_ground(fact) || culprit().is_data()).then_some(()).ok_or_else(error)
    }

    fn undecided(&self, why: Term) -> Term {
        undecided(self.name.clone(), why)
    }
}

/// Returns the error of a check that has come to no result.
pub fn undecided(name: Term, why: Term) -> Term {
    errors::error(Term::structure("invariant_undecided", [name, why]))
}
