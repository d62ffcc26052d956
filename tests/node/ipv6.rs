//! Tests of tunnels with IPv6 groups: applications see each other's own addresses and can answer them, although there
//! is no route.

use crate::hosts::{Hosts, hosts, is_silent, pattern, receive};
use crate::world::TIMEOUT;
use serde_json::json;
use std::net::{Ipv6Addr, SocketAddr, UdpSocket};

const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xc);
const PORT: u16 = 20_005;

/// Returns an application's socket that has joined the group on the host's interface.
fn member(hosts: &Hosts, n: usize) -> UdpSocket {
    hosts.sites.on(n, || {
        let socket =
            socket2::Socket::new(socket2::Domain::IPV6, socket2::Type::DGRAM, None).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, PORT)).into()).unwrap();
        let card = rustix::net::netdevice::name_to_index(&socket, "eth").unwrap();
        socket.join_multicast_v6(&GROUP, card).unwrap();
        socket.set_multicast_if_v6(card).unwrap();
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket.into()
    })
}

/// Returns an address without its zone.
fn plain(at: SocketAddr) -> SocketAddr {
    SocketAddr::new(at.ip(), at.port())
}

#[test]
fn link_local_sources_are_heard_and_answered_as_they_are() {
    let test = "ipv6::link_local_sources_are_heard_and_answered_as_they_are";
    let Some(hosts) = hosts(test, 3) else { return };
    let own = [0, 1].map(|n| SocketAddr::new(hosts.sites.link_local(n).parse().unwrap(), PORT));
    // The third host's tunnel has no IPv6 group, and receives nothing.
    [0, 1].iter().for_each(|n| drop(hosts.add(*n, json!({"groups": ["239.0.0.2", GROUP]}))));
    hosts.add(2, json!({}));
    (0..3).for_each(|n| hosts.wait_open(n));
    let members = [0, 1].map(|n| member(&hosts, n));
    for what in [&b"well?"[..], &pattern(60_000)] {
        members[0].send_to(what, (GROUP, PORT)).unwrap();
        for member in &members {
            let (bytes, from) = receive(member);
            assert!(bytes == what && plain(from) == own[0], "{from}");
        }
    }
    members[0].send_to(b"again", (GROUP, PORT)).unwrap();
    receive(&members[0]);
    // By unicast, back and forth.
    let (_, mut from) = receive(&members[1]);
    let mut to = 1;
    for turn in 0..6_u8 {
        members[to].send_to(&[turn], from).unwrap();
        let answer = receive(&members[1 - to]);
        assert_eq!((&answer.0[..], plain(answer.1)), (&[turn][..], own[to]));
        (from, to) = (answer.1, 1 - to);
    }
    assert!(members.iter().all(is_silent), "nobody hears anything twice");
    for n in [0, 1] {
        let tunnel = hosts.tunnel(n);
        assert_eq!(
            (&tunnel["drops"], &tunnel["capture"]),
            (&json!({}), &json!("mirror")),
            "{tunnel}"
        );
    }
    let other = hosts.tunnel(2);
    assert_eq!(
        (&other["drops"], &other["received"]["datagrams"]),
        (&json!({}), &json!(0)),
        "{other}"
    );
    hosts.remove(0);
    assert!(!hosts.sites.kernel(0).contains("synod_"), "something is left");
}

#[test]
fn datagrams_are_captured_behind_reverse_path_filters_and_rules_that_set_marks() {
    let test = "ipv6::datagrams_are_captured_behind_reverse_path_filters_and_rules_that_set_marks";
    let Some(hosts) = hosts(test, 2) else { return };
    // The first rule is firewalld's.
    let rules = "table inet filter { chain early { type filter hook prerouting priority 10;
                     meta nfproto ipv6 fib saddr . mark . iif oif missing drop;
                     meta nfproto ipv4 fib saddr . iif oif missing drop; iif lo meta mark set 7; }; }";
    hosts.sites.filter(0, rules);
    (0..2).for_each(|n| drop(hosts.sites.link_local(n)));
    hosts.add_everywhere(&json!({"groups": ["239.0.0.2", GROUP], "capture": "mirror"}));
    let far = hosts.member(1);
    hosts.socket(0, "0.0.0.0:0").send_to(b"four", crate::hosts::TO).unwrap();
    assert_eq!(receive(&far).0, b"four");
    let members = [0, 1].map(|n| member(&hosts, n));
    members[0].send_to(b"six", (GROUP, PORT)).unwrap();
    assert!(members.iter().all(|member| receive(member).0 == b"six"));
    assert!(members.iter().all(is_silent), "nobody hears anything twice");
}
