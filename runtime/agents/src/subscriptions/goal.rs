//! A live goal, and what it is known by.

use super::answers::Solved;
use synod_api::Scope;
use tokio::sync::{Notify, watch};

/// A goal as it was asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Asked {
    Text(String),
    /// Encoded.
    Term(Vec<u8>),
}

/// Which goal it is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name {
    pub(crate) agent: String,
    pub(crate) goal: Asked,
    /// Whether clients ask who may call only what the program exports.
    pub(crate) is_visitor: bool,
    /// What they are kept to.
    pub(crate) scope: Option<Scope>,
}

/// A live goal.
pub(crate) struct LiveGoal {
    pub(crate) name: Name,
    pub(crate) solved: watch::Sender<Solved>,
    /// Notified when what it has read has changed.
    pub(crate) changed: Notify,
}

impl LiveGoal {
    pub(super) fn new(name: Name) -> Self {
        Self { name, solved: watch::Sender::default(), changed: Notify::new() }
    }
}
