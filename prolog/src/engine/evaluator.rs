//! How the host has goals solved in the middle of a host call, without the machine's main loop. Grouped transactions and
//! live goals in one step need this.

use super::facts::Page;
pub(crate) use synod_solver::{Answers, Beyond, Facts, Handled};
use synod_term::Term;

/// Solves goals as the machine would, or gives up. The host then undoes what the goal has done.
pub(crate) trait Evaluator: Send {
    /// Whether it is also to take handlers and single goals, which the main loop could run.
    fn is_faster(&self) -> bool {
        true
    }
    /// Runs the handler of a trigger.
    fn handle(&mut self, trigger: &Term, world: &mut dyn World) -> Result<Handled, Beyond>;
    /// Solves a goal, whose answers are the values of `v(…)`, its variables. Returns whether there is an answer.
    fn call(&mut self, goal: &Term, values: &Term, world: &mut dyn World) -> Result<bool, Beyond>;
    /// Looks for the next answer.
    fn again(&mut self, world: &mut dyn World) -> Result<bool, Beyond>;
    /// Whether there may be another answer.
    fn is_open(&self) -> bool;
    /// Gives up each goal from now on that takes more instructions than these.
    fn limit(&mut self, max_steps: Option<u64>);
    /// Returns the answer.
    fn answer(&self) -> Result<Term, Beyond>;
    /// Drops the answers that were not taken.
    fn end(&mut self, world: &mut dyn World);
    /// Returns how many goals and handlers have run without the machine.
    fn count(&self) -> u64;
}

/// The facts that a goal sees and what it does, with what a machine needs beside the solver's.
pub(crate) trait World: synod_solver::World {
    /// Returns an error if what runs may not write.
    fn may_write(&self) -> Result<(), Beyond>;
    /// Returns the facts of a host call.
    fn page(&mut self, name: &str, arguments: &mut [Term]) -> Result<Page, Beyond>;
}
