//! Mirroring, in network namespaces: what this host sends is captured with its source, reaches applications as if there
//! were no tunnel, and goes its way. What is delivered arrives on an interface from its own source, and does not leave.

use crate::common::TIMEOUT;
use crate::common::host::{
    CABLE, GROUP, NIC, TO, asks_for_errors, bound, cable_index, cable_packets, ip, mirroring,
    next_batch, nothing, recv, silent, spec,
};
use socket2::{Domain, InterfaceIndexOrAddress, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::process::Command;
use synod_udp_shim::network::{Capture, Captured, Foreign, Mode, Network, NetworkSpec, restore};
use synod_udp_shim::tunnel::{Groups, groups_of};

/// An address of another host, to which there is a route.
const FAR: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(203, 0, 113, 9), 5353);

/// As [`mirroring`], without the route.
fn on_cable(test: &str, setup: &str, body: impl FnOnce()) {
    if !crate::support::installed("nft") {
        return crate::support::skip(test, "nft is not installed");
    }
    crate::support::in_namespace(test, &format!("{CABLE}\n{setup}"), body);
}

type Datagram = (Vec<u8>, SocketAddrV4, SocketAddrV4);

/// The datagrams that are captured next.
fn next(capture: &Capture) -> Vec<Datagram> {
    let batch = next_batch(capture).into_iter();
    batch.map(|(bytes, source, to)| (bytes, v4(source), v4(to))).collect()
}

/// All datagrams that were captured.
fn drain(capture: &Capture) -> Vec<Datagram> {
    let (mut all, mut batch) = (Vec::new(), Captured::default());
    while capture.try_recv_many(&mut batch).is_ok() {
        let datagrams = batch.datagrams();
        all.extend(datagrams.map(|(source, to, bytes)| (bytes.to_vec(), v4(source), v4(to))));
    }
    all
}

/// A datagram of another host, which applications here can reach directly.
fn foreign(to: SocketAddrV4, bytes: &[u8]) -> Foreign<'_> {
    Foreign { source: FAR.into(), to: to.into(), bytes, ttl: 1, is_led: false }
}

/// Delivers datagrams of another host.
fn deliver(network: &Network, datagrams: &[&[u8]]) {
    let all: Vec<Foreign<'_>> = datagrams.iter().map(|bytes| foreign(TO, bytes)).collect();
    assert_eq!(network.injector().deliver_from(&all), 0);
}

/// The socket options of an application that receives.
#[derive(Clone, Copy, Debug)]
struct Listener {
    /// Whether it joined on `va` by name, or where the route leads.
    by_name: bool,
    /// `IP_MULTICAST_ALL`.
    multicast_all: bool,
    is_dual: bool,
    /// `SO_BINDTODEVICE`.
    is_bound_to_device: bool,
}

/// The ways to share a port.
const SHARES: [fn(&Socket) -> io::Result<()>; 3] = [
    |socket| socket.set_reuse_address(true),
    |socket| socket.set_reuse_port(true),
    |socket| socket.set_reuse_address(true).and_then(|()| socket.set_reuse_port(true)),
];

impl Listener {
    fn all() -> impl Iterator<Item = Self> {
        let bit = |n: u32, at: u32| n >> at & 1 == 1;
        (0..16).map(move |n| Self {
            by_name: bit(n, 0),
            multicast_all: bit(n, 1),
            is_dual: bit(n, 2),
            is_bound_to_device: bit(n, 3),
        })
    }

    fn open(self, share: fn(&Socket) -> io::Result<()>) -> UdpSocket {
        let domain = if self.is_dual { Domain::IPV6 } else { Domain::IPV4 };
        let socket = Socket::new(domain, Type::DGRAM, None).unwrap();
        share(&socket).unwrap();
        let at: SocketAddr = match self.is_dual {
            true => format!("[::]:{}", TO.port()).parse().unwrap(),
            false => format!("0.0.0.0:{}", TO.port()).parse().unwrap(),
        };
        if self.is_bound_to_device {
            socket.bind_device(Some(b"va")).unwrap();
        }
        socket.bind(&at.into()).unwrap();
        let on = match self.by_name {
            true => InterfaceIndexOrAddress::Index(cable_index()),
            false => InterfaceIndexOrAddress::Address(Ipv4Addr::UNSPECIFIED),
        };
        socket.join_multicast_v4_n(&GROUP, &on).unwrap();
        socket.set_multicast_all_v4(self.multicast_all).unwrap();
        let socket = UdpSocket::from(socket);
        socket.set_read_timeout(Some(TIMEOUT)).unwrap();
        socket
    }
}

fn v4(source: SocketAddr) -> SocketAddrV4 {
    match source {
        SocketAddr::V4(source) => source,
        SocketAddr::V6(source) => {
            SocketAddrV4::new(source.ip().to_ipv4_mapped().unwrap(), source.port())
        }
    }
}

#[test]
fn every_socket_hears_what_it_hears_on_a_segment_once() {
    let name = "mirror::every_socket_hears_what_it_hears_on_a_segment_once";
    // The strictest filter of sources.
    let strict = "sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.va.rp_filter=1";
    mirroring(name, strict, || {
        for share in SHARES {
            let open = |listener: Listener| (listener, listener.open(share));
            // Some applications start before the tunnel, others after it.
            let before: Vec<_> = Listener::all().map(open).collect();
            let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
            assert_eq!((network.mode(), network.remarks()), (Mode::Mirror, &[][..]));
            let capture = network.take_captures().pop().unwrap();
            let later = Listener::all().map(open);
            let all: Vec<_> = before.into_iter().chain(later).collect();
            // An application may use a source's port exclusively.
            let _selfish = bound(("0.0.0.0", FAR.port()));
            // Several at once, among them an empty one, and one that exceeds the MTU.
            let long: Vec<u8> = (0..65_507_u32).map(|n| n as u8).collect();
            let sent = [&b"far"[..], b"", &long];
            deliver(&network, &sent);
            for (listener, socket) in &all {
                for expected in sent {
                    let (bytes, source) = recv(socket);
                    assert!((&bytes[..], v4(source)) == (expected, FAR), "{listener:?}: {source}");
                }
            }
            assert!(nothing([&capture]), "what was delivered is captured");
            let here = bound((NIC, 0));
            here.send_to(b"here", TO).unwrap();
            let from = v4(here.local_addr().unwrap());
            for (listener, socket) in &all {
                let (bytes, source) = recv(socket);
                assert_eq!((&bytes[..], v4(source)), (&b"here"[..], from), "{listener:?}");
                assert!(silent(socket), "{listener:?} hears it twice");
            }
            assert_eq!(next(&capture), [(b"here".to_vec(), from, TO)]);
        }
    });
}

#[test]
fn any_number_of_groups_and_ports_is_carried_by_one_socket() {
    let name = "mirror::any_number_of_groups_and_ports_is_carried_by_one_socket";
    mirroring(name, "", || {
        let groups = Groups::new(groups_of("230.5.5.0/24").unwrap(), vec!["any".parse().unwrap()]);
        let spec = NetworkSpec { groups: groups.unwrap(), ..spec(name, Mode::Mirror) };
        let mut network = Network::open(&spec).unwrap();
        let capture = network.take_captures().pop().unwrap();
        let here = bound((NIC, 0));
        let to: [SocketAddrV4; 3] =
            ["230.5.5.0:1", "230.5.5.77:5000", "230.5.5.255:65535"].map(|to| to.parse().unwrap());
        for to in to {
            here.send_to(b"x", to).unwrap();
            assert_eq!(next(&capture), [(b"x".to_vec(), v4(here.local_addr().unwrap()), to)]);
        }
        here.send_to(b"x", ("230.5.6.0", 1)).unwrap();
        assert!(nothing([&capture]));
        // Another tunnel cannot have a part of that, but the groups beside it.
        let other = |group: &str| NetworkSpec {
            groups: Groups::new(groups_of(group).unwrap(), vec!["7".parse().unwrap()]).unwrap(),
            tag: "other".to_owned(),
            state: spec.state.with_extension("other"),
            ..spec.clone()
        };
        let refused = Network::open(&other("230.5.5.9")).unwrap_err().to_string();
        assert!(refused.starts_with("230.5.5.9:7 is carried on this host already"), "{refused}");
        Network::open(&other("230.5.6.9")).unwrap();
        // One that redirects is not in the way of what this one delivers.
        let beside = NetworkSpec { capture: Some(Mode::Redirect), ..other("230.5.6.9") };
        let (beside, member) = (Network::open(&beside).unwrap(), crate::common::member(to[1], NIC));
        assert_eq!(network.injector().deliver_from(&[foreign(to[1], b"far")]), 0);
        assert_eq!(recv(&member), (b"far".to_vec(), FAR.into()));
        drop(beside);
        let redirected = NetworkSpec { capture: Some(Mode::Redirect), ..spec.clone() };
        drop((capture, network));
        let refused = Network::open(&redirected).unwrap_err().to_string();
        assert!(refused.contains("at most 256") && refused.contains("mirror"), "{refused}");
    });
}

#[test]
fn a_group_that_no_route_leads_to_has_one_to_the_card() {
    let name = "mirror::a_group_that_no_route_leads_to_has_one_to_the_card";
    on_cable(name, "", || {
        let routes = || {
            let listed = Command::new("ip").args(["-4", "route", "show"]).output().unwrap();
            // The kernel notices a carrier up to a second after the interface is up.
            String::from_utf8(listed.stdout).unwrap().replace(" linkdown", "")
        };
        let folder = std::env::temp_dir().join(format!("synod-{name}-{}", std::process::id()));
        std::fs::create_dir(&folder).unwrap();
        let open = |tag: &str, port: &str| {
            let groups = Groups::new(vec![GROUP.into()], vec![port.parse().unwrap()]).unwrap();
            let state = folder.join(tag).with_extension("state");
            let tag = tag.to_owned();
            Network::open(&NetworkSpec { groups, tag, state, ..spec(name, Mode::Mirror) }).unwrap()
        };
        let before = routes();
        let (first, mut second) = (open("one", "20006"), open("two", "20005"));
        assert!(routes().contains("239.0.0.2 dev va proto 83"), "{}", routes());
        drop(first);
        // An application that is bound to no address uses the interface's.
        let any = bound("0.0.0.0:0");
        any.send_to(b"x", TO).unwrap();
        let from = SocketAddrV4::new(NIC, any.local_addr().unwrap().port());
        assert_eq!(next(&second.take_captures()[0]), [(b"x".to_vec(), from, TO)]);
        // A route vanishes with its interface, and is added again.
        ip("link set va down");
        assert_ne!(routes(), before);
        ip("link set va up");
        let mut upkeep = second.upkeep().unwrap();
        let notes = upkeep.uphold();
        assert!(notes.iter().any(|note| note.contains("route to 239.0.0.2")), "{notes:?}");
        // Another interface has it only while the first is down.
        ip("addr add 10.10.0.1/24 dev vb");
        for (state, expected) in [("down", "vb"), ("up", "va")] {
            ip(&format!("link set va {state}"));
            upkeep.uphold();
            assert!(routes().contains(&format!("239.0.0.2 dev {expected} ")), "{}", routes());
        }
        ip("addr del 10.10.0.1/24 dev vb");
        drop((upkeep, second));
        assert_eq!(routes(), before);
        std::fs::remove_dir(&folder).unwrap();
    });
}

#[test]
fn where_a_firewall_lets_nothing_in_it_redirects() {
    with_firewall("mirror::where_a_firewall_lets_nothing_in_it_redirects", "input");
}

#[test]
fn where_a_firewall_lets_nothing_out_it_redirects() {
    with_firewall("mirror::where_a_firewall_lets_nothing_out_it_redirects", "output");
}

/// Runs a test with a firewall like that of ufw or firewalld, which drops everything except replies and what is allowed
/// by name.
fn with_firewall(name: &str, chain: &str) {
    let firewall = format!(
        "nft 'table inet filter {{ chain {chain} {{ type filter hook {chain} priority 0; policy drop;
             oifname lo accept; iifname lo accept; ct state established accept; }}; }}'"
    );
    mirroring(name, &firewall, || {
        let auto = NetworkSpec { capture: None, ..spec(name, Mode::Mirror) };
        let opened = |spec: &NetworkSpec| {
            let network = Network::open(spec).unwrap();
            (network.mode(), network.current_remarks().join("; "))
        };
        let (mode, notes) = opened(&auto);
        assert_eq!(mode, Mode::Redirect, "{notes}");
        assert!(notes.contains("firewall of this host drops what comes to 239.0.0.2:20005 on va"));
        for part in ["from 10.9.0.0 (", "not even this host", "`--capture mirror`"] {
            assert!(notes.contains(part), "{notes}");
        }
        let (mode, notes) = opened(&spec(name, Mode::Mirror));
        assert!(mode == Mode::Mirror && notes.starts_with("a firewall"), "{notes}");
        assert!(notes.contains("output chain"), "{notes}");
        let rule =
            format!("add rule inet filter {chain} ip daddr {GROUP} udp dport 20005-20006 accept");
        assert!(Command::new("nft").arg(rule).status().unwrap().success());
        assert_eq!(opened(&auto), (Mode::Mirror, String::new()));

        // A rule that is added later is reported once, and unrelated changes are not.
        let network = Network::open(&auto).unwrap();
        let mut upkeep = network.upkeep().unwrap();
        let mut notes = || -> Vec<String> { (0..5).flat_map(|_| upkeep.uphold()).collect() };
        let nft = |line: &str| assert!(Command::new("nft").arg(line).status().unwrap().success());
        assert_eq!(notes(), [] as [String; 0]);
        nft(&format!("insert rule inet filter {chain} udp dport 20005 drop"));
        let [why] = &notes()[..] else { panic!("it is not reported") };
        assert!(why.contains("firewall of this host drops what comes to 239.0.0.2:20005"), "{why}");
        let current = || {
            network.firewall().unwrap().update(&[]);
            network.current_remarks()
        };
        assert_eq!(current(), std::slice::from_ref(why));
        nft("add table inet other");
        assert_eq!(notes(), std::slice::from_ref(why), "it is still so");
        nft(&format!("flush chain inet filter {chain}"));
        nft(&format!("chain inet filter {chain} {{ policy accept; }}"));
        assert_eq!(notes(), [] as [String; 0]);
        assert_eq!(current(), [] as [String; 0]);
    });
}

#[test]
fn what_a_firewall_does_not_let_out_is_not_captured() {
    let name = "mirror::what_a_firewall_does_not_let_out_is_not_captured";
    let firewall = "nft 'table inet filter { chain output { type filter hook output priority 10;
                        oifname lo accept; udp sport 20005 drop; }; }'";
    mirroring(name, firewall, || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let capture = network.take_captures().pop().unwrap();
        let forbidden = crate::common::member(TO, NIC);
        let question = Foreign { is_led: true, ..foreign(TO, b"question") };
        assert_eq!(network.injector().deliver_from(&[question]), 0);
        for to in [TO, FAR] {
            let error = forbidden.send_to(b"forbidden", to).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
        }
        bound((NIC, 0)).send_to(b"allowed", TO).unwrap();
        assert_eq!(next(&capture)[0].0, b"allowed");
    });
}

#[test]
fn who_has_fallen_back_for_lack_of_a_card_says_when_there_is_one() {
    let name = "mirror::who_has_fallen_back_for_lack_of_a_card_says_when_there_is_one";
    on_cable(name, "ip link set va down; ip link set vb down", || {
        let network = Network::open(&NetworkSpec { capture: None, ..spec(name, Mode::Mirror) });
        let network = network.unwrap();
        let remarks = || network.current_remarks().join("; ");
        assert!(remarks().ends_with("no network interface but lo that is up"), "{}", remarks());
        ip("link set va up");
        assert!(remarks().contains("one is now: to use mirror, start the node"), "{}", remarks());
    });
}

#[test]
fn who_names_its_sources_hears_them() {
    let name = "mirror::who_names_its_sources_hears_them";
    mirroring(name, "", || {
        let to = SocketAddrV4::new(Ipv4Addr::new(232, 1, 1, 1), TO.port());
        let groups = Groups::new(vec![(*to.ip()).into()], vec!["20005".parse().unwrap()]).unwrap();
        let network = Network::open(&NetworkSpec { groups, ..spec(name, Mode::Mirror) }).unwrap();
        let member = |source: Ipv4Addr| {
            let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
            socket.set_reuse_address(true).unwrap();
            socket.bind(&SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, to.port()).into()).unwrap();
            socket.join_ssm_v4(&source, to.ip(), &NIC).unwrap();
            let socket = UdpSocket::from(socket);
            socket.set_read_timeout(Some(TIMEOUT)).unwrap();
            socket
        };
        let (wanted, other) = (member(*FAR.ip()), member(Ipv4Addr::new(203, 0, 113, 8)));
        assert_eq!(network.injector().deliver_from(&[foreign(to, b"far")]), 0);
        assert_eq!(recv(&wanted), (b"far".to_vec(), FAR.into()));
        assert!(silent(&other));
    });
}

#[test]
fn what_is_delivered_stays_and_all_else_goes_its_way() {
    let name = "mirror::what_is_delivered_stays_and_all_else_goes_its_way";
    // The other end of the cable receives whatever arrives.
    let other = "ip addr add 10.9.1.1/24 dev vb; sysctl -qw net.ipv4.conf.all.rp_filter=0 \\
         net.ipv4.conf.vb.rp_filter=0 net.ipv4.conf.vb.accept_local=1 net.ipv4.conf.all.accept_local=1";
    mirroring(name, other, || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let capture = network.take_captures().pop().unwrap();
        let sender = bound((NIC, 0));
        // It gets errors for datagrams that cannot be sent.
        asks_for_errors(&sender);
        ip("neigh replace 10.9.0.2 lladdr 02:00:00:00:00:02 dev va");
        // After this, the traffic of a new interface is over, and only what is sent here counts.
        let sent = |what: &[u8], to: SocketAddrV4| {
            let before = cable_packets();
            sender.send_to(what, to).unwrap();
            cable_packets() - before
        };
        let elsewhere = SocketAddrV4::new(GROUP, 20009);
        let reached = (0..50).any(|_| sent(b"x", elsewhere) > 0);
        assert!(reached, "a port that is not the tunnel's");
        let left: u64 = (0..20).map(|_| sent(b"x", TO)).sum();
        assert!((20..23).contains(&left), "{left} of 20 datagrams left the host");
        // One that exceeds the MTU, in fragments.
        let long = vec![7; 65_507];
        let left: u64 = (0..5).map(|_| sent(&long, TO)).sum();
        assert!((225..228).contains(&left), "{left} pieces left the host");
        let injected: u64 = (0..20)
            .map(|_| {
                let before = cable_packets();
                deliver(&network, &[b"far"]);
                cable_packets() - before
            })
            .sum();
        assert!(injected < 3, "{injected} of what was delivered left the host");
        let captured = drain(&capture);
        assert_eq!(captured.len(), 25);
        assert!(captured.iter().filter(|(bytes, ..)| bytes == &long).count() == 5);
        // The marks of VPNs and routing policies make no difference.
        let near = bound("127.0.0.1:0");
        for mark in [0x6d6f_6c65, 0x0200_0000, u32::MAX] {
            socket2::SockRef::from(&sender).set_mark(mark).unwrap();
            let left: u64 = (0..20).map(|_| sent(b"x", "10.9.0.2:9".parse().unwrap())).sum();
            assert!(left >= 20, "{left} of 20 datagrams with the mark {mark:x} left the host");
            sender.send_to(b"near", near.local_addr().unwrap()).unwrap();
            assert_eq!(recv(&near).0, b"near");
            sender.send_to(b"marked", TO).unwrap();
            assert_eq!(next(&capture)[0].0, b"marked");
        }
        // What has a time-to-live of 0 stays on the host, and is not captured.
        socket2::SockRef::from(&sender).set_multicast_ttl_v4(0).unwrap();
        sender.send_to(b"mine", TO).unwrap();
        assert!(nothing([&capture]));
    });
}

#[test]
fn a_host_with_docker_and_a_second_card_is_captured_from_like_any_other() {
    let name = "mirror::a_host_with_docker_and_a_second_card_is_captured_from_like_any_other";
    // Docker's rules, a bridge for containers, and an interface in another network.
    let setup = "ip link add docker0 type bridge; ip addr add 172.17.0.1/16 dev docker0; ip link set docker0 up
         ip link add vc type veth peer name vd; ip addr add 10.10.0.1/24 dev vc; ip link set vc up; ip link set vd up
         sysctl -qw net.ipv4.conf.all.rp_filter=1 net.ipv4.ip_forward=1
         nft 'table ip nat { chain POSTROUTING { type nat hook postrouting priority 100;
                  oifname != docker0 ip saddr 172.17.0.0/16 masquerade; }; }
              table ip filter { chain FORWARD { type filter hook forward priority 0; policy drop; }; }'";
    mirroring(name, setup, || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        assert_eq!(network.remarks(), [] as [String; 0]);
        let capture = network.take_captures().pop().unwrap();
        // Each address sends by its own interface, and by another.
        for ip in [NIC, Ipv4Addr::new(10, 10, 0, 1), Ipv4Addr::new(172, 17, 0, 1)] {
            let socket = bound((ip, 0));
            let from = v4(socket.local_addr().unwrap());
            for by in [ip, NIC] {
                socket2::SockRef::from(&socket).set_multicast_if_v4(&by).unwrap();
                socket.send_to(b"x", TO).unwrap();
                assert_eq!(next(&capture), [(b"x".to_vec(), from, TO)], "{ip} by {by}");
            }
        }
        assert!(nothing([&capture]));
        // Datagrams arrive only where the route leads.
        let listener = |on: Ipv4Addr| {
            let socket = crate::common::member(TO, on);
            socket2::SockRef::from(&socket).set_multicast_all_v4(false).unwrap();
            socket
        };
        let there = listener(Ipv4Addr::new(10, 10, 0, 1));
        let remarks = network.current_remarks().join("; ");
        assert!(remarks.contains("239.0.0.2 on vc, and other hosts are heard on va"), "{remarks}");
        let here = listener(NIC);
        deliver(&network, &[b"far"]);
        assert_eq!(recv(&here), (b"far".to_vec(), FAR.into()));
        assert!(silent(&there));
        ip("route add 239.0.0.2 dev vc");
        let notes = network.upkeep().unwrap().uphold();
        assert!(notes.iter().any(|note| note.contains("arrive on vc")), "{notes:?}");
        deliver(&network, &[b"far"]);
        assert_eq!(recv(&there), (b"far".to_vec(), FAR.into()));
        assert!(silent(&here));
    });
}

#[test]
fn answers_go_by_the_network_or_are_captured_as_is_said_of_their_source() {
    let name = "mirror::answers_go_by_the_network_or_are_captured_as_is_said_of_their_source";
    mirroring(name, "ip neigh replace 10.9.0.2 lladdr 02:00:00:00:00:02 dev va", || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        let capture = network.take_captures().pop().unwrap();
        let application = crate::common::member(TO, Ipv4Addr::UNSPECIFIED);
        asks_for_errors(&application);
        let answer = |is_led| {
            let question = Foreign { is_led, ..foreign(TO, b"question") };
            assert_eq!(network.injector().deliver_from(&[question]), 0);
            let (bytes, from) = recv(&application);
            assert_eq!((&bytes[..], from), (&b"question"[..], FAR.into()));
            let before = cable_packets();
            (0..20).for_each(|_| assert_eq!(application.send_to(b"answer", from).unwrap(), 6));
            cable_packets() - before
        };
        assert!(answer(false) >= 20);
        assert!(nothing([&capture]));
        // The latest datagram of the source decides.
        answer(true);
        assert!(answer(false) >= 20);
        drain(&capture);
        assert!(answer(true) < 3);
        let from = SocketAddrV4::new(NIC, TO.port());
        let captured = drain(&capture);
        assert_eq!(captured, vec![(b"answer".to_vec(), from, FAR); 20]);
        network.injector().capture_replies(FAR.into(), false);
        application.send_to(b"by itself", FAR).unwrap();
        assert!(nothing([&capture]) && silent(&application));
        network.injector().capture_replies(FAR.into(), true);
        application.send_to(b"again", FAR).unwrap();
        assert_eq!(next(&capture), [(b"again".to_vec(), from, FAR)]);
        // A reply to that arrives too, at an application that is bound to this address.
        let here = bound((NIC, 0));
        let own = v4(here.local_addr().unwrap());
        let back = Foreign { is_led: true, ..foreign(own, b"back") };
        assert_eq!(network.injector().deliver_from(&[back]), 0);
        assert_eq!(recv(&here), (b"back".to_vec(), FAR.into()));
        // What other applications send there is not a reply.
        here.send_to(b"query", FAR).unwrap();
        assert!(nothing([&capture]));
    });
}

#[test]
fn rules_that_nobody_serves_double_nothing() {
    let name = "mirror::rules_that_nobody_serves_double_nothing";
    mirroring(name, "", || {
        let mut network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        drop(network.take_captures());
        let application = crate::common::member(TO, NIC);
        bound((NIC, 0)).send_to(b"once", TO).unwrap();
        assert_eq!(recv(&application).0, b"once");
        assert!(silent(&application), "it came twice");
    });
}

#[test]
fn nothing_is_left_in_the_kernel_and_a_new_card_is_kept_from_it_too() {
    let name = "mirror::nothing_is_left_in_the_kernel_and_a_new_card_is_kept_from_it_too";
    mirroring(name, "", || {
        let rules = || {
            let listed = Command::new("nft").args(["list", "ruleset"]).output();
            String::from_utf8(listed.unwrap().stdout).unwrap()
        };
        let spec = spec(name, Mode::Mirror);
        let network = Network::open(&spec).unwrap();
        let mut upkeep = network.upkeep().unwrap();
        assert_eq!(upkeep.uphold(), [] as [String; 0]);
        let is_kept_from = |card: &str| {
            let rules = rules();
            let mut hooks = rules.lines().filter(|line| line.contains("hook egress"));
            hooks.any(|line| line.split(|c: char| !c.is_alphanumeric()).any(|word| word == card))
        };
        assert!(is_kept_from("va") && !is_kept_from("vc"), "{}", rules());
        ip("link add vc type veth peer name vd");
        let notes = upkeep.uphold();
        assert!(
            notes.iter().any(|note| note.contains("network interfaces have changed")),
            "{notes:?}"
        );
        assert!(is_kept_from("vc"), "{}", rules());
        // A killed node leaves its rules to the next one.
        let left = std::fs::read_to_string(&spec.state).unwrap();
        drop((upkeep, network));
        assert_eq!(rules(), "");
        let network = Network::open(&spec).unwrap();
        std::mem::forget(network);
        assert_eq!(std::fs::read_to_string(&spec.state).unwrap(), left);
        assert!(restore(&spec.state).unwrap());
        assert_eq!(rules(), "");
    });
}
