//! A call to another agent that may have more answers.

use super::SideEvent;
use super::step::Step;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::goals::overdue;
use synod_api::{Code, ErrorBody};
use synod_programs::errors::{existence_error, limit_error, system_error};
use synod_prolog::frame::ToEngine;
use synod_term::Term;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Answers that follow each other faster than this are sent together.
const GATHER_TIME: Duration = Duration::from_millis(1);
/// Interval at which a call checks that the waiting engine is still there, which has a time limit of its own.
const ENGINE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// A call to another agent that may have more answers.
pub struct OpenCall {
    events: mpsc::Receiver<SideEvent>,
    timeout: Duration,
    /// Requests more answers. Without it they come by themselves, each from another program, and nobody knows when there
    /// are no more.
    pub step: Option<Arc<Step>>,
    /// Whether the goal waits for such a request.
    is_paused: bool,
    /// Whether the next answers may be found while the program takes those that it has.
    may_run_ahead: bool,
    /// Whether they are. The first ones may be all that the program wants.
    pub runs_ahead: bool,
    /// The agent that is called.
    callee: String,
}

impl OpenCall {
    /// Wraps the events of a goal that `callee` has begun to solve.
    pub fn new(
        events: mpsc::Receiver<SideEvent>,
        timeout: Duration,
        step: Option<Arc<Step>>,
        callee: String,
        may_run_ahead: bool,
    ) -> Self {
        let (is_paused, runs_ahead) = (false, false);
        Self { events, timeout, step, is_paused, may_run_ahead, runs_ahead, callee }
    }

    /// Returns the error for a goal that was not solved.
    pub fn failure(&self, why: ErrorBody) -> Term {
        match why.code {
            Code::NotFound => existence_error("agent", Term::atom(&*self.callee)),
            _ if why == overdue() => limit_error("call_time"),
            _ => system_error(why.message),
        }
    }

    /// Requests more answers if the goal waits after [`SideEvent::More`].
    pub fn resume(&mut self) {
        if std::mem::take(&mut self.is_paused) {
            self.step.iter().for_each(|step| step.resume());
        }
    }

    /// Requests more answers for a program that has taken the first ones.
    pub fn go_on(&mut self) {
        self.resume();
        self.runs_ahead = self.may_run_ahead;
    }

    /// Gives up if the last answer has not come by then.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Returns the next event if it comes at once.
    pub async fn next_at_once(&mut self) -> Option<Option<SideEvent>> {
        let event = timeout(GATHER_TIME, self.events.recv()).await.ok()?;
        self.is_paused = matches!(event, Some(SideEvent::More));
        Some(event)
    }

    /// Waits for the next event. `has_ended` tells whether the engine that waits for it is gone.
    pub async fn next(
        &mut self,
        has_ended: impl Fn() -> bool,
    ) -> Result<Option<SideEvent>, TimedOut> {
        let started = Instant::now();
        loop {
            let left = self.timeout.saturating_sub(started.elapsed());
            match timeout(left.min(ENGINE_CHECK_INTERVAL), self.events.recv()).await {
                Ok(event) => {
                    self.is_paused = matches!(event, Some(SideEvent::More));
                    return Ok(event);
                }
                Err(_) if left.is_zero() || has_ended() => return Err(TimedOut),
                Err(_) => {}
            }
        }
    }
}

/// No answer has arrived in time, or the waiting engine has ended.
pub struct TimedOut;

/// Returns the frame that ends a call, with an error or without further answers.
pub fn no_answers(call: u64, error: Option<Vec<u8>>) -> ToEngine {
    let (answers, output) = (Vec::new(), Vec::new());
    ToEngine::CallAnswers { call, answers, more: false, error, output }
}

/// Returns the encoded ball of a goal that threw.
pub fn thrown(term: Option<Vec<u8>>, text: &str) -> Option<Vec<u8>> {
    term.or_else(|| Term::string(text).encode().ok())
}
