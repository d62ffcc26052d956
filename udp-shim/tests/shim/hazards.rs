//! Problems that multicast tunnels have had elsewhere, one test for each: kinds of sockets, kernel settings, rules and
//! flows of other programs, changing interfaces.

use crate::common::host::{
    CABLE, GROUP, NIC, TO, asks_for_errors, bound, by_each_tool, ip, lacks, me, next, nothing,
    pass_on, recv, set_for_each_interface, silent, spec,
};
use crate::common::{TIMEOUT, member};
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::process::Command;
use synod_udp_shim::network::{Capture, Mode, Network, Upkeep};
use synod_udp_shim::tunnel::virtual_address;

/// The output of `iptables-save` on a host with dockerd 20.10.
const DOCKER: &str = include_str!("docker.rules");
/// Docker's bridge.
const DOCKER_BRIDGE: &str = "ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0
     ip link set docker0 up";

fn opened(name: &str) -> (Network, Vec<Capture>) {
    let mut network = Network::open(&spec(name, Mode::Redirect)).unwrap();
    let captures = network.take_captures();
    (network, captures)
}

/// Checks that a stand-in's datagram is received once by each member, and that it can be answered.
fn stands_in(network: &Network, members: &[&UdpSocket]) {
    let at = SocketAddrV4::new(virtual_address(b"peer"), 5000);
    let stand_in = network.injector().stand_in(at.into()).unwrap();
    stand_in.set_nonblocking(false).unwrap();
    stand_in.set_read_timeout(Some(TIMEOUT)).unwrap();
    stand_in.send_to(b"of another host", TO).unwrap();
    for member in members {
        assert_eq!(recv(member), (b"of another host".to_vec(), at.into()));
        assert!(silent(member));
    }
    for private in [bound("0.0.0.0:0"), bound((NIC, 0))] {
        private.send_to(b"answer", at).unwrap();
        let (bytes, source) = recv(&stand_in);
        assert_eq!(bytes, b"answer");
        stand_in.send_to(b"and back", source).unwrap();
        assert_eq!(recv(&private), (b"and back".to_vec(), at.into()));
    }
}

#[test]
fn filters_of_sources_keep_nothing_out() {
    let name = "hazards::filters_of_sources_keep_nothing_out";
    by_each_tool(name, &format!("{CABLE}; ip route add default dev va"), || {
        for (filter, accepts_local) in [(0, 0), (0, 1), (1, 0), (1, 1), (2, 0), (2, 1)] {
            set_for_each_interface("rp_filter", filter);
            set_for_each_interface("accept_local", accepts_local);
            for mode in [Mode::Redirect, Mode::Join] {
                println!("rp_filter {filter}, accept_local {accepts_local}, {mode}");
                let mut network = Network::open(&spec(name, mode)).unwrap();
                let captures = network.take_captures();
                let members = [member(TO, Ipv4Addr::UNSPECIFIED), member(TO, NIC)];
                let sender = bound((NIC, 0));
                sender.send_to(b"of this host", TO).unwrap();
                assert_eq!(pass_on(&network, &captures), local(&sender), "{mode}");
                for member in &members {
                    assert_eq!(recv(member), (b"of this host".to_vec(), local(&sender).into()));
                }
                stands_in(&network, &[&members[0], &members[1]]);
                // With `join` the stand-in's datagram is captured, and the tunnel recognizes it.
                assert!(mode == Mode::Join || nothing(&captures));
            }
        }
    });
}

fn local(socket: &UdpSocket) -> SocketAddrV4 {
    let std::net::SocketAddr::V4(at) = socket.local_addr().unwrap() else { panic!("IPv6") };
    at
}

#[test]
fn connected_senders_that_ask_for_errors_have_none() {
    let name = "hazards::connected_senders_that_ask_for_errors_have_none";
    by_each_tool(name, CABLE, || {
        let application = member(TO, NIC);
        let sender = bound((NIC, 5000));
        asks_for_errors(&sender);
        sender.connect(TO).unwrap();
        for round in 0..3 {
            let (network, captures) = opened(name);
            for _ in 0..3 {
                sender.send(b"during").unwrap();
                assert_eq!(pass_on(&network, &captures), SocketAddrV4::new(NIC, 5000), "{round}");
                assert_eq!(recv(&application).0, b"during");
            }
            // Closing the tunnel causes no errors either.
            drop((network, captures));
            for _ in 0..3 {
                sender.send(b"after").unwrap();
                assert_eq!(recv(&application).0, b"after");
            }
        }
        let unconnected = bound((NIC, 5001));
        asks_for_errors(&unconnected);
        let (network, captures) = opened(name);
        for _ in 0..3 {
            unconnected.send_to(b"unconnected", TO).unwrap();
            assert_eq!(pass_on(&network, &captures), SocketAddrV4::new(NIC, 5001));
        }
        drop((network, captures));
        let connected = bound("0.0.0.0:0");
        let (network, captures) = opened(name);
        connected.connect(TO).unwrap();
        connected.send(b"by the route").unwrap();
        assert_eq!(*pass_on(&network, &captures).ip(), me());
    });
}

#[test]
fn the_rules_of_docker_change_no_source() {
    let name = "hazards::the_rules_of_docker_change_no_source";
    if lacks(name, "iptables-restore") {
        return;
    }
    let setup = format!("{CABLE}; {DOCKER_BRIDGE}; iptables-restore <<'END'\n{DOCKER}\nEND\n");
    by_each_tool(name, &setup, || {
        let bridge = Ipv4Addr::new(172, 17, 0, 1);
        // These flows are tracked before the tunnel is opened, because of Docker's rules.
        let (of_bridge, of_card) = (bound((bridge, 5000)), bound((NIC, 5000)));
        let by_bridge = bound("0.0.0.0:5001");
        socket2::SockRef::from(&by_bridge).set_multicast_if_v4(&bridge).unwrap();
        let application = member(TO, NIC);
        for sender in [&of_bridge, &of_card, &by_bridge] {
            sender.send_to(b"before", TO).unwrap();
        }
        assert_eq!(recv(&application).0, b"before");
        for _ in 0..2 {
            let (network, captures) = opened(name);
            for (sender, from) in [
                (&of_bridge, SocketAddrV4::new(bridge, 5000)),
                (&of_card, SocketAddrV4::new(NIC, 5000)),
                (&by_bridge, SocketAddrV4::new(bridge, 5001)),
            ] {
                sender.send_to(b"during", TO).unwrap();
                assert_eq!(pass_on(&network, &captures), from);
                assert_eq!(recv(&application), (b"during".to_vec(), from.into()));
            }
            stands_in(&network, &[&application]);
            drop((network, captures));
            of_card.send_to(b"after", TO).unwrap();
            assert_eq!(recv(&application), (b"after".to_vec(), local(&of_card).into()));
        }
    });
}

#[test]
fn flows_that_are_tracked_in_zones_obey_at_once() {
    let name = "hazards::flows_that_are_tracked_in_zones_obey_at_once";
    if lacks(name, "iptables") {
        return;
    }
    let zones = "iptables -t raw -A OUTPUT -p udp --sport 5000 -j CT --zone 7
         iptables -t raw -A OUTPUT -p udp --sport 5001 -j CT --zone-orig 9
         iptables -t nat -A OUTPUT -p udp --dport 1 -j ACCEPT";
    by_each_tool(name, &format!("{CABLE}\n{zones}"), || {
        let application = member(TO, NIC);
        let senders = [5000, 5001, 5002].map(|port| bound((NIC, port)));
        for sender in &senders {
            sender.send_to(b"before", TO).unwrap();
            assert_eq!(recv(&application).0, b"before");
        }
        for _ in 0..2 {
            let (network, captures) = opened(name);
            for sender in &senders {
                sender.send_to(b"during", TO).unwrap();
                assert_eq!(pass_on(&network, &captures), local(sender));
                assert_eq!(recv(&application).0, b"during");
            }
            drop((network, captures));
            for sender in &senders {
                sender.send_to(b"after", TO).unwrap();
                assert_eq!(recv(&application).0, b"after");
            }
        }
    });
}

#[test]
fn routes_that_go_with_their_interface_are_there_again() {
    let name = "hazards::routes_that_go_with_their_interface_are_there_again";
    by_each_tool(name, &format!("{CABLE}; ip route add {GROUP} dev va"), || {
        let (network, captures) = opened(name);
        let mut upkeep = network.upkeep().unwrap();
        assert_eq!(upkeep.uphold(), [] as [&str; 0]);
        // The route was another program's, and vanishes with its interface.
        ip("link del va");
        let any = bound("0.0.0.0:0");
        assert!(any.send_to(b"nowhere", TO).is_err());
        assert_eq!(upkeep.uphold(), ["the route to 239.0.0.2 was gone, and has been restored"]);
        any.send_to(b"by our route", TO).unwrap();
        assert_eq!(*pass_on(&network, &captures).ip(), me());
        // So does the tunnel's route.
        for _ in 0..2 {
            ip("link set lo down");
            ip("link set lo up");
            assert_eq!(upkeep.uphold().len(), 1);
            any.send_to(b"again", TO).unwrap();
            let application = member(TO, Ipv4Addr::UNSPECIFIED);
            pass_on(&network, &captures);
            assert_eq!(recv(&application).0, b"again");
            stands_in_by_lo(&network, &application);
        }
        drop((network, captures));
        assert_eq!(upkeep.uphold(), [] as [&str; 0], "it is taken out, and stays out");
        assert!(any.send_to(b"nowhere", TO).is_err());
    });
}

fn stands_in_by_lo(network: &Network, member: &UdpSocket) {
    let at = SocketAddrV4::new(virtual_address(b"peer"), 5000);
    network.injector().stand_in(at.into()).unwrap().send_to(b"of another host", TO).unwrap();
    assert_eq!(recv(member), (b"of another host".to_vec(), at.into()));
}

#[test]
fn rules_that_somebody_flushes_are_there_again() {
    let name = "hazards::rules_that_somebody_flushes_are_there_again";
    by_each_tool(name, CABLE, || {
        let application = member(TO, NIC);
        let sender = bound((NIC, 5000));
        let (network, captures) = opened(name);
        let mut upkeep = network.upkeep().unwrap();
        let flush: &[&str] = match crate::support::installed("nft") {
            true => &["nft flush ruleset"],
            false => {
                &["iptables -t nat -F", "iptables -t raw -F", "iptables -t nat -F POSTROUTING"]
            }
        };
        for command in flush {
            let mut words = command.split(' ');
            let mut flush = Command::new(words.next().unwrap());
            assert!(flush.args(words).status().unwrap().success());
            let mut notes = Vec::new();
            while notes.is_empty() {
                notes = upkeep.uphold();
            }
            assert_eq!(
                notes,
                ["another program flushed the rules of the tunnel: they have been restored"],
                "{command}"
            );
            for _ in 0..2 {
                sender.send_to(b"again", TO).unwrap();
                assert_eq!(pass_on(&network, &captures), SocketAddrV4::new(NIC, 5000));
                assert_eq!(recv(&application).0, b"again");
                assert!(silent(&application), "it came twice");
            }
        }
    });
}

#[test]
fn what_is_sent_in_a_private_network_is_not_captured() {
    let name = "hazards::what_is_sent_in_a_private_network_is_not_captured";
    let device = "ip link add syn-office type veth peer name far
         ip addr add 10.77.0.1/24 dev syn-office; ip link set syn-office up; ip link set far up
         ip route add 224.0.0.0/4 dev syn-office";
    by_each_tool(name, &format!("{CABLE}\n{device}"), || {
        let inside = Ipv4Addr::new(10, 77, 0, 1);
        let mirror = crate::support::installed("nft").then_some(Mode::Mirror);
        for mode in [Mode::Join, Mode::Redirect].into_iter().chain(mirror) {
            let mut network = Network::open(&spec(name, mode)).unwrap();
            network.upkeep().unwrap().uphold();
            let captures = network.take_captures();
            let (application, sender) = (member(TO, inside), bound((inside, 0)));
            sender.send_to(b"for members", TO).unwrap();
            assert_eq!(recv(&application).0, b"for members", "{mode}");
            assert!(nothing(&captures), "{mode}");
        }
    });
}

#[test]
fn a_membership_goes_where_the_route_goes() {
    let name = "hazards::a_membership_goes_where_the_route_goes";
    crate::support::in_namespace(name, "", || {
        let mut network = Network::open(&spec(name, Mode::Join)).unwrap();
        assert!(network.remarks()[0].starts_with("no route led to 239.0.0.2"));
        let mut upkeep = network.upkeep().unwrap();
        let captures = network.take_captures();
        let moved = |upkeep: &mut Upkeep| upkeep.uphold().len();
        assert_eq!(moved(&mut upkeep), 0);
        // An interface appears and vanishes, then another one does.
        for card in ["va", "vc", "va"] {
            ip(&format!("link add {card} type veth peer name vb"));
            ip(&format!("addr add 10.9.0.1/24 dev {card}"));
            ip(&format!("link set {card} up"));
            ip("link set vb up");
            ip(&format!("route add default dev {card}"));
            // The memberships of two ports, and that of the beacons.
            assert_eq!(moved(&mut upkeep), 3);
            let sender = bound("0.0.0.0:0");
            for round in 0..3 {
                sender.send_to(&[round], TO).unwrap();
                let (bytes, source, _) = next(&captures);
                assert_eq!((&bytes[..], *source.ip()), (&[round][..], NIC), "{card}");
                assert_eq!(moved(&mut upkeep), 0);
                // The interface goes down and up, and gets another address: the membership stays.
                ip(&format!("link set {card} down"));
                assert_eq!(moved(&mut upkeep), 0);
                ip(&format!("addr add 10.9.1.{round}/24 dev {card}"));
                ip(&format!("link set {card} up"));
                ip(&format!("route add default dev {card}"));
            }
            assert!(nothing(&captures));
            ip(&format!("link del {card}"));
        }
    });
}

#[test]
fn a_lost_route_and_a_loopback_that_is_down_are_told_of() {
    let name = "hazards::a_lost_route_and_a_loopback_that_is_down_are_told_of";
    if !crate::support::installed("nft") {
        return crate::support::skip(name, "nft is not installed");
    }
    crate::support::in_namespace(name, CABLE, || {
        for mode in [Mode::Mirror, Mode::Join] {
            ip("route add default via 10.9.0.2");
            let network = Network::open(&spec(name, mode)).unwrap();
            let remarks = || network.current_remarks().join("; ");
            ip("route del default");
            assert!(remarks().contains("no route leads to 239.0.0.2"), "{}", remarks());
            assert!(remarks().contains("`ip route add 224.0.0.0/4 dev va`"), "{}", remarks());
            ip("route add 224.0.0.0/4 dev va");
            assert_eq!(network.current_remarks(), network.remarks());
            ip("link set lo down");
            assert!(remarks().contains("lo is down"), "{}", remarks());
            ip("link set lo up");
            ip("route del 224.0.0.0/4");
        }
    });
}

#[test]
fn a_firewall_that_shuts_the_loopback_is_told_of() {
    let name = "hazards::a_firewall_that_shuts_the_loopback_is_told_of";
    if lacks(name, "iptables") {
        return;
    }
    for (chain, how) in [("OUTPUT", "refuses"), ("INPUT", "drops")] {
        by_each_tool(name, &format!("{CABLE}; iptables -P {chain} DROP; export HOW={how}"), || {
            let how = std::env::var("HOW").unwrap();
            for mode in [Mode::Redirect, Mode::Join] {
                let network = Network::open(&spec(name, mode)).unwrap();
                let notes = network.remarks().iter().filter(|one| one.contains("firewall"));
                let notes: Vec<&String> = notes.collect();
                assert_eq!(notes.len(), 1, "{:?}", network.remarks());
                assert!(notes[0].contains(&format!("host {how} what is sent on lo")), "{notes:?}");
                let rule = if how == "refuses" { "output oifname lo" } else { "input iifname lo" };
                assert!(notes[0].contains(rule), "{notes:?}");
            }
        });
    }
}

#[test]
fn a_firewall_that_lets_the_loopback_through_lets_all_through() {
    let name = "hazards::a_firewall_that_lets_the_loopback_through_lets_all_through";
    if lacks(name, "iptables") {
        return;
    }
    let rules = "iptables -P OUTPUT DROP; iptables -P INPUT DROP
         iptables -A OUTPUT -o lo -j ACCEPT; iptables -A INPUT -i lo -j ACCEPT";
    by_each_tool(name, &format!("{CABLE}\n{rules}"), || {
        let (network, captures) = opened(name);
        assert_eq!(network.remarks(), [] as [&str; 0]);
        let application = member(TO, Ipv4Addr::UNSPECIFIED);
        bound("0.0.0.0:0").send_to(b"within", TO).unwrap();
        pass_on(&network, &captures);
        assert_eq!(recv(&application).0, b"within");
        stands_in_by_lo(&network, &application);
    });
}

#[test]
fn a_socket_that_is_tied_to_a_card_has_no_part_in_redirecting() {
    let name = "hazards::a_socket_that_is_tied_to_a_card_has_no_part_in_redirecting";
    by_each_tool(name, CABLE, || {
        let (network, captures) = opened(name);
        let tied = |at: &str, card: &str| {
            let socket = bound(at);
            socket2::SockRef::from(&socket).bind_device(Some(card.as_bytes())).unwrap();
            socket
        };
        let application = member(TO, Ipv4Addr::UNSPECIFIED);
        let of_card = member(TO, NIC);
        socket2::SockRef::from(&of_card).bind_device(Some(b"va")).unwrap();
        // These datagrams reach no socket, and cause no error.
        tied("0.0.0.0:0", "va").send_to(b"by the card", TO).unwrap();
        tied("10.9.0.1:0", "va").send_to(b"by the card", TO).unwrap();
        // What is sent by `lo` stays there.
        tied("0.0.0.0:5000", "lo").send_to(b"by lo", TO).unwrap();
        assert_eq!(recv(&application).0, b"by lo");
        stands_in_by_lo(&network, &application);
        assert!(nothing(&captures) && silent(&application) && silent(&of_card));
    });
}
