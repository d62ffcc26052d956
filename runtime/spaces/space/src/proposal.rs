//! Commands that this node has proposed, and how they end.

use super::availability::Unavailable;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use synod_api::{Code, ErrorBody, error};
use synod_core::apply::Outcome;
use tokio::sync::{mpsc, oneshot};

/// The maximum number of pending proposals in a space. Further ones are refused as busy.
pub const MAX_PROPOSALS: usize = 65_536;
/// The maximum size of their commands, in bytes. A single larger command is accepted.
pub const MAX_PROPOSAL_BYTES: usize = 64 << 20;

/// Where to send the result of a proposal.
#[derive(Debug)]
pub enum Reply {
    /// A channel for one result, with the command's index if it is in the log. It is dropped if the outcome is unknown.
    Once(oneshot::Sender<(Option<u64>, Ended)>),
    /// A stream of results, and the client's number for this one. `None` means that the outcome is unknown.
    Stream(mpsc::UnboundedSender<(u64, Option<Ended>)>, u64),
}

/// A pending proposal. If it is dropped, its outcome is unknown.
#[derive(Debug)]
pub(super) struct Pending {
    reply: Option<Reply>,
    bytes: usize,
    counts: Arc<PendingCounts>,
}

impl Pending {
    /// Counts a new proposal. `None` if too many are pending.
    pub(super) fn try_new(counts: &Arc<PendingCounts>, bytes: usize, reply: Reply) -> Option<Self> {
        let PendingCounts { proposals, bytes: total } = &**counts;
        let (before, bytes_before) =
            (proposals.fetch_add(1, Ordering::Relaxed), total.fetch_add(bytes, Ordering::Relaxed));
        let fits = bytes_before == 0 || bytes_before + bytes <= MAX_PROPOSAL_BYTES;
        let pending = Self { reply: Some(reply), bytes, counts: Arc::clone(counts) };
        if before < MAX_PROPOSALS && fits {
            return Some(pending);
        }
        pending.cancel();
        None
    }

    /// Ends the proposal without a reply.
    pub(super) fn cancel(mut self) {
        self.reply = None;
    }

    /// Sends the result of a command that is not in the log.
    pub(super) fn end(self, ended: Ended) {
        self.end_at(None, ended);
    }

    /// Sends the result.
    pub(super) fn end_at(mut self, index: Option<u64>, ended: Ended) {
        // A receiver that is gone can ask for the outcome by the number of the command.
        match self.reply.take() {
            Some(Reply::Once(sender)) => drop(sender.send((index, ended))),
            Some(Reply::Stream(sender, number)) => drop(sender.send((number, Some(ended)))),
            None => {}
        }
    }
}

impl Drop for Pending {
    fn drop(&mut self) {
        let PendingCounts { proposals, bytes } = &*self.counts;
        proposals.fetch_sub(1, Ordering::Relaxed);
        bytes.fetch_sub(self.bytes, Ordering::Relaxed);
        if let Some(Reply::Stream(sender, number)) = self.reply.take() {
            drop(sender.send((number, None)));
        }
    }
}

/// The number and the size of the pending proposals in a space.
#[derive(Debug, Default)]
pub(super) struct PendingCounts {
    proposals: AtomicUsize,
    bytes: AtomicUsize,
}

impl PendingCounts {
    /// Returns the number of proposals, and their size in bytes.
    pub(super) fn get(&self) -> (u64, u64) {
        let read = |n: &AtomicUsize| n.load(Ordering::Relaxed) as u64;
        (read(&self.proposals), read(&self.bytes))
    }
}

/// The result of a proposal whose outcome is known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ended {
    /// The command is in the log, and was applied or refused.
    Applied(Outcome),
    /// The command is not in the log and never will be.
    NotProposed(NotProposed),
}

/// Why a command did not enter the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotProposed {
    /// Too many proposals are pending.
    #[error("too many writes are pending: try again in a moment")]
    Busy,
    /// The command exceeds the size of a log entry.
    #[error("the command exceeds the size limit of a log entry: split it into several")]
    TooLarge,
    /// The space does not accept writes on this node.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// No leader was found in time.
    #[error(
        "no quorum of the space's voters can be reached, and nothing was written: `synod space members` \
         shows who is missing; reads of this node's own state go on"
    )]
    NoQuorum,
    /// The node is shutting down.
    #[error("the node is going down: ask again when it is up")]
    Stopping,
}

/// The error of a proposal whose outcome is unknown: it may be in the log, or get there later.
pub fn unknown_outcome() -> ErrorBody {
    error(
        Code::Unknown,
        "the outcome is unknown: this node has not seen the command in the log in time, and it may still get there; \
         check whether it did before you send it again",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_under_way_is_bounded_and_always_told_or_unknown() {
        let counts = Arc::default();
        let (sender, mut replies) = mpsc::unbounded_channel();
        let propose = |n, bytes| Pending::try_new(&counts, bytes, Reply::Stream(sender.clone(), n));
        let large = propose(1, MAX_PROPOSAL_BYTES + 1).unwrap();
        assert!(propose(2, 1).is_none(), "nothing beside a larger one");
        drop(large);
        assert_eq!(replies.try_recv().unwrap(), (1, None), "its outcome is unknown");
        let halves = [3, 4].map(|n| propose(n, MAX_PROPOSAL_BYTES / 2).unwrap());
        assert!(propose(5, 1).is_none());
        let busy = Ended::NotProposed(NotProposed::Busy);
        halves.into_iter().for_each(|half| half.end(busy.clone()));
        assert_eq!(replies.try_recv().unwrap(), (3, Some(busy.clone())));
        assert_eq!(replies.try_recv().unwrap(), (4, Some(busy)));
        let all: Vec<_> = (0..MAX_PROPOSALS as u64).map_while(|n| propose(n, 0)).collect();
        assert_eq!(all.len(), MAX_PROPOSALS);
        assert!(propose(6, 0).is_none());
        assert!(replies.try_recv().is_err(), "a refused proposal has no reply");
        drop(all);
        assert!(propose(7, 1).is_some());
    }
}
