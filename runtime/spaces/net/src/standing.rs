//! Where a node stands in a space, for nodes that Raft does not compare: those without a leader, and those that a
//! recovery has parted.
//!
//! A stream carries a [`Request`] as JSON, and then the other node's [`Standing`], or null if it lacks the space.

use super::Net;
use crate::framing::{receive_json, send_json};
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use std::io;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_bridge::{PeerId, Stream};
use synod_core::apply::MemberRole;
use synod_core::group::token;
use synod_space::Space;

/// The stream's protocol.
pub(super) const STREAM: &str = "synod/standing/1";
/// How long a peer may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What a node says to a peer of its own log of a space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    /// Its generation.
    pub generation: u64,
    /// Its Raft id, if it is a member.
    pub member: Option<u64>,
    /// The peer's last Raft id, if the peer was removed.
    pub has_removed: Option<u64>,
    /// The index of the last recovery, if that was on this node.
    pub recovered_at: Option<u64>,
    /// The term and the index of its last entry, if the peer is a member and the space could be recovered on this node.
    /// Of two logs, the one with the greater pair has all that is committed in the other.
    pub log_end: Option<(u64, u64)>,
    /// The Raft ids of removed members, if the peer is a member.
    #[serde(default)]
    pub removed: Vec<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    /// Proves that the sender has the space's key. It is of the sender's generation.
    token: String,
    /// Whether that generation began with a recovery on the sender.
    is_survivor: bool,
}

impl Net {
    /// What this node would say to a peer.
    pub async fn own_standing(&self, space: &Space, peer: PeerId) -> Standing {
        let (membership, peer) = (space.membership(), peer.to_bytes());
        let me = membership.of_peer(&self.me.to_bytes());
        let can_recover = me.is_some_and(|(_, me)| me.part != MemberRole::Admitted)
            && space.check_requests().is_ok();
        let log_end = match can_recover && membership.of_peer(&peer).is_some() {
            true => space.log_end().await,
            false => None,
        };
        Standing {
            generation: space.generation(),
            member: me.map(|(id, _)| id),
            has_removed: membership.removed_peer(&peer).map(|(id, _)| id),
            recovered_at: self.recovered_at(space),
            log_end: log_end.map(|end| (end.term, end.index)),
            removed: membership
                .removed_ids()
                .filter(|_| membership.of_peer(&peer).is_some())
                .collect(),
        }
    }

    /// Asks a peer. `None` if it does not have the space. A former member learns by this of a recovery on this node.
    pub fn standing_of<'a>(
        &'a self,
        space: &'a Space,
        peer: PeerId,
    ) -> BoxFuture<'a, io::Result<Option<Standing>>> {
        Box::pin(async move {
            let closed = || io::Error::other("the space is not open");
            let (_, key) = self.routes.find(&space.id()).ok_or_else(closed)?;
            let bridge = self.bridge().ok_or_else(closed)?;
            let token = token(&key, space.generation(), &self.me.to_bytes(), &peer.to_bytes());
            let is_survivor = self.recovered_at(space).is_some();
            let request = Request { token: hex(&token), is_survivor };
            let asked = async {
                let mut stream = bridge.open(peer, STREAM).await.map_err(io::Error::other)?;
                send_json(&mut stream, &request).await?;
                receive_json(&mut stream).await
            };
            tokio::time::timeout(ANSWER_TIMEOUT, asked).await?
        })
    }

    /// Asks the connected members who was removed, while no leader tells this node.
    pub fn learn_of_removals<'a>(&'a self, space: &'a Space) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if space.leaderless_for().is_none() || space.observer_status().is_some() {
                return space.settle_removals().await;
            }
            let membership = space.membership();
            let connected =
                membership.members().values().filter(|it| self.reaches(&it.peer, &space.id()));
            let peers = connected
                .filter_map(|it| PeerId::from_bytes(&it.peer).ok())
                .filter(|peer| *peer != self.me);
            let own = membership.of_peer(&self.me.to_bytes()).map(|(id, _)| id);
            let ask = async |peer| {
                let Ok(Some(theirs)) = self.standing_of(space, peer).await else { return };
                // After a recovery, each side has removed the other.
                if theirs.generation == space.generation() {
                    space
                        .hear_of_removals(theirs.removed.into_iter().filter(|id| Some(*id) != own));
                }
            };
            join_all(peers.map(ask)).await;
        })
    }

    fn recovered_at(&self, space: &Space) -> Option<u64> {
        let membership = space.membership();
        let (_, me) = membership.of_peer(&self.me.to_bytes())?;
        let own = membership.recovery().filter(|it| it.node == me.node && me.since <= it.index);
        own.map(|recovery| recovery.index)
    }
}

/// Serves a stream of a member, or of a former one.
pub(super) async fn serve(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let request: Request = receive_json(&mut stream).await?;
    let token = fixed(&request.token).ok_or_else(|| io::Error::other("a malformed token"))?;
    let Some((space, key, theirs)) = net.routes.of_any_generation(peer, &token) else {
        return send_json(&mut stream, &None::<Standing>).await;
    };
    // Only the survivor is believed: the space can tell whether that was a member, but not who has joined it since.
    if request.is_survivor && super::vouchers::verify(net, &space, peer).await {
        net.routes.report_generation(&space, &key, peer, theirs);
    }
    send_json(&mut stream, &net.own_standing(&space, peer).await).await
}
