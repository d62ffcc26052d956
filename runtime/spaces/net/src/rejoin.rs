//! Rejoining a space: a member whose log has lost acknowledged data asks the others to admit it under a new Raft id.
//!
//! The request is one to join, without a ticket. A token proves that the sender knows the space's key, and the
//! connection proves which member it is.

use super::Net;
use super::join::{JoinRequest, Joined, MemberProof, Reply, STREAM, joined, send_request};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;
use synod_api::hex::hex;
use synod_bridge::{Bridge, Lane, PeerId};
use synod_core::group;
use synod_core::level::Level;
use tokio::time::timeout;

/// How long connecting to a member may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a member may take to have this node admitted.
const REPLY_TIMEOUT: Duration = Duration::from_secs(15);

/// What a member that has lost its log still knows about the space.
#[derive(Clone, Debug)]
pub struct Lost<'a> {
    /// The space's id.
    pub space: [u8; 32],
    /// The members' key.
    pub key: [u8; 32],
    /// How often the space was recovered, as far as this node knows.
    pub generation: u64,
    /// The members' ids in the network, by Raft id.
    pub contacts: &'a BTreeMap<u64, Bytes>,
}

/// Asks the members, one after the other, until one has this node admitted. Fails with the errors of all of them.
pub async fn rejoin(
    net: &Net,
    node: &str,
    lost: Lost<'_>,
    nonce: [u8; 16],
) -> Result<Joined, String> {
    let Some(bridge) = net.bridge() else { return Err("the network is down".to_owned()) };
    let mut failures = Vec::new();
    let peers = lost.contacts.values().filter_map(|peer| PeerId::from_bytes(peer).ok());
    for peer in peers.filter(|peer| *peer != net.me) {
        let is_connected = connect(bridge, peer).await;
        let name = net.nodes().node_of(peer).unwrap_or_else(|| peer.to_string());
        if !is_connected {
            failures.push(format!("{name} cannot be reached"));
            continue;
        }
        let token = group::token(&lost.key, lost.generation, &net.me.to_bytes(), &peer.to_bytes());
        let request = JoinRequest {
            space: hex(&lost.space),
            secret: String::new(),
            node: node.to_owned(),
            nonce: hex(&nonce),
            level: Some(Level::SUPPORTED.0),
            proof: Some(MemberProof { token: hex(&token) }),
        };
        match timeout(REPLY_TIMEOUT, send_request(bridge, peer, &request, STREAM)).await {
            Ok(Ok(Reply::Welcome(welcome))) => return joined(welcome).map_err(|e| e.to_string()),
            Ok(Ok(Reply::Rejected { why })) => failures.push(format!("{name} says: {why}")),
            Ok(Err(e)) => failures.push(format!("{name}: {e}")),
            Err(_) => failures.push(format!("{name} has not answered in time")),
        }
    }
    if failures.is_empty() {
        failures.push("no other member is known".to_owned());
    }
    Err(failures.join("; "))
}

/// Connects to a member at any of its known addresses, or waits until it has connected to this node.
async fn connect(bridge: &Bridge, peer: PeerId) -> bool {
    let is_connected = || bridge.free(peer, Lane::Urgent).is_some();
    if is_connected() {
        return true;
    }
    let addresses = bridge.address_book().await.addresses(&peer);
    if matches!(timeout(CONNECT_TIMEOUT, bridge.reach(peer, addresses)).await, Ok(Ok(()))) {
        return true;
    }
    timeout(CONNECT_TIMEOUT, bridge.wait_connected(peer)).await.is_ok() || is_connected()
}
