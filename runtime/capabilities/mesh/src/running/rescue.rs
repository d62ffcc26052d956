//! Connects nodes through their private network when nothing else does, as after the end of the introducer that relayed for
//! them. Their spaces go on that way.

use super::Running;
use crate::claim::Claim;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_bridge::{Bridge, Multiaddr, PeerId, Protocol, is_relayed};
use synod_net::Net;
use tokio::time::sleep;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// For how many checks the usual addresses come first, since a connection through the network ends with it. While this node
/// has a relay, that is longer than a failed dial takes.
const PATIENCE: u32 = 3;
const PATIENCE_WITH_RELAY: u32 = 20;

/// Dials the members that answer on a direct path and are not connected, until the network is closed.
pub(super) async fn rescue(running: Weak<Running>, net: Arc<Net>) {
    let mut missed = BTreeMap::<PeerId, u32>::new();
    loop {
        sleep(CHECK_INTERVAL).await;
        let (Some(running), Some(bridge)) = (running.upgrade(), net.bridge()) else { return };
        let mut missing = running.members();
        missing.retain(|it| !net.is_connected(&it.peer.to_bytes()));
        missing.retain(|it| running.worker.plane().is_direct(&it.key));
        drop(running);
        missed =
            missing.iter().map(|it| (it.peer, missed.get(&it.peer).unwrap_or(&0) + 1)).collect();
        for member in &missing {
            let has_relay = bridge.listening().await.iter().any(is_relayed);
            if missed[&member.peer].is_multiple_of(if has_relay {
                PATIENCE_WITH_RELAY
            } else {
                PATIENCE
            }) {
                dial(bridge, member).await;
            }
        }
    }
}

/// Dials a member's address in the network, at the ports of TCP that its node is known to listen on.
async fn dial(bridge: &Bridge, member: &Claim) {
    let inside = |address: &Multiaddr| match address.iter().collect::<Vec<_>>()[..] {
        [_, Protocol::Tcp(port)] => Some(Multiaddr::from(member.ip()).with(Protocol::Tcp(port))),
        _ => None,
    };
    let known = bridge.address_book().await.addresses(&member.peer);
    let addresses: BTreeSet<Multiaddr> = known.iter().filter_map(inside).collect();
    bridge.try_once(member.peer, addresses.into_iter().collect()).await;
}
