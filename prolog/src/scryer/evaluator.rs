//! The solver as Scryer's evaluator: it runs plain clauses many times as fast, and leaves all others to the machine.

mod grammar;
mod libraries;
mod modules;
mod provided;
mod pure;

use crate::engine::evaluator::{Beyond, Evaluator, Handled, World};
pub(super) use libraries::{Program, compile};
pub(super) use pure::PureLibraries;
use synod_solver::Solver;
use synod_term::Term;

impl Evaluator for Solver {
    fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        self.handle(trigger, world)
    }

    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond> {
        self.call(goal, values, world)
    }

    fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        self.again(world)
    }

    fn is_open(&self) -> bool {
        self.is_open()
    }

    fn limit(&mut self, max_steps: Option<u64>) {
        self.limit(max_steps);
    }

    fn answer(&self) -> Result<Term, Beyond> {
        self.answer()
    }

    fn end(&mut self, world: &mut dyn World) {
        self.end(world);
    }

    fn count(&self) -> u64 {
        self.count()
    }

    fn take_output(&mut self) -> String {
        self.take_output()
    }

    fn thrown(&self) -> Option<&Term> {
        self.thrown()
    }

    fn culprit(&self) -> Option<String> {
        self.culprit()
    }
}
