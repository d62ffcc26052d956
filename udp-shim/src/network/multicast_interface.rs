//! The network interface on which applications receive a tunnel's groups, and on which the tunnel delivers what other
//! hosts have sent.

use super::netlink::{LO, interface_to};
use super::{NetworkError, kernel};
use crate::interface::Interfaces;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MulticastInterface {
    pub(super) name: String,
    pub(super) index: u32,
}

/// Every interface has a route to the IPv6 groups. So the routes to these decide: the group of all IPv4 hosts, and an
/// address for documentation, which stands for any IPv6 host.
const OTHER_DESTINATIONS: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(224, 0, 0, 1)),
    IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1)),
];

impl MulticastInterface {
    /// The interface to which the route to the first group leads, or that of broadcast if there is none. Without a route, the first interface that is up and
    /// supports multicast.
    pub(super) fn of(groups: &[IpAddr]) -> Result<Self, NetworkError> {
        let first = groups.first().copied().unwrap_or(Ipv4Addr::BROADCAST.into());
        let others = if first.is_ipv6() { &OTHER_DESTINATIONS[..] } else { &[] };
        let mut by_route = None;
        for to in others.iter().copied().chain([first]) {
            let found = interface_to(to).map_err(kernel("asking for a route"))?;
            by_route = found.filter(|index| *index != LO);
            if by_route.is_some() {
                break;
            }
        }
        let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
        let mut all = interfaces.non_loopback();
        let found = all.clone().find(|one| by_route == Some(one.index));
        let found = found
            .or_else(|| all.find(|one| one.is_up && one.is_multicast && one.has_address()))
            .ok_or(NetworkError::NoInterface)?;
        Ok(Self { name: found.name.to_string(), index: found.index })
    }

    /// The index of the interface of this name, if it is up and has an IPv4 address.
    pub(super) fn index_if_usable(name: &str) -> Result<Option<u32>, NetworkError> {
        let interfaces = Interfaces::list().map_err(kernel("listing the interfaces"))?;
        let found = interfaces.non_loopback().find(|one| *one.name == *name);
        Ok(found.filter(|one| one.is_up && one.address().is_some()).map(|one| one.index))
    }

    /// The interface of the IPv6 groups among these, if it has no carrier.
    pub(super) fn without_carrier_for_ipv6(groups: &[IpAddr]) -> Option<Self> {
        let found = Self::of(&[*groups.iter().find(|group| group.is_ipv6())?]).ok()?;
        let interfaces = Interfaces::list().ok()?;
        let lacks =
            interfaces.non_loopback().any(|one| one.index == found.index && !one.has_carrier);
        lacks.then_some(found)
    }

    /// The reason why IPv6 groups cannot be delivered here, if IPv6 is disabled.
    pub(super) fn ipv6_problem(&self) -> Option<String> {
        let disabled = |name: &str| match std::fs::read_to_string(format!(
            "/proc/sys/net/ipv6/conf/{name}/disable_ipv6"
        )) {
            Ok(text) if text.trim() == "0" => None,
            Ok(_) => Some(format!(
                "IPv6 is switched off on {name}: `sysctl -w net.ipv6.conf.{name}.disable_ipv6=0`, \
                 or leave out the IPv6 groups"
            )),
            Err(_) => Some("this host has no IPv6: leave out the IPv6 groups".to_owned()),
        };
        disabled("lo").or_else(|| disabled(&self.name))
    }
}
