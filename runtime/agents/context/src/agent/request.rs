//! Requests to an agent's task.

use synod_agent_core::Request;
use synod_api::{ErrorBody, Reloaded};
use synod_core::kb::Position;
use tokio::sync::mpsc;

/// A request, and where its replies go.
pub type TaskRequest = (Request, Client);
/// Takes the replies to a request, which is over when this is dropped.
pub type Client = mpsc::UnboundedSender<Reply>;

/// What a task replies to a request.
pub enum Reply {
    /// The program was loaded again, or why not.
    Loaded(Result<Reloaded, ErrorBody>),
    /// What has come of retrying the dead letter at a position.
    Retried(Position, Result<(), String>),
}

/// Returns the replies to a request when it is over, or the task has ended. `None` if that was before the request.
///
/// A request waits while a commit does, for a quorum or for room on the disk. What only reads should use the agent's status.
pub async fn request(to: &mpsc::Sender<TaskRequest>, it: Request) -> Option<Vec<Reply>> {
    let (client, mut received) = mpsc::unbounded_channel();
    to.send((it, client)).await.ok()?;
    let mut replies = Vec::new();
    loop {
        let reply = tokio::select! {
            biased;
            reply = received.recv() => reply,
            // A request that the task never received stays in the queue while there are senders.
            () = to.closed() => None,
        };
        let Some(reply) = reply else { return Some(replies) };
        replies.push(reply);
    }
}

/// Makes a request for which nobody waits, unless the task's queue is full.
pub fn tell(to: &mpsc::Sender<TaskRequest>, it: Request) {
    drop(to.try_send((it, mpsc::unbounded_channel().0)));
}
