//! Reconnects the members of a space, however few connections the bridge would keep by itself: members that are not
//! connected are dialed repeatedly at all their known addresses.

use super::{Net, Nodes, peer_address};
use std::collections::BTreeSet;
use std::sync::Weak;
use std::time::Duration;
use synod_bridge::{Multiaddr, PeerId, is_loopback, is_relayed};
use synod_space::Space;

/// How often to look for members that are not connected.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The maximum number of addresses that are dialed at a time.
const MAX_DIALS: usize = 16;
/// How many voters of an observed space a node connects to. Of two voters, one is not the leader.
const OBSERVED_VOTERS: usize = 2;

/// Reconnects missing members while the network is up.
pub(super) async fn run(net: Weak<Net>) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut added = BTreeSet::new();
    loop {
        ticks.tick().await;
        let Some(bridge) = net.upgrade().and_then(|net| net.bridge().cloned()) else { return };
        let Some(missing) = net.upgrade().map(|net| missing_peers(&net)) else { return };
        if missing.is_empty() {
            continue;
        }
        let Some(announced) = net.upgrade().map(|net| announced_by(&net.nodes, &missing)) else {
            return;
        };
        bridge.learn(announced).await;
        let known = bridge.address_book().await;
        let mut candidates = Vec::new();
        for peer in missing {
            let addresses = known.addresses(&peer).into_iter();
            let addresses: Vec<_> = addresses
                .filter_map(|address| peer_address(&address.to_string(), peer).ok())
                .collect();
            if !addresses.is_empty() && added.insert(peer) {
                // The bridge dials peers in its address book itself, and does not forget them.
                for address in &addresses {
                    drop(bridge.add(address.clone()).await);
                }
            }
            // The bridge dials all addresses at once. One that does not answer would hold that up, and behind NAT none
            // does but the relay's.
            let is_wanted = known.peers.get(&peer).is_some_and(|known| known.wanted);
            if !is_wanted || !addresses.iter().any(is_relayed) {
                candidates.extend(addresses);
            }
        }
        for address in candidates.into_iter().take(MAX_DIALS) {
            let bridge = bridge.clone();
            tokio::spawn(async move { drop(bridge.connect(address).await) });
        }
    }
}

/// The addresses that peers have announced for other hosts. Lists of peers have only two of each.
fn announced_by(nodes: &Nodes, peers: &BTreeSet<PeerId>) -> Vec<(PeerId, Multiaddr)> {
    let of = |peer: &PeerId| {
        let (peer, addresses) = (*peer, nodes.addresses_of(*peer).into_iter());
        addresses.filter(|address| !is_loopback(address)).map(move |address| (peer, address))
    };
    peers.iter().flat_map(of).collect()
}

/// The peers that this node should be connected to and is not.
fn missing_peers(net: &Net) -> BTreeSet<PeerId> {
    let mut missing = BTreeSet::new();
    for (space, _) in net.routes.all() {
        for member in space.membership().members().values() {
            let peer = PeerId::from_bytes(&member.peer).ok();
            missing.extend(peer.filter(|peer| *peer != net.me && !net.is_connected(&member.peer)));
        }
    }
    missing.extend(net.observed.all().iter().flat_map(|(space, _)| missing_voters(net, space)));
    missing
}

/// The voters of an observed space to connect to: a few, in an order that differs between nodes.
fn missing_voters(net: &Net, space: &Space) -> Vec<PeerId> {
    let voters = space.observer_status().map(|follows| follows.voters).unwrap_or_default();
    let (connected, others): (Vec<_>, Vec<_>) =
        voters.into_iter().partition(|peer| net.is_connected(peer));
    let me = net.me.to_bytes();
    let mut others: Vec<_> = others
        .into_iter()
        .map(|peer| (*blake3::hash(&[&me, &peer[..]].concat()).as_bytes(), peer))
        .collect();
    others.sort_unstable();
    let peers = others.into_iter().filter_map(|(_, peer)| PeerId::from_bytes(&peer).ok());
    let missing = OBSERVED_VOTERS.saturating_sub(connected.len());
    peers.filter(|peer| *peer != net.me).take(missing).collect()
}
