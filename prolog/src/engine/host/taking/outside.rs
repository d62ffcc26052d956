//! `once_outside/2`. The node stores an answer at once, as a fact, since the run may never commit. The tape has how the goal
//! has ended for this run, which a repeated run needs if the goal has failed, or if the program has retracted the fact.

use crate::engine::host::Host;
use crate::engine::host::tape::{Key, Value};
use crate::frame::Ask;
use crate::terms::arguments::encoded;
use crate::terms::errors::Ball;
use synod_term::Term;
use synod_term::spelling::normal;

/// The functor around the ending of a goal that has written facts. A run that passes the goal over lacks these writes.
const WROTE: &str = "wrote";
const ANSWERS: &str = "answers of once_outside/2";

pub(super) fn key_of(key: &Term) -> Result<Key, Ball> {
    Ok(Key::hashed("outside", [encoded(key)?]))
}

impl Host {
    /// Begins a goal. Returns how it has ended before (`done(Goal)`, `failed` or `threw(Ball)`), or `none`.
    pub(in crate::engine::host) fn begin_outside(&mut self, key: &Term) -> Result<Term, Ball> {
        let (on_tape, key) = (key_of(key)?, normal(&encoded(key)?).to_vec());
        if self.run.recorded.is_some() {
            let known = self.run.test_answers.get(&key).cloned();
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
            _ => self.ask(Ask::Outside { key }).inspect_err(|_| self.lack_outside()),
        };
        if known == Ok(Term::atom("none")) {
            self.batch.callers.enter_outside();
            self.taking.outside.push((on_tape, self.facts.savepoint()));
        } else {
            self.keep_taken(on_tape, false, || Value::Reply(known.clone()));
        }
        known
    }

    /// Keeps the answer of the goal.
    pub(in crate::engine::host) fn end_outside(
        &mut self,
        key: &Term,
        goal: &Term,
    ) -> Result<(), Ball> {
        let key = encoded(key)?.to_vec();
        if self.run.recorded.is_some() {
            self.run.test_answers.insert(normal(&key).to_vec(), goal.clone());
            return Ok(());
        }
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
        let (Some((key, before)), Some(ending)) = (self.taking.outside.pop(), ending) else {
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
