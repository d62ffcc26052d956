#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod troubles;

use super::routes::Routes;
use super::*;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;
use synod_udp_shim::network::Prefix;

/// Datagrams on their way, and packets that have arrived.
#[derive(Default)]
struct Wire {
    datagrams: VecDeque<(SocketAddr, Vec<u8>)>,
    streamed: VecDeque<(Key, Vec<u8>)>,
    packets: Vec<Vec<u8>>,
}

impl Output for Wire {
    fn send(&mut self, to: SocketAddr, datagram: &[u8]) {
        self.datagrams.push_back((to, datagram.to_vec()));
    }

    fn send_by_stream(&mut self, to: &Key, datagram: &[u8]) {
        self.streamed.push_back((*to, datagram.to_vec()));
    }

    fn write(&mut self, packet: &[u8]) {
        self.packets.push(packet.to_vec());
    }
}

/// A router that lets in only answers to what has gone out.
struct Nat {
    public: IpAddr,
    /// Whether each destination sees another port.
    is_symmetric: bool,
    /// What has gone out: where to, and from which port.
    flows: Vec<(SocketAddr, u16)>,
}

impl Nat {
    fn leave(&mut self, to: SocketAddr) -> SocketAddr {
        let known = self.flows.iter().find(|(other, _)| *other == to).map(|(_, port)| *port);
        let port = known.unwrap_or_else(|| {
            let port = if self.is_symmetric { 1000 + self.flows.len() as u16 } else { 1000 };
            self.flows.push((to, port));
            port
        });
        SocketAddr::new(self.public, port)
    }

    fn lets_in(&self, from: SocketAddr, to: SocketAddr) -> bool {
        to.ip() == self.public && self.flows.contains(&(from, to.port()))
    }
}

struct Host {
    plane: Plane,
    at: SocketAddr,
    nat: Option<Nat>,
    wire: Wire,
}

impl Host {
    fn receives(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.nat.as_ref().map_or(self.at == to, |nat| nat.lets_in(from, to))
    }
}

fn host(n: u8) -> Host {
    let at = SocketAddr::from(([192, 0, 2, n], 51820));
    let plane = Plane::new([n; 32], [10, 0, 0, n].into());
    Host { plane, at, nat: None, wire: Wire::default() }
}

fn packet_to(from: u8, to: [u8; 4], protocol: u8, payload: &[u8]) -> Vec<u8> {
    let mut packet = vec![0x45, 0, 0, 20 + payload.len() as u8, 0, 0, 0, 0, 64, protocol, 0, 0];
    packet.extend([10, 0, 0, from]);
    packet.extend(to);
    packet.extend(payload);
    packet
}

fn packet(from: u8, to: u8, payload: &[u8]) -> Vec<u8> {
    packet_to(from, [10, 0, 0, to], 253, payload)
}

/// Hosts that know each other.
struct Net {
    hosts: Vec<Host>,
    now: Instant,
    /// Hosts between which nothing passes directly.
    blocked: Option<[usize; 2]>,
    /// Whether only what the first of them sends is blocked.
    is_one_way: bool,
    /// Whether their nodes are connected otherwise.
    has_streams: bool,
    /// Larger datagrams vanish.
    largest: usize,
}

impl Net {
    fn new(count: u8, shared_key: Option<[u8; 32]>) -> Self {
        let hosts: Vec<Host> = (1..=count).map(host).collect();
        let (blocked, is_one_way, has_streams) = Default::default();
        let (now, largest) = (Instant::now(), usize::MAX);
        let mut net = Self { hosts, now, blocked, is_one_way, has_streams, largest };
        let places: Vec<SocketAddr> = net.hosts.iter().map(|host| host.at).collect();
        net.introduce(&places, |_| shared_key.into_iter().collect());
        net
    }

    /// Two hosts behind routers, and a third one that both reach.
    fn behind_routers(is_symmetric: bool) -> Self {
        let mut net = Self::new(3, None);
        for n in [0, 1] {
            let public = IpAddr::from([198, 51, 100, n as u8]);
            net.hosts[n].nat = Some(Nat { public, is_symmetric, flows: Vec::new() });
        }
        net
    }

    fn introduce(&mut self, places: &[SocketAddr], keys_of: impl Fn(usize) -> Vec<[u8; 32]>) {
        let known: Vec<Key> = self.hosts.iter().map(|host| host.plane.key()).collect();
        for (n, host) in self.hosts.iter_mut().enumerate() {
            let others = known.iter().enumerate().filter(|(m, _)| *m != n);
            let config = |m: usize| PeerConfig {
                addresses: vec![Prefix::of([10, 0, 0, m as u8 + 1].into())],
                candidates: places.iter().skip(m).step_by(known.len()).copied().collect(),
                shared_keys: keys_of(n),
                has_stream: self.has_streams,
                ..PeerConfig::default()
            };
            let peers = others.map(|(m, key)| (*key, config(m))).collect();
            host.plane.set_peers(&peers);
        }
    }

    /// Delivers datagrams until none is on its way. Those to nobody are lost.
    fn deliver(&mut self) {
        self.deliver_datagrams();
        while let Some((to, datagram)) =
            self.hosts.iter_mut().find_map(|host| host.wire.streamed.pop_front())
        {
            let host = self.hosts.iter_mut().find(|host| host.plane.key() == to).unwrap();
            let datagram = datagram.as_slice().into();
            host.plane.receive_by_stream(datagram, self.now, &mut host.wire);
            self.deliver_datagrams();
        }
    }

    fn deliver_datagrams(&mut self) {
        loop {
            let sent = self.hosts.iter_mut().enumerate().find_map(|(n, host)| {
                let (to, datagram) = host.wire.datagrams.pop_front()?;
                let from = host.nat.as_mut().map_or(host.at, |nat| nat.leave(to));
                Some((n, from, to, datagram))
            });
            let Some((n, from, to, datagram)) = sent else { return };
            let to = self.hosts.iter().position(|host| host.receives(from, to));
            let is_blocked = |to: usize| {
                let is = |[first, second]: [usize; 2]| {
                    [first, second] == [n, to] || !self.is_one_way && [second, first] == [n, to]
                };
                self.blocked.is_some_and(is)
            };
            let fits = datagram.len() <= self.largest;
            let Some(to) = to.filter(|to| fits && !is_blocked(*to)) else { continue };
            let host = &mut self.hosts[to];
            host.plane.receive(datagram.as_slice().into(), from, self.now, &mut host.wire);
        }
    }

    fn send(&mut self, from: usize, packet: &[u8]) -> bool {
        let host = &mut self.hosts[from];
        let is_sent = host.plane.send(packet, self.now, &mut host.wire);
        self.deliver();
        is_sent
    }

    /// Lets seconds pass for some hosts.
    fn pass(&mut self, seconds: u64, hosts: &[usize]) {
        for _ in 0..seconds * 4 {
            self.now += Duration::from_millis(250);
            for n in hosts {
                let host = &mut self.hosts[*n];
                host.plane.tick(self.now, &mut host.wire);
                self.deliver();
            }
        }
    }

    fn stats(&self, of: usize, about: usize) -> PeerStats {
        self.hosts[of].plane.stats()[&self.hosts[about].plane.key()].clone()
    }

    fn path(&self, of: usize, about: usize) -> Option<Path> {
        self.stats(of, about).path.map(|(path, _)| path)
    }

    fn packets(&self, of: usize) -> &[Vec<u8>] {
        &self.hosts[of].wire.packets
    }
}

#[test]
fn packets_reach_the_peer_that_has_their_address_and_nobody_reads_them() {
    let mut net = Net::new(3, Some([9; 32]));
    // The first packet waits for the handshake.
    let first = packet(1, 2, b"first");
    assert!(net.send(0, &first));
    assert_eq!(net.packets(1), [first]);
    for (from, to) in [(2, 1), (3, 1), (1, 3), (2, 3)] {
        let packet = packet(from, to, b"hello");
        assert!(net.send(usize::from(from) - 1, &packet));
        assert_eq!(net.packets(usize::from(to) - 1).last(), Some(&packet));
    }
    assert!(!net.send(0, &packet(1, 9, b"nobody")));
    assert!(net.stats(0, 1).bytes.0 > 0);
    assert_eq!(net.path(0, 1), Some(Path::Direct(net.hosts[1].at)));
    // A peer cannot speak for another one.
    let count = net.packets(0).len();
    assert!(net.send(1, &packet(3, 1, b"forged")));
    assert_eq!(net.packets(0).len(), count);
}

#[test]
fn what_is_for_a_group_reaches_all_with_its_true_source() {
    let mut net = Net::new(3, None);
    let packet = packet_to(1, [239, 0, 0, 2], 17, b"12345678hello");
    assert!(net.send(0, &packet));
    for of in [1, 2] {
        assert_eq!(net.packets(of), std::slice::from_ref(&packet));
    }
    // Who has joined which group is nobody's business.
    assert!(net.send(0, &packet_to(1, [224, 0, 0, 22], 2, b"joins")));
    assert_eq!((net.packets(0).len(), net.packets(1).len()), (0, 1));
}

#[test]
fn a_host_takes_only_what_is_for_itself_and_what_is_behind_it() {
    let mut net = Net::new(2, None);
    let ranges = [Prefix::of([10, 0, 0, 2].into()), "192.168.5.0/24".parse().unwrap()];
    net.hosts[1].plane.set_own(ranges.to_vec());
    let key = net.hosts[1].plane.key();
    // The sender's own table leads anywhere.
    net.hosts[0].plane.routes.set(key, &["0.0.0.0/0".parse().unwrap()]);
    let mut arrives = |to: [u8; 4]| {
        net.send(0, &packet_to(1, to, 253, b"x"));
        net.deliver();
        !std::mem::take(&mut net.hosts[1].wire.packets).is_empty()
    };
    assert!(arrives([10, 0, 0, 2]) && arrives([192, 168, 5, 9]));
    assert!(!arrives([8, 8, 8, 8]) && !arrives([192, 168, 6, 9]));
}

#[test]
fn a_peer_that_moves_is_followed_and_one_that_is_removed_is_out() {
    let mut net = Net::new(2, None);
    assert!(net.send(0, &packet(1, 2, b"a")));
    net.hosts[1].at = SocketAddr::from(([198, 51, 100, 7], 4000));
    assert!(net.send(1, &packet(2, 1, b"b")));
    assert!(net.send(0, &packet(1, 2, b"c")));
    assert_eq!(net.packets(1).last(), Some(&packet(1, 2, b"c")));
    net.hosts[0].plane.set_peers(&BTreeMap::new());
    let count = net.packets(0).len();
    net.send(1, &packet(2, 1, b"d"));
    assert_eq!(net.packets(0).len(), count);
    assert!(!net.send(0, &packet(1, 2, b"e")));
}

#[test]
fn paths_are_measured_and_a_silent_one_is_left_for_another() {
    let mut net = Net::new(2, None);
    net.pass(2, &[0]);
    let stats = net.stats(0, 1);
    assert!(stats.answers > 0 && stats.latency.is_some(), "{stats:?}");
    assert!(net.packets(0).is_empty() && net.packets(1).is_empty(), "probes are nobody's packets");

    // The host has a second address, and loses the first.
    let (first, second) = (net.hosts[1].at, SocketAddr::from(([198, 51, 100, 7], 51820)));
    let places = [net.hosts[0].at, first, net.hosts[0].at, second];
    net.introduce(&places, |_| Vec::new());
    net.hosts[1].at = second;
    let lost = packet(1, 2, b"lost");
    assert!(net.send(0, &lost));
    assert!(net.packets(1).is_empty());
    net.pass(6, &[0]);
    assert_eq!(net.path(0, 1), Some(Path::Direct(second)));
    let found = packet(1, 2, b"found");
    assert!(net.send(0, &found));
    assert_eq!(net.packets(1), [found]);

    // One that answers no more has no path.
    net.hosts[1].at = SocketAddr::from(([203, 0, 113, 1], 1));
    assert!(net.send(0, &lost));
    net.pass(6, &[0]);
    assert_eq!(net.path(0, 1), None);
}

#[test]
fn a_member_that_two_others_reach_helps_them_through_their_routers() {
    let mut net = Net::behind_routers(false);
    net.pass(12, &[0, 1, 2]);
    for (of, about) in [(0, 1), (1, 0)] {
        let public = SocketAddr::new([198, 51, 100, about as u8].into(), 1000);
        assert_eq!(net.path(of, about), Some(Path::Direct(public)));
    }
    let hello = packet(1, 2, b"hello");
    assert!(net.send(0, &hello));
    assert_eq!(net.packets(1), [hello]);
}

#[test]
fn what_no_router_lets_through_is_relayed_until_there_is_a_direct_path() {
    let mut net = Net::behind_routers(true);
    let relay = Some(Path::Relayed(net.hosts[2].plane.key()));
    net.pass(12, &[0, 1, 2]);
    assert_eq!([net.path(0, 1), net.path(1, 0)], [relay, relay]);
    for _ in 0..3 {
        assert!(net.send(0, &packet(1, 2, b"there")) && net.send(1, &packet(2, 1, b"back")));
    }
    assert_eq!((net.packets(0).len(), net.packets(1).len()), (3, 3));
    assert!(net.packets(2).is_empty(), "the relay reads nothing");

    let mut net = Net::new(3, None);
    let (relay, direct) = (Path::Relayed(net.hosts[2].plane.key()), Path::Direct(net.hosts[1].at));
    net.pass(2, &[0, 1, 2]);
    assert_eq!(net.path(0, 1), Some(direct));
    net.blocked = Some([0, 1]);
    // Packets flow, as in the middle of a transfer.
    for _ in 0..8 {
        net.send(0, &packet(1, 2, b"flow"));
        net.pass(1, &[0, 1, 2]);
    }
    assert_eq!(net.path(0, 1), Some(relay));
    let arrived = net.packets(1).len();
    net.send(0, &packet(1, 2, b"flow"));
    assert_eq!(net.packets(1).len(), arrived + 1);
    net.blocked = None;
    net.pass(6, &[0, 1, 2]);
    assert_eq!(net.path(0, 1), Some(direct));
}

#[test]
fn where_no_datagram_gets_through_the_connection_of_the_nodes_carries_them() {
    let mut net = Net::new(2, None);
    (net.blocked, net.has_streams) = (Some([0, 1]), true);
    let places: Vec<SocketAddr> = net.hosts.iter().map(|host| host.at).collect();
    net.introduce(&places, |_| Vec::new());
    let hello = packet(1, 2, b"hello");
    net.send(0, &hello);
    net.pass(2, &[0, 1]);
    assert_eq!(net.packets(1), [hello]);
    assert_eq!(net.path(0, 1), Some(Path::Stream));
    // As soon as there is a better path, it is used.
    net.blocked = None;
    net.pass(6, &[0, 1]);
    assert_eq!(net.path(0, 1), Some(Path::Direct(places[1])));
    // A path that falls silent is left for the stream again.
    net.blocked = Some([0, 1]);
    net.send(0, &packet(1, 2, b"lost"));
    net.pass(9, &[0, 1]);
    assert_eq!(net.path(0, 1), Some(Path::Stream));
}

#[test]
fn two_members_behind_routers_tell_each_other_where_they_are_seen() {
    let mut net = Net::behind_routers(false);
    net.hosts.truncate(2);
    net.has_streams = true;
    let places: Vec<SocketAddr> = net.hosts.iter().map(|host| host.at).collect();
    net.introduce(&places, |_| Vec::new());
    net.pass(6, &[0, 1]);
    assert_eq!([net.path(0, 1), net.path(1, 0)], [Some(Path::Stream); 2]);
    let outside = [0, 1].map(|n| SocketAddr::from(([198, 51, 100, n], 1000)));
    for (host, at) in net.hosts.iter_mut().zip(outside) {
        host.plane.set_outside(vec![at]);
    }
    net.pass(12, &[0, 1]);
    assert_eq!([net.path(1, 0), net.path(0, 1)], outside.map(|at| Some(Path::Direct(at))));
    assert!(net.packets(0).is_empty() && net.packets(1).is_empty());
}

#[test]
fn a_path_that_works_one_way_only_is_not_used() {
    for (first, is_late) in [(0, false), (1, false), (0, true), (1, true)] {
        let mut net = Net::new(2, None);
        net.has_streams = true;
        let places: Vec<SocketAddr> = net.hosts.iter().map(|host| host.at).collect();
        net.introduce(&places, |_| Vec::new());
        if is_late {
            net.pass(2, &[0, 1]);
            assert_eq!(net.path(0, 1), Some(Path::Direct(places[1])));
        }
        (net.blocked, net.is_one_way) = (Some([0, 1]), true);
        let hello = packet(first + 1, 2 - first, b"hello");
        net.send(usize::from(first), &hello);
        // Both go on sending.
        for _ in 0..if is_late { 9 } else { 3 } {
            net.pass(1, &[0, 1]);
            net.send(0, &packet(1, 2, b"there"));
            net.send(1, &packet(2, 1, b"back"));
        }
        assert_eq!([net.path(0, 1), net.path(1, 0)], [Some(Path::Stream); 2], "{first} {is_late}");
        let arrived = [0, 1].map(|n: usize| net.packets(n).len());
        net.send(0, &packet(1, 2, b"there"));
        net.send(1, &packet(2, 1, b"back"));
        assert_eq!([0, 1].map(|n: usize| net.packets(n).len()), arrived.map(|count| count + 1));
        net.blocked = None;
        net.pass(6, &[0, 1]);
        assert_eq!(net.path(0, 1), Some(Path::Direct(places[1])));
    }
}

#[test]
fn a_guest_reaches_all_by_the_member_that_has_it() {
    let mut net = Net::new(3, None);
    let (hub, guest) = (net.hosts[0].plane.key(), net.hosts[2].plane.key());
    let address = Prefix::of([10, 0, 0, 3].into());
    let of = |addresses: Vec<Prefix>, at: SocketAddr| PeerConfig {
        addresses,
        candidates: vec![at],
        ..PeerConfig::default()
    };
    let [first, second] = [0, 1].map(|n: usize| net.hosts[n].at);
    let other = net.hosts[1].plane.key();
    // The guest knows the hub alone, and the others know the guest's address as one behind the hub.
    let is_guest = PeerConfig { addresses: vec![address], is_guest: true, ..PeerConfig::default() };
    let own = |n: u8| Prefix::of([10, 0, 0, n].into());
    net.hosts[0].plane.set_peers(&[(guest, is_guest), (other, of(vec![own(2)], second))].into());
    net.hosts[1].plane.set_peers(&[(hub, of(vec![own(1), address], first))].into());
    let whole = "10.0.0.0/24".parse().unwrap();
    net.hosts[2].plane.set_peers(&[(hub, of(vec![whole], first))].into());

    let asked = packet(3, 2, b"asked");
    assert!(net.send(2, &asked));
    assert_eq!(net.packets(1), [asked]);
    let answered = packet(2, 3, b"answered");
    assert!(net.send(1, &answered));
    assert_eq!(net.packets(2), [answered]);
    assert!(net.packets(0).is_empty());
    let group = packet_to(3, [239, 0, 0, 2], 17, b"12345678all");
    assert!(net.send(2, &group));
    assert_eq!((net.packets(0).last(), net.packets(1).last()), (Some(&group), Some(&group)));
}

#[test]
fn members_need_not_change_the_shared_key_at_the_same_moment() {
    let mut net = Net::new(2, None);
    let places: Vec<SocketAddr> = net.hosts.iter().map(|host| host.at).collect();
    let (old, new) = ([1; 32], [2; 32]);
    net.introduce(&places, |n| if n == 0 { vec![old, new] } else { vec![new, old] });
    assert!(net.send(0, &packet(1, 2, b"a")) && net.send(1, &packet(2, 1, b"b")));
    assert_eq!((net.packets(0).len(), net.packets(1).len()), (1, 1));
    // Without a common one there is no session.
    let mut net = Net::new(2, None);
    net.introduce(&places, |n| vec![[n as u8; 32]]);
    assert!(net.send(0, &packet(1, 2, b"a")));
    assert!(net.packets(1).is_empty());
}

#[test]
fn the_smallest_range_wins_and_the_first_claim_of_an_address() {
    let mut routes = Routes::default();
    let range = |a: [u8; 4], bits| Prefix { address: a.into(), bits };
    routes.set([1; 32], &[range([10, 0, 0, 1], 32), range([192, 168, 0, 0], 16)]);
    routes.set([2; 32], &[range([10, 0, 0, 1], 32), range([192, 168, 5, 0], 24)]);
    for (address, owner) in [
        ([10, 0, 0, 1], Some(1)),
        ([192, 168, 5, 9], Some(2)),
        ([192, 168, 6, 9], Some(1)),
        ([192, 169, 0, 1], None),
    ] {
        assert_eq!(routes.find(address.into()), owner.map(|n| [n; 32]), "{address:?}");
    }
}

#[test]
fn a_network_does_not_carry_its_own_datagrams() {
    let (mut host, other) = (host(1), host(2));
    host.plane.set_socket(0x1234, "10.0.0.1/24".parse().unwrap());
    let addresses = ["10.0.0.2/32", "192.168.2.0/24"].map(|text| text.parse().unwrap()).into();
    let config = PeerConfig { addresses, candidates: vec![other.at], ..PeerConfig::default() };
    host.plane.set_peers(&[(other.plane.key(), config)].into());
    let mut sends = |to, protocol, port: u16| {
        let packet = packet_to(1, to, protocol, &port.to_be_bytes());
        host.plane.send(&packet, Instant::now(), &mut host.wire)
    };
    assert!(!sends([192, 168, 2, 11], 17, 0x1234));
    assert!(sends([192, 168, 2, 11], 17, 0x1235) && sends([192, 168, 2, 11], 6, 0x1234));
    assert!(sends([10, 0, 0, 2], 17, 0x1234));
}
