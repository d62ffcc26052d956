//! How the host has handlers and goals solved in the middle of a host call, without the machine.

pub(crate) use synod_solver::{Answers, Beyond, Facts, Handled, World};
use synod_term::Term;

/// Solves goals as the machine would, or gives up. The host then undoes what the goal has done.
pub(crate) trait Evaluator: Send {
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
    /// Returns what the goal has printed since the last call.
    fn take_output(&mut self) -> String;
    /// Returns the ball if the goal has not given up, but thrown.
    fn thrown(&self) -> Option<&Term>;
    /// Returns the call at which it has given up, as `name/arity`.
    fn culprit(&self) -> Option<String>;
}
