//! Checks an invariant that is a goal.

use super::analysis::{Analysis, Risk};
use super::meaning::Meaning;
use super::plan::{self, Plan};
use super::rules::{rules, split};
use super::world::Viewed;
use crate::terms::errors;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use synod_core::invariant::Definition;
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{View, Written};
use synod_solver::Check;
use synod_term::{Term, shape};

/// The steps that a check may take, and those that each fact of its predicates adds.
const MAX_STEPS: usize = 10_000_000;
const STEPS_PER_FACT: usize = 500;
/// The predicate `'$violation'(Name)`, whose body is the whole goal.
const WHOLE: &str = "$violation";
/// A variable that no fact has.
const NAME: Term = Term::Var(u32::MAX);

/// Returns the meaning of a stored invariant, and its name, goal and list of rules as the program has written them.
pub fn as_written(of: &Definition) -> Result<(Meaning, [Term; 3]), String> {
    let whole = |goal| Term::structure("f", [of.name.clone(), goal, Term::List(of.rules.clone())]);
    let (meaning, whole) = Meaning::unwrap(&of.goal, whole)?;
    let [name, goal, rules] = split(&whole).1 else { return Err("it is damaged".to_owned()) };
    Ok((meaning, [name, goal, rules].map(Term::clone)))
}

/// A goal with its plans.
#[derive(Debug)]
pub(super) struct Goal {
    name: Term,
    predicates: BTreeSet<Indicator>,
    meaning: Meaning,
    /// The number of its rules' clauses.
    clauses: usize,
    plans: Vec<Plan>,
    solver: Mutex<Check>,
}

impl Goal {
    /// Prepares an invariant, or returns why it cannot be checked.
    pub(super) fn new(of: &Definition) -> Result<Self, String> {
        let (meaning, [name, goal, written]) = as_written(of)?;
        let rules = rules(written.parts());
        let mut analysis = Analysis::new(meaning.dialect, &of.predicates, &rules);
        let names = &mut BTreeMap::new();
        let (name, goal) = (analysis.rename(&name, names, 0)?, analysis.rename(&goal, names, 0)?);
        let (plans, mut clauses) = plan::plans(&mut analysis, &name, &goal)?;
        clauses.push(Term::structure(":-", [Term::structure(WHOLE, [name.clone()]), goal]));
        clauses.extend(written.parts().cloned());
        let facts = of.predicates.iter().map(|it| (&*it.name, it.arity));
        Ok(Self {
            solver: Mutex::new(Check::new(meaning.dialect, &clauses, facts)?),
            clauses: written.parts().count(),
            predicates: of.predicates.clone(),
            name,
            meaning,
            plans,
        })
    }

    /// Fails if these writes of a view have given the goal a solution. The view notes what this reads.
    pub(super) fn check(
        &self,
        kb: &mut Kb,
        view: &mut View,
        written: &[Written],
    ) -> Result<(), Term> {
        let added =
            written.iter().filter(|it| it.is_added && self.predicates.contains(&it.predicate));
        added.into_iter().try_for_each(|it| self.check_ground(&it.fact))?;
        let mut solver = self.solver(kb, written.len());
        let mut world = Viewed::new(kb, view, &self.meaning);
        let checked = self.plans.iter().try_for_each(|plan| {
            let harmless =
                |it: &Written| if it.is_added { Risk::Retracted } else { Risk::Asserted };
            let is_risk =
                |it: &&Written| it.predicate == plan.predicate && plan.risk != harmless(it);
            world.tried.clear();
            written.iter().filter(is_risk).try_for_each(|written| {
                let fact = self.meaning.read(&written.fact);
                let fact = fact.ok_or_else(|| self.undecided(Term::atom("system_error")))?;
                world.close_all();
                match solver.first(&Term::structure(&*plan.name, [NAME, fact]), &mut world) {
                    Ok(false) => Ok(()),
                    Ok(true) => {
                        let name = self.name_in(&solver);
                        Err(errors::error(Term::structure("invariant_violated", [name])))
                    }
                    Err(why) => Err(self.stopped(&solver, &world, why)),
                }
            })
        });
        solver.end();
        checked
    }

    /// Returns up to `max` different solutions of the whole goal, each as an instance of the name.
    pub(super) fn violations(&self, kb: &mut Kb, max: usize) -> Result<Vec<Term>, Term> {
        for facts in self.predicates.iter().filter_map(|of| kb.predicate(of)) {
            facts.facts_after(None).try_for_each(|(_, fact)| self.check_ground(&fact.bytes))?;
        }
        let (mut solver, mut view, mut all) = (self.solver(kb, 0), View::default(), Vec::new());
        let mut world = Viewed::new(kb, &mut view, &self.meaning);
        let mut found = solver.first(&Term::structure(WHOLE, [NAME]), &mut world);
        while found == Ok(true) && all.len() < max {
            all.extend(Some(self.name_in(&solver)).filter(|it| !all.contains(it)));
            found = solver.again(&mut world);
        }
        let result = match found {
            Err(why) if all.is_empty() => Err(self.stopped(&solver, &world, why)),
            _ => Ok(all),
        };
        solver.end();
        result
    }

    fn solver(&self, kb: &Kb, written: usize) -> MutexGuard<'_, Check> {
        let facts = self.predicates.iter().filter_map(|of| Some(kb.predicate(of)?.len()));
        // Each fact may be looked up in a table of clauses, by another argument than the first.
        let of_each = STEPS_PER_FACT + 8 * self.clauses;
        let mut solver = self.solver.lock().unwrap_or_else(PoisonError::into_inner);
        solver.allow((MAX_STEPS + of_each * (written + facts.sum::<usize>())) as u64);
        solver
    }

    /// Returns the name with the values that the goal has found.
    fn name_in(&self, solver: &Check) -> Term {
        // Encoding numbers the variables from the beginning.
        let name = solver.answer().and_then(|it| Term::decode_spelled(&it.encode().ok()?).ok());
        name.filter(|it| !matches!(it, Term::Var(_))).unwrap_or_else(|| self.name.clone())
    }

    fn stopped(&self, solver: &Check, world: &Viewed<'_>, why: Term) -> Term {
        let memory = || Term::structure("resource_error", [Term::atom("invariant_memory")]);
        undecided(self.name_in(solver), if world.is_full() { memory() } else { why })
    }

    fn check_ground(&self, fact: &[u8]) -> Result<(), Term> {
        let culprit = || Term::decode(fact).unwrap_or(Term::EMPTY);
        let formal = || Term::structure("type_error", [Term::atom("ground_fact"), culprit()]);
        (shape::is_ground(fact) || culprit().is_data())
            .then_some(())
            .ok_or_else(|| self.undecided(formal()))
    }

    fn undecided(&self, why: Term) -> Term {
        undecided(self.name.clone(), why)
    }
}

/// Returns the error of a check that has come to no result.
pub fn undecided(name: Term, why: Term) -> Term {
    errors::error(Term::structure("invariant_undecided", [name, why]))
}
