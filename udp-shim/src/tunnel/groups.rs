//! The groups and ports that a tunnel carries.

use crate::spec::ParseJoinSpecError;
use std::fmt;
use std::net::{AddrParseError, IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
use std::str::FromStr;

/// Groups of a tunnel, at most.
pub const MAX_GROUPS: usize = 1024;
/// Ports and ranges of ports, at most.
const MAX_PORTS: usize = 256;
/// Pairs of a group and a port, at most, if each needs a socket.
pub const MAX_DESTINATIONS: usize = 256;

/// In place of the broadcast address of a subnet, which differs from site to site. No host has it (RFC 1112, section 4).
pub const SUBNET_BROADCAST: Ipv4Addr = Ipv4Addr::new(255, 255, 255, 254);

/// Whether a tunnel's datagram is a broadcast: to 255.255.255.255, or to [a subnet](SUBNET_BROADCAST).
pub fn is_broadcast(to: IpAddr) -> bool {
    to == Ipv4Addr::BROADCAST || to == SUBNET_BROADCAST
}

/// A range of ports: `20005`, `5004-5007`, `any`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ports {
    first: u16,
    last: u16,
}

/// A range of groups: `239.0.0.2`, `230.5.5.0-230.5.5.255`, `ff02::fb`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupRange {
    pub(crate) first: IpAddr,
    pub(crate) last: IpAddr,
}

/// A version of IP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// IPv4.
    V4,
    /// IPv6.
    V6,
}

/// Every combination of these groups and ports, and perhaps broadcast at the ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Groups {
    groups: Vec<IpAddr>,
    ports: Vec<Ports>,
    has_broadcast: bool,
    has_lo: bool,
}

/// The reason why a tunnel cannot carry some groups and ports.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GroupsError {
    /// There is no group, or no port.
    #[error("a tunnel needs at least one group, or broadcast, and one port")]
    Empty,
    /// An address is not a multicast group.
    #[error("{0} is not a multicast group; those are 224.0.0.0 to 239.255.255.255, and ff00::/8")]
    NotMulticast(IpAddr),
    /// The group's scope is a single host.
    #[error("{0} is for one host alone (interface-local scope), so it cannot be tunneled")]
    OneHost(IpAddr),
    /// The mode does not support IPv6 groups.
    #[error(
        "{0} is an IPv6 group, which needs `--capture mirror`: datagrams from other hosts must \
         keep their source address"
    )]
    TakesMirror(IpAddr),
    /// There are too many groups.
    #[error("{0} groups, and a tunnel has at most {MAX_GROUPS}: make several tunnels")]
    TooManyGroups(usize),
    /// A range contains too many groups.
    #[error(
        "{0} has too many groups for a tunnel, which has at most {MAX_GROUPS}: those of a /22, or /118 with IPv6"
    )]
    TooWide(Box<str>),
    /// There are too many ports.
    #[error(
        "{0} ports and ranges of ports, and a tunnel has at most {MAX_PORTS}: make several tunnels"
    )]
    TooManyPorts(usize),
    /// There are too many pairs for a mode that needs a socket for each.
    #[error(
        "{0} pairs of a group and a port, and there are at most {MAX_DESTINATIONS} with `redirect` and `join`: \
         capture by `mirror`, which has any number, or make several tunnels"
    )]
    TooManyPairs(usize),
    /// The text is not a range of groups.
    #[error(
        "`{0}` is neither a multicast group nor a range of them; write 239.0.0.2 or 230.5.5.0/24"
    )]
    Range(Box<str>),
}

impl Groups {
    /// Checks and sorts the groups and ports, and removes duplicates.
    pub fn new(groups: Vec<IpAddr>, ports: Vec<Ports>) -> Result<Self, GroupsError> {
        Self::with_broadcast(groups, ports, false)
    }

    /// As [`Self::new`]. With broadcast, there need be no group.
    pub fn with_broadcast(
        mut groups: Vec<IpAddr>,
        mut ports: Vec<Ports>,
        has_broadcast: bool,
    ) -> Result<Self, GroupsError> {
        groups.sort_unstable();
        groups.dedup();
        ports.sort_unstable();
        ports.dedup();
        if (groups.is_empty() && !has_broadcast) || ports.is_empty() {
            return Err(GroupsError::Empty);
        }
        if let Some(other) = groups.iter().find(|group| !group.is_multicast()) {
            return Err(GroupsError::NotMulticast(*other));
        }
        if let Some(group) = groups.iter().find(|group| is_single_host(**group)) {
            return Err(GroupsError::OneHost(*group));
        }
        if groups.len() > MAX_GROUPS {
            return Err(GroupsError::TooManyGroups(groups.len()));
        }
        let ports = merge(&ports);
        if ports.len() > MAX_PORTS {
            return Err(GroupsError::TooManyPorts(ports.len()));
        }
        Ok(Self { groups, ports, has_broadcast, has_lo: false })
    }

    /// Sets [`Self::has_lo`].
    pub fn with_lo(self, has_lo: bool) -> Self {
        Self { has_lo, ..self }
    }

    /// Whether what applications send by `lo` is carried, even if no route of the host leads there.
    pub fn has_lo(&self) -> bool {
        self.has_lo
    }

    /// Whether broadcast at the ports is carried, too.
    pub fn has_broadcast(&self) -> bool {
        self.has_broadcast
    }

    /// The groups, sorted, IPv4 first.
    pub fn groups(&self) -> &[IpAddr] {
        &self.groups
    }

    /// The IPv4 groups.
    pub fn ipv4(&self) -> Vec<Ipv4Addr> {
        let ipv4 = |group: &IpAddr| match group {
            IpAddr::V4(group) => Some(*group),
            IpAddr::V6(_) => None,
        };
        self.groups.iter().filter_map(ipv4).collect()
    }

    /// The families of the groups and of broadcast, IPv4 first.
    pub fn families(&self) -> Vec<Family> {
        let families = [Family::V4, Family::V6].into_iter();
        let ranges = self.ranges_and_broadcast();
        families.filter(|family| ranges.iter().any(|range| range.family() == *family)).collect()
    }

    /// The ports, sorted, without duplicates.
    pub fn ports(&self) -> &[Ports] {
        &self.ports
    }

    /// Every pair of a group and a port, sorted. Broadcast counts as two groups.
    /// An error if there are too many to have a socket each.
    pub fn destinations(&self) -> Result<Vec<SocketAddrV4>, GroupsError> {
        if let Some(group) = self.groups.last().filter(|group| group.is_ipv6()) {
            return Err(GroupsError::TakesMirror(*group));
        }
        let mut groups = self.ipv4();
        groups
            .extend([SUBNET_BROADCAST, Ipv4Addr::BROADCAST].iter().filter(|_| self.has_broadcast));
        let count = self.ports.iter().map(|ports| ports.count()).sum::<usize>() * groups.len();
        if count > MAX_DESTINATIONS {
            return Err(GroupsError::TooManyPairs(count));
        }
        let ports = || self.ports.iter().flat_map(|ports| ports.first..=ports.last);
        let of = |group: &Ipv4Addr| ports().map(|port| SocketAddrV4::new(*group, port)).collect();
        Ok(groups.iter().flat_map(|group| -> Vec<_> { of(group) }).collect())
    }

    /// The groups as ranges.
    pub fn ranges(&self) -> Vec<GroupRange> {
        let ends =
            |range: &[IpAddr]| Some(GroupRange { first: *range.first()?, last: *range.last()? });
        self.groups.chunk_by(|a, b| next_address(*a) == Some(*b)).filter_map(ends).collect()
    }

    /// The same, and 255.255.255.255 if broadcast is carried.
    pub fn ranges_and_broadcast(&self) -> Vec<GroupRange> {
        let all = IpAddr::V4(Ipv4Addr::BROADCAST);
        let broadcast = self.has_broadcast.then_some(GroupRange { first: all, last: all });
        self.ranges().into_iter().chain(broadcast).collect()
    }

    /// A pair that is in both, if there is one.
    pub fn shared(&self, other: &Self) -> Option<SocketAddr> {
        let group = self.groups.iter().find(|group| other.groups.binary_search(group).is_ok());
        let broadcast = (self.has_broadcast && other.has_broadcast).then_some(Ipv4Addr::BROADCAST);
        let group = group.copied().or(broadcast.map(IpAddr::V4))?;
        let port = |ports: &Ports| other.ports.iter().find_map(|other| ports.shared(*other));
        self.ports.iter().find_map(port).map(|port| SocketAddr::new(group, port))
    }

    /// Whether a destination is one of the pairs.
    pub fn contains(&self, to: SocketAddr) -> bool {
        let has_port = self.ports.iter().any(|ports| ports.has(to.port()));
        let has_group = || self.groups.binary_search(&to.ip()).is_ok();
        has_port && (has_group() || (self.has_broadcast && is_broadcast(to.ip())))
    }
}

impl Family {
    /// Whether an address is of this family.
    pub fn has(self, address: IpAddr) -> bool {
        address.is_ipv6() == (self == Self::V6)
    }
}

impl GroupRange {
    /// Whether a group is in the range.
    pub fn contains(self, group: IpAddr) -> bool {
        (self.first..=self.last).contains(&group)
    }

    /// The first and the last group.
    pub fn ends(self) -> (IpAddr, IpAddr) {
        (self.first, self.last)
    }

    /// The family of the groups.
    pub fn family(self) -> Family {
        if self.first.is_ipv6() { Family::V6 } else { Family::V4 }
    }

    /// The first group in both ranges, if there is one.
    pub fn shared(self, other: Self) -> Option<IpAddr> {
        let first = self.first.max(other.first);
        (first <= self.last.min(other.last)).then_some(first)
    }
}

impl FromStr for GroupRange {
    type Err = AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Ok(Self { first: first.parse()?, last: last.parse()? })
    }
}

impl fmt::Display for GroupRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "{}", self.first),
            false => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

impl Ports {
    /// Creates a range from its first and last port.
    pub fn new(first: u16, last: u16) -> Result<Self, ParseJoinSpecError> {
        match first {
            0 => Err(ParseJoinSpecError::Port("0".into())),
            _ if first > last => {
                Err(ParseJoinSpecError::Backwards(format!("{first}-{last}").into()))
            }
            _ => Ok(Self { first, last }),
        }
    }

    /// The first port.
    pub fn first(self) -> u16 {
        self.first
    }

    /// The last port.
    pub fn last(self) -> u16 {
        self.last
    }

    /// The first port in both ranges, if there is one.
    pub fn shared(self, other: Self) -> Option<u16> {
        let first = self.first.max(other.first);
        (first <= self.last.min(other.last)).then_some(first)
    }

    /// Whether a port is in the range.
    pub fn has(self, port: u16) -> bool {
        (self.first..=self.last).contains(&port)
    }

    /// The number of ports.
    pub fn count(self) -> usize {
        usize::from(self.last - self.first) + 1
    }
}

impl FromStr for Ports {
    type Err = ParseJoinSpecError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let port = |part: &str| match part.parse::<u16>() {
            Ok(port) if port > 0 => Ok(port),
            _ => Err(ParseJoinSpecError::Port(part.into())),
        };
        if text == "any" {
            return Ok(Self { first: 1, last: u16::MAX });
        }
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        let (first, last) = (port(first)?, port(last)?);
        Self::new(first, last)
    }
}

impl fmt::Display for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "{}", self.first),
            false => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

/// Merges overlapping ranges.
fn merge(sorted: &[Ports]) -> Vec<Ports> {
    let mut merged: Vec<Ports> = Vec::with_capacity(sorted.len());
    for ports in sorted {
        match merged.last_mut().filter(|before| ports.first <= before.last) {
            Some(before) => before.last = before.last.max(ports.last),
            None => merged.push(*ports),
        }
    }
    merged
}

/// The next address.
fn next_address(address: IpAddr) -> Option<IpAddr> {
    match address {
        IpAddr::V4(ip) => u32::from(ip).checked_add(1).map(|next| Ipv4Addr::from(next).into()),
        IpAddr::V6(ip) => u128::from(ip).checked_add(1).map(|next| Ipv6Addr::from(next).into()),
    }
}

/// Whether a group's scope is a single interface or less, so that nothing that is sent to it leaves the host (RFC 4291,
/// 2.7).
fn is_single_host(group: IpAddr) -> bool {
    matches!(group, IpAddr::V6(ip) if ip.octets()[1] & 0xf <= 1)
}

/// Parses one group, or a range such as `230.5.5.0/24` or `230.5.5.1-230.5.5.9`.
pub fn groups_of(text: &str) -> Result<Vec<IpAddr>, GroupsError> {
    let wrong = || GroupsError::Range(text.into());
    if text.contains('-') {
        let GroupRange { first, last } = text.parse().map_err(|_| wrong())?;
        if first.is_ipv6() != last.is_ipv6() || first > last {
            return Err(wrong());
        }
        let all = std::iter::successors(Some(first), |group| next_address(*group));
        let all: Vec<_> = all.take_while(|group| *group <= last).take(MAX_GROUPS + 1).collect();
        return if all.len() > MAX_GROUPS {
            Err(GroupsError::TooWide(text.into()))
        } else {
            Ok(all)
        };
    }
    let (first, bits) =
        text.split_once('/').map_or((text, None), |(first, bits)| (first, Some(bits)));
    let first: IpAddr = first.parse().map_err(|_| wrong())?;
    let width = if first.is_ipv6() { u128::BITS } else { u32::BITS };
    let bits = bits.map_or(Ok(width), |bits| bits.parse().map_err(|_| wrong()))?;
    let free = width.checked_sub(bits).ok_or_else(wrong)?;
    let count = 1_usize.checked_shl(free).unwrap_or(usize::MAX);
    if count > MAX_GROUPS {
        return Err(GroupsError::TooWide(text.into()));
    }
    // As with `ip`, the address may be any in the range.
    let first: IpAddr = match first {
        IpAddr::V4(ip) => Ipv4Addr::from(u32::from(ip) & !(count as u32 - 1)).into(),
        IpAddr::V6(ip) => Ipv6Addr::from(u128::from(ip) & !(count as u128 - 1)).into(),
    };
    Ok(std::iter::successors(Some(first), |group| next_address(*group)).take(count).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn groups(groups: &[&str], ports: &[&str]) -> Result<Groups, String> {
        let ports = ports.iter().map(|text| text.parse::<Ports>().map_err(|e| e.to_string()));
        let groups = groups.iter().map(|text| text.parse().unwrap()).collect();
        Groups::new(groups, ports.collect::<Result<_, _>>()?).map_err(|e| e.to_string())
    }

    #[test]
    fn every_group_has_every_port() {
        let all = groups(&["239.0.0.2", "224.0.0.251"], &["5353", "20005-20006"]).unwrap();
        let listed: Vec<String> =
            all.destinations().unwrap().iter().map(ToString::to_string).collect();
        let wanted = ["224.0.0.251:5353", "224.0.0.251:20005", "224.0.0.251:20006"];
        assert_eq!(listed[..3], wanted);
        assert_eq!(listed.len(), 6);
        assert!(all.contains("239.0.0.2:20006".parse().unwrap()));
        assert!(!all.contains("239.0.0.2:20007".parse().unwrap()));
        assert!(!all.contains("239.0.0.3:20006".parse().unwrap()));
        let all = ["239.0.0.4", "239.0.0.2", "239.0.0.3", "ff02::b", "239.0.0.6", "ff02::a"];
        let all = groups(&all, &["1"]).unwrap();
        let ranges: Vec<String> = all.ranges().iter().map(ToString::to_string).collect();
        assert_eq!(ranges, ["239.0.0.2-239.0.0.4", "239.0.0.6", "ff02::a-ff02::b"]);
        assert_eq!(all.families(), [Family::V4, Family::V6]);
        let read: Vec<GroupRange> = ranges.iter().map(|range| range.parse().unwrap()).collect();
        assert_eq!(read, all.ranges());
    }

    #[test]
    fn what_is_wrong_is_said() {
        for (of, ports, why) in [
            (
                &["239.0.0.2"][..],
                &[][..],
                "a tunnel needs at least one group, or broadcast, and one port",
            ),
            (
                &["192.0.2.1"],
                &["1"],
                "192.0.2.1 is not a multicast group; those are 224.0.0.0 to 239.255.255.255, and ff00::/8",
            ),
            (
                &["ff01::5"],
                &["1"],
                "ff01::5 is for one host alone (interface-local scope), so it cannot be tunneled",
            ),
            (&["239.0.0.2"], &["0"], "`0` is not a port; those are 1 to 65535"),
            (
                &["239.0.0.2"],
                &["9-7"],
                "`9-7` goes from a higher port to a lower one; write them as in 5004-5007",
            ),
            (&["239.0.0.2"], &["7-70000"], "`70000` is not a port; those are 1 to 65535"),
        ] {
            assert_eq!(groups(of, ports), Err(why.to_owned()));
        }
        let ipv6 = groups(&["239.0.0.2", "ff02::fb"], &["1"]).unwrap().destinations().unwrap_err();
        assert!(ipv6.to_string().starts_with("ff02::fb is an IPv6 group, which needs"), "{ipv6}");
        let many = groups(&["239.0.0.2"], &["any"]).unwrap().destinations().unwrap_err();
        assert!(many.to_string().starts_with("65535 pairs"), "{many}");
    }

    #[test]
    fn a_range_is_the_groups_that_it_has() {
        let of = |text| groups_of(text).map_err(|e| e.to_string());
        assert_eq!(of("239.0.0.2"), Ok(vec![IpAddr::from([239, 0, 0, 2])]));
        let uftp = of("230.5.5.0/24").unwrap();
        assert_eq!((uftp.len(), uftp[255]), (256, IpAddr::from([230, 5, 5, 255])));
        assert_eq!(of("230.5.5.0-230.5.5.255").as_ref(), Ok(&uftp));
        assert!(of("230.5.5.9-230.5.5.0").is_err() && of("230.0.0.0-231.0.0.0").is_err());
        assert_eq!(of("230.5.5.9/24"), Ok(uftp));
        assert!(of("224.0.0.0/4").unwrap_err().starts_with("224.0.0.0/4 has too many groups"));
        let ipv6 = of("ff05::5/120").unwrap();
        assert_eq!((ipv6.len(), ipv6[255].to_string().as_str()), (256, "ff05::ff"));
        assert_eq!(of("ff05::5").unwrap().len(), 1);
        for range in ["ff00::/8", "::/0"] {
            assert!(of(range).unwrap_err().contains("those of a /22"), "{range}");
        }
        for wrong in ["", "239.0.0", "239.0.0.2/33", "239.0.0.2/x", "ff05::/129", "any"] {
            assert!(of(wrong).unwrap_err().contains("neither a multicast group nor a range"));
        }
    }

    proptest! {
        #[test]
        fn it_contains_what_it_lists(first in 1..u16::MAX - 40, of in 0..20_u16, other in 1..=u16::MAX) {
            let ports = format!("{first}-{}", first + of);
            prop_assert_eq!(ports.parse::<Ports>().unwrap().to_string().parse(), Ok::<_, ParseJoinSpecError>(Ports { first, last: first + of }));
            let all = groups(&["239.0.0.2", "239.0.0.9"], &[&ports]).unwrap();
            let listed = all.destinations().unwrap();
            prop_assert_eq!(listed.len(), 2 * (usize::from(of) + 1));
            let listed: Vec<SocketAddr> = listed.into_iter().map(SocketAddr::V4).collect();
            prop_assert!(listed.iter().all(|to| all.contains(*to)));
            let to = SocketAddr::from(([239, 0, 0, 9], other));
            prop_assert_eq!(all.contains(to), listed.contains(&to));
            let other = groups(&["239.0.0.9"], &[&other.to_string()]).unwrap();
            prop_assert_eq!(all.shared(&other), Some(to).filter(|to| listed.contains(to)));
            prop_assert_eq!(other.shared(&all), all.shared(&other));
        }

        #[test]
        fn ports_are_there_once(ranges in prop::collection::vec((1..300_u16, 0..40_u16), 1..12), port in 1..400_u16) {
            let ports: Vec<Ports> = ranges.iter().map(|(first, of)| Ports { first: *first, last: first + of }).collect();
            let is_meant = ports.iter().any(|ports| (ports.first..=ports.last).contains(&port));
            let all = Groups::new(vec![[239, 0, 0, 9].into()], ports).unwrap();
            let listed = all.ports().iter().filter(|ports| (ports.first..=ports.last).contains(&port)).count();
            prop_assert_eq!(listed, usize::from(is_meant));
        }
    }
}
