//! Host calls that the node answers.

use super::{Host, Reply};
use crate::engine::arguments::chars;
use crate::engine::ask::ask_node;
use crate::engine::errors::Ball;
use crate::engine::facts::encoded;
use crate::frame::Ask;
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
}
