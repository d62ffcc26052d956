//! What a goal reaches outside of its clauses: facts, other agents, and effects.

use super::{Alternative, Run};
use crate::program::{Program, Shape};
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, Symbol};
use crate::world::{Answers, Facts, World};
use synod_term::Term;

impl Run {
    /// Returns a term that is to be a fact.
    pub(super) fn fact(&mut self, program: &Program, fact: &Shape) -> Result<Term, Beyond> {
        let fact = self.build(fact)?;
        self.fact_of(program, fact)
    }

    /// Returns a fact that is about to be written.
    pub(super) fn fact_of(&mut self, program: &Program, fact: Cell) -> Result<Term, Beyond> {
        match program.facts.contains(&self.written(fact)?) {
            true => self.exported(fact),
            false => Err(Beyond),
        }
    }

    /// Returns a term for the world, which knows no constraints. The machine says where it may have a rational.
    fn exported(&mut self, term: Cell) -> Result<Term, Beyond> {
        let term = self.unconstrained(term).and_then(|term| self.store.export(term))?;
        if self.store.has_rational_in(&term) { Err(Beyond) } else { Ok(term) }
    }

    /// Returns the predicate of a fact that is written, and forgets what was found of it.
    fn written(&mut self, fact: Cell) -> Result<(Symbol, u32), Beyond> {
        let predicate = match self.store.value(fact) {
            Cell::Atom(name) => (name, 0),
            Cell::Compound(at) => match self.store.at(at) {
                Cell::Functor(name, arity) => (name, arity),
                _ => return Err(Beyond),
            },
            _ => return Err(Beyond),
        };
        self.lookups.forget(predicate);
        Ok(predicate)
    }

    pub(super) fn call_fact(&mut self, world: &mut dyn World, goal: Cell) -> Result<bool, Beyond> {
        if self.choices.is_empty() && world.seeks_leading_call() {
            let facts = world.find_leading(self.store.export(goal)?)?;
            return self.next_fact(world, goal, facts);
        }
        let key = self.lookups.key(&self.store, goal);
        if let Some(facts) = key.as_ref().and_then(|key| self.lookups.get(key)) {
            return self.next_fact(world, goal, Facts { facts: facts.clone(), more: None });
        }
        let facts = world.find(self.store.export(goal)?)?;
        if let (Some(key), None) = (key, facts.more) {
            self.lookups.keep(key, &facts.facts);
        }
        self.next_fact(world, goal, facts)
    }

    pub(super) fn next_fact(
        &mut self,
        world: &mut dyn World,
        goal: Cell,
        mut facts: Facts,
    ) -> Result<bool, Beyond> {
        loop {
            let Some(fact) = facts.facts.pop_front() else {
                let Some(number) = facts.more else { return Ok(false) };
                if number == Facts::NEXT_PASS {
                    // The world has to see all that this pass reads.
                    self.lookups.clear();
                }
                facts = world.more(number)?;
                continue;
            };
            let level = self.store.level();
            let has_next = !facts.facts.is_empty() || facts.more.is_some();
            if !has_next {
                return self.unify_fact(goal, &fact);
            }
            self.push(Alternative::Facts { goal, facts: Facts::default() })?;
            if self.unify_fact(goal, &fact)? {
                if let Some(Alternative::Facts { facts: rest, .. }) =
                    self.choices.last_mut().map(|choice| &mut choice.alternative)
                {
                    *rest = facts;
                }
                return Ok(true);
            }
            self.choices.pop();
            self.store.return_to(level);
        }
    }

    /// Has another agent solve a goal, which is the second argument at an address.
    pub(super) fn call_agent(
        &mut self,
        world: &mut dyn World,
        arguments: u32,
    ) -> Result<bool, Beyond> {
        let [agent, goal] = [0, 1].map(|n| self.store.value(self.store.at(arguments + n)));
        let (Cell::Atom(agent), Cell::Atom(_) | Cell::Compound(_)) = (agent, goal) else {
            return Err(Beyond);
        };
        let asked = self.exported(goal)?;
        let answers = world.call(self.store.name(agent), &asked)?;
        self.next_answer(world, goal, answers)
    }

    pub(super) fn next_answer(
        &mut self,
        world: &mut dyn World,
        goal: Cell,
        mut answers: Answers,
    ) -> Result<bool, Beyond> {
        // The other agent may have written facts.
        self.lookups.clear();
        let answer = loop {
            if let Some(answer) = answers.goals.pop_front() {
                break answer;
            }
            let Some(call) = answers.more else { return Ok(false) };
            answers = world.call_more(call)?;
        };
        if !answers.goals.is_empty() || answers.more.is_some() {
            self.has_calls |= answers.more.is_some();
            self.push(Alternative::Answers { goal, answers })?;
        }
        let answer = self.store.import(&answer, &mut Vec::new())?;
        self.store.unify(goal, answer)
    }

    pub(super) fn unify_fact(&mut self, goal: Cell, fact: &[u8]) -> Result<bool, Beyond> {
        let fact = self.store.import_fact(fact)?;
        self.store.unify(goal, fact)
    }

    pub(super) fn retracted(
        &mut self,
        goal: Cell,
        found: (bytes::Bytes, Option<u64>),
    ) -> Result<bool, Beyond> {
        let (fact, more) = found;
        self.written(goal)?;
        if let Some(number) = more {
            self.push(Alternative::Retract { goal, number })?;
        }
        // The knowledge base has compared them already.
        match self.unify_fact(goal, &fact)? {
            true => Ok(true),
            false => Err(Beyond),
        }
    }

    /// Makes a host call that has an answer.
    pub(super) fn ask(
        &mut self,
        world: &mut dyn World,
        request: Cell,
        answer: Cell,
    ) -> Result<bool, Stop> {
        match world.answer(self.exported(request)?) {
            Ok(found) => {
                let found = self.store.import(&found, &mut Vec::new())?;
                Ok(self.store.unify(answer, found)?)
            }
            Err(Stop::Throw(ball)) => Ok(self.throw_term(&ball, true, world)?),
            Err(stop) => Err(stop),
        }
    }

    /// Makes a host call that changes something. That may be facts, as by a rollback.
    pub(super) fn perform(&mut self, world: &mut dyn World, request: Cell) -> Result<(), Beyond> {
        self.lookups.clear();
        world.perform(self.exported(request)?)
    }
}
