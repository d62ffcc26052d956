//! Broadcast, in network namespaces: it is captured and goes its way, and what is delivered does not leave the host.

use crate::common::host::{
    GROUP, NIC, bound, ip, mirroring, neighbour, next_batch, nothing, recv, silent, spec,
};
use crate::common::{TIMEOUT, drained, receive};
use socket2::{Domain, Socket, Type};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::process::Command;
use synod_udp_shim::Join;
use synod_udp_shim::network::{Foreign, Mode, Network, NetworkSpec};
use synod_udp_shim::tunnel::{Groups, SUBNET_BROADCAST};

const PORT: u16 = 20_005;
const ALL: Ipv4Addr = Ipv4Addr::BROADCAST;
const SUBNET: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 255);

fn with_broadcast(name: &str, mode: Mode, groups: &[IpAddr]) -> NetworkSpec {
    let groups = Groups::with_broadcast(groups.to_vec(), vec!["20005".parse().unwrap()], true);
    NetworkSpec { groups: groups.unwrap(), ..spec(name, mode) }
}

fn listener(at: Ipv4Addr) -> UdpSocket {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    socket.set_reuse_address(true).unwrap();
    socket.bind(&SocketAddr::from((at, PORT)).into()).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.into()
}

fn sender(at: Ipv4Addr) -> UdpSocket {
    let socket = bound((at, 0));
    socket.set_broadcast(true).unwrap();
    socket
}

#[test]
fn every_capture_takes_a_copy_and_delivers_from_stand_ins() {
    let name = "broadcast::every_capture_takes_a_copy_and_delivers_from_stand_ins";
    mirroring(name, "", || {
        let any = Ipv4Addr::UNSPECIFIED;
        let (other, here) = (neighbour(|| listener(any)), listener(any));
        let group = &[GROUP.into()][..];
        for (mode, groups) in [
            (Mode::Mirror, &[][..]),
            (Mode::Mirror, group),
            (Mode::Redirect, group),
            (Mode::Join, &[]),
        ] {
            let mut network = Network::open(&with_broadcast(name, mode, groups)).unwrap();
            assert_eq!(network.current_remarks(), [] as [String; 0]);
            let (captures, injector) = (network.take_captures(), network.injector());
            let stand_in = injector.stand_in("127.70.0.1:5".parse().unwrap()).unwrap();
            for (actual, carried) in [(ALL, ALL), (SUBNET, SUBNET_BROADCAST)] {
                let to = SocketAddr::from((carried, PORT));
                let capture = captures.iter().find(|one| one.to().is_none_or(|at| to == at.into()));
                assert_eq!(injector.deliver_as_on_segment(&stand_in, (to, 64), &[b"far"]), 0);
                assert_eq!(
                    recv(&here),
                    (b"far".to_vec(), stand_in.local_addr().unwrap()),
                    "{mode}"
                );
                sender(Ipv4Addr::LOCALHOST).send_to(b"private", (ALL, PORT)).unwrap();
                assert_eq!(recv(&here).0, b"private");
                let sender = sender(NIC);
                let from = sender.local_addr().unwrap();
                sender.send_to(b"other port", (actual, PORT + 1)).unwrap();
                sender.send_to(b"here", (actual, PORT)).unwrap();
                assert_eq!(next_batch(capture.unwrap()), [(b"here".to_vec(), from, to)], "{mode}");
                for listener in [&here, &other] {
                    assert_eq!(recv(listener), (b"here".to_vec(), from), "{mode}");
                    assert!(silent(listener), "{mode}");
                }
            }
        }
    });
}

#[test]
fn a_mirror_delivers_to_its_own_subnet_and_only_while_nothing_can_leave() {
    let name = "broadcast::a_mirror_delivers_to_its_own_subnet_and_only_while_nothing_can_leave";
    mirroring(name, "", || {
        let other = neighbour(|| listener(Ipv4Addr::UNSPECIFIED));
        let mut network = Network::open(&with_broadcast(name, Mode::Mirror, &[])).unwrap();
        let source: SocketAddr = "203.0.113.9:5".parse().unwrap();
        let captures = network.take_captures();
        let deliver = |to: Ipv4Addr| {
            let far =
                Foreign { source, to: (to, PORT).into(), bytes: b"far", ttl: 64, is_led: false };
            network.injector().deliver_from(&[far])
        };
        for (carried, actual) in [(ALL, ALL), (SUBNET_BROADCAST, SUBNET)] {
            let here = listener(actual);
            assert_eq!(deliver(carried), 0);
            assert_eq!(recv(&here), (b"far".to_vec(), source));
        }
        assert!(nothing(&captures));
        assert!(Command::new("nft").arg("flush ruleset").status().unwrap().success());
        assert_eq!(deliver(ALL), 1);
        sender(NIC).send_to(b"last", (ALL, PORT)).unwrap();
        assert_eq!(recv(&other).0, b"last");
    });
}

#[test]
fn where_it_cannot_be_carried_that_is_said() {
    let name = "broadcast::where_it_cannot_be_carried_that_is_said";
    let firewall = "nft 'table ip filter { chain input { type filter hook input priority 0;
                        iifname va ip daddr 255.255.255.255 drop; }; }'";
    mirroring(name, firewall, || {
        let refused = |spec| Network::open(&spec).unwrap_err().to_string();
        let why = refused(with_broadcast(name, Mode::Redirect, &[]));
        assert!(why.ends_with("broadcast alone needs `mirror` or `join`"), "{why}");
        let why = refused(NetworkSpec {
            capture: None,
            ..with_broadcast(name, Mode::Mirror, &[GROUP.into()])
        });
        assert!(why.starts_with("broadcast cannot be carried while a firewall"), "{why}");
        let network = Network::open(&with_broadcast(name, Mode::Join, &[])).unwrap();
        let why = refused(with_broadcast(name, Mode::Mirror, &[]));
        assert!(why.starts_with("255.255.255.255:20005 is carried on this host already"), "{why}");
        ip("addr add 10.9.7.1/16 dev va");
        ip("addr del 10.9.0.1/24 dev va");
        network.upkeep().unwrap().uphold();
        assert!(network.current_remarks()[0].contains("broadcast to 10.9.255.255 is not carried"));
    });
}

#[test]
fn a_join_hears_the_subnets_too_and_takes_no_unicast() {
    let name = "broadcast::a_join_hears_the_subnets_too_and_takes_no_unicast";
    mirroring(name, "", || {
        let open = |text: &str| Join::open_all(&text.parse().unwrap(), Join::open);
        let application = listener(Ipv4Addr::UNSPECIFIED);
        let [all, subnet] = &open("255.255.255.255:20005%va").unwrap()[..] else { panic!() };
        assert_eq!(all.spec(), subnet.spec());
        let voice = all.spec().voice().unwrap();
        for (to, join) in [(ALL, all), (SUBNET, subnet)] {
            voice.send_to(b"x", (to, PORT)).unwrap();
            assert_eq!(
                (receive(join, 1)[0].0.ip(), recv(&application).0),
                (NIC.into(), b"x".to_vec())
            );
        }
        sender(NIC).send_to(b"unicast", (NIC, PORT)).unwrap();
        assert_eq!(recv(&application).0, b"unicast");
        assert!(drained(all) && drained(subnet));
        assert_eq!(open("10.9.0.255:20005").unwrap().len(), 1);
        ip("addr add 10.9.0.3/24 dev va");
        let why = open("10.9.0.3:20005").unwrap_err().to_string();
        assert!(why.contains("nor the broadcast address of a subnet"), "{why}");
    });
}
