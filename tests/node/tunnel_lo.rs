//! Tests of `--capture lo`, of which the host's network is to hear nothing.

use crate::support::in_namespace;
use crate::world::{World, wait_for};
use serde_json::json;
use socket2::SockRef;
use std::net::{Ipv4Addr, UdpSocket};

/// A default route, at whose far end [`assert_nothing_left_the_host`] counts.
pub(crate) const WATCHED_ROUTE: &str = "ip link add out type veth peer name far
    for end in out far; do ip link set $end addrgenmode none; ip link set $end up; done
    ip addr add 10.9.0.2/24 dev out; ip route add default via 10.9.0.1";

pub(crate) fn assert_nothing_left_the_host() {
    let traffic = std::fs::read_to_string("/proc/net/dev").unwrap();
    let (_, received) = traffic.split_once("far:").unwrap();
    assert_eq!(received.split_whitespace().next(), Some("0"), "{traffic}");
}

const HEARER: &str = "
:- use_module(library(synod)).
:- replicated(heard/1).
on(datagram(bytes(Text), _)) :- atom_chars(Word, Text), assertz(heard(Word)).
";

#[test]
fn a_tunnel_stays_on_loopback_through_a_stop_and_a_kill() {
    let test = "tunnel_lo::a_tunnel_stays_on_loopback_through_a_stop_and_a_kill";
    in_namespace(test, WATCHED_ROUTE, || {
        let world = World::on_loopback();
        let mut node = world.up(&[]);
        world.run_ok(["space", "create", "market"]);
        node.run_kept(&world.program("a.pl", HEARER), "a", json!({"max_time_ms": 60_000}));
        let add = |flags: &str| {
            let add = "tunnel add t --group 239.0.0.2 --port 20005 --capture lo";
            world.run(add.split(' ').chain(flags.split(' ')))
        };
        for (flags, reason) in [("--tcp 80", "`lo` has none"), ("--broadcast", "only groups")] {
            let refused = add(flags);
            assert!(refused.code != 0 && refused.stderr.contains(reason), "{refused:?}");
        }
        assert_eq!(add("--order market").code, 0);

        let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
        SockRef::from(&socket).set_multicast_if_v4(&Ipv4Addr::LOCALHOST).unwrap();
        for word in ["stopped", "killed"] {
            match word {
                "stopped" => node.down(),
                _ => node.kill(),
            }
            node = world.up(&[]);
            wait_for("it to be ready", || world.run(["status", "--ready"]).code == 0);
            socket.send_to(word.as_bytes(), "239.0.0.2:20005").unwrap();
            node.wait_query("a", &format!("heard({word})"));
        }
        assert_nothing_left_the_host();
    });
}
