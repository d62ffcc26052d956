//! Connects nodes through their private network when nothing else does, as after the end of the introducer that relayed for
//! them. Their spaces go on that way.

use super::Running;
use crate::claim::Claim;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use synod_bridge::{Bridge, Multiaddr, PeerId, Protocol};
use synod_net::Net;
use tokio::time::sleep;

/// A member is dialed if it is missing at two checks in a row, so that the usual addresses come first.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Dials the members that answer on a direct path and are not connected, until the network is closed.
pub(super) async fn rescue(running: Weak<Running>, net: Arc<Net>) {
    let mut missed = BTreeSet::<PeerId>::new();
    loop {
        sleep(CHECK_INTERVAL).await;
        let (Some(running), Some(bridge)) = (running.upgrade(), net.bridge()) else { return };
        let mut missing = running.members();
        missing.retain(|it| !net.is_connected(&it.peer.to_bytes()));
        missing.retain(|it| running.worker.plane().is_direct(&it.key));
        drop(running);
        let due = missing.iter().filter(|it| missed.contains(&it.peer));
        join_all(due.map(|member| dial(bridge, member))).await;
        missed = missing.iter().map(|it| it.peer).collect();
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
