//! A compiled program, and the goal or handler that it runs.

use crate::compile::{self, Scope};
use crate::dialect::Dialect;
use crate::program::{Instruction, Predicate, Program};
use crate::run::Run;
use crate::stop::Beyond;
use crate::store::{Cell, Store, Symbol};
use crate::world::World;
use std::collections::{HashMap, HashSet};
use synod_term::Term;
use synod_term::text::{self, read};

/// Instructions that are few enough to be run again by the machine. What needs the machine later is not tried again.
const FEW_STEPS: u64 = 2000;

/// The clauses of Scryer's libraries.
pub const LIBRARY: &str = include_str!("library.pl");

/// How a handler ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handled {
    /// A clause of `on/1` has succeeded.
    Succeeded,
    /// No clause of `on/1` is about the trigger.
    Skipped,
}

/// Solves the goals of one program, one at a time.
#[derive(Debug, Default)]
pub struct Solver {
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

impl Solver {
    /// Compiles a program. `facts` are its replicated predicates, and `dynamic` those that only the machine has. If
    /// `has_library`, the names of Scryer's library predicates mean these, where the program does not define them.
    pub fn new<'a>(
        dialect: Dialect,
        clauses: &[Term],
        facts: impl Iterator<Item = (&'a str, u32)>,
        dynamic: &[(String, u32)],
        has_library: bool,
    ) -> Self {
        let mut solver = Self::default();
        let Self { program, run, .. } = &mut solver;
        run.store = Store::new(dialect);
        // A whole goal returns to this one.
        program.code.push(Instruction::Proceed);
        program.has_library = has_library;
        program.facts = facts.map(|(name, arity)| (run.store.symbol(name), arity)).collect();
        let opaque = dynamic.iter().map(|(name, arity)| (run.store.symbol(name), *arity));
        for name in opaque.filter(|name| !program.facts.contains(name)) {
            let mut predicate = Predicate::default();
            predicate.is_opaque = true;
            program.own.insert(name, program.predicates.len());
            program.predicates.push(predicate);
        }
        if has_library {
            solver.add(&library(), Scope::Library);
        }
        solver.add(clauses, Scope::Program);
        let Self { program, run, .. } = &mut solver;
        program.predicates.iter_mut().for_each(|predicate| predicate.index(&run.store));
        run.store.end_program();
        program.len = program.code.len();
        solver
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

    /// Runs the handler of a trigger.
    pub fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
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

    /// Solves a goal, whose answers are the values of `v(…)`, its variables. Returns whether there is an answer.
    pub fn call(
        &mut self,
        goal: &Term,
        values: &Term,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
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

    /// Looks for the next answer.
    pub fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        let found = self.run.again(&self.program, world);
        self.note(found)
    }

    /// Whether there may be another answer.
    pub fn is_open(&self) -> bool {
        self.run.is_open()
    }

    /// Gives up each goal from now on that takes more instructions than these.
    pub fn limit(&mut self, max_steps: Option<u64>) {
        self.run.max_steps = max_steps;
    }

    /// Returns the answer.
    pub fn answer(&self) -> Result<Term, Beyond> {
        let values = self.values.iter().map(|value| self.run.store.export(*value));
        match values.collect::<Result<Vec<_>, _>>()? {
            values if values.is_empty() => Ok(Term::atom("v")),
            values => Term::compound("v", values).map_err(|_| Beyond),
        }
    }

    /// Drops the answers that were not taken.
    pub fn end(&mut self, world: &mut dyn World) {
        self.run.cut(0, world);
        self.count += 1;
    }

    /// Returns how many goals and handlers have ended here.
    pub fn count(&self) -> u64 {
        self.count
    }
}

fn library() -> Vec<Term> {
    let clauses = LIBRARY.split_inclusive(".\n").filter(|text| text.trim().ends_with('.'));
    clauses.filter_map(|text| read(text, text::Dialect::Scryer).ok()).collect()
}
