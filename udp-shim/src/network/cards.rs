//! Which network cards of this host are ready for a tunnel.

use super::links::Devices;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The names of the cards that can serve these groups. The device of a private network is none: no tunnel captures there.
pub fn cards_for(groups: &[IpAddr]) -> BTreeSet<String> {
    // A card has an address of IPv6 long before DHCP has answered.
    let (file, headings, column) = match groups.iter().any(IpAddr::is_ipv4) {
        true => ("/proc/thread-self/net/route", 1, 0),
        false => ("/proc/thread-self/net/if_inet6", 0, 5),
    };
    let text = std::fs::read_to_string(file).unwrap_or_default();
    let names = text.lines().skip(headings).filter_map(|line| line.split_whitespace().nth(column));
    let devices = Devices::list();
    // A route without a device, such as a black hole, has a star.
    let is_card = |name: &&str| !matches!(*name, "lo" | "*") && !devices.has(name);
    names.filter(is_card).map(str::to_owned).collect()
}
