//! What a node keeps of a space beside its log, such as blobs. Raft does not copy that, so the node asks its parts before it
//! relies on a copy, or gives one up.

use std::time::Duration;
use synod_api::{Code, ErrorBody, error};

/// The folder in a space's folder into which a restore puts blobs, by their hashes. The node takes them from there.
pub const RESTORED_BLOBS: &str = "blobs";

/// Where and when the copies have to be complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Copies {
    /// On this node, at some time since it opened the space.
    Once,
    /// On this node, with all that has been acknowledged.
    Here,
    /// On the other members that can be reached, since this node is about to leave.
    Elsewhere,
}

/// Waits some time for the copies of a space. The code is `busy` if they take longer.
pub async fn wait_for_copies(
    space: &str,
    patience: Duration,
    copying: impl Future<Output = Result<(), ErrorBody>>,
) -> Result<(), ErrorBody> {
    let busy = |_| error(Code::Busy, format!("the blobs of {space} are still being copied"));
    tokio::time::timeout(patience, copying).await.map_err(busy)?
}
