//! Host calls that the node answers.

use super::arguments::{chars, decoded};
use super::{Host, Reply};
use crate::engine::errors::Ball;
use crate::engine::facts::encoded;
use crate::engine::link::Link;
use crate::engine::run::unexpected;
use crate::frame::{Ask, FromEngine, ToEngine};
use synod_core::term::Term;

impl Host {
    pub(in crate::engine) fn ask(&mut self, ask: Ask) -> Result<Term, Ball> {
        ask_node(&mut self.link, ask)
    }

    /// Has a capability of the node solve a goal. That may move a large file, which is not the program's time.
    pub(super) fn ask_capability(
        &mut self,
        goal: &Term,
        file: Option<&Term>,
    ) -> Result<Reply, Ball> {
        let ask = Ask::Capability { goal: encoded(goal)?.to_vec(), file: file.map(chars) };
        self.watchdog.without_timer(|| ask_node(&mut self.link, ask)).map(Reply::Term)
    }
}

/// Asks the node something, and waits for the answer.
pub(in crate::engine) fn ask_node(link: &mut Link, ask: Ask) -> Result<Term, Ball> {
    link.send(&FromEngine::Ask { ask });
    match link.receive() {
        ToEngine::Reply { error: Some(error), .. } => Err(decoded(&error)?),
        ToEngine::Reply { answer: Some(answer), .. } => decoded(&answer),
        ToEngine::Reply { .. } => Ok(Term::EMPTY),
        other => unexpected("a reply", &other),
    }
}
