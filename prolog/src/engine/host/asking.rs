//! Host calls that the node answers.

use super::{Host, Reply};
use crate::engine::ask::ask_node;
use crate::frame::Ask;
use crate::terms::arguments::{chars, encoded};
use crate::terms::errors::Ball;
use synod_term::Term;

impl Host {
    pub(super) fn ask(&mut self, ask: Ask) -> Result<Term, Ball> {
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

    /// Begins a goal of `once_outside/2`. Returns `done(Goal)` if it has an answer from before, else `none`.
    pub(super) fn begin_outside(&mut self, key: &Term) -> Result<Term, Ball> {
        if self.run.recorded.is_some() {
            let known = self.run.test_answers.get(&*encoded(key)?).cloned();
            return Ok(known.map_or(Term::atom("none"), |it| Term::structure("done", [it])));
        }
        self.check_call(true)?;
        let known = self.ask(Ask::Outside { key: encoded(key)?.to_vec() })?;
        if known == Term::atom("none") {
            self.batch.callers.enter_outside();
        }
        Ok(known)
    }

    /// Keeps the answer of such a goal.
    pub(super) fn end_outside(&mut self, key: &Term, goal: &Term) -> Result<(), Ball> {
        if self.run.recorded.is_some() {
            self.run.test_answers.insert(encoded(key)?.to_vec(), goal.clone());
            return Ok(());
        }
        self.batch.callers.leave_outside();
        let goal = encoded(goal).inspect_err(|_| drop(self.ask(Ask::FailedOutside)))?;
        self.ask(Ask::DoneOutside { key: encoded(key)?.to_vec(), goal: goal.to_vec() }).map(drop)
    }
}
