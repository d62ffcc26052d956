//! The solver as Scryer's evaluator: it runs plain clauses many times as fast, and leaves all others to the machine.

mod grammar;
mod libraries;
mod modules;
mod provided;
mod pure;

use crate::engine::evaluator::{Beyond, Evaluator, Handled, World};
pub(super) use libraries::{Program, compile};
pub(super) use modules::Imports;
pub(super) use pure::PureLibraries;
use std::io::Write;
use std::sync::Once;
use synod_solver::Solver;
use synod_term::Term;

/// Gives the warning of `warn_of_order/2` in `synod_terms`, once for an engine. Where the solver gives up, the machine does.
fn warn_of_order<T>(solver: &mut Solver, result: Result<T, Beyond>) -> Result<T, Beyond> {
    static WARNING: Once = Once::new();
    if let Some([float, other]) = solver.take_misorder()
        && (result.is_ok() || solver.thrown().is_some())
    {
        WARNING.call_once(|| {
            let line = format!(
                "warning: {float} is ordered before {other}, as all floats are before all integers; \
                 with `:- use_module(library(swi)).` numbers are ordered by value\n"
            );
            // The node may have gone.
            let _ = std::io::stderr().write_all(line.as_bytes());
        });
    }
    result
}

impl Evaluator for Solver {
    fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond> {
        let handled = self.handle(trigger, world);
        warn_of_order(self, handled)
    }

    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond> {
        let found = self.call(goal, values, world);
        warn_of_order(self, found)
    }

    fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond> {
        let found = self.again(world);
        warn_of_order(self, found)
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
