//! A tunnel leaves its host's segment and its `lo` as they are, and stand-ins are heard as hosts of the segment are.

use crate::common::host::{
    CABLE, GROUP, NIC, TO, bound, by_each_tool, captured, ip, mirroring, neighbour, next_batch,
    nothing, recv, silent, spec,
};
use crate::common::{TIMEOUT, member, sender};
use socket2::{Domain, SockRef, Socket, Type};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::process::Command;
use synod_udp_shim::network::{Foreign, Mode, Network, NetworkSpec};

const NEIGHBOUR: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);

/// The modes that work with the programs at hand.
fn modes() -> impl Iterator<Item = Mode> {
    [Mode::Redirect, Mode::Join]
        .into_iter()
        .chain(crate::support::installed("nft").then_some(Mode::Mirror))
}

fn nft(line: &str) {
    assert!(Command::new("nft").arg(line).status().unwrap().success(), "{line}");
}

#[test]
fn a_neighbour_hears_the_host_once_and_is_heard() {
    let name = "segment::a_neighbour_hears_the_host_once_and_is_heard";
    by_each_tool(name, &format!("{CABLE}; ip route add default via 10.9.0.2"), || {
        let printer = neighbour(|| member(TO, NEIGHBOUR));
        printer.set_multicast_loop_v4(false).unwrap();
        for mode in modes() {
            let mut network = Network::open(&spec(name, mode)).unwrap();
            let captures = network.take_captures();
            for sender in [bound("0.0.0.0:0"), bound((NIC, 0))] {
                let from = SocketAddr::from((NIC, sender.local_addr().unwrap().port()));
                // An odd length for the checksum, and one that takes fragments.
                for bytes in [&b"odd"[..], &[0xfe; 4000]] {
                    sender.send_to(bytes, TO).unwrap();
                    network.injector().segment().send_on(captured(&captures[0]).for_other_hosts());
                    assert_eq!(recv(&printer), (bytes.to_vec(), from), "{mode}");
                }
                printer.send_to(b"answer", from).unwrap();
                assert_eq!(recv(&sender).0, b"answer", "{mode}");
            }
            let listener = member(TO, Ipv4Addr::UNSPECIFIED);
            printer.send_to(b"printer", TO).unwrap();
            assert_eq!(recv(&listener).0, b"printer", "{mode}");
            assert!(silent(&printer) && silent(&listener), "{mode}");
        }
    });
}

#[test]
fn what_is_mirrored_leaves_with_its_mark() {
    let name = "segment::what_is_mirrored_leaves_with_its_mark";
    let policy = "nft 'table ip vpn { chain out { type filter hook postrouting priority 0;
                      oifname va udp dport 20005 udp length > 8 meta mark != 0x6d6f6c65 drop; }; }'";
    mirroring(name, policy, || {
        let printer = neighbour(|| member(TO, NEIGHBOUR));
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let sender = bound((NIC, 0));
        SockRef::from(&sender).set_mark(0x6d6f_6c65).unwrap();
        sender.send_to(b"marked", TO).unwrap();
        assert_eq!(recv(&printer).0, b"marked");
        assert_eq!(next_batch(&network.take_captures()[0]).len(), 1);
    });
}

#[test]
fn a_flow_that_arrives_by_the_network_is_not_delivered_again() {
    let name = "segment::a_flow_that_arrives_by_the_network_is_not_delivered_again";
    mirroring(name, "", || {
        let peer = neighbour(|| bound((NEIGHBOUR, 5000)));
        let network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let listener = member(TO, NIC);
        peer.send_to(b"once", TO).unwrap();
        assert_eq!(recv(&listener).0, b"once");
        let carried = [(5000, &b"once"[..]), (5001, b"other")].map(|(port, bytes)| Foreign {
            source: (NEIGHBOUR, port).into(),
            to: TO.into(),
            bytes,
            ttl: 1,
            is_led: false,
        });
        assert_eq!(network.injector().deliver_from(&carried), 0);
        assert_eq!(recv(&listener).0, b"other");
    });
}

#[test]
fn what_is_sent_by_lo_is_captured_only_on_request_or_by_a_route() {
    let name = "segment::what_is_sent_by_lo_is_captured_only_on_request_or_by_a_route";
    by_each_tool(name, CABLE, || {
        for (route, has_lo, is_captured) in [
            (None, false, false),
            (Some("default via 10.9.0.2"), false, false),
            (None, true, true),
            (Some("239.0.0.0/8 dev lo"), false, true),
        ] {
            route.into_iter().for_each(|route| ip(&format!("route add {route}")));
            for mode in modes() {
                let plain = spec(name, mode);
                let groups = plain.groups.clone().with_lo(has_lo);
                let mut network = Network::open(&NetworkSpec { groups, ..plain }).unwrap();
                let (captures, listener) =
                    (network.take_captures(), member(TO, Ipv4Addr::LOCALHOST));
                let (sender, from) = sender();
                sender.send_to(b"private", TO).unwrap();
                if is_captured {
                    assert_eq!(next_batch(&captures[0]), [(b"private".to_vec(), from, TO.into())]);
                } else {
                    assert_eq!(recv(&listener), (b"private".to_vec(), from), "{mode}");
                }
                assert!(nothing(&captures), "{mode}, {route:?}");
            }
        }
    });
}

#[test]
fn a_stand_in_is_heard_on_the_interface_unless_a_firewall_drops_it_there() {
    let name = "segment::a_stand_in_is_heard_on_the_interface_unless_a_firewall_drops_it_there";
    mirroring(name, "sysctl -qw net.ipv4.conf.all.rp_filter=1", || {
        let dual = Socket::new(Domain::IPV6, Type::DGRAM, None).unwrap();
        dual.set_reuse_address(true).unwrap();
        dual.bind(&SocketAddr::from(([0_u16; 8], TO.port())).into()).unwrap();
        dual.join_multicast_v4(&GROUP, &Ipv4Addr::UNSPECIFIED).unwrap();
        dual.set_read_timeout(Some(TIMEOUT)).unwrap();
        let (dual, plain, tied) = (UdpSocket::from(dual), member(TO, NIC), member(TO, NIC));
        SockRef::from(&tied).bind_device(Some(b"va")).unwrap();
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let at: SocketAddr = "127.70.0.1:5000".parse().unwrap();
        let stand_in = network.injector().stand_in(at).unwrap();
        stand_in.set_nonblocking(false).unwrap();
        stand_in.set_read_timeout(Some(TIMEOUT)).unwrap();
        let captures = network.take_captures();
        let check = |count: usize, listeners: &[&UdpSocket]| {
            let all = vec![&b"far"[..]; count];
            assert_eq!(
                network.injector().deliver_as_on_segment(&stand_in, (TO.into(), 1), &all),
                0
            );
            for listener in listeners {
                for _ in 0..count {
                    let (bytes, from) = recv(listener);
                    assert_eq!((&bytes[..], from.ip().to_canonical()), (&b"far"[..], at.ip()));
                    listener.send_to(b"answer", from).unwrap();
                    assert_eq!(recv(&stand_in).0, b"answer");
                }
                assert!(silent(listener) && silent(&stand_in));
            }
        };
        // Alone, and as one packet.
        [1, 3].into_iter().for_each(|count| check(count, &[&dual, &plain, &tied]));
        assert!(nothing(&captures) && network.current_remarks().is_empty());
        nft("table inet filter { chain input { type filter hook input priority 0; \
             iifname != lo ip saddr 127.0.0.0/8 drop; }; }");
        let mut upkeep = network.upkeep().unwrap();
        // The rules are checked in one of five rounds.
        (0..5).for_each(|_| drop(upkeep.uphold()));
        check(1, &[&plain]);
        assert!(network.current_remarks()[0].contains("are heard on lo"));
    });
}
