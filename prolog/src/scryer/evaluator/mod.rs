//! Runs plain clauses without the machine, many times as fast: control constructs, unification, arithmetic on small
//! numbers, facts of the space, and what of Scryer's libraries is used most.
//!
//! ```text
//!   clauses ──compile──► program: instructions ──► run: calls and alternatives ──► World: facts and effects
//!                                                   └─ store: terms
//! ```
//!
//! It never differs from the machine, but gives up: whatever it does not know, and whatever would be an error, is
//! [`Beyond`] it. Then what the goal has done is undone, and the machine runs the goal from its beginning.

mod arithmetic;
mod builtins;
mod compile;
mod program;
mod run;
mod store;
#[cfg(test)]
mod tests;

use crate::engine::evaluator::{self, Answers, Beyond, Facts, Handled, World};
use compile::Scope;
use program::{Instruction, Predicate, Program};
use run::Run;
use std::collections::{HashMap, HashSet};
use store::{Cell, Symbol};
use synod_core::kb::Indicator;
use synod_term::Term;
use synod_term::text::{Dialect, read};

/// Instructions that are few enough to be run again by the machine. What needs the machine later is not tried again.
const FEW_STEPS: u64 = 2000;

/// The clauses of Scryer's libraries.
const LIBRARY: &str = include_str!("library.pl");

#[derive(Debug, Default)]
pub(super) struct Evaluator {
    program: Program,
    run: Run,
    /// The values of a goal that are its answer.
    values: Vec<Cell>,
    /// How many goals have ended without the machine.
    count: u64,
    /// What is called, or happens, in the running goal.
    subject: (Symbol, u32),
    /// What has needed the machine after many instructions.
    left: HashSet<(Symbol, u32)>,
}

impl Evaluator {
    /// Compiles a program. `facts` are its replicated predicates, and `dynamic` those that only the machine has. If
    /// `has_library`, the names of Scryer's library predicates mean these, where the program does not define them.
    pub(super) fn new<'a>(
        clauses: &[Term],
        facts: impl Iterator<Item = &'a Indicator>,
        dynamic: &[(String, u32)],
        has_library: bool,
    ) -> Self {
        let mut evaluator = Self::default();
        let Self { program, run, .. } = &mut evaluator;
        run.store = store::Store::new();
        // A whole goal returns to this one.
        program.code.push(Instruction::Proceed);
        program.has_library = has_library;
        program.facts = facts.map(|of| (run.store.symbol(&of.name), of.arity)).collect();
        let opaque = dynamic.iter().map(|(name, arity)| (run.store.symbol(name), *arity));
        for name in opaque.filter(|name| !program.facts.contains(name)) {
            let mut predicate = Predicate::default();
            predicate.is_opaque = true;
            program.own.insert(name, program.predicates.len());
            program.predicates.push(predicate);
        }
        if has_library {
            evaluator.add(&library(), Scope::Library);
        }
        evaluator.add(clauses, Scope::Program);
        let Self { program, run, .. } = &mut evaluator;
        program.predicates.iter_mut().for_each(|predicate| predicate.index(&run.store));
        run.store.end_program();
        program.len = program.code.len();
        evaluator
    }

    fn add(&mut self, clauses: &[Term], scope: Scope) {
        let Self { program, run, .. } = self;
        let mut names: HashMap<(Symbol, u32), usize> = match scope {
            Scope::Program => std::mem::take(&mut program.own),
            Scope::Library => HashMap::new(),
        };
        let mut predicates = Vec::new();
        for clause in clauses {
            let Some((name, arity)) = compile::predicate(clause) else { continue };
            let count = program.predicates.len();
            let number = *names.entry((run.store.symbol(name), arity)).or_insert(count);
            if number == count {
                program.predicates.push(Predicate::default());
            }
            predicates.push((number, clause));
        }
        match scope {
            Scope::Program => program.own = names,
            Scope::Library => program.library = names,
        }
        for (number, clause) in predicates {
            let compiled = compile::parts(clause).ok_or(Beyond).and_then(|(head, body)| {
                compile::clause(program, &mut run.store, scope, head, body)
            });
            let predicate = &mut program.predicates[number];
            match compiled {
                Ok(clause) => predicate.clauses.push(clause),
                Err(Beyond) => predicate.is_opaque = true,
            }
        }
    }

    /// Begins with a goal or an event, unless it is known to need the machine.
    fn begin(&mut self, subject: &Term) -> Result<(), Beyond> {
        self.run.clear();
        let (name, arity) = subject.predicate().unwrap_or_default();
        self.subject = (self.run.store.symbol(name), arity as u32);
        match self.left.contains(&self.subject) {
            true => Err(Beyond),
            false => Ok(()),
        }
    }

    fn note<T>(&mut self, result: Result<T, Beyond>) -> Result<T, Beyond> {
        if result.is_err() {
            if self.run.steps > FEW_STEPS && !self.run.is_spent() {
                self.left.insert(self.subject);
            }
            // The machine needs the memory.
            self.run.clear();
        }
        result
    }

    fn handler(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        let Self { program, run, .. } = self;
        let on = run.store.symbol("on");
        let handler = *program.own.get(&(on, 1)).ok_or(Beyond)?;
        let trigger = run.store.import(trigger, &mut Vec::new())?;
        let goal = run.store.compound(on, &[trigger])?;
        let handled = if run.first(program, world, goal)? {
            Handled::Succeeded
        } else if run.has_clause(program, handler, trigger)? {
            // The machine reports a handler that has failed.
            return Err(Beyond);
        } else {
            Handled::Skipped
        };
        self.count += 1;
        Ok(handled)
    }
}

impl evaluator::Evaluator for Evaluator {
    fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        let event = match trigger {
            Term::Compound(_, args) => args.last().unwrap_or(trigger),
            trigger => trigger,
        };
        self.begin(event)?;
        let handled = self.handler(trigger, world);
        // The machine goes on with the calls that are open, and closes them.
        if handled.is_ok() {
            self.run.cut(0, world);
        }
        self.note(handled)
    }

    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond> {
        let mut first = goal;
        while let Term::Compound(name, args) = first
            && &**name == ","
        {
            first = &args[0];
        }
        self.begin(first)?;
        let Self { program, run, .. } = self;
        program.code.truncate(program.len);
        let clause = compile::clause(program, &mut run.store, Scope::Program, values, Some(goal))?;
        if program.code[program.len..].iter().any(|step| matches!(step, Instruction::Beyond)) {
            return Err(Beyond);
        }
        let found = run.start(program, &clause, world);
        self.values = (0..clause.head.len() as u32).map(|n| run.variable(n)).collect();
        self.note(found)
    }

    fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        let found = self.run.again(&self.program, world);
        self.note(found)
    }

    fn is_open(&self) -> bool {
        self.run.is_open()
    }

    fn limit(&mut self, max_steps: Option<u64>) {
        self.run.max_steps = max_steps;
    }

    fn answer(&self) -> Result<Term, Beyond> {
        let values = self.values.iter().map(|value| self.run.store.export(*value));
        match values.collect::<Result<Vec<_>, _>>()? {
            values if values.is_empty() => Ok(Term::atom("v")),
            values => Term::compound("v", values).map_err(|_| Beyond),
        }
    }

    fn end(&mut self, world: &mut dyn World) {
        self.run.cut(0, world);
        self.count += 1;
    }

    fn count(&self) -> u64 {
        self.count
    }
}

fn library() -> Vec<Term> {
    let clauses = LIBRARY.split_inclusive(".\n").filter(|text| text.trim().ends_with('.'));
    clauses.filter_map(|text| read(text, Dialect::Scryer).ok()).collect()
}
