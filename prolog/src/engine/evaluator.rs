//! How the host has goals solved in the middle of a host call, without the machine's main loop. Grouped transactions and
//! live goals in one step need this.

use super::facts::Page;
use bytes::Bytes;
use std::collections::VecDeque;
use synod_core::kb::End;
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

/// Only the machine can go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Beyond;

/// Facts that may match a goal, in clause order.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    pub(crate) facts: VecDeque<Bytes>,
    /// The number by which to request more.
    pub(crate) more: Option<u64>,
}

/// Some answers of another agent: the goal with their bindings.
#[derive(Debug, Default)]
pub(crate) struct Answers {
    pub(crate) goals: VecDeque<Term>,
    /// The number by which to request more.
    pub(crate) more: Option<u64>,
}

/// The facts that a goal sees, and what it does.
pub(crate) trait World {
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond>;
    fn more(&mut self, number: u64) -> Result<Facts, Beyond>;
    fn assert(&mut self, end: End, fact: &Term) -> Result<(), Beyond>;
    /// Retracts the first fact that matches. Returns it with the number by which to retract the next one.
    fn retract(&mut self, goal: Term) -> Result<Option<(Bytes, Option<u64>)>, Beyond>;
    fn retract_next(&mut self, number: u64) -> Result<Option<(Bytes, Option<u64>)>, Beyond>;
    fn retract_all(&mut self, goal: Term) -> Result<(), Beyond>;
    /// Has another agent solve a goal.
    fn call(&mut self, agent: &str, goal: &Term) -> Result<Answers, Beyond>;
    fn call_more(&mut self, call: u64) -> Result<Answers, Beyond>;
    /// Ends a call that has more answers.
    fn call_close(&mut self, call: u64);
    /// Returns an error if what runs may not write.
    fn may_write(&self) -> Result<(), Beyond>;
    /// Returns the facts of a host call.
    fn page(&mut self, name: &str, arguments: &mut [Term]) -> Result<Page, Beyond>;
    /// Returns the answer of any other.
    fn answer(&mut self, request: Term) -> Result<Term, Beyond>;
    /// Performs an effect, by its host call.
    fn perform(&mut self, request: Term) -> Result<(), Beyond>;
}

/// How a handler ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Handled {
    Succeeded,
    /// No clause of `on/1` is about the trigger.
    Skipped,
}
