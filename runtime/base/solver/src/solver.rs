//! A compiled program, and the goal or handler that it runs.

pub(crate) mod check;

use crate::compile::{self, Scope};
use crate::dialect::Dialect;
use crate::program::{COMPILED, Indicator, Instruction, Predicate, Program};
use crate::run::Run;
use crate::source::read_clauses;
use crate::stop::Beyond;
use crate::store::{Cell, Store};
use crate::world::World;
use crate::write::Printing;
use ahash::HashMap;
use std::sync::LazyLock;
use synod_term::Term;

/// Instructions that are few enough to be run again by the machine. What needs the machine later is tried less often.
const FEW_STEPS: u64 = 2000;
/// The most goals of one kind that are left to the machine without a try.
const MAX_UNTRIED: u32 = 1024;

/// The clauses that mean the same in every dialect.
static LIBRARY: LazyLock<Vec<Term>> = LazyLock::new(|| read_clauses(include_str!("library.pl")).0);

/// Clauses that see each other first, then those of the first library of a [`Setting`], then the solver's own, which are the
/// library `lists`. `Name:Goal` calls another library.
#[derive(Clone, Copy, Debug)]
pub struct Library<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its clauses.
    pub clauses: &'a [Term],
}

/// What the names in a program's clauses mean.
#[derive(Clone, Debug, Default)]
pub struct Setting<'a> {
    /// The Prolog to agree with.
    pub dialect: Dialect,
    /// The replicated predicates.
    pub facts: Vec<(&'a str, u32)>,
    /// The predicates that only the machine has.
    pub opaque: Vec<(&'a str, u32)>,
    /// Libraries beside the solver's own.
    pub libraries: Vec<Library<'a>>,
    /// The name, the arity and the library of what the program may call. They hide built-in predicates, and the later ones
    /// hide the earlier.
    pub imports: Vec<(&'a str, u32, &'a str)>,
    /// Whether the program may also call the library `lists`, `between/3`, `forall/2` and `length/2`.
    pub has_library: bool,
    /// How terms are written.
    pub printing: Printing,
}

/// How a handler ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Handled {
    /// A clause of `on/1` has succeeded.
    Succeeded,
    /// No clause of `on/1` is about the trigger.
    Skipped,
    /// It has failed.
    Failed,
    /// It has thrown an error.
    Threw,
}

/// A kind of goal on which the solver has wasted time.
#[derive(Debug, Default)]
struct Left {
    /// How many of them go to the machine at once. It doubles with each try that gives up.
    pause: u32,
    /// How many of these are still to come.
    untried: u32,
    culprit: Option<Indicator>,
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
    subject: Indicator,
    /// What has needed the machine after many instructions, the last time that it was tried.
    left: HashMap<Indicator, Left>,
    /// The call at which the last goal has given up.
    culprit: Option<Indicator>,
    /// What the last goal has thrown, if that is known exactly.
    thrown: Option<Term>,
    /// The number of the first name that is not in the program's text.
    first_new_name: u32,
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
        let opaque = dynamic.iter().map(|(name, arity)| (&**name, *arity)).collect();
        let facts = facts.collect();
        Self::with(clauses, &Setting { dialect, facts, opaque, has_library, ..Setting::default() })
    }

    /// Compiles a program and its libraries.
    pub fn with(clauses: &[Term], setting: &Setting<'_>) -> Self {
        Self::with_lists(clauses, setting, &LIBRARY)
    }

    /// The same with these clauses of the library `lists`.
    fn with_lists(clauses: &[Term], setting: &Setting<'_>, lists: &[Term]) -> Self {
        let mut solver = Self::default();
        let Self { program, run, first_new_name, .. } = &mut solver;
        run.store = Store::new(setting.dialect);
        let store = &mut run.store;
        // A whole goal returns to this one.
        program.code.push(Instruction::Proceed);
        (program.dialect, program.has_library) = (setting.dialect, setting.has_library);
        (program.compiled, program.printing) = (store.symbol(COMPILED), setting.printing.clone());
        program.facts = setting.facts.iter().map(|(name, n)| (store.symbol(name), *n)).collect();
        let own = Library { name: "lists", clauses: lists };
        let libraries: Vec<_> =
            [own].into_iter().chain(setting.libraries.iter().copied()).collect();
        for library in &libraries {
            let names = declare(program, store, library.clauses);
            program.libraries.push((library.name.into(), names));
        }
        program.interpreter = program.in_library(0, (store.symbol("$called"), 1));
        if setting.has_library {
            let all = program.libraries[0].1.clone().into_iter();
            program
                .imported
                .extend(all.filter(|((name, _), _)| !store.name(*name).starts_with('$')));
        }
        for (name, arity, library) in &setting.imports {
            let name = (store.symbol(name), *arity);
            match program.in_library(program.library(library), name) {
                Some(predicate) => program.imported.insert(name, predicate),
                None => program.imported.remove(&name),
            };
        }
        program.own = declare(program, store, clauses);
        for (name, arity) in &setting.opaque {
            let name = (store.symbol(name), *arity);
            if !program.facts.contains(&name) {
                let number = number_of(&mut program.predicates, &mut program.own, name);
                program.predicates[number].is_opaque = true;
            }
        }
        for (n, library) in libraries.iter().enumerate() {
            define(program, store, library.clauses, Scope::Library(n));
        }
        define(program, store, clauses, Scope::Program);
        program.predicates.iter_mut().for_each(|predicate| predicate.index(store));
        *first_new_name = store.symbol("\0end");
        store.end_program();
        program.len = (program.code.len(), program.predicates.len());
        solver
    }

    /// Begins with a goal or an event, unless it is known to need the machine.
    fn begin(&mut self, subject: &Term) -> Result<(), Beyond> {
        self.run.clear();
        self.run.mixes_text = self.program.printing.has_char_lists;
        self.program.forget_goal();
        let (name, arity) = subject.predicate().unwrap_or_default();
        self.subject = (self.run.store.symbol(name), arity as u32);
        (self.culprit, self.thrown) = (None, None);
        let left = self.left.get_mut(&self.subject).filter(|left| left.untried > 0);
        let Some(left) = left else { return Ok(()) };
        (left.untried, self.culprit) = (left.untried - 1, left.culprit);
        Err(Beyond)
    }

    fn note<T>(&mut self, result: Result<T, Beyond>) -> Result<T, Beyond> {
        if result.is_ok() {
            return result;
        }
        self.culprit = self.run.culprit(&self.program);
        self.thrown = self.run.thrown().and_then(|(ball, is_exact)| is_exact.then_some(ball));
        if self.run.steps > FEW_STEPS && !self.run.is_spent() && !self.run.has_thrown() {
            let left = self.left.entry(self.subject).or_default();
            let pause = (left.pause * 2).clamp(1, MAX_UNTRIED);
            *left = Left { pause, untried: left.pause, culprit: self.culprit };
        }
        // The machine needs the memory.
        let output = self.take_output();
        self.run.clear();
        self.run.output = output;
        result
    }

    /// Returns the call at which the last goal has given up, as `name/arity`. Names from data are left out.
    pub fn culprit(&self) -> Option<String> {
        let (name, arity) = self.culprit.filter(|(name, _)| *name < self.first_new_name)?;
        Some(format!("{}/{arity}", self.run.store.name(name)))
    }

    /// Returns the ball if the last goal has not given up, but thrown.
    pub fn thrown(&self) -> Option<&Term> {
        self.thrown.as_ref()
    }

    /// Returns what the goal has printed since the last call.
    pub fn take_output(&mut self) -> String {
        std::mem::take(&mut self.run.output)
    }

    fn handler(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        let Self { program, run, .. } = self;
        let on = run.store.symbol("on");
        let handler = *program.own.get(&(on, 1)).ok_or(Beyond)?;
        let trigger = run.store.import(trigger, &mut Vec::new())?;
        let goal = run.store.compound(on, &[trigger])?;
        let handled = match run.first(program, world, goal) {
            Ok(true) => Handled::Succeeded,
            Ok(false) if run.has_clause(program, handler, trigger)? => Handled::Failed,
            Ok(false) => Handled::Skipped,
            Err(Beyond) if run.has_thrown() => Handled::Threw,
            Err(Beyond) => return Err(Beyond),
        };
        if matches!(handled, Handled::Succeeded | Handled::Skipped) {
            self.note_end();
        }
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
        let clause = compile::clause(program, &mut run.store, Scope::Program, values, Some(goal))?;
        let is_beyond = |at: &usize| matches!(program.code[*at], Instruction::Beyond);
        if let Some(at) = (program.len.0..program.code.len()).find(is_beyond) {
            self.culprit = program.called_before(at + 1);
            return Err(Beyond);
        }
        run.mixes_text |=
            program.dialect == Dialect::ScryerSwi && world.is_goal_typed() && has_string(goal);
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
        self.note_end();
    }

    fn note_end(&mut self) {
        self.count += 1;
        if !self.left.is_empty() {
            self.left.remove(&self.subject);
        }
    }

    /// Returns how many goals and handlers have ended here.
    pub fn count(&self) -> u64 {
        self.count
    }
}

/// Gives the predicates of clauses their numbers.
fn declare(
    program: &mut Program,
    store: &mut Store,
    clauses: &[Term],
) -> HashMap<Indicator, usize> {
    let mut names = HashMap::default();
    for (name, arity) in clauses.iter().filter_map(compile::predicate) {
        number_of(&mut program.predicates, &mut names, (store.symbol(name), arity));
    }
    names
}

fn number_of(
    predicates: &mut Vec<Predicate>,
    names: &mut HashMap<Indicator, usize>,
    name: Indicator,
) -> usize {
    *names.entry(name).or_insert_with(|| {
        predicates.push(Predicate::default());
        predicates.len() - 1
    })
}

/// Compiles clauses whose predicates have numbers.
fn define(program: &mut Program, store: &mut Store, clauses: &[Term], scope: Scope) {
    for clause in clauses {
        let Some((name, arity)) = compile::predicate(clause) else { continue };
        let name = (store.symbol(name), arity);
        let number = match scope {
            Scope::Program => program.own[&name],
            Scope::Library(n) => program.libraries[n].1[&name],
        };
        let compiled = compile::parts(clause)
            .ok_or(Beyond)
            .and_then(|(head, body)| compile::clause(program, store, scope, head, body));
        let predicate = &mut program.predicates[number];
        match compiled {
            Ok(clause) => predicate.clauses.push(clause),
            Err(Beyond) => predicate.is_opaque = true,
        }
    }
}

/// The term has been compiled, so it is not deep.
fn has_string(term: &Term) -> bool {
    match term {
        Term::String(_) => true,
        Term::List(items) | Term::Compound(_, items) => items.iter().any(has_string),
        Term::Partial(items, tail) => items.iter().any(has_string) || has_string(tail),
        _ => false,
    }
}
