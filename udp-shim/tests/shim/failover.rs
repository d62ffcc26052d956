//! Mirroring on a host with two cards, when a sender or the route changes from one to the other.

use crate::common::host::{CABLE, GROUP, NIC, bound, ip, next_batch, spec};
use std::net::{Ipv4Addr, UdpSocket};
use synod_udp_shim::network::{Capture, Mode, Network, NetworkSpec};
use synod_udp_shim::tunnel::Groups;

const OTHER: Ipv4Addr = Ipv4Addr::new(10, 10, 0, 1);
const SETUP: &str = "ip route add default via 10.9.0.2
     ip link add vc type veth peer name vd; ip addr add 10.10.0.1/24 dev vc; ip link set vc up; ip link set vd up";

/// Runs a test with a tunnel, and a socket that has sent by the tunnel's card.
fn after_sending(test: &str, port: u16, body: impl FnOnce(&Network, &Capture, &UdpSocket)) {
    if !crate::support::installed("nft") {
        return crate::support::skip(test, "nft is not installed");
    }
    crate::support::in_namespace(test, &format!("{CABLE}\n{SETUP}"), || {
        let groups =
            Groups::new(vec![GROUP.into()], vec![port.to_string().parse().unwrap()]).unwrap();
        let mut network =
            Network::open(&NetworkSpec { groups, ..spec(test, Mode::Mirror) }).unwrap();
        let (capture, socket) = (network.take_captures().pop().unwrap(), bound("0.0.0.0:0"));
        send(&socket, NIC, port, b"before");
        assert_eq!(next_batch(&capture)[0].0, b"before");
        body(&network, &capture, &socket);
    });
}

fn send(socket: &UdpSocket, by: Ipv4Addr, port: u16, bytes: &[u8]) {
    socket2::SockRef::from(socket).set_multicast_if_v4(&by).unwrap();
    socket.send_to(bytes, (GROUP, port)).unwrap();
}

#[test]
fn the_same_port_is_heard_on_every_card() {
    after_sending(
        "failover::the_same_port_is_heard_on_every_card",
        20_005,
        |_, capture, socket| {
            send(socket, OTHER, 20_005, b"other");
            assert_eq!(next_batch(capture)[0].0, b"other");
        },
    );
}

#[test]
fn a_program_for_discovery_is_heard_on_one_card() {
    after_sending(
        "failover::a_program_for_discovery_is_heard_on_one_card",
        5353,
        |_, capture, socket| {
            send(socket, OTHER, 5353, b"other");
            send(socket, NIC, 5353, b"after");
            assert_eq!(next_batch(capture)[0].0, b"after");
        },
    );
}

#[test]
fn who_stays_on_a_card_that_the_route_leaves_is_heard() {
    let name = "failover::who_stays_on_a_card_that_the_route_leaves_is_heard";
    after_sending(name, 5353, |network, capture, socket| {
        ip("route replace default via 10.10.0.2");
        network.upkeep().unwrap().uphold();
        send(socket, NIC, 5353, b"after");
        assert_eq!(next_batch(capture)[0].0, b"after");
    });
}
