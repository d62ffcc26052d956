//! Commits what came of entries of the agenda.

use std::time::Duration;
use synod_agent_core::agenda::MAX_TAKEN;
use synod_core::command::{Draft, Op};
use synod_space::{Committed, NodeSession, NotProposed, Space, commit_draft};
use tokio::time::sleep;

/// How long to wait for a space that takes no writes, or for this node's turn.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// The longest sleep, since the clock may be set or the machine suspended meanwhile.
const MAX_SLEEP: Duration = Duration::from_secs(10);

/// Commits as many results in one transaction as the space takes.
pub struct Writer {
    /// How many entries the next command may take. One that is cancelled meanwhile has all of them refused.
    pub max: usize,
}

impl Default for Writer {
    fn default() -> Self {
        Self { max: MAX_TAKEN }
    }
}

impl Writer {
    /// Tries once. Returns whether it is committed.
    pub async fn commit(&mut self, space: &Space, by: &NodeSession, ops: Vec<Op>) -> bool {
        let draft = Draft { version: 0, reads: Vec::new(), ops };
        let committed = match by.next(space).await {
            Ok(number) => commit_draft(space, &[number.once], draft).await,
            Err(_) => Committed::NotProposed(NotProposed::NoQuorum),
        };
        match committed {
            Committed::At(_) => self.max = (self.max * 2).min(MAX_TAKEN),
            Committed::Conflict(_) | Committed::NotProposed(NotProposed::TooLarge)
                if self.max > 1 =>
            {
                self.max /= 2
            }
            _ => sleep(RETRY_INTERVAL).await,
        }
        matches!(committed, Committed::At(_))
    }
}

/// Sleeps towards a time, or for ever without one.
pub async fn sleep_towards(due: Option<u64>, now: u64) {
    match due {
        Some(due) => sleep(Duration::from_micros(due.saturating_sub(now)).min(MAX_SLEEP)).await,
        None => std::future::pending().await,
    }
}
