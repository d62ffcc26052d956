//! Goals that are solved by agents of other nodes, and goals of other nodes that are solved here.
//!
//! After each chunk of answers, the engine that solves a goal waits until the client wants more, so no answer is
//! computed in vain. If the client stops the goal or its stream breaks, the goal ends.
//!
//! There is no timeout for answers, since a goal may take long. A stream ends with its connection, and the
//! connection when the peer is gone.

mod client;

use crate::Peers;
use crate::lookup;
pub use crate::lookup::Location;
use crate::stream;
pub use client::RemoteGoal;
pub use client::only_observed;
pub use client::out_of_reach;
pub use client::solve;
use std::io;
use std::sync::Arc;
use synod_net::{Net, Rights};
use tokio::time::timeout;

/// Returns the other nodes that run an agent, in spaces that `rights` cover.
pub async fn locate(
    peers: &Peers,
    agent: &str,
    space: Option<&str>,
    rights: &Rights,
) -> Option<(Arc<Net>, Vec<Location>)> {
    let net = peers.net().filter(|_| rights.cover_agent(agent))?;
    // What others may reach depends on who they are.
    let is_kept = matches!(rights, Rights::Own) && space.is_none();
    if is_kept && let Some(known) = peers.locations.of(agent) {
        return Some((net, known));
    }
    let locations = lookup::find(&net, agent, space, rights).await;
    if locations.is_empty() {
        return None;
    }
    if is_kept {
        peers.locations.set(agent, &locations);
    }
    Some((net, locations))
}

/// Fails if the peer takes longer than `stream::PEER_TIMEOUT`.
pub async fn with_timeout<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "timed out waiting for the peer");
    timeout(stream::PEER_TIMEOUT, work).await.map_err(silent)?
}
