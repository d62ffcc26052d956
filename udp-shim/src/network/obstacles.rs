//! Settings of this host that keep applications' datagrams from a tunnel, and that the node leaves to its administrator.

use super::multicast_interface::MulticastInterface;
use super::netlink::interface_to;
use crate::interface::Interfaces;
use crate::spec::Interface;
use std::net::{IpAddr, Ipv4Addr};

/// Says that `lo` is down, if it is.
pub(super) fn loopback_down() -> Option<String> {
    let is_up = Interfaces::list().ok()?.find(&Interface::Name("lo".into()))?.is_up;
    (!is_up).then(|| "lo is down, and a tunnel needs it: `ip link set lo up`".to_owned())
}

/// Names the first group that has no route. None is added in place of one that another program has removed: it would
/// hold the group on some interface, such as Docker's, after that route has returned.
pub(super) fn missing_route(groups: &[IpAddr]) -> Option<String> {
    let group = groups.iter().find(|group| matches!(interface_to(**group), Ok(None)))?;
    let card = MulticastInterface::of(groups).map_or_else(|_| "CARD".to_owned(), |one| one.name);
    Some(format!(
        "no route leads to {group} any more, so programs that choose no interface can neither \
         send to it nor join it: bring the route back, or `ip route add 224.0.0.0/4 dev {card}`"
    ))
}

/// Says that the host has another subnet than the one to whose broadcasts the tunnel's sockets are bound, if it has.
pub(super) fn other_subnet(heard: IpAddr, now: Ipv4Addr) -> Option<String> {
    (heard != now).then(|| {
        format!(
            "this host's subnet has changed, and what is broadcast to {now} is not carried: start the node again, or use \
             `--capture mirror`, which follows such changes"
        )
    })
}
