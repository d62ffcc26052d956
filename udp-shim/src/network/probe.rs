//! Checks whether a firewall of this host blocks what a tunnel delivers on a network interface.
//!
//! It sends packets that no application receives, since their UDP header is invalid, and counts them after all rules
//! have accepted them.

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

/// Describes the first port of a family that is blocked, if there is one. The tunnel's table must exist.
pub(super) fn blocked(
    raw: &Socket,
    table: &str,
    (family, groups): (Family, &Groups),
) -> Result<Option<String>, NetworkError> {
    let Some(group) = groups.groups().iter().find(|group| family.has(**group)) else {
        return Ok(None);
    };
    let table = &match family {
        Family::V4 => format!("ip {table}"),
        Family::V6 => format!("ip6 {table}"),
    };
    let interface = MulticastInterface::of(&[*group])?;
    let member = sockets::join_groups(&[*group], interface.index);
    let _member = member.map_err(kernel("joining a group"))?;
    let ports: Vec<u16> =
        groups.ports().iter().take(MAX_PORTS).map(|ports| ports.first()).collect();
    execute(&nft(counting_chain(table, &ports)))?;
    let from = (interface.index, neighbour(interface.index, family)?);
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    let missing = loop {
        let addresses = || std::fs::read_to_string(ADDRESSES).unwrap_or_default();
        let is_settled = family == Family::V4 || has_settled(&interface.name, &addresses());
        let missing = uncounted(raw, table, *group, from, &ports);
        let is_done = missing.as_ref().map_or(true, Vec::is_empty);
        if is_settled || is_done || Instant::now() >= deadline {
            break missing;
        }
    };
    execute(&nft(format!("delete chain {table} arrived\n")))?;
    let missing = missing?.into_iter().next();
    Ok(missing.map(|port| format!("{} on {}", SocketAddr::new(*group, port), interface.name)))
}

/// Sends a packet to each port, and returns the ports for which none was counted.
fn uncounted(
    raw: &Socket,
    table: &str,
    group: IpAddr,
    from: (u32, IpAddr),
    ports: &[u16],
) -> Result<Vec<u16>, NetworkError> {
    let list = Step::new("nft", &format!("list chain {table} arrived"));
    for port in ports {
        // The length is less than that of the header.
        let [high, low] = port.to_be_bytes();
        let header = [high, low, high, low, 0, 1, 0, 0];
        let (parts, to) = ([IoSlice::new(&header)], SocketAddr::new(group, *port));
        // If rules reject it when it is sent, it is not counted either.
        sockets::send_all(raw.as_fd(), &[Outgoing { parts: &parts, to, from: Some(from) }]);
    }
    let mut missing = ports.to_vec();
    for n in 0..READS {
        if n > 0 {
            std::thread::sleep(READ_INTERVAL);
        }
        let listed = run(&list)?;
        missing.retain(|port| !is_counted(&listed, *port));
        if missing.is_empty() {
            break;
        }
    }
    Ok(missing)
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
    !flags.is_empty() && flags.iter().all(|flags| flags & TENTATIVE == 0)
}

/// The chain that counts arrived packets by port.
fn counting_chain(table: &str, ports: &[u16]) -> String {
    let mut script = format!(
        "table {table} {{\nchain arrived {{ type filter hook input priority {LAST_PRIORITY}; policy accept;\n"
    );
    for port in ports {
        let _ = writeln!(script, "meta mark {MARK} udp dport {port} counter");
    }
    script.push_str("}\n}\n");
    script
}

fn is_counted(listed: &str, port: u16) -> bool {
    let is_of = |line: &&str| line.contains(&format!(" udp dport {port} "));
    listed.lines().find(is_of).is_some_and(|line| !line.contains(" packets 0 "))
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
        assert!(is_counted(listed, 5353) && !is_counted(listed, 53) && !is_counted(listed, 5));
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
