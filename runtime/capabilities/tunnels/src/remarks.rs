//! What users are told of a tunnel that is open, and may not do what they expect. No I/O.

use crate::types::TunnelPeer;
use std::collections::BTreeSet;
use synod_udp_shim::network::BEACON_PORT;
use synod_udp_shim::tunnel::{Groups, MAX_FLOWS, MAX_STAND_INS_PER_PEER, Reason, TunnelCounters};

/// The largest range of ports that applications are assumed to bind. A larger one also has those that kernels assign.
const MAX_RANGE: usize = 256;

/// Names the tunnel's ports that stand-ins have bound. They do not avoid these, since applications answer a source at
/// its well-known port, or check that it has it.
pub(super) fn held_ports(groups: &Groups, bound: impl Iterator<Item = u16>) -> Option<String> {
    let is_carried =
        |port: &u16| groups.ports().iter().any(|it| it.count() <= MAX_RANGE && it.has(*port));
    let held: BTreeSet<u16> = bound.filter(is_carried).collect();
    let held: Vec<String> = held.iter().map(u16::to_string).collect();
    (!held.is_empty()).then(|| {
        format!(
            "stand-ins have port {}, as their sources do: a program that starts now needs SO_REUSEADDR to bind \
             that on all addresses; start one that lacks it before the tunnel",
            held.join(", ")
        )
    })
}

/// Says that datagrams were dropped for want of room for their sources. The counters never fall, so it is said only while
/// there are still that many.
pub(super) fn too_many_sources(
    counters: &TunnelCounters,
    sources: usize,
    stand_ins: usize,
) -> Option<String> {
    let has_dropped = |reason| counters.drops.contains_key(&reason);
    let (whose, most) = if has_dropped(Reason::StandInsFull) && stand_ins >= MAX_STAND_INS_PER_PEER
    {
        ("a peer", MAX_STAND_INS_PER_PEER)
    } else if has_dropped(Reason::FlowsFull) && sources >= MAX_FLOWS {
        ("this host", MAX_FLOWS)
    } else {
        return None;
    };
    Some(format!(
        "datagrams of new sources were dropped: {whose} has room for {most} at most, and each socket that sends is \
         one; let programs send from fewer sockets, or spread them over more tunnels"
    ))
}

/// Says that a peer's tunnel is for other nodes only.
pub(super) fn excluded_by(node: &str) -> String {
    format!(
        "{node} exchanges nothing with this node, because its tunnel is limited to other nodes: give --key here as \
         `synod tunnel key` shows it there, join the space of its --space or --order, or run `synod tunnel change` \
         there, with --peer and the id that `synod peer id` shows here"
    )
}

/// Says that nodes have a tunnel of the same name without this one's key.
pub(super) fn keyless(tunnel: &str, nodes: &[&str]) -> String {
    format!(
        "nothing is exchanged with {}, whose tunnel lacks the key of this one: `synod tunnel key {tunnel}` shows the key \
         of a node, and `synod tunnel change {tunnel} --key KEY` gives it to another",
        nodes.join(", ")
    )
}

/// Says that a box carries this host's datagrams.
pub(super) fn served_by(address: std::net::Ipv4Addr) -> String {
    format!(
        "{address} serves this host's LAN, so this node leaves the groups to it: only what that tunnel has is carried"
    )
}

/// Says that a peer has not answered after datagrams were written to it.
pub(super) fn stalled(node: &str) -> String {
    format!(
        "what is sent to {node} arrives seconds late or not at all: see first whether that node runs. If it does, the \
         path is down, is slower than the traffic, or drops large packets; if `ping` gets through and `ping -M do -s 1472` gets no answer, lower the MTU of the \
         route on both hosts, or clamp TCP's MSS on the path"
    )
}

/// Says that a peer which took part is heard of no longer.
pub(super) fn lost(node: &str, since: std::time::Duration) -> String {
    format!(
        "{node} took part, and has been gone for over {} s: it gets nothing of what is sent meanwhile; see whether the node \
         runs and can be reached",
        since.as_secs()
    )
}

/// Names the peers that have the tunnel, and to which no stream is open.
pub(super) fn away(peers: &[TunnelPeer]) -> Option<String> {
    let away = peers.iter().filter(|peer| !peer.open && !peer.refuses);
    let away: Vec<&str> = away.map(|peer| peer.node.as_str()).collect();
    (!away.is_empty()).then(|| {
        format!(
            "there is no stream to {}: see whether the node runs; nodes that run and cannot dial each other, as behind \
             two NATs, need a third one that runs with --introducer, as their --peer; without NAT, one that runs with \
             --relay, among the `signallers` of their peers.json",
            away.join(", ")
        )
    })
}

/// Says that the node's own beacons do not come back, as all that this host sends to a group has to with `join`.
pub(super) fn deaf(groups: &Groups) -> String {
    let ports: Vec<String> = groups.ports().iter().map(ToString::to_string).collect();
    format!(
        "a firewall of this host drops this node's beacons: let UDP come in for the tunnel's groups at ports {} and \
         {BEACON_PORT}, also on a host that only sends. Without the former nothing is captured, and without the latter hosts \
         of this segment hear each other twice",
        ports.join(", ")
    )
}

/// The same for the other captures, which need beacons only to find the peers on their segment.
pub(super) fn deaf_to_neighbours() -> String {
    format!(
        "a firewall of this host drops this node's beacons: let UDP come in for the tunnel's lowest group at port \
         {BEACON_PORT}, or hosts of this segment may hear each other twice"
    )
}

/// Says which way unicast answers take to peers with `mirror`, and so what firewalls have to admit.
pub(super) fn ways_of_answers(peers: &[TunnelPeer]) -> Vec<String> {
    let names = |direct| {
        let peers = peers.iter().filter(|peer| peer.open && peer.direct == Some(direct));
        Some(peers.map(|peer| peer.node.as_str()).collect::<Vec<_>>().join(", "))
            .filter(|names| !names.is_empty())
    };
    let direct = names(true).map(|names| {
        format!(
            "unicast answers go to {names} directly, and are lost where a firewall on the way blocks the applications' \
             ports (--capture redirect carries them)"
        )
    });
    let led = names(false).map(|names| {
        format!(
            "UDP does not reach {names}, so unicast answers go through the tunnel, but only those from its ports or from \
             a socket that has sent to a group (--capture redirect carries all)"
        )
    });
    direct.into_iter().chain(led).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(group: &str, ports: &str) -> Groups {
        let ports = ports.split(',').map(|ports| ports.parse().unwrap()).collect();
        Groups::new(vec![group.parse().unwrap()], ports).unwrap()
    }

    #[test]
    fn only_ports_that_applications_bind_are_named() {
        let held =
            |ports| held_ports(&groups("239.1.1.1", ports), [7000, 40_000, 7000].into_iter());
        assert!(held("7000-7001").unwrap().starts_with("stand-ins have port 7000, as"));
        assert_eq!((held("7001"), held("any")), (None, None));
    }

    #[test]
    fn too_many_sources_are_named_after_a_drop_and_while_they_stay() {
        let mut counters = TunnelCounters::default();
        assert_eq!(too_many_sources(&counters, MAX_FLOWS, MAX_STAND_INS_PER_PEER), None);
        counters.count_drops(Reason::FlowsFull, 1);
        counters.count_drops(Reason::StandInsFull, 1);
        let said = |sources, stand_ins| too_many_sources(&counters, sources, stand_ins);
        assert!(said(MAX_FLOWS, 0).unwrap().contains("this host has room for 4096"));
        assert!(said(0, MAX_STAND_INS_PER_PEER).unwrap().contains("a peer has room for 256"));
        assert_eq!(said(1, 1), None);
    }

    #[test]
    fn a_relay_is_advised_for_peers_that_are_away() {
        let peer = |(node, open, refuses): (&str, bool, bool)| TunnelPeer {
            by_udp: false,
            peer: String::new(),
            node: node.to_owned(),
            address: [127, 64, 0, 1].into(),
            open,
            refuses,
            near: false,
            direct: None,
        };
        let peers = [("a", true, false), ("b", false, true), ("c", false, false)].map(peer);
        let text = away(&peers).unwrap();
        assert!(text.starts_with("there is no stream to c:") && text.contains("--relay"), "{text}");
        assert!(text.contains("--introducer, as their --peer"), "{text}");
        assert_eq!(away(&peers[..2]), None);
    }
}
