//! Narrow paths, missed keys, hosts without IPv6 or direct paths, broadcast, and what is dropped.

use super::*;
use crate::offload::checksum::{add, fold};

impl Net {
    /// Changes what a host knows of all its peers.
    fn tell(&mut self, n: usize, change: impl Fn(&mut PeerConfig)) {
        let plane = &mut self.hosts[n].plane;
        let mut peers: BTreeMap<Key, PeerConfig> =
            plane.peers.iter().map(|(key, peer)| (*key, peer.config.clone())).collect();
        peers.values_mut().for_each(change);
        plane.set_peers(&peers);
    }

    fn take(&mut self, n: usize) -> Vec<Vec<u8>> {
        std::mem::take(&mut self.hosts[n].wire.packets)
    }

    fn drops(&self, n: usize) -> String {
        let all = self.hosts[n].plane.drops().by_name().into_iter();
        all.map(|(reason, count)| format!("{count} {reason}")).collect::<Vec<_>>().join(", ")
    }
}

fn full_packet() -> Vec<u8> {
    let mut full = packet(1, 2, b"");
    full.extend((20..1280).map(|n| n as u8));
    full[2..4].copy_from_slice(&1280_u16.to_be_bytes());
    full
}

#[test]
fn packets_are_split_for_as_long_as_a_path_loses_large_ones() {
    for mut net in [Net::new(2, None), Net::behind_routers(true)] {
        let (all, full) = (Vec::from_iter(0..net.hosts.len()), full_packet());
        net.pass(12, &all);
        let path = net.path(0, 1);
        for (largest, parts) in [(1500, 1), (1252, 2), (900, 2), (1500, 1)] {
            net.largest = largest;
            net.send(0, &full);
            net.pass(3, &all);
            net.take(1);
            net.send(0, &full);
            let arrived = net.take(1);
            assert_eq!(arrived.len(), parts, "{largest}");
            let payload: Vec<u8> = arrived.iter().flat_map(|part| part[20..].to_vec()).collect();
            assert_eq!(payload, full[20..]);
            assert_eq!((net.path(0, 1), net.stats(0, 1).is_narrow), (path, parts > 1));
        }
    }
}

#[test]
fn a_broadcast_reaches_all_members() {
    let mut net = Net::new(3, None);
    for host in &mut net.hosts {
        host.plane.set_socket(51820, "10.0.0.0/24".parse().unwrap());
    }
    for to in [[10, 0, 0, 255], [255; 4]] {
        let packet = packet_to(1, to, 17, b"12345678hello");
        assert!(net.send(0, &packet));
        assert_eq!([0, 1, 2].map(|n| net.take(n)), [vec![], vec![packet.clone()], vec![packet]]);
    }
    assert!(!net.send(0, &packet_to(1, [10, 0, 1, 255], 17, b"12345678other")));
}

#[test]
fn each_packet_that_is_dropped_is_counted_and_nothing_else() {
    let mut net = Net::new(2, None);
    net.pass(30, &[0, 1]);
    assert_eq!([net.drops(0), net.drops(1)], ["", ""]);
    net.send(0, &packet(1, 9, b"nobody"));
    net.send(0, b"x");
    net.send(0, &packet(7, 2, b"forged"));
    let key = net.hosts[1].plane.key();
    net.hosts[0].plane.routes.set(key, &["0.0.0.0/0".parse().unwrap()]);
    net.send(0, &packet(1, 9, b"elsewhere"));
    let Host { plane, wire, .. } = &mut net.hosts[0];
    plane.send(&packet(1, 2, b"twice"), net.now, wire);
    wire.datagrams.push_back(wire.datagrams[0].clone());
    net.deliver();
    assert_eq!(net.drops(0), "1 malformed, 1 no_member");
    assert_eq!(net.drops(1), "1 unreadable, 1 wrong_destination, 1 wrong_source");

    let mut net = Net::new(2, None);
    net.blocked = Some([0, 1]);
    for _ in 0..600 {
        net.send(0, &packet(1, 2, b"waits"));
    }
    net.blocked = None;
    net.pass(2, &[0]);
    assert_eq!((net.drops(0).as_str(), net.packets(1).len()), ("88 no_session", 512));

    let mut net = Net::new(2, None);
    net.tell(0, |peer| peer.candidates.clear());
    net.send(0, &packet(1, 2, b"where"));
    assert_eq!(net.drops(0), "1 no_path");
}

#[test]
fn a_key_that_a_member_has_given_opens_sessions_before_the_space_tells_of_it() {
    let mut net = Net::new(2, None);
    net.tell(0, |peer| peer.shared_keys = vec![[3; 32], [2; 32]]);
    net.tell(1, |peer| peer.shared_keys = vec![[1; 32]]);
    // The one that has slept grants a session first, which the other cannot use.
    net.pass(1, &[0]);
    net.pass(5, &[0, 1]);
    let stats = net.stats(1, 0);
    assert!(stats.has_other_key && stats.path.is_none() && stats.silent.is_empty(), "{stats:?}");
    net.tell(1, |peer| peer.later_keys = vec![[9; 32], [3; 32]]);
    net.pass(5, &[0, 1]);
    assert!(net.stats(1, 0).is_proven && !net.stats(1, 0).has_other_key);
    net.send(0, &packet(1, 2, b"there"));
    net.send(1, &packet(2, 1, b"back"));
    assert_eq!((net.packets(0).len(), net.packets(1).len()), (1, 1));
    // It grants the next session with that key, too.
    let other = net.hosts[0].plane.key();
    assert_eq!(net.hosts[1].plane.peers[&other].tunnel.preshared_key(), Some([3; 32]));
}

#[test]
fn a_host_that_is_relayed_only_neither_tries_nor_accepts_a_direct_path() {
    let mut net = Net::new(3, None);
    net.hosts[0].plane.set_relay_only(true);
    net.hosts[0].plane.set_outside(vec![SocketAddr::from(([198, 51, 100, 1], 1))]);
    (0..3).for_each(|n| net.tell(n, |peer| peer.has_stream = true));
    for _ in 0..30 {
        net.pass(1, &[1, 2]);
        let Host { plane, wire, .. } = &mut net.hosts[0];
        plane.tick(net.now, wire);
        plane.send(&packet(1, 2, b"there"), net.now, wire);
        assert_eq!(wire.datagrams, []);
        net.deliver();
    }
    assert_eq!([net.path(0, 1), net.path(1, 0)], [Some(Path::Stream); 2]);
    assert_eq!(net.packets(1).len(), 30);
    assert_eq!(net.stats(1, 0).silent, [net.hosts[0].at], "it has not told where it is seen");
    // Who knows of it does not try either.
    net.tell(1, |peer| peer.is_relay_only = true);
    assert_eq!(net.hosts[1].plane.ways(&net.hosts[0].plane.key()), [Path::Stream]);
}

#[test]
fn a_host_without_ipv6_refuses_what_is_sent_to_its_address() {
    let mut net = Net::new(2, None);
    let ip = |n: u8| IpAddr::from([0xfd, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, n]);
    net.tell(0, |peer| peer.addresses.push(Prefix::of(ip(2))));
    net.tell(1, |peer| peer.addresses.push(Prefix::of(ip(1))));
    net.hosts[0].plane.set_own(vec![Prefix::of(ip(1))]);
    net.hosts[1].plane.set_lacking(ip(2));
    let mut asked = vec![0; 43];
    asked[..8].copy_from_slice(&[0x60, 0, 0, 0, 0, 3, 17, 64]);
    (asked[8], asked[23], asked[24], asked[39]) = (0xfd, 1, 0xfd, 2);
    net.send(0, &asked);
    let [answer] = net.packets(0) else { panic!("{:?}", net.packets(0)) };
    assert_eq!(
        (source(answer), &answer[40..42], &answer[48..]),
        (Some(ip(2)), &[1, 1][..], &*asked)
    );
    assert_eq!(fold(add(51 + 58, &answer[8..])), 0xffff);
    assert_eq!(refusal::refusal(answer), None);
}
