//! Who may observe a space: the checks against its [`Roll`], and the changes of that.
//!
//! An observer that leaves says so on a stream, with its proof as JSON. The answer is whether it was dropped.

use super::Net;
use crate::framing::{receive_json, send_json};
use bytes::Bytes;
use std::io;
use std::time::Duration;
use synod_api::hex::{fixed, hex};
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{PeerId, Stream};
use synod_core::group::observer::{Roll, observers_key, proof};
use synod_core::registry::{Entry, Registry};
use synod_space::Space;

/// The protocol by which an observer leaves.
pub(super) const LEAVE_STREAM: &str = "synod/leave/observer/1";
/// How long an observer that leaves waits for the voters.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a change is tried while others come first. Observers that use one ticket at once take turns.
const MAX_ATTEMPTS: usize = 128;

/// A node on the roll of a space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observer {
    /// The node's name; empty if it is not known.
    pub node: String,
    /// Its id in the network.
    pub peer: Bytes,
    /// The last index that it has applied, if its record is in the directory.
    pub index: Option<u64>,
}

/// Whether a peer with the observers' key may read a space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    Granted,
    Denied,
    /// This node cannot tell, since it may be behind.
    Unknown,
}

/// The observers of a space, except this node.
pub fn observers_of(net: &Net, space: &Space) -> Vec<Observer> {
    let (heard, me) = (net.nodes.observers_of(&space.id()), net.me.to_bytes());
    let observer = |(peer, node): (&Bytes, &String)| {
        let heard = heard.iter().find(|(_, known, _)| known == peer);
        let node = heard.filter(|_| node.is_empty()).map_or(node, |(node, ..)| node).clone();
        Observer { node, peer: peer.clone(), index: heard.map(|(.., index)| *index) }
    };
    space.roll().observers().iter().filter(|(peer, _)| **peer != me).map(observer).collect()
}

/// The proof that this node shows a peer for a space that it observes.
pub(super) fn proof_for(net: &Net, space: &Space, peer: PeerId) -> io::Result<[u8; 16]> {
    let found = net.observed.find(&space.id());
    let (_, key) = found.ok_or_else(|| io::Error::other("it is not open"))?;
    Ok(proof(&key, &net.me.to_bytes(), &peer.to_bytes()))
}

/// The space whose observers' key a peer has proven to know. Removed members and observers know it, too.
pub(super) fn space_of_observer(net: &Net, peer: PeerId, given: &[u8; 16]) -> Option<Space> {
    let (from, to) = (peer.to_bytes(), net.me.to_bytes());
    let of_members = net.routes.all().into_iter();
    let of_members = of_members.map(|(space, key)| (space, observers_key(&key)));
    let mut all = of_members.chain(net.observed.all());
    all.find(|(_, key)| proof(key, &from, &to) == *given).map(|(space, _)| space)
}

/// Decides about a peer that has shown the observers' key. What is sent to it must have been read before a call of
/// this, or be checked by [`may_read`]: it may be from after the peer's removal otherwise.
pub(super) async fn access(net: &Net, space: &Space, peer: PeerId) -> Access {
    let id = peer.to_bytes();
    if space.roll().admits(&id) {
        return Access::Granted;
    }
    if !space.log_server().can_sign() || space.quorum_index().await.is_none() {
        return Access::Unknown;
    }
    let node = net.nodes.node_of(peer).unwrap_or_default();
    let enrol = |roll: &Roll| {
        Ok(if roll.is_open() && !roll.admits(&id) { roll.enrol(&id, &node) } else { Vec::new() })
    };
    match change(space, enrol).await {
        Ok(()) if space.roll().admits(&id) => Access::Granted,
        Ok(()) => Access::Denied,
        Err(e) => {
            tracing::debug!("{peer} was not put on the roll of {}: {}", space.name(), e.message);
            Access::Unknown
        }
    }
}

/// Whether a peer may have the log up to an index. An observer has entries before it has applied them.
pub(super) async fn may_read(space: &Space, peer: PeerId, index: u64) -> bool {
    space.wait_for_index(index).await && space.roll().admits(&peer.to_bytes())
}

/// Writes the changes that follow from the roll, if there are any. They are computed again after a conflict.
pub(super) async fn change(
    space: &Space,
    changes_of: impl Fn(&Roll) -> Result<Vec<Entry>, ErrorBody>,
) -> Result<(), ErrorBody> {
    for _ in 0..MAX_ATTEMPTS {
        let changes = changes_of(&space.roll())?;
        if changes.is_empty() {
            return Ok(());
        }
        if space.register(Registry::Settings, changes).await? {
            return Ok(());
        }
    }
    Err(error(Code::Busy, "others are changing the observers of this space: try again"))
}

/// Ends the access of these observers, and of those of earlier releases that are not on the roll yet.
pub async fn drop_observers(space: &Space, peers: &[Bytes]) -> Result<(), ErrorBody> {
    change(space, |roll| Ok(roll.drop_all(peers))).await
}

/// Asks the voters to drop this node from the roll. It stays there if none can be reached.
pub(super) async fn leave(net: &Net, space: &Space) {
    let voters = space.observer_status().map(|it| it.voters).unwrap_or_default();
    let ask_all = async {
        for voter in voters.iter().filter_map(|it| PeerId::from_bytes(it).ok()) {
            if ask_to_leave(net, space, voter).await.unwrap_or(false) {
                return true;
            }
        }
        false
    };
    if !tokio::time::timeout(LEAVE_TIMEOUT, ask_all).await.unwrap_or(false) {
        tracing::warn!(
            "the members of {} still list this node as an observer: `synod space remove {}` there",
            space.name(),
            net.node
        );
    }
}

async fn ask_to_leave(net: &Net, space: &Space, voter: PeerId) -> io::Result<bool> {
    let proof = proof_for(net, space, voter)?;
    let bridge = net.bridge().ok_or(io::ErrorKind::NetworkDown)?;
    let mut stream = bridge.open(voter, LEAVE_STREAM).await.map_err(io::Error::other)?;
    send_json(&mut stream, &hex(&proof)).await?;
    receive_json(&mut stream).await
}

/// Receives a proof as JSON, and returns the space that it is for.
pub(super) async fn proven_space(
    net: &Net,
    peer: PeerId,
    stream: &mut Stream,
) -> io::Result<Space> {
    let proof: String = receive_json(stream).await?;
    let space = fixed(&proof).and_then(|proof| space_of_observer(net, peer, &proof));
    space.ok_or_else(|| io::Error::other("it has not proven that it observes a space here"))
}

/// Answers an observer that leaves.
pub(super) async fn serve_leave(net: &Net, peer: PeerId, mut stream: Stream) -> io::Result<()> {
    let space = proven_space(net, peer, &mut stream).await?;
    let id = [Bytes::from(peer.to_bytes())];
    let leave = |roll: &Roll| {
        Ok(if roll.observers().contains_key(&id[0]) { roll.drop_all(&id) } else { Vec::new() })
    };
    let is_dropped = space.quorum_index().await.is_some() && change(&space, leave).await.is_ok();
    send_json(&mut stream, &is_dropped).await
}
