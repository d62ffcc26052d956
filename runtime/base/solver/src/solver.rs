//! A compiled program, and the goal or handler that it runs.

pub(crate) mod check;

use crate::compile::{self, Scope};
use crate::dialect::Dialect;
use crate::link::{LISTS, Module, Setting, link};
use crate::program::{Indicator, Instruction, Program};
use crate::run::Run;
use crate::stop::Beyond;
use crate::store::{Cell, Store, differences};
use crate::world::World;
use ahash::HashMap;
use synod_term::Term;

/// Instructions that are few enough to be run again by the machine. What needs the machine later is tried less often.
const FEW_STEPS: u64 = 2000;
/// The most goals of one kind that are left to the machine without a try.
const MAX_UNTRIED: u32 = 1024;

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
    /// Compiles the modules of a program, and its libraries. Goals and handlers are those of the first module.
    pub fn new(modules: &[Module<'_>], setting: &Setting<'_>) -> Self {
        Self::with_lists(modules, setting, &LISTS)
    }

    /// The same with these clauses of the library `lists`.
    fn with_lists(modules: &[Module<'_>], setting: &Setting<'_>, lists: &[Term]) -> Self {
        let mut solver = Self::default();
        let store = &mut solver.run.store;
        *store = Store::new(setting.dialect);
        solver.program = link(store, modules, setting, lists);
        solver.first_new_name = store.symbol("\0end");
        store.end_program();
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
        self.note_thrown();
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

    fn note_thrown(&mut self) {
        self.thrown = self.run.thrown().and_then(|(ball, is_exact)| is_exact.then_some(ball));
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

    /// Returns a float and a smaller number before which a goal has ordered it since the last call, as Scryer writes them.
    pub fn take_misorder(&mut self) -> Option<[String; 2]> {
        self.run.store.misorder.take()
    }

    /// Returns what the goal has printed since the last call.
    pub fn take_output(&mut self) -> String {
        std::mem::take(&mut self.run.output)
    }

    fn handler(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        let Self { program, run, .. } = self;
        let on = run.store.symbol("on");
        let handler = *program.modules[0].own.get(&(on, 1)).ok_or(Beyond)?;
        let trigger = run.store.import(trigger, &mut Vec::new())?;
        let goal = run.store.compound(on, &[trigger])?;
        run.handler = Some(handler);
        let handled = match run.first(program, world, goal) {
            Ok(true) => Handled::Succeeded,
            Ok(false) if run.has_clause(program, handler, trigger)? => Handled::Failed,
            Ok(false) => Handled::Skipped,
            Err(Beyond) if run.has_thrown() => Handled::Threw,
            Err(Beyond) => return Err(Beyond),
        };
        match handled {
            Handled::Succeeded | Handled::Skipped => self.note_end(),
            Handled::Threw => self.note_thrown(),
            Handled::Failed => {}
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
        let clause =
            compile::clause(program, &mut run.store, Scope::Module(0), values, Some(goal))?;
        let is_beyond = |at: &usize| matches!(program.code[*at], Instruction::Beyond);
        if let Some(at) = (program.len.0..program.code.len()).find(is_beyond) {
            self.culprit = program.call_before(at + 1).map(|call| call.called);
            return Err(Beyond);
        }
        run.mixes_text |=
            program.dialect == Dialect::ScryerSwi && world.is_goal_typed() && has_string(goal);
        let found = run.start(program, &clause, world);
        self.values = (0..clause.head.len() as u32).map(|n| run.variable(n)).collect();
        self.note_answer(found)
    }

    /// Looks for the next answer.
    pub fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        let found = self.run.again(&self.program, world);
        self.note_answer(found)
    }

    /// Only the machine can tell the constraints that are left of an answer.
    fn note_answer(&mut self, found: Result<bool, Beyond>) -> Result<bool, Beyond> {
        let found =
            found.and_then(|found| match found && differences::has_any(&mut self.run.store)? {
                true => Err(self.run.leave_differences()),
                false => Ok(found),
            });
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

/// The term has been compiled, so it is not deep.
fn has_string(term: &Term) -> bool {
    match term {
        Term::String(_) => true,
        Term::List(items) | Term::Compound(_, items) => items.iter().any(has_string),
        Term::Partial(items, tail) => items.iter().any(has_string) || has_string(tail),
        _ => false,
    }
}
