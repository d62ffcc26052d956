//! Checks whether a firewall of this host blocks what a tunnel delivers on a network interface.
//!
//! It sends packets that no application receives, since their UDP header is invalid, and counts them after all rules
//! have accepted them.

use super::mirror::{NO_MESSAGE, disguised};
use super::multicast_interface::MulticastInterface;
use super::programs::{execute, run};
use super::rules::{MARK, Step, nft};
use super::{NetworkError, kernel, sockets};
use crate::interface::Interfaces;
use crate::sys::Outgoing;
use crate::tunnel::{Family, Groups};
use socket2::Socket;
use std::fmt::Write as _;
use std::io::IoSlice;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

/// Ports that are probed, at most. Firewalls mostly treat those of one tunnel alike.
const MAX_PORTS: usize = 16;
/// Groups of a family that are probed, at most. Each takes some calls of `nft`.
const MAX_GROUPS: usize = 8;
/// Addresses of other hosts that are probed, at most.
pub(super) const MAX_SOURCES: usize = 16;
/// How often the counters are read, and how long to wait in between.
const READS: u32 = 10;
const READ_INTERVAL: Duration = Duration::from_millis(10);
/// How long an interface may take until it receives IPv6. It first checks whether other hosts use its address (RFC
/// 4862, 5.4).
const SETTLE_TIMEOUT: Duration = Duration::from_secs(4);
/// The IPv6 addresses of this network namespace. Each line ends with the flags and the interface.
const ADDRESSES: &str = "/proc/thread-self/net/if_inet6";
const TENTATIVE: u32 = 0x40;
/// A priority after the rules of all other programs.
const LAST_PRIORITY: i32 = 10_000;

/// Describes the first group and port of a family that is blocked, if there is one. The tunnel's table must exist. The packets
/// come from `sources`, since firewalls tell these apart, or from a neighbour if there are none of the family.
pub(super) fn blocked(
    raw: &Socket,
    table: &str,
    (family, groups): (Family, &Groups),
    sources: &[Ipv4Addr],
) -> Result<Option<String>, NetworkError> {
    let mut found = probed_groups(family, groups).into_iter().filter_map(|group| {
        blocked_port(raw, table, (family, &group), groups, sources).transpose()
    });
    found.next().transpose()
}

/// Whether what stand-ins send gets in on the interface. Many firewalls admit their addresses on `lo` alone. One group
/// tells, since [`blocked`] has tried them all.
pub(super) fn admits_stand_ins(
    raw: &Socket,
    table: &str,
    groups: &Groups,
    stand_in: Ipv4Addr,
) -> Result<bool, NetworkError> {
    let mut probed = probed_groups(Family::V4, groups).into_iter();
    let Some(group) = probed.find(|group| !sockets::is_source_specific(*group)) else {
        return Ok(false);
    };
    Ok(blocked_port(raw, table, (Family::V4, &group), groups, &[stand_in])?.is_none())
}

fn probed_ports(groups: &Groups) -> Vec<u16> {
    let ends = groups.ports().iter().flat_map(|ports| [ports.first(), ports.last()]);
    let mut ports: Vec<u16> = ends.collect();
    ports.dedup();
    ports.truncate(MAX_PORTS);
    ports
}

/// All groups of a family if they are few, and otherwise the ends of their ranges. Then broadcast.
fn probed_groups(family: Family, groups: &Groups) -> Vec<IpAddr> {
    let mut probed: Vec<IpAddr> = groups.groups().to_vec();
    probed.retain(|group| family.has(*group));
    if probed.len() > MAX_GROUPS {
        let ranges = groups.ranges().into_iter().filter(|range| range.family() == family);
        probed = ranges.flat_map(|range| [range.first, range.last]).collect();
        probed.dedup();
        probed.truncate(MAX_GROUPS);
    }
    if family == Family::V4 && groups.has_broadcast() {
        probed.push(Ipv4Addr::BROADCAST.into());
    }
    probed
}

/// Describes the first of a tunnel's ports that is blocked for a group.
fn blocked_port(
    raw: &Socket,
    table: &str,
    (family, group): (Family, &IpAddr),
    groups: &Groups,
    sources: &[Ipv4Addr],
) -> Result<Option<String>, NetworkError> {
    let table = &match family {
        Family::V4 => format!("ip {table}"),
        Family::V6 => format!("ip6 {table}"),
    };
    let routed = if group.is_multicast() { &[*group] } else { groups.groups() };
    let (interface, ports) = (MulticastInterface::of(routed)?, probed_ports(groups));
    let has_sources = family == Family::V4 && !sources.is_empty();
    let sources = match has_sources {
        true => sources.iter().copied().map(IpAddr::V4).collect(),
        false => vec![neighbour(interface.index, family)?],
    };
    let member = sockets::join_for(*group, &sources, interface.index);
    let _member = member.map_err(kernel("joining a group"))?;
    let packets: Vec<(IpAddr, u16)> =
        ports.iter().flat_map(|port| sources.iter().map(move |source| (*source, *port))).collect();
    execute(&nft(counting_chain(table, &packets)))?;
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    let missing = loop {
        let addresses = || std::fs::read_to_string(ADDRESSES).unwrap_or_default();
        let is_settled = family == Family::V4 || has_settled(&interface.name, &addresses());
        let missing = uncounted(raw, table, (*group, interface.index), &packets);
        let is_done = missing.as_ref().map_or(true, Option::is_none);
        if is_settled || is_done || Instant::now() >= deadline {
            break missing;
        }
    };
    execute(&nft(format!("delete chain {table} arrived\n")))?;
    Ok(missing?.map(|(source, port)| {
        let what = if has_sources { "" } else { " (an address tried in place of a peer's)" };
        format!("{} on {} from {source}{what}", SocketAddr::new(*group, port), interface.name)
    }))
}

/// Sends packets, each from a source to a port, and returns the first that was not counted.
fn uncounted(
    raw: &Socket,
    table: &str,
    (group, interface): (IpAddr, u32),
    packets: &[(IpAddr, u16)],
) -> Result<Option<(IpAddr, u16)>, NetworkError> {
    let list = Step::new("nft", &format!("list chain {table} arrived"));
    for (source, port) in packets {
        // The length is less than that of the header.
        let [high, low] = port.to_be_bytes();
        let header = [high, low, high, low, 0, 1, 0, NO_MESSAGE as u8];
        let (parts, to) = ([IoSlice::new(&header)], SocketAddr::new(group, *port));
        let from = Some((interface, disguised(*source)));
        // If rules reject it when it is sent, it is not counted either.
        sockets::send_all(raw.as_fd(), &[Outgoing { parts: &parts, to, from, ttl: 0 }]);
    }
    let mut missing = None;
    for n in 0..READS {
        if n > 0 {
            std::thread::sleep(READ_INTERVAL);
        }
        missing = first_uncounted(&run(&list)?);
        if missing.is_none() {
            break;
        }
    }
    Ok(missing.and_then(|n| packets.get(n).copied()))
}

/// Whether an interface has IPv6 addresses, all of them confirmed to be unique.
fn has_settled(interface: &str, addresses: &str) -> bool {
    let flags = addresses.lines().filter_map(|line| {
        let mut words = line.split_whitespace().rev();
        let name = words.next()?;
        let flags = u32::from_str_radix(words.next()?, 16).ok()?;
        (name == interface).then_some(flags)
    });
    let flags: Vec<u32> = flags.collect();
    // One that was set by hand is there before the interface is ready.
    let is_link_local = |line: &str| {
        line.starts_with("fe80") && line.split_whitespace().next_back() == Some(interface)
    };
    addresses.lines().any(is_link_local) && flags.iter().all(|flags| flags & TENTATIVE == 0)
}

/// The chain that counts arrived packets, with a rule for each source and port.
fn counting_chain(table: &str, packets: &[(IpAddr, u16)]) -> String {
    let mut script = format!(
        "table {table} {{\nchain arrived {{ type filter hook input priority {LAST_PRIORITY}; policy accept;\n"
    );
    for (source, port) in packets {
        let ip = if source.is_ipv6() { "ip6" } else { "ip" };
        let _ = writeln!(script, "meta mark {MARK} {ip} saddr {source} udp dport {port} counter");
    }
    script.push_str("}\n}\n");
    script
}

/// The number of the first rule that has counted nothing.
fn first_uncounted(listed: &str) -> Option<usize> {
    let mut rules = listed.lines().filter(|line| line.contains(" counter "));
    rules.position(|rule| rule.contains(" packets 0 "))
}

/// An address in the interface's own network, which firewalls treat like any host there.
fn neighbour(interface: u32, family: Family) -> Result<IpAddr, NetworkError> {
    let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
    let interface = interfaces.non_loopback().find(|one| one.index == interface);
    Ok(match family {
        Family::V4 => {
            let own = interface.and_then(|one| one.address());
            let own = own.unwrap_or(Ipv4Addr::new(192, 0, 2, 0));
            Ipv4Addr::from(u32::from(own) ^ 1).into()
        }
        Family::V6 => {
            let own =
                interface.and_then(|one| one.ipv6.iter().find(|ip| ip.is_unicast_link_local()));
            let own = own.copied().unwrap_or(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0));
            Ipv6Addr::from(u128::from(own) ^ 1).into()
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_counted_is_read() {
        let listed = "table ip synod_1 {\n\tchain arrived {\n\
            \t\tmeta mark 0x0053594e udp dport 5353 counter packets 1 bytes 28\n\
            \t\tmeta mark 0x0053594e udp dport 53 counter packets 0 bytes 0\n";
        assert_eq!(first_uncounted(listed), Some(1));
        assert_eq!(first_uncounted(&listed.replace("packets 0", "packets 10")), None);
    }

    #[test]
    fn a_card_settles_with_its_addresses() {
        let listed = "00000000000000000000000000000001 01 80 10 80       lo\n\
                     fe80000000000000f83732fffe725b2f 03 40 20 80     eth0\n\
                     fd000007000000000000000000000001 04 40 00 c0     eth1\n";
        assert!(
            has_settled("eth0", listed)
                && !has_settled("eth1", listed)
                && !has_settled("eth2", listed)
        );
    }
}
