//! Takes an invariant or a key rule out of a program, with the rules that it needs.

use super::analysis::Analysis;
use super::key_rule::{KEY_RULE, is_portable, solver_of};
use super::meaning::{Meaning, SCRYERS_FUNCTIONS, rename_functions};
use super::rules::{Rules, predicate_of, rules, split};
use std::collections::{BTreeMap, BTreeSet};
use synod_core::command::MAX_RULE_BYTES;
use synod_core::invariant::Definition;
use synod_core::kb::Indicator;
use synod_solver::{Dialect, is_provided};
use synod_term::Term;

/// What an invariant can use of a program.
#[derive(Debug, Default)]
pub struct Source<'a> {
    /// Its Prolog.
    pub meaning: Meaning,
    /// Its replicated predicates.
    pub facts: BTreeSet<Indicator>,
    /// Their arguments that are declared `ordered`.
    pub ordered: BTreeSet<(Indicator, u32)>,
    /// The clauses in its files.
    pub clauses: Vec<&'a Term>,
    /// The predicates whose clauses do not tell what they mean.
    pub opaque: BTreeSet<Indicator>,
    /// Those that other files than the invariant's define, perhaps only for themselves.
    pub foreign: BTreeSet<Indicator>,
    /// In a program with `library(swi)`: the predicates of its files that do not import it, and so have Scryer's arithmetic.
    /// `invariant/2` is among them if the invariant's file is one of these.
    pub without_swi: BTreeSet<Indicator>,
    /// The functions and built-in predicates to which a Prolog flag of the program gives another meaning.
    pub flagged: BTreeSet<Indicator>,
}

impl Source<'_> {
    /// Returns an invariant with the rules that it needs, or why it cannot be checked.
    pub fn define(&self, name: &Term, goal: &Term) -> Result<Definition, String> {
        if split(name).0.is_empty() {
            return Err("the name must be an atom or a compound, such as overdrawn(A)".to_owned());
        }
        let all = rules(self.clauses.iter().copied());
        let mut analysis = Analysis::new(self.meaning.dialect, &self.facts, &all);
        let names = &mut BTreeMap::new();
        let (name, goal) = (analysis.rename(name, names, 0)?, analysis.rename(goal, names, 0)?);
        let calls = analysis.calls(&goal);
        if let Some(of) = analysis.called.difference(&self.facts).find(|of| self.is_unclear(of)) {
            return Err(format!(
                "it calls {of}, which is dynamic, tabled, expanded or defined in several places: other writers \
                 can follow only replicated facts and plain rules"
            ));
        }
        let rules = self.needed(&mut analysis, &all)?;
        let predicates: BTreeSet<_> = calls?.iter().map(|(call, _)| predicate_of(call)).collect();
        if predicates.is_empty() {
            return Err("it calls no replicated predicate".to_owned());
        }
        if let Some(of) = predicates.iter().find(|of| of.name.starts_with('$')) {
            return Err(format!("it calls {of}, and names with $ are for Synod's own facts"));
        }
        if let Some((of, n)) = analysis.ranges.difference(&self.ordered).next() {
            return Err(format!(
                "it reads a range of {of}: declare `replicated({of}+ordered({n}))` before the invariant"
            ));
        }
        let goal = self.in_file_of(&Indicator::new("invariant", 2), goal);
        let whole = Term::structure("f", [name.clone(), goal.clone(), Term::List(rules.clone())]);
        let goal =
            self.meaning.wrap(goal, &whole).map_err(|why| format!("with its rules it is {why}"))?;
        let rules = rules.into_iter().map(Term::normalized).collect();
        let definition =
            Definition { name: name.normalized(), goal: goal.normalized(), rules, predicates };
        super::goal::Goal::new(&definition).map(|_| definition)
    }

    /// Returns the clauses that keys need, encoded, or why the node cannot solve them.
    pub fn key_rule(&self) -> Result<Vec<u8>, String> {
        let (all, rule) = (rules(self.clauses.iter().copied()), Indicator::new(KEY_RULE, 2));
        if !all.contains_key(&rule) && !self.opaque.contains(&rule) {
            return Err(
                "it has no clause: add one such as `partition_key(deposit(Account, _), Account).`"
                    .into(),
            );
        }
        let mut analysis = Analysis::new(self.meaning.dialect, &self.facts, &all);
        let goal = Term::structure(KEY_RULE, [Term::Var(0), Term::Var(1)]);
        let goal = analysis.rename(&goal, &mut BTreeMap::new(), 0)?;
        let calls = analysis.calls(&goal);
        if let Some(of) = analysis.called.intersection(&self.facts).next() {
            return Err(format!(
                "it reads the facts of {of}, which can change: put the key into the event"
            ));
        }
        if let Some(of) = analysis.called.iter().find(|of| self.is_unclear(of)) {
            return Err(format!(
                "{of} is dynamic, tabled, expanded or defined in several places: use plain rules"
            ));
        }
        let needed = self.needed(&mut analysis, &all)?;
        calls?;
        solver_of(self.meaning.dialect, &needed)?;
        let (is_portable, list) = (needed.iter().all(is_portable), Term::List(needed));
        let stored = if is_portable { Ok(list) } else { self.meaning.wrap(list.clone(), &list) };
        let encoded = stored.and_then(|it| it.normalized().encode()).ok();
        let error = || format!("with its rules it has more than {MAX_RULE_BYTES} bytes");
        encoded.filter(|it| it.len() <= MAX_RULE_BYTES).ok_or_else(error)
    }

    fn is_unclear(&self, of: &Indicator) -> bool {
        self.opaque.contains(of)
            || self.foreign.contains(of) && is_provided(Dialect::Legacy, &of.name, of.arity)
    }

    /// Returns the clauses of the rules that an analysis has met.
    fn needed(&self, analysis: &mut Analysis<'_>, all: &Rules<'_>) -> Result<Vec<Term>, String> {
        let called = std::mem::take(&mut analysis.called);
        let built_in = called.iter().filter(|of| !all.contains_key(of) && !self.facts.contains(of));
        if let Some(of) = built_in.chain(&analysis.functions).find(|of| self.flagged.contains(of)) {
            return Err(format!(
                "it uses {of}, which one of the program's Prolog flags changes: leave `iso`, \
                 `prefer_rationals` and `float_rounding` at their defaults"
            ));
        }
        let mut needed = Vec::new();
        for of in called.difference(&self.facts) {
            for &(head, body) in all.get(of).into_iter().flatten() {
                let clause = Term::structure(":-", [head.clone(), body.clone()]);
                needed
                    .push(self.in_file_of(of, analysis.rename(&clause, &mut BTreeMap::new(), 0)?));
            }
        }
        Ok(needed)
    }

    /// Gives a goal or a clause the arithmetic of the file that defines a predicate.
    fn in_file_of(&self, of: &Indicator, mut term: Term) -> Term {
        if self.meaning.dialect == Dialect::ScryerSwi && self.without_swi.contains(of) {
            rename_functions(&mut term, &SCRYERS_FUNCTIONS);
        }
        term
    }
}
