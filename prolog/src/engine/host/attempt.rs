//! The goal of an activity. As a transaction it runs again after a conflict, which must not repeat its calls: a run gets
//! the replies that earlier runs got to the same requests.

use super::exchange::Exchange;
use super::{Host, Reply};
use crate::activity::answer_note;
use crate::terms::arguments::number;
use crate::terms::errors::{self, Ball};
use std::collections::VecDeque;
use synod_term::Term;

/// The most replies that are kept for another run.
const MAX_EXCHANGES: usize = 4096;

/// One attempt of an activity.
#[derive(Debug, Default)]
pub(super) struct Attempt {
    /// The origin of what it starts and broadcasts.
    pub(super) origin: u64,
    /// How many events this run has broadcast.
    pub(super) events: u32,
    /// Whether the goal runs as one transaction.
    pub(super) is_atomic: bool,
    /// The calls of this run, and those of earlier runs that it has not repeated yet.
    made: VecDeque<Exchange>,
    earlier: VecDeque<Exchange>,
    /// The number of the last call to an agent that an earlier run has opened. Those calls are closed.
    last_closed: u64,
}

impl Attempt {
    pub(super) fn new(origin: u64, is_atomic: bool) -> Self {
        Self { origin, is_atomic, ..Self::default() }
    }
}

impl Host {
    /// Whether the running goal is that of an activity, and one transaction.
    pub(super) fn is_atomic_attempt(&self) -> bool {
        self.goals.attempt.as_ref().is_some_and(|it| it.is_atomic)
    }

    /// Carries out a request of such a goal.
    pub(super) fn request_in_attempt(
        &mut self,
        name: &str,
        args: &mut [Term],
    ) -> Result<Reply, Ball> {
        let is_call = matches!(name, "call" | "call_more" | "call_all" | "udp_request" | "http");
        let Some(attempt) = self.goals.attempt.as_mut().filter(|_| is_call) else {
            return self.carry_out(name, args);
        };
        let known = attempt.earlier.iter().position(|it| it.is_for(name, args));
        if let Some(known) = known.and_then(|n| attempt.earlier.remove(n)) {
            let reply = known.reply();
            attempt.made.push_back(known);
            return reply;
        }
        if let ("call_more", [call]) = (name, &*args)
            && number(call)? <= attempt.last_closed
        {
            return Err(errors::system("after a conflict, the goal needs more answers of a call"));
        }
        let reply = self.carry_out(name, args);
        let attempt = self.goals.attempt.as_mut().filter(|it| it.made.len() < MAX_EXCHANGES);
        attempt.into_iter().for_each(|it| it.made.push_back(Exchange::new(name, args, &reply)));
        reply
    }

    /// Prepares the next run of a transaction that has conflicted. Fails if that would repeat calls of an activity.
    pub(super) fn repeat_attempt(&mut self) -> Result<(), Ball> {
        let Some(attempt) = self.goals.attempt.as_mut().filter(|it| it.is_atomic) else {
            return Ok(());
        };
        if attempt.made.len() >= MAX_EXCHANGES {
            return Err(errors::resource("calls_of_conflicting_activity"));
        }
        attempt.made.append(&mut attempt.earlier);
        attempt.earlier = std::mem::take(&mut attempt.made);
        (attempt.events, attempt.last_closed) = (0, self.next_call);
        Ok(())
    }

    /// Whether such a goal has called another agent or system in this run.
    pub(super) fn has_attempt_called(&self) -> bool {
        self.goals.attempt.as_ref().is_some_and(|it| !it.made.is_empty())
    }

    /// Takes the answer of such a goal. If the goal has written, its result is committed with those writes.
    pub(super) fn end_attempt(&mut self, answer: Term) -> Result<(), Ball> {
        match self.facts.is_read_only() {
            true => Ok(()),
            false => self.write_facts(|facts| facts.note(&answer_note(answer.clone()))),
        }
    }
}
