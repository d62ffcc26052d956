//! Consecutive datagrams of another host's application pass through the kernel as one packet, and arrive one by one.

use crate::common::host::{CABLE, GROUP, bound, recv, spec};
use socket2::{Domain, InterfaceIndexOrAddress, Socket, Type};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use synod_udp_shim::network::{Foreign, Mode, Network, NetworkSpec};
use synod_udp_shim::tunnel::Groups;

const GROUP_V6: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xc);
const NETWORK: &str = "sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.va.accept_dad=0
                       ip link set va down; ip link set va up
                       ip -6 addr add fe80::7/64 dev va nodad; ip -6 route add default dev va
                       ip route add default via 10.9.0.2";

fn tunnel(name: &str, group: IpAddr, ports: &[&str]) -> Network {
    let ports = ports.iter().map(|ports| ports.parse().unwrap()).collect();
    let groups = Groups::new(vec![group], ports).unwrap();
    let plain = spec(name, Mode::Mirror);
    let (tag, state) = (name.to_owned(), plain.state.with_extension(name));
    Network::open(&NetworkSpec { groups, tag, state, ..plain }).unwrap()
}

fn member(group: IpAddr, port: u16) -> UdpSocket {
    let domain = if group.is_ipv6() { Domain::IPV6 } else { Domain::IPV4 };
    let socket = Socket::new(domain, Type::DGRAM, None).unwrap();
    socket.set_recv_buffer_size(1 << 20).unwrap();
    let at = match group {
        IpAddr::V4(group) => {
            let any = InterfaceIndexOrAddress::Index(0);
            socket.join_multicast_v4_n(&group, &any).unwrap();
            SocketAddr::from(([0; 4], port))
        }
        IpAddr::V6(group) => {
            socket.join_multicast_v6(&group, 0).unwrap();
            SocketAddr::from(([0_u16; 8], port))
        }
    };
    socket.bind(&at.into()).unwrap();
    socket.set_read_timeout(Some(crate::common::TIMEOUT)).unwrap();
    socket.into()
}

/// The number of multicast packets that have arrived, of both families.
fn packets() -> u64 {
    let count = |file: &str| std::fs::read_to_string(format!("/proc/thread-self/net/{file}"));
    let (both, ipv6) = (count("netstat").unwrap(), count("snmp6").unwrap());
    let mut lines =
        both.lines().filter(|line| line.starts_with("IpExt:")).map(str::split_whitespace);
    let (names, values) = (lines.next().unwrap(), lines.next().unwrap());
    let ipv4 = names.zip(values).find(|(name, _)| *name == "InMcastPkts").unwrap().1;
    let ipv6 = ipv6.lines().find(|line| line.starts_with("Ip6InMcastPkts")).unwrap();
    ipv4.parse::<u64>().unwrap() + ipv6.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap()
}

/// Datagrams that contain their position. Some have equal lengths, some are too short for a batch, and some exceed the
/// MTU.
fn payloads(count: u8) -> Vec<Vec<u8>> {
    let lens = [100, 100, 100, 100, 7, 0, 3000, 3000, 1400, 1400];
    (0..count).map(|n| vec![n; lens[usize::from(n) / 20 % lens.len()]]).collect()
}

fn in_a_row(name: &str, group: IpAddr, sources: [&str; 2]) {
    if !crate::support::installed("nft") {
        return crate::support::skip(name, "nft is not installed");
    }
    crate::support::in_namespace(name, &format!("{CABLE}\n{NETWORK}"), || {
        // There are two tunnels with the same group: the rules of one must not affect the other.
        let networks =
            [tunnel("one", group, &["5000-5002", "6000"]), tunnel("two", group, &["7000"])];
        let sources = sources.map(|source| source.parse::<SocketAddr>().unwrap());
        // An application may use a source's port exclusively.
        let _selfish = bound(("0.0.0.0", sources[0].port()));
        let payloads = payloads(200);
        for (network, port) in [(0, 5000), (0, 5002), (0, 6000), (1, 7000)] {
            let member = member(group, port);
            let to = SocketAddr::new(group, port);
            let is_led = group.is_ipv6();
            for source in sources {
                let all =
                    payloads.iter().map(|bytes| Foreign { source, to, bytes, ttl: 1, is_led });
                let all: Vec<_> = all.collect();
                let before = packets();
                assert_eq!(networks[network].injector().deliver_from(&all), 0);
                let packets = packets() - before;
                // Some are sent alone: 20 empty ones, and 40 in several fragments each.
                assert!(packets < 160, "{packets} packets");
                for bytes in &payloads {
                    let (received, from) = recv(&member);
                    let from = SocketAddr::new(from.ip(), from.port());
                    let is_same = (&received, from) == (bytes, source);
                    assert!(is_same, "{from}: {received:?}, not {bytes:?}");
                }
            }
        }
    });
}

#[test]
fn a_row_of_datagrams_arrives_one_by_one() {
    let name = "batches::a_row_of_datagrams_arrives_one_by_one";
    in_a_row(name, GROUP.into(), ["203.0.113.9:5353", "203.0.113.9:40000"]);
}

#[test]
fn a_row_of_datagrams_arrives_one_by_one_with_ipv6() {
    let name = "batches::a_row_of_datagrams_arrives_one_by_one_with_ipv6";
    in_a_row(name, GROUP_V6.into(), ["[fe80::1234]:5353", "[2001:db8::9]:40000"]);
}
