//! Mirroring of IPv6, in network namespaces. Unlike with IPv4, what is sent to another host's source is captured
//! whether the source is reachable or not.

use crate::common::TIMEOUT;
use crate::common::host::{
    CABLE, asks_for_errors, cable_index, cable_packets, ip, next_batch, nothing, recv, silent, spec,
};
use socket2::{Domain, Protocol, Socket, Type};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6, UdpSocket};
use std::process::Command;
use std::time::Instant;
use synod_udp_shim::network::{Capture, Foreign, Mode, Network, NetworkSpec};
use synod_udp_shim::tunnel::Groups;

const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xc);
const PORT: u16 = 20_005;
/// An address of another host, to which there is no route.
const FAR: &str = "[fe80::1234]:1900";
/// Disables duplicate address detection, which takes a second, and adds a permanent address. The other end of the cable
/// has no IPv6, or this host would hear there what it sends.
const QUICK: &str = "sysctl -qw net.ipv6.conf.vb.disable_ipv6=1; \
                     sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.va.accept_dad=0; \
                     ip link set va down; ip link set va up; ip -6 addr add fe80::7/64 dev va nodad";

fn mirroring(test: &str, setup: &str, body: impl FnOnce()) {
    if !crate::support::installed("nft") {
        return crate::support::skip(test, "nft is not installed");
    }
    crate::support::in_namespace(test, &format!("{CABLE}\n{QUICK}\n{setup}"), body);
}

fn both(name: &str) -> NetworkSpec {
    let groups = vec![GROUP.into(), crate::common::host::GROUP.into()];
    let groups = Groups::new(groups, vec![PORT.to_string().parse().unwrap()]).unwrap();
    NetworkSpec { groups, ..spec(name, Mode::Mirror) }
}

/// A socket that has joined the group.
fn member(on: u32, multicast_all: bool, is_bound_to_device: bool) -> UdpSocket {
    let socket = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP)).unwrap();
    socket.set_reuse_address(true).unwrap();
    if is_bound_to_device {
        socket.bind_device(Some(b"va")).unwrap();
    }
    socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, PORT)).into()).unwrap();
    socket.join_multicast_v6(&GROUP, on).unwrap();
    socket.set_multicast_all_v6(multicast_all).unwrap();
    let socket = UdpSocket::from(socket);
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

/// The capturing sockets for IPv4 and for IPv6.
fn captures(network: &mut Network) -> [Capture; 2] {
    network.take_captures().try_into().unwrap()
}

fn at(text: &str) -> SocketAddr {
    text.parse().unwrap()
}

/// A datagram of another host, whose replies are captured.
fn foreign(source: SocketAddr, to: SocketAddr, bytes: &[u8]) -> Foreign<'_> {
    Foreign { source, to, bytes, ttl: 1, is_led: true }
}

/// Removes the zone.
fn plain(at: SocketAddr) -> SocketAddr {
    SocketAddr::new(at.ip(), at.port())
}

fn own() -> IpAddr {
    "fe80::7".parse().unwrap()
}

/// A socket that is bound to the interface's address.
fn bound(port: u16) -> UdpSocket {
    let IpAddr::V6(own) = own() else { panic!() };
    let socket = UdpSocket::bind(SocketAddrV6::new(own, port, 0, cable_index())).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket
}

#[test]
fn every_socket_hears_what_it_hears_on_a_segment_once() {
    let name = "ipv6::every_socket_hears_what_it_hears_on_a_segment_once";
    mirroring(name, "", || {
        let kinds = |multicast_all| {
            let card = cable_index();
            [0, card].into_iter().flat_map(move |on| {
                [false, true].map(|is_bound_to_device| {
                    (
                        (on, multicast_all, is_bound_to_device),
                        member(on, multicast_all, is_bound_to_device),
                    )
                })
            })
        };
        let mut all: Vec<_> = kinds(true).chain(kinds(false)).collect();
        let mut network = Network::open(&both(name)).unwrap();
        assert_eq!((network.mode(), network.remarks()), (Mode::Mirror, &[][..]));
        let [ipv4, ipv6] = captures(&mut network);
        all.extend(kinds(true).chain(kinds(false)));
        let to = SocketAddr::from((GROUP, PORT));
        let long: Vec<u8> = (0..65_507_u32).map(|n| n as u8).collect();
        let sent = [&b"far"[..], b"", &long];
        let datagrams = sent.map(|bytes| foreign(at(FAR), to, bytes));
        assert_eq!(network.injector().deliver_from(&datagrams), 0);
        for (kind, socket) in &all {
            for expected in sent {
                let (bytes, source) = recv(socket);
                assert!((&bytes[..], plain(source)) == (expected, at(FAR)), "{kind:?}: {source}");
            }
        }
        assert!(nothing([&ipv6]), "what was delivered is captured");
        let here = bound(0);
        here.send_to(b"here", to).unwrap();
        let from = plain(here.local_addr().unwrap());
        for (kind, socket) in &all {
            let (bytes, source) = recv(socket);
            assert_eq!((&bytes[..], plain(source)), (&b"here"[..], from), "{kind:?}");
            assert!(silent(socket), "{kind:?} hears it twice");
        }
        assert_eq!(next_batch(&ipv6), [(b"here".to_vec(), from, to)]);
        // The longest that fits in a packet of `lo`.
        let long = long[..65_488].to_vec();
        here.send_to(&long, to).unwrap();
        assert!(next_batch(&ipv6) == [(long, from, to)]);
        assert!(nothing([&ipv4]));
    });
}

#[test]
fn whoever_was_heard_is_answered_where_nothing_leads_to_it() {
    let name = "ipv6::whoever_was_heard_is_answered_where_nothing_leads_to_it";
    mirroring(name, "ip -6 route add default dev va", || {
        let mut network = Network::open(&both(name)).unwrap();
        let [_, ipv6] = captures(&mut network);
        let (to, application) = (SocketAddr::from((GROUP, PORT)), member(0, false, false));
        asks_for_errors(&application);
        for source in [FAR, "[2001:db8::9]:5000"].map(at) {
            let IpAddr::V6(ip) = source.ip() else { panic!() };
            assert_eq!(network.injector().deliver_from(&[foreign(source, to, b"question")]), 0);
            let (_, from) = recv(&application);
            application.send_to(b"answer", from).unwrap();
            let [(bytes, who, led)] = &next_batch(&ipv6)[..] else { panic!() };
            assert_eq!((&bytes[..], who.port(), *led), (&b"answer"[..], PORT, source));
            // What is sent to another port of the source is not captured, nor what other applications send to the
            // source, which may be their name server.
            application.send_to(b"else", SocketAddr::new(ip.into(), 7)).ok();
            let here = bound(0);
            here.send_to(b"query", from).unwrap();
            assert!(nothing([&ipv6]));
            // An application that has sent to the group may reply, though.
            here.send_to(b"x", to).unwrap();
            assert_eq!((next_batch(&ipv6).len(), recv(&application).0), (1, b"x".to_vec()));

            // A reply to that arrives too, at the application that is bound to this address.
            let own = plain(here.local_addr().unwrap());
            let back = foreign(source, own, b"back");
            assert_eq!(network.injector().deliver_from(&[back]), 0);
            let (bytes, from) = recv(&here);
            assert_eq!((&bytes[..], plain(from)), (&b"back"[..], source));
            here.send_to(b"again", from).unwrap();
            assert_eq!(next_batch(&ipv6), [(b"again".to_vec(), own, source)]);
        }
        // A peer cannot send as this host.
        let forged = foreign(SocketAddr::new(own(), 53), to, b"x");
        assert_eq!(network.injector().deliver_from(&[forged]), 1);
        assert!(silent(&application));
    });
}

#[test]
fn answers_are_left_to_the_network_and_captured_again() {
    let name = "ipv6::answers_are_left_to_the_network_and_captured_again";
    mirroring(name, "ip neigh replace fe80::1234 lladdr 02:00:00:00:00:02 dev va", || {
        let mut network = Network::open(&both(name)).unwrap();
        let [_, ipv6] = captures(&mut network);
        let application = member(0, false, false);
        let question = foreign(at(FAR), (GROUP, PORT).into(), b"question");
        assert_eq!(network.injector().deliver_from(&[question]), 0);
        let (_, from) = recv(&application);
        network.injector().capture_replies(at(FAR), false);
        let before = cable_packets();
        (0..20).for_each(|_| assert_eq!(application.send_to(b"direct", from).unwrap(), 6));
        assert!(cable_packets() - before >= 20 && nothing([&ipv6]));
        network.injector().capture_replies(at(FAR), true);
        application.send_to(b"carried", from).unwrap();
        assert_eq!(next_batch(&ipv6)[0].0, b"carried");
        assert!(silent(&application));
    });
}

#[test]
fn what_is_delivered_with_a_time_to_live_is_heard_once() {
    let name = "ipv6::what_is_delivered_with_a_time_to_live_is_heard_once";
    mirroring(name, "", || {
        let network = Network::open(&NetworkSpec { ttl: 255, ..both(name) }).unwrap();
        let application = member(0, false, false);
        let far = foreign(at(FAR), (GROUP, PORT).into(), b"far");
        assert_eq!(network.injector().deliver_from(&[far]), 0);
        assert_eq!(recv(&application).0, b"far");
        assert!(silent(&application));
    });
}

#[test]
fn source_specific_groups_are_not_joined_on_the_card() {
    let name = "ipv6::source_specific_groups_are_not_joined_on_the_card";
    mirroring(name, "ip route add default dev va", || {
        // The last is based on a prefix (RFC 3306), and is for any source.
        let texts = ["232.1.1.1", "ff35::8000:1", "ff35:40:fd00::1"];
        let all: [IpAddr; 3] = texts.map(|text| text.parse().unwrap());
        let groups = Groups::new(all.to_vec(), vec![PORT.to_string().parse().unwrap()]).unwrap();
        let network = Network::open(&NetworkSpec { groups, capture: None, ..both(name) }).unwrap();
        let joined = Command::new("ip").args(["maddr", "show", "dev", "va"]).output().unwrap();
        let joined = String::from_utf8(joined.stdout).unwrap();
        assert_eq!(texts.map(|group| joined.contains(group)), [false, false, true], "{joined}");
        // It is no failure that nobody listens.
        for (source, group) in [("203.0.113.9:1900", all[0]), (FAR, all[1])] {
            let far = foreign(at(source), (group, PORT).into(), b"far");
            assert_eq!(network.injector().deliver_from(&[far]), 0);
        }
    });
}

#[test]
fn only_what_this_host_sends_to_the_group_leaves_it() {
    let name = "ipv6::only_what_this_host_sends_to_the_group_leaves_it";
    mirroring(name, "", || {
        let mut network = Network::open(&both(name)).unwrap();
        let [_, ipv6] = captures(&mut network);
        let (to, sender) = (SocketAddr::from((GROUP, PORT)), bound(0));
        sender.send_to(b"x", to).unwrap();
        asks_for_errors(&sender);
        let application = member(0, true, false);
        assert_eq!(network.injector().deliver_from(&[foreign(at(FAR), to, b"far")]), 0);
        recv(&application);
        let far = SocketAddrV6::new("fe80::1234".parse().unwrap(), 1900, 0, cable_index());
        let sent = |what: &dyn Fn()| {
            // The traffic of a new interface counts too.
            let before = cable_packets();
            (0..20).for_each(|_| what());
            cable_packets() - before
        };
        let elsewhere = SocketAddr::from((GROUP, 20_009));
        assert!(sent(&|| assert!(sender.send_to(b"x", elsewhere).is_ok())) >= 20);
        let long = vec![7; 5000];
        assert!(sent(&|| assert!(sender.send_to(&long, to).is_ok())) >= 80);
        assert!(sent(&|| assert!(sender.send_to(b"answer", far).is_ok())) < 10);
        assert!(
            sent(&|| assert_eq!(network.injector().deliver_from(&[foreign(at(FAR), to, b"x")]), 0))
                < 10
        );
        let mut captured = 0;
        while !nothing([&ipv6]) {
            captured += 1;
        }
        assert!(captured > 0);
    });
}

#[test]
fn a_host_without_ipv6_says_so() {
    let name = "ipv6::a_host_without_ipv6_says_so";
    mirroring(name, "", || {
        for card in ["va", "lo"] {
            let set = |value| {
                let switch = format!("net.ipv6.conf.{card}.disable_ipv6={value}");
                assert!(Command::new("sysctl").args(["-qw", &switch]).status().unwrap().success());
            };
            set(1);
            let why = Network::open(&both(name)).unwrap_err().to_string();
            assert!(why.starts_with(&format!("IPv6 is switched off on {card}: `sysctl")), "{why}");
            set(0);
        }
    });
}

#[test]
fn a_card_without_carrier_is_named_and_serves_when_it_has_one() {
    let name = "ipv6::a_card_without_carrier_is_named_and_serves_when_it_has_one";
    let setup = "ip link set vb down; ip link set va down; ip link set va up; ip route add default via 10.9.0.2";
    mirroring(name, setup, || {
        let network = Network::open(&NetworkSpec { capture: None, ..both(name) }).unwrap();
        let remarks = network.current_remarks().join("; ");
        assert!(remarks.starts_with("va has no carrier"), "{remarks}");
        let listener = member(cable_index(), true, true);
        ip("link set vb up");
        let (mut upkeep, started) = (network.upkeep().unwrap(), Instant::now());
        let firewall = network.firewall().unwrap();
        while !network.current_remarks().is_empty() {
            assert!(started.elapsed() < TIMEOUT, "{:?}", network.current_remarks());
            upkeep.uphold();
            firewall.update(&[]);
        }
        let far = foreign(at(FAR), SocketAddr::from((GROUP, PORT)), b"far");
        assert_eq!(network.injector().deliver_from(&[far]), 0);
        assert_eq!(recv(&listener).0, b"far");
    });
}

#[test]
fn where_a_firewall_lets_nothing_in_it_is_refused_with_the_reason() {
    let name = "ipv6::where_a_firewall_lets_nothing_in_it_is_refused_with_the_reason";
    let firewall =
        "nft 'table ip6 filter { chain input { type filter hook input priority 0; policy drop;
                    iifname lo accept; ct state established accept; }; }'";
    mirroring(name, firewall, || {
        let refused = |capture| {
            let opened = Network::open(&NetworkSpec { capture, ..both(name) });
            opened.map(|network| network.current_remarks().join("; ")).map_err(|e| e.to_string())
        };
        let error = refused(None).unwrap_err();
        assert!(
            error.starts_with("ff02::c is an IPv6 group, which needs `--capture mirror`"),
            "{error}"
        );
        assert!(
            error.contains("firewall of this host drops what comes to [ff02::c]:20005"),
            "{error}"
        );
        assert!(refused(Some(Mode::Mirror)).unwrap().starts_with("a firewall of this host"));
        assert!(refused(Some(Mode::Redirect)).unwrap_err().contains("needs `--capture mirror`"));
        let rule = "add rule ip6 filter input ip6 daddr ff02::c udp dport 20005 accept";
        assert!(Command::new("nft").arg(rule).status().unwrap().success());
        assert_eq!(refused(None), Ok(String::new()));
        assert!(
            Command::new("nft")
                .args(["delete", "table", "ip6", "filter"])
                .status()
                .unwrap()
                .success()
        );
        let listed = Command::new("nft").args(["list", "ruleset"]).output().unwrap();
        assert_eq!(String::from_utf8(listed.stdout).unwrap(), "", "something is left");
    });
}
