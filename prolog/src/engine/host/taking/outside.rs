//! The goals of `once_outside/2` that run, and their endings on the tape.

use super::{Keeping, Taking};
use crate::engine::facts::Facts;
use crate::engine::host::tape::{Key, Value};
use crate::frame::Called;
use crate::terms::arguments::encoded;
use crate::terms::errors::Ball;
use std::collections::BTreeSet;
use synod_core::subject::{KeyId, KeyRing};
use synod_core::transaction::Savepoint;
use synod_term::{Term, shape};

/// The functor around the ending of a goal that has written facts. A run that passes the goal over lacks these writes.
const WROTE: &str = "wrote";
const ANSWERS: &str = "answers of once_outside/2";

pub(in crate::engine::host) fn outside_key(key: &Term) -> Result<Key, Ball> {
    Ok(Key::hashed("outside", [encoded(key)?]))
}

/// A ring, and the keys in it that seal.
type Keys = (KeyRing, BTreeSet<KeyId>);

/// A goal that runs.
#[derive(Debug)]
pub(super) struct Running {
    key: Key,
    before: Savepoint,
    /// The keys that seal its answer, if that is private.
    seal: Option<Keys>,
    /// Its calls of other agents.
    calls: Vec<Called>,
}

impl Taking {
    /// Precedes the beginning of a goal, unless the goal is no term for the host.
    pub(in crate::engine::host) fn announce_outside(&mut self, goal: &Term) {
        self.outside_goal = Some(goal.clone());
    }

    /// Notes a call for the goals that run.
    pub(in crate::engine::host) fn note_call_outside(&mut self, agent: &str, goal: &[u8]) {
        let is_question = shape::predicate(goal) == Some(("$exports", 1));
        for running in self.outside.iter_mut().filter(|_| !is_question) {
            running.calls.push(Called { agent: agent.to_owned(), goal: goal.to_vec() });
        }
    }

    /// Notes that no answer fits the goal.
    pub(in crate::engine::host) fn lack_outside(&mut self) {
        self.lack(|| ANSWERS.to_owned());
    }

    pub(in crate::engine::host) fn leave_outside(
        &mut self,
        facts: &Facts,
        keeping: Keeping,
        ending: Option<&Term>,
    ) {
        self.is_seeded = false;
        let (Some(Running { key, before, .. }), Some(ending)) = (self.outside.pop(), ending) else {
            return;
        };
        // After a conflict the node has an answer, but only the tape keeps a goal that has failed from running again.
        let has_failed = ending.predicate() != Some(("done", 1));
        let ending = match facts.savepoint() == before {
            true => ending.clone(),
            false => Term::structure(WROTE, [ending.clone()]),
        };
        self.keep(keeping, key, has_failed, || Value::Reply(Ok(ending)));
    }

    /// Takes the goal that was announced.
    pub(in crate::engine::host) fn take_outside_goal(&mut self) -> Option<Term> {
        self.outside_goal.take()
    }

    /// Begins a goal. Returns how it has ended for an earlier run, if the tape has that.
    pub(in crate::engine::host) fn earlier_outside(
        &mut self,
        key: &Key,
    ) -> Option<Result<Term, Ball>> {
        // What is drawn after the goal must not depend on whether the goal has run.
        self.is_seeded = false;
        Some(match self.take_reply(key)? {
            Ok(Term::Compound(name, mut ending)) if &*name == WROTE => {
                self.lack(|| "writes within once_outside/2".to_owned());
                Ok(ending.swap_remove(0))
            }
            known => known,
        })
    }

    /// Notes that a goal has to run, from this point of the facts on.
    pub(in crate::engine::host) fn enter_outside(
        &mut self,
        key: Key,
        before: Savepoint,
        seal: Option<Keys>,
    ) {
        self.outside.push(Running { key, before, seal, calls: Vec::new() });
    }

    /// Takes the keys of the innermost goal, and the calls that it has made.
    pub(in crate::engine::host) fn take_of_outside(&mut self) -> (Option<Keys>, Vec<Called>) {
        let running = self.outside.last_mut();
        running.map(|it| (it.seal.take(), std::mem::take(&mut it.calls))).unwrap_or_default()
    }
}
