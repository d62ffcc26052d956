//! Tunnels whose datagrams travel by UDP, between nodes that share neither a space nor a private network.

use crate::hosts::{Hosts, LARGEST, TO, hosts, is_silent, pattern, receive, two_hosts};
use crate::world::wait_for;
use serde_json::json;
use std::net::UdpSocket;

/// Has the router drop the packets that match, and no others.
fn block(hosts: &Hosts, matching: &str) {
    let chain = format!("chain f {{ type filter hook forward priority 0; {matching} drop; }}");
    hosts.sites.filter(2, &format!("flush ruleset; table ip t {{ {chain}; }}"));
}

fn is_by_udp(hosts: &Hosts, n: usize) -> bool {
    hosts.tunnel(n)["peers"][0]["by_udp"] == true
}

fn wait_udp(hosts: &Hosts, is_used: bool) {
    wait_for("the way of datagrams", || (0..2).all(|n| is_by_udp(hosts, n) == is_used));
}

fn exchange(sender: &UdpSocket, member: &UdpSocket) {
    for len in [0, 600, 1190, 1472, 9000, LARGEST] {
        sender.send_to(&pattern(len), TO).unwrap();
        let (bytes, from) = receive(member);
        assert!(bytes == pattern(len), "{len} bytes");
        member.send_to(&bytes[..len.min(600)], from).unwrap();
        assert_eq!(receive(sender).0, pattern(len.min(600)));
    }
    assert!(is_silent(member));
}

#[test]
fn a_tunnel_outlasts_the_connection_of_its_nodes_and_a_dead_link_after_that() {
    let test =
        "tunnel_udp::a_tunnel_outlasts_the_connection_of_its_nodes_and_a_dead_link_after_that";
    let Some(hosts) = hosts(test, 2) else { return };
    hosts.add_everywhere(&json!({"capture": "join", "key": "7".repeat(32)}));
    let (member, sender) = (hosts.member(1), hosts.socket(0, "0.0.0.0:0"));
    wait_udp(&hosts, true);
    block(&hosts, "meta l4proto tcp");
    exchange(&sender, &member);

    block(&hosts, "");
    wait_for("the peers to be lost", || (0..2).all(|n| hosts.tunnel(n)["peers"] == json!([])));
    block(&hosts, "meta l4proto tcp");
    wait_udp(&hosts, true);
    exchange(&sender, &member);
    hosts.remove(1);
    wait_for("the peer to leave", || hosts.tunnel(0)["peers"] == json!([]));
}

#[test]
fn streams_stand_in_while_udp_is_blocked_and_the_change_back_keeps_the_order() {
    let test =
        "tunnel_udp::streams_stand_in_while_udp_is_blocked_and_the_change_back_keeps_the_order";
    let Some((hosts, member, sender)) = two_hosts(test) else { return };
    wait_udp(&hosts, true);
    block(&hosts, &format!("ip saddr {} meta l4proto udp", hosts.sites.ip(0)));
    wait_udp(&hosts, false);
    exchange(&sender, &member);

    hosts.sites.filter(2, "flush ruleset");
    wait_for("UDP", || {
        let has_changed = is_by_udp(&hosts, 0);
        (0..50).for_each(|n| assert!(sender.send_to(&[n; 100], TO).is_ok()));
        (0..50).for_each(|n| assert_eq!(receive(&member).0, [n; 100]));
        has_changed
    });
    assert_eq!([0, 1].map(|n| hosts.tunnel(n)["drops"].clone()), [json!({}), json!({})]);
}

#[test]
fn large_datagrams_cross_a_path_that_loses_large_packets() {
    let test = "tunnel_udp::large_datagrams_cross_a_path_that_loses_large_packets";
    let Some(hosts) = hosts(test, 2) else { return };
    // The router is to see each packet by itself, as on a cable.
    (0..2).for_each(|n| hosts.sites.change(n, "link set eth gso_max_segs 1"));
    block(&hosts, "meta l4proto udp meta length > 900");
    hosts.add_everywhere(&json!({}));
    wait_udp(&hosts, true);
    exchange(&hosts.socket(0, "0.0.0.0:0"), &hosts.member(1));
}
