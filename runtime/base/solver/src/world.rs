//! What a goal reaches outside of its clauses.

use crate::stop::{Beyond, Stop};
use bytes::Bytes;
use std::collections::VecDeque;
use synod_term::Term;

/// The end of a predicate at which a fact is added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// `asserta/1`.
    First,
    /// `assertz/1`.
    Last,
}

/// Facts that may match a goal.
#[derive(Debug, Default)]
pub struct Facts {
    /// The encoded facts, in clause order.
    pub facts: VecDeque<Bytes>,
    /// The number by which to request more.
    pub more: Option<u64>,
}

impl Facts {
    /// The number by which a leading call gives its facts: one for each request, so that the world knows what follows from it.
    pub const NEXT_PASS: u64 = u64::MAX;
}

/// Some answers of another agent.
#[derive(Debug, Default)]
pub struct Answers {
    /// The goal with the bindings of each answer.
    pub goals: VecDeque<Term>,
    /// The number by which to request more.
    pub more: Option<u64>,
}

/// The facts that a goal sees, and what it does. A world that can only be read needs the first two methods.
pub trait World {
    /// Returns the first facts that may match a goal.
    fn find(&mut self, goal: Term) -> Result<Facts, Beyond>;
    /// Returns the next ones.
    fn more(&mut self, number: u64) -> Result<Facts, Beyond>;
    /// Whether the calls that a goal makes without an open alternative are to go to [`World::find_leading`].
    fn seeks_leading_call(&self) -> bool {
        false
    }
    /// As [`World::find`], for a call from which all further answers follow. More facts may come by [`Facts::NEXT_PASS`].
    fn find_leading(&mut self, goal: Term) -> Result<Facts, Beyond> {
        self.find(goal)
    }
    /// Adds a fact.
    fn assert(&mut self, _end: End, _fact: &Term) -> Result<(), Beyond> {
        Err(Beyond)
    }
    /// Retracts the first fact that matches. Returns it with the number by which to retract the next one.
    fn retract(&mut self, _goal: Term) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        Err(Beyond)
    }
    /// Retracts the next one.
    fn retract_next(&mut self, _number: u64) -> Result<Option<(Bytes, Option<u64>)>, Beyond> {
        Err(Beyond)
    }
    /// Retracts all facts that match.
    fn retract_all(&mut self, _goal: Term) -> Result<(), Beyond> {
        Err(Beyond)
    }
    /// Has another agent solve a goal.
    fn call(&mut self, _agent: &str, _goal: &Term) -> Result<Answers, Beyond> {
        Err(Beyond)
    }
    /// Returns further answers of a call.
    fn call_more(&mut self, _call: u64) -> Result<Answers, Beyond> {
        Err(Beyond)
    }
    /// Ends a call that has more answers.
    fn call_close(&mut self, _call: u64) {}
    /// Returns the answer of a host call, or the error that a program may catch.
    fn answer(&mut self, _request: Term) -> Result<Term, Stop> {
        Err(Stop::Beyond)
    }
    /// Whether the goal was typed by somebody, who may have written a string as a list of characters.
    fn is_goal_typed(&self) -> bool {
        true
    }
    /// Whether what the goal prints now is to be shown.
    fn shows_output(&self) -> bool {
        true
    }
    /// Whether the running handler has written or has had an effect.
    fn has_handler_acted(&self) -> bool {
        false
    }
    /// Is asked after every 1,024 instructions. The goal is beyond the solver if it may not go on.
    fn may_go_on(&mut self) -> bool {
        true
    }
    /// Performs an effect, by its host call.
    fn perform(&mut self, _request: Term) -> Result<(), Beyond> {
        Err(Beyond)
    }
}
