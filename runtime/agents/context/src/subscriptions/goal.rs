//! A live goal, and what it is known by.

use super::answers::{Solved, Subscription};
use synod_api::Visitor;
use tokio::sync::{Notify, watch};

/// A goal as it was asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Asked {
    /// As a client has written it.
    Text(String),
    /// Encoded.
    Term(Vec<u8>),
    /// The name of a typed export, and its inputs.
    Typed(String, String),
}

/// Which goal it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    /// The agent that solves it.
    pub agent: String,
    /// What is solved.
    pub goal: Asked,
    /// Who asks. The answers may depend on that, so different callers share none.
    pub visitor: Option<Visitor>,
}

/// A live goal.
pub struct LiveGoal {
    /// Stands for the name, which is large, beside each key that the goal has read.
    pub(super) id: u64,
    /// What clients that share it have in common.
    pub name: Name,
    /// What came of solving it last. Its receivers are the clients.
    pub solved: watch::Sender<Solved>,
    /// The index that was applied when the last solving began. It also rises if the answers stay the same.
    pub seen: watch::Sender<u64>,
    /// Notified when what it has read has changed.
    pub changed: Notify,
}

impl LiveGoal {
    pub(super) fn new(id: u64, name: Name) -> Self {
        let (solved, seen) = Default::default();
        Self { id, name, solved, seen, changed: Notify::new() }
    }

    /// Returns a subscription for a further client. It may have just written, so it gets no answers from before `applied`.
    pub(super) fn join(&self, applied: u64) -> Subscription {
        if *self.seen.borrow() < applied {
            self.changed.notify_one();
        }
        Subscription::new(self.solved.subscribe()).not_before(self.seen.subscribe(), applied)
    }
}
