//! `once_outside/2`. The node stores an answer at once, as a fact, since the run may never commit. The fact has a hash in
//! place of each secret input. The tape has how the goal has ended for this run, which a repeated run needs if the goal has
//! failed, or if the program has retracted the fact.

use crate::engine::host::Host;
use crate::engine::host::tape::{Key, Value};
use crate::engine::secrets::{Secrets, is_concealed};
use crate::engine::test_actors::Thing;
use crate::frame::{Ask, Called};
use crate::terms::arguments::encoded;
use crate::terms::errors::{self, Ball};
use synod_core::transaction::Savepoint;
use synod_term::spelling::normal;
use synod_term::{Term, shape};

/// The functor around the ending of a goal that has written facts. A run that passes the goal over lacks these writes.
const WROTE: &str = "wrote";
const ANSWERS: &str = "answers of once_outside/2";

pub(super) fn key_of(key: &Term) -> Result<Key, Ball> {
    Ok(Key::hashed("outside", [encoded(key)?]))
}

/// A goal that runs.
#[derive(Debug)]
pub(super) struct Running {
    key: Key,
    before: Savepoint,
    /// The goal before it has run. A later run has the same values, so those that turn out to be secret need not be stored.
    goal: Option<Term>,
    /// Its calls of other agents.
    calls: Vec<Called>,
}

impl Host {
    /// Precedes [`Self::begin_outside`], unless the goal is no term for the host.
    pub(in crate::engine::host) fn announce_outside(&mut self, goal: &Term) {
        self.taking.outside_goal = Some(goal.clone());
    }

    /// Notes a call for the goals that run.
    pub(in crate::engine::host) fn note_call_outside(&mut self, agent: &str, goal: &[u8]) {
        let is_question = shape::predicate(goal) == Some(("$exports", 1));
        for running in self.taking.outside.iter_mut().filter(|_| !is_question) {
            running.calls.push(Called { agent: agent.to_owned(), goal: goal.to_vec() });
        }
    }

    /// Begins a goal. Returns how it has ended before (`done(Goal)`, `failed` or `threw(Ball)`), or `none`.
    pub(in crate::engine::host) fn begin_outside(&mut self, key: &Term) -> Result<Term, Ball> {
        let (goal, on_tape) = (self.taking.outside_goal.take(), key_of(key)?);
        if self.run.recorded.is_some() {
            let key = normal(&encoded(key)?).to_vec();
            let known = self.run.test_answers.get(&key).cloned();
            self.run.test_agenda.uses.change(Thing::Named(key));
            return Ok(known.map_or(Term::atom("none"), |it| Term::structure("done", [it])));
        }
        self.check_call(true)?;
        // What is drawn after the goal must not depend on whether the goal has run.
        self.taking.is_seeded = false;
        let known = match self.taking.tape.take(&on_tape) {
            Some(Value::Reply(Ok(Term::Compound(name, mut ending)))) if &*name == WROTE => {
                self.taking.lack(|| "writes within once_outside/2".to_owned());
                Ok(ending.swap_remove(0))
            }
            Some(Value::Reply(known)) => known,
            _ => self.ask_outside(key).inspect_err(|_| self.lack_outside()),
        };
        if known == Ok(Term::atom("none")) {
            self.batch.callers.enter_outside();
            let before = self.facts.savepoint();
            self.taking.outside.push(Running { key: on_tape, before, goal, calls: Vec::new() });
            return known;
        }
        self.keep_taken(on_tape, false, || Value::Reply(known.clone()));
        let known = known?;
        if !is_concealed(&known) {
            return Ok(known);
        }
        let given = goal.as_ref().map(Secrets::candidates_in).unwrap_or_default();
        let of_other = || errors::permission("access", "answer_with_other_secret", key.clone());
        let salt = normal(&self.stored_key(key)?).to_vec();
        given.and(&self.goals.secrets).revealed(known, &salt).ok_or_else(of_other)
    }

    /// Returns the secrets of the goal that has just succeeded: those of this run, and those that its callees have taken.
    fn secrets_outside(&mut self) -> Secrets {
        let (own, last) = (self.goals.secrets.clone(), self.taking.outside.last_mut());
        let Some(Running { goal: Some(goal), calls, .. }) = last.filter(|it| !it.calls.is_empty())
        else {
            return own;
        };
        let (given, mut calls) = (Secrets::candidates_in(goal), std::mem::take(calls));
        calls.retain(|it| !given.passed_in(&it.goal).is_empty());
        if calls.is_empty() { own } else { own.and(&self.secrets_of_callees(calls, &given)) }
    }

    /// Returns a key as the space stores it.
    fn stored_key(&self, key: &Term) -> Result<Vec<u8>, Ball> {
        let secrets = &self.goals.secrets;
        Ok(match secrets.occur_in(key) {
            true => encoded(&secrets.concealed(key.clone().normalized(), &[]))?.to_vec(),
            false => encoded(key)?.to_vec(),
        })
    }

    fn ask_outside(&mut self, key: &Term) -> Result<Term, Ball> {
        let stored = normal(&self.stored_key(key)?).to_vec();
        // Up to version 0.4.0, keys were stored with their secrets.
        if self.goals.secrets.occur_in(key) {
            let earlier = self.ask(Ask::Outside { key: normal(&encoded(key)?).to_vec() })?;
            if earlier != Term::atom("none") {
                return Ok(earlier);
            }
            self.ask(Ask::FailedOutside)?;
        }
        self.ask(Ask::Outside { key: stored })
    }

    /// Keeps the answer of the goal.
    pub(in crate::engine::host) fn end_outside(
        &mut self,
        key: &Term,
        goal: &Term,
    ) -> Result<(), Ball> {
        if self.run.recorded.is_some() {
            self.run.test_answers.insert(normal(&encoded(key)?).to_vec(), goal.clone());
            return Ok(());
        }
        let (key, secrets) = (self.stored_key(key)?, self.secrets_outside());
        let concealed =
            secrets.occur_in(goal).then(|| secrets.concealed(goal.clone(), &normal(&key)));
        let goal = concealed.as_ref().unwrap_or(goal);
        let stored = encoded(goal)
            .inspect_err(|_| drop(self.ask(Ask::FailedOutside)))
            .and_then(|goal| self.ask(Ask::DoneOutside { key, goal: goal.to_vec() }));
        self.leave_outside(Some(&match &stored {
            Ok(_) => Term::structure("done", [goal.clone()]),
            Err(ball) => Term::structure("threw", [ball.clone()]),
        }));
        stored.map(drop)
    }

    /// Ends a goal without an answer. It has no ending if what it has thrown is no term for the host.
    pub(in crate::engine::host) fn fail_outside(&mut self, end: Option<&Term>) -> Result<(), Ball> {
        self.leave_outside(end);
        if self.run.recorded.is_none() {
            self.ask(Ask::FailedOutside)?;
        }
        Ok(())
    }

    /// Notes that no answer fits the goal.
    pub(in crate::engine::host) fn lack_outside(&mut self) {
        self.taking.lack(|| ANSWERS.to_owned());
    }

    fn leave_outside(&mut self, ending: Option<&Term>) {
        self.batch.callers.leave_outside();
        self.taking.is_seeded = false;
        let (Some(Running { key, before, .. }), Some(ending)) = (self.taking.outside.pop(), ending)
        else {
            return;
        };
        // After a conflict the node has an answer, but only the tape keeps a goal that has failed from running again.
        let has_failed = ending.predicate() != Some(("done", 1));
        let ending = match self.facts.savepoint() == before {
            true => ending.clone(),
            false => Term::structure(WROTE, [ending.clone()]),
        };
        self.keep_taken(key, has_failed, || Value::Reply(Ok(ending)));
    }
}
