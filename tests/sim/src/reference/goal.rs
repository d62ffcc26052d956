//! Reference model of a running transaction.

use super::{Fact, Facts, indicator};
use std::rc::Rc;
use synod_core::command::Op;
use synod_core::kb::{End, Indicator, Position};
use synod_term::Term;

/// A goal that runs as a transaction.
#[derive(Clone, Debug)]
pub struct Goal {
    base: Facts,
    now: Facts,
    calls: Vec<Term>,
    writes: Vec<OrderedWrite>,
}

/// What a transaction does to the space when it commits.
#[derive(Clone, Debug, PartialEq)]
pub enum Write {
    /// Adds a fact.
    Assert(End, Rc<Term>),
    /// Removes the fact with this clause order.
    Retract(Indicator, i64),
    /// Emits an event.
    Emit(Rc<Term>),
}

impl Write {
    /// Returns the write as it is in a command. Panics if its term cannot be encoded.
    pub fn to_op(&self) -> Op {
        let bytes = |term: &Term| term.encode().unwrap().into();
        match self {
            Self::Assert(end, fact) => Op::Assert { end: *end, fact: bytes(fact) },
            Self::Retract(predicate, order) => {
                Op::Retract { predicate: predicate.clone(), order: *order }
            }
            Self::Emit(event) => Op::Emit { event: bytes(event) },
        }
    }
}

/// A write, and for an assertion the clause order that the fact has while the goal runs.
#[derive(Clone, Debug)]
struct OrderedWrite(Write, i64);

impl Goal {
    /// Begins a goal on this version.
    pub fn new(base: Facts) -> Self {
        Self { now: base.clone(), base, calls: Vec::new(), writes: Vec::new() }
    }

    /// Calls a predicate. Returns all its facts, and those that unify with the call. Later writes do not change what
    /// the call sees (the logical update view).
    pub fn call(&mut self, goal: &Term) -> (Vec<Fact>, Vec<Fact>) {
        self.calls.push(goal.clone());
        (self.now.of(&indicator(goal)), self.now.answers(goal))
    }

    /// Adds a fact.
    pub fn assert(&mut self, end: End, fact: &Term) {
        let order = self.now.assert(end, Position::default(), fact);
        self.writes.push(OrderedWrite(Write::Assert(end, Rc::new(fact.clone())), order));
    }

    /// Removes a fact. Returns whether it existed.
    pub fn retract(&mut self, predicate: &Indicator, order: i64) -> bool {
        let is_there = self.now.retract(predicate, order).is_some();
        if is_there {
            self.writes.push(OrderedWrite(Write::Retract(predicate.clone(), order), order));
        }
        is_there
    }

    /// Emits an event.
    pub fn emit(&mut self, event: &Term) {
        self.writes.push(OrderedWrite(Write::Emit(Rc::new(event.clone())), 0));
    }

    /// Undoes all writes since the goal was in the state `earlier`. Its calls stay recorded.
    pub fn roll_back(&mut self, earlier: &Self) {
        self.now = earlier.now.clone();
        self.writes.clone_from(&earlier.writes);
    }

    /// Returns all calls.
    pub fn calls(&self) -> &[Term] {
        &self.calls
    }

    /// Returns the writes to propose, without facts that the goal both added and removed.
    pub fn writes(&self) -> Vec<Write> {
        let has = |facts: &Facts, predicate: &Indicator, order| {
            facts.of(predicate).iter().any(|fact| fact.order == order)
        };
        let is_proposed = |OrderedWrite(write, order): &&OrderedWrite| match write {
            Write::Assert(_, fact) => has(&self.now, &indicator(fact), *order),
            Write::Retract(predicate, order) => has(&self.base, predicate, *order),
            Write::Emit(_) => true,
        };
        let proposed = self.writes.iter().filter(is_proposed);
        proposed.map(|OrderedWrite(write, _)| write.clone()).collect()
    }
}
