//! Checks [invariants](synod_core::invariant). It needs no Prolog machine, so an invariant means to each writer, and to the node
//! that declares it, what it means in the program that has it.
//!
//! ```text
//! goal, rules ─► analysis: what it calls ─► plan: a clause for each call of facts ─► synod_solver::Check ─► world: a View
//!                └─ meaning: the dialect, which is stored with them
//! ```

mod analysis;
mod goal;
mod key_rule;
mod meaning;
mod plan;
pub mod relation;
mod rules;
mod source;
mod world;

use goal::Goal;
pub use goal::{as_written, undecided};
pub use key_rule::{KEY_RULE, KeyRule, is_same_key_rule, legacy_key_rule};
pub use meaning::Meaning;
pub use source::Source;
use synod_core::invariant::Definition;
use synod_core::kb::{Indicator, Kb};
use synod_core::transaction::{View, Written};
use synod_json::Relation;
pub use synod_solver::Dialect;
use synod_term::Term;

/// Returns an invariant as Synod 0.3 stores it, or why that version cannot check it.
pub fn legacy_invariant(of: &Definition) -> Result<Definition, String> {
    let (meaning, [name, goal, rules]) = as_written(of)?;
    let (name, goal) = (name.normalized(), meaning.to_legacy(goal));
    let rules = meaning.to_legacy(rules).parts().cloned().collect();
    let legacy = Definition { name, goal, rules, predicates: of.predicates.clone() };
    Checker::new(&legacy).map(|_| legacy)
}

/// An invariant that is ready to be checked. Errors of checks are terms for a program to throw.
#[derive(Debug)]
pub struct Checker(Kind);

#[derive(Debug)]
enum Kind {
    Goal(Box<Goal>),
    Columns { of: Indicator, declared: Box<Relation>, checks_types: bool },
}

impl Checker {
    /// Prepares an invariant, or returns why it cannot be checked.
    pub fn new(of: &Definition) -> Result<Self, String> {
        Ok(Self(match relation::of(of) {
            Some(it) => Kind::Columns {
                of: relation::predicate(&it),
                declared: it.into(),
                checks_types: true,
            },
            None => Kind::Goal(Goal::new(of)?.into()),
        }))
    }

    /// Leaves out the types of these declarations, which the writer checks as it writes. Returns whether anything is left.
    pub fn skip_types_of(&mut self, checked: &[Relation]) -> bool {
        let Kind::Columns { declared, checks_types, .. } = &mut self.0 else { return true };
        *checks_types = checked.iter().all(|it| it.record != declared.record);
        *checks_types || !declared.unique.is_empty()
    }

    /// Fails if these writes of a view have broken the invariant. The view notes what this reads.
    pub fn check(&self, kb: &mut Kb, view: &mut View, written: &[Written]) -> Result<(), Term> {
        let (of, declared, checks_types) = match &self.0 {
            Kind::Goal(goal) => return goal.check(kb, view, written),
            Kind::Columns { of, declared, checks_types } => (of, declared, *checks_types),
        };
        for it in written.iter().filter(|it| it.is_added && it.predicate == *of) {
            if checks_types {
                relation::check_types(declared, &it.fact)?;
            }
            relation::check_unique(declared, kb, view, &it.fact)?;
        }
        Ok(())
    }

    /// Returns up to `max` different violations among all facts.
    pub fn violations(&self, kb: &mut Kb, max: usize) -> Result<Vec<Term>, Term> {
        match &self.0 {
            Kind::Goal(goal) => goal.violations(kb, max),
            Kind::Columns { declared, .. } => relation::violations(declared, kb, max),
        }
    }
}
