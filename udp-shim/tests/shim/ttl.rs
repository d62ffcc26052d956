//! Datagrams are captured with their time-to-live and arrive with it, and what is delivered stays on the host.

use crate::common::host::{
    GROUP, NIC, TO, bound, cable_index, mirroring, neighbour, next_ttl, recv, silent, spec, ttl_of,
    with_ttl,
};
use crate::common::member;
use std::net::{Ipv6Addr, SocketAddr};
use std::process::Command;
use synod_udp_shim::network::{Foreign, Mode, Network, NetworkSpec};
use synod_udp_shim::tunnel::Groups;

fn foreign<'a>(source: &str, to: SocketAddr, ttl: u8) -> Foreign<'a> {
    Foreign { source: source.parse().unwrap(), to, bytes: b"far", ttl, is_led: false }
}

#[test]
fn every_capture_keeps_the_time_to_live_unless_the_tunnel_has_one() {
    let name = "ttl::every_capture_keeps_the_time_to_live_unless_the_tunnel_has_one";
    mirroring(name, "", || {
        for mode in [Mode::Mirror, Mode::Redirect, Mode::Join] {
            for (ttl, expected) in [(0, 7), (255, 255)] {
                let mut network = Network::open(&NetworkSpec { ttl, ..spec(name, mode) }).unwrap();
                let (captures, injector) = (network.take_captures(), network.injector());
                let sender = bound((NIC, 0));
                sender.set_multicast_ttl_v4(33).unwrap();
                sender.send_to(b"here", TO).unwrap();
                assert_eq!(next_ttl(&captures[0]), 33, "{mode}");

                let listener = with_ttl(member(TO, NIC));
                let stand_in = injector.stand_in("127.70.0.1:5".parse().unwrap()).unwrap();
                // Alone, and as one packet.
                for count in [1, 3] {
                    let all = vec![&b"far"[..]; count];
                    assert_eq!(injector.deliver(&stand_in, (TO.into(), 7), &all), 0);
                    (0..count).for_each(|_| assert_eq!(ttl_of(&listener), expected, "{mode}"));
                }
                sender.set_ttl(44).unwrap();
                sender.send_to(b"answer", stand_in.local_addr().unwrap()).unwrap();
                assert_eq!(ttl_of(&stand_in), 44);
                if mode == Mode::Redirect {
                    let again = [("10.9.0.1:5".parse().unwrap(), &b"here"[..], 7)];
                    assert_eq!(injector.put_back(TO, again.into_iter()), 0);
                    assert_eq!(ttl_of(&listener), expected);
                }
            }
        }
    });
}

#[test]
fn a_mirror_delivers_each_datagram_with_its_own_in_both_families() {
    let name = "ttl::a_mirror_delivers_each_datagram_with_its_own_in_both_families";
    let setup = "sysctl -qw net.ipv6.conf.va.accept_dad=0; ip link set va down; ip link set va up
                 ip route add default via 10.9.0.2; ip -6 addr add fe80::7/64 dev va nodad";
    mirroring(name, setup, || {
        let group = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xc);
        let groups = Groups::new(vec![GROUP.into(), group.into()], vec!["20005".parse().unwrap()]);
        let both = NetworkSpec { groups: groups.unwrap(), ..spec(name, Mode::Mirror) };
        let mut network = Network::open(&both).unwrap();
        let to = SocketAddr::from((group, TO.port()));
        let sender = bound("[::]:0");
        socket2::SockRef::from(&sender).set_multicast_if_v6(cable_index()).unwrap();
        socket2::SockRef::from(&sender).set_multicast_hops_v6(33).unwrap();
        sender.send_to(b"here", to).unwrap();
        assert_eq!(next_ttl(&network.take_captures()[1]), 33);
        for (source, to) in [("203.0.113.9:5", TO.into()), ("[fe80::1234]:5", to)] {
            // The tunnel is a member for them.
            let listener =
                with_ttl(bound(if to.is_ipv6() { "[::]:20005" } else { "0.0.0.0:20005" }));
            let ttls = [7, 7, 7, 255, 1, 1];
            let all = ttls.map(|ttl| foreign(source, to, ttl));
            assert_eq!(network.injector().deliver_from(&all), 0);
            assert_eq!(ttls.map(|_| ttl_of(&listener)), ttls, "{to}");
            assert!(silent(&listener));
        }
    });
}

#[test]
fn what_is_delivered_stays_on_the_host_even_without_the_rules() {
    let name = "ttl::what_is_delivered_stays_on_the_host_even_without_the_rules";
    mirroring(name, "", || {
        let (other, here) = (neighbour(|| member(TO, [10, 9, 0, 2].into())), member(TO, NIC));
        let network = Network::open(&spec(name, Mode::Mirror)).unwrap();
        for command in ["list tables", "flush ruleset"] {
            assert!(Command::new("nft").arg(command).output().unwrap().status.success());
            let far = foreign("10.9.0.77:5", TO.into(), 64);
            assert_eq!(network.injector().deliver_from(&[far]), 0);
            assert_eq!(recv(&here).0, b"far", "{command}");
        }
        bound((NIC, 0)).send_to(b"last", TO).unwrap();
        assert_eq!(recv(&other).0, b"last");
    });
}
