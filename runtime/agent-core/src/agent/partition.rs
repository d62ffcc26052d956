//! In what a partition differs from an agent: it never stands by, and takes only its share of the log.

use super::{Agent, Pending, Phase};
use crate::action::{Note, Question};
use crate::input::Release;
use crate::partitions::Router;
use crate::standing::Standing;

impl<C: Clone> Agent<C> {
    pub(super) fn claim_partition(&mut self) {
        let claim = self.tenure.claim(&self.program, self.tenure.epoch);
        self.ask(Question::Claim(claim), Pending::Standby);
    }

    /// A handler that runs is left to its end, since the answer of its `once_outside/2` would be lost.
    pub(super) fn check_partition(&mut self) {
        if !matches!(self.phase, Phase::Serving(serving) if !serving.is_idle) {
            self.ask(Question::Standing, Pending::CheckHeld);
        }
    }

    pub(super) fn leave_partition(&mut self) {
        let why = "the partition has moved to another node or program";
        self.end(Release::No, Note::Stopped(why.to_owned()));
    }

    /// A layout changes only with the epochs of all partitions. If this is a later one, nothing commits by it.
    pub(super) fn on_router(&mut self, standing: Standing) {
        if !standing.is_open {
            return self.with_engine(|it| it.unread = None);
        }
        self.queue.scan.routed_in = self.tenure.epoch;
        if !self.queue.scan.router.routes_as(&standing.partitioning) {
            self.queue.scan.router = Router::new(*standing.partitioning);
            self.queue.scan.watches_from = self.queue.scan.watches_from.max(self.queue.next());
            self.queue.go_to(self.tenure.cursor);
        }
    }
}
