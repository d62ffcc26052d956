//! Requests to an agent's task.

use synod_api::{ErrorBody, Reloaded};
use synod_core::kb::Position;
use tokio::sync::{mpsc, oneshot};

/// A request to an agent's task.
pub(crate) enum TaskRequest {
    /// Ends the agent.
    Stop { release: Release, done: oneshot::Sender<()> },
    /// Loads the program again. If that fails, nothing changes.
    Load { reason: LoadReason, done: LoadReply },
    /// Hands letters to the handler again.
    Retry(Vec<Retry>),
    /// Has the agent begin no event after an index. `done` is dropped when it knows.
    StopAfter { index: u64, done: oneshot::Sender<()> },
    /// Checks whether this node still holds the agent.
    CheckHeld,
}

/// Which node may run an agent that ends on this one.
pub(crate) enum Release {
    /// This one, when it is back.
    No,
    /// Any that stands by.
    ToAny,
    To(String),
}

/// Why a fresh engine takes over. Of several reasons, the last in this order counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LoadReason {
    /// The old engine has grown too large or has died.
    #[default]
    Renew,
    /// A client asked for the program as it is now.
    Reload,
    /// A client asked for the agent to begin anew.
    Restart,
}

/// Receives the result of a takeover that a client asked for.
pub(crate) type LoadReply = oneshot::Sender<Result<Reloaded, ErrorBody>>;

/// A letter to be retried, and where the result is sent.
#[derive(Debug)]
pub(crate) struct Retry {
    pub(crate) position: Position,
    pub(crate) trigger: Vec<u8>,
    pub(crate) results: mpsc::UnboundedSender<(Position, Result<(), String>)>,
}

impl Retry {
    pub(crate) fn report(self, outcome: Result<(), String>) {
        // The client may be gone.
        drop(self.results.send((self.position, outcome)));
    }
}
