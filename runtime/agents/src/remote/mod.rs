//! Goals that are solved by agents of other nodes, and goals of other nodes that are solved here.
//!
//! After each chunk of answers, the engine that solves a goal waits until the client wants more, so no answer is
//! computed in vain. If the client stops the goal or its stream breaks, the goal ends.
//!
//! There is no timeout for answers, since a goal may take long. A stream ends with its connection, and the
//! connection when the peer is gone.

mod client;
mod inbox;
mod place;
mod place_wire;
mod server;

use super::Context;
use super::peers::lookup::{self, Location};
use super::peers::stream;
pub use client::only_observed;
pub(super) use client::{RemoteGoal, out_of_reach, solve};
pub(crate) use place::PLACE;
use std::io;
use std::sync::Arc;
use synod_net::{Net, Rights};
use tokio::time::timeout;

impl Context {
    /// Returns the other nodes that run an agent, in spaces that `rights` cover.
    pub(super) async fn locate(
        &self,
        agent: &str,
        space: Option<&str>,
        rights: &Rights,
    ) -> Option<(Arc<Net>, Vec<Location>)> {
        let net = self.net().filter(|_| rights.cover_agent(agent))?;
        // What others may reach depends on who they are.
        let is_kept = matches!(rights, Rights::Own) && space.is_none();
        if is_kept && let Some(known) = self.locations.of(agent) {
            return Some((net, known));
        }
        let locations = lookup::find(&net, agent, space, rights).await;
        if locations.is_empty() {
            return None;
        }
        if is_kept {
            self.locations.set(agent, &locations);
        }
        Some((net, locations))
    }

    /// Sends a term to an agent of this node or another one.
    pub(super) async fn send_anywhere(
        &self,
        to: &str,
        from: &str,
        term: &[u8],
        rights: &Rights,
    ) -> Result<(), String> {
        if self.send(to, from, term, rights) {
            return Ok(());
        }
        let Some((net, locations)) = self.locate(to, None, rights).await else {
            return Err(format!("nothing was sent to {to}: no such agent is known"));
        };
        // There is at least one.
        let sent = locations
            .first()
            .map_or(Ok(()), |location| self.outbox.send(&net, location, to, from, term));
        sent.map_err(|why| format!("nothing was sent to {to}: {why}"))
    }
}

/// Fails if the peer takes longer than [`stream::PEER_TIMEOUT`].
async fn with_timeout<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the peer is silent");
    timeout(stream::PEER_TIMEOUT, work).await.map_err(silent)?
}
