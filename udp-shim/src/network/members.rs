//! The kernel's lists of who has joined which group on which interface.

use super::links::Devices;
use super::rules::DEVICE_PREFIX;
use super::sockets::is_source_specific;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

const IPV4: &str = "/proc/thread-self/net/igmp";
const IPV6: &str = "/proc/thread-self/net/igmp6";

/// The sockets that have joined a group on an interface.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Members {
    pub(super) interface: String,
    pub(super) group: IpAddr,
    count: u32,
}

/// The members of this host, but for those in private networks, which no tunnel serves.
pub(super) fn list() -> Vec<Members> {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let (mut all, devices) = (parse(&read(IPV4), &read(IPV6)), Devices::list());
    all.retain(|one| !devices.has(&one.interface));
    all
}

/// Leaves one member of a group on an interface out, which is no application.
pub(super) fn discount(all: &mut [Members], group: IpAddr, interface: &str) {
    let found = all.iter_mut().filter(|one| one.group == group && one.interface == interface);
    found.for_each(|one| one.count = one.count.saturating_sub(1));
}

/// Names the first of a tunnel's groups whose members may miss what it delivers on an interface. It cannot deliver on
/// theirs as well: most sockets would then receive everything twice.
///
/// Programs that use mDNS join on every interface and miss nothing, so only interfaces with more members count.
pub(super) fn unserved(all: &[Members], groups: &[IpAddr], interface: &str) -> Option<String> {
    // The tunnel itself is a member on `lo`, and for most groups where it delivers.
    let others = |one: &Members| {
        let is_member =
            one.interface == "lo" || (one.interface == interface && !is_source_specific(one.group));
        one.count.saturating_sub(u32::from(is_member))
    };
    let served = |group| all.iter().find(|one| one.group == group && one.interface == interface);
    let Members { interface: theirs, group, .. } = all.iter().find(|one| {
        groups.contains(&one.group)
            && !one.interface.starts_with(DEVICE_PREFIX)
            && others(one) > served(one.group).map_or(0, others)
    })?;
    let route = match groups.first() {
        Some(IpAddr::V4(first)) if theirs != "lo" => {
            format!(", or move the tunnel: `ip route replace {first} dev {theirs}`")
        }
        _ => String::new(),
    };
    Some(format!(
        "programs have joined {group} on {theirs}, and other hosts are heard on {interface}: those that listen to one \
         interface only, as Java's do, hear nothing of them; start these again so that they join on {interface}{route}"
    ))
}

fn parse(ipv4: &str, ipv6: &str) -> Vec<Members> {
    let (mut all, mut interface) = (Vec::new(), "");
    for line in ipv4.lines() {
        match line.starts_with(['\t', ' ']) {
            true => all.extend(parse_ipv4(interface, line)),
            false => interface = line.split_whitespace().nth(1).unwrap_or_default(),
        }
    }
    all.extend(ipv6.lines().filter_map(parse_ipv6));
    all
}

fn parse_ipv4(interface: &str, line: &str) -> Option<Members> {
    let mut words = line.split_whitespace();
    // The bytes in network order, printed as a native integer in hexadecimal.
    let group = Ipv4Addr::from(u32::from_str_radix(words.next()?, 16).ok()?.to_ne_bytes());
    // No space is between a long name and the colon.
    let interface = interface.trim_end_matches(':').to_owned();
    Some(Members { interface, group: group.into(), count: words.next()?.parse().ok()? })
}

fn parse_ipv6(line: &str) -> Option<Members> {
    let mut words = line.split_whitespace();
    let interface = words.nth(1)?.to_owned();
    let group = Ipv6Addr::from(u128::from_str_radix(words.next()?, 16).ok()?);
    Some(Members { interface, group: group.into(), count: words.next()?.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members(interface: &str, group: &str, count: u32) -> Members {
        Members { interface: interface.to_owned(), group: group.parse().unwrap(), count }
    }

    #[test]
    fn the_groups_of_each_interface_are_found() {
        let group = |a: [u8; 4]| format!("{:08X}", u32::from_ne_bytes(a));
        let ipv4 = format!(
            "Idx\tDevice    : Count Querier\tGroup    Users Timer\tReporter\n\
             1\tlo        :     2      V3\n\t\t\t\t{}     1 0:00000000\t\t0\n\t\t\t\t{}     1 0:00000000\t\t0\n\
             2\tenp0s31f6u2:     1      V3\n\t\t\t\t{}     3 0:00000000\t\t0\n",
            group([239, 0, 0, 2]),
            group([224, 0, 0, 1]),
            group([239, 0, 0, 3])
        );
        let ipv6 = "2    eth0            ff0200000000000000000000000000fb     2 00000004 0\n";
        let expected = [
            members("lo", "239.0.0.2", 1),
            members("lo", "224.0.0.1", 1),
            members("enp0s31f6u2", "239.0.0.3", 3),
            members("eth0", "ff02::fb", 2),
        ];
        assert_eq!(parse(&ipv4, ipv6), expected);
    }

    #[test]
    fn those_who_have_not_joined_where_it_delivers_are_named() {
        let group = "239.0.0.2";
        let named = |here, (interface, count)| {
            let all = [members("eth0", group, here), members(interface, group, count)];
            unserved(&all, &[group.parse().unwrap()], "eth0")
        };
        assert!(named(1, ("eth1", 1)).unwrap().ends_with("`ip route replace 239.0.0.2 dev eth1`"));
        assert!(named(1, ("lo", 2)).unwrap().ends_with("so that they join on eth0"));
        for (here, there) in [(2, ("eth1", 1)), (1, ("lo", 1)), (1, ("syn-a", 1))] {
            assert_eq!(named(here, there), None, "{there:?}");
        }
        let all = ["eth0", "eth1"].map(|interface| members(interface, "232.1.1.1", 1));
        assert_eq!(unserved(&all, &[all[0].group], "eth0"), None);
    }
}
