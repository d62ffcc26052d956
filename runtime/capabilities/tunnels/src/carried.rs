//! What a tunnel carries, as an item in the list of a node's tunnels in the directory: `/NAME GROUPS PORTS`. That is no
//! valid name of a tunnel, so nodes that do not know such items ignore them. No I/O.

use std::net::{Ipv4Addr, SocketAddr};
use synod_net::MAX_NAME_BYTES;
use synod_udp_shim::tunnel::{GroupRange, Groups, Ports};

/// The groups and the ports of a tunnel, each with commas. Equal ones have the same text.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Carried {
    groups: String,
    ports: String,
}

impl Carried {
    pub(super) fn of(groups: &Groups) -> Self {
        let ranges: Vec<String> =
            groups.ranges_and_broadcast().iter().map(ToString::to_string).collect();
        let ports: Vec<String> = groups.ports().iter().map(ToString::to_string).collect();
        Self { groups: ranges.join(","), ports: ports.join(",") }
    }

    /// The item for a tunnel of this name. None if it is too long for a record.
    pub(super) fn item(&self, tunnel: &str) -> Option<String> {
        let item = format!("/{tunnel} {} {}", self.groups, self.ports);
        (item.len() <= MAX_NAME_BYTES).then_some(item)
    }

    /// Finds what a peer's items say of a tunnel.
    pub(super) fn find(items: &[String], tunnel: &str) -> Option<Self> {
        let prefix = format!("/{tunnel} ");
        let item = items.iter().find_map(|item| item.strip_prefix(&prefix))?;
        let (groups, ports) = item.split_once(' ')?;
        // It is shown to the user.
        let is_plain = |c: char| c.is_ascii_hexdigit() || ".:,-".contains(c);
        let is_valid = groups.chars().chain(ports.chars()).all(is_plain);
        is_valid.then(|| Self { groups: groups.to_owned(), ports: ports.to_owned() })
    }

    /// The lowest group of IPv4, or else 255.255.255.255, at which the node listens for beacons.
    pub(super) fn beacon_group(&self) -> Option<Ipv4Addr> {
        let groups = self.groups.split([',', '-']).filter_map(|group| group.parse().ok());
        groups.filter(|to: &Ipv4Addr| to.is_multicast() || to.is_broadcast()).min()
    }

    /// Whether a group and port are among them.
    pub(super) fn has(&self, to: SocketAddr) -> bool {
        let mut ends =
            self.groups.split(',').flat_map(str::parse::<GroupRange>).map(|it| it.ends());
        ends.any(|(first, last)| (first..=last).contains(&to.ip()))
            && self.ports.split(',').flat_map(str::parse::<Ports>).any(|it| it.has(to.port()))
    }

    /// Says how a peer's tunnel differs from this one, if it does.
    pub(super) fn difference(&self, node: &str, other: &Self) -> Option<String> {
        let parts = [("group", &other.groups, &self.groups), ("port", &other.ports, &self.ports)];
        let different = parts.into_iter().filter(|(_, there, here)| there != here);
        let texts: Vec<String> = different
            .map(|(what, there, here)| format!("{what} {there}, this node {here}"))
            .collect();
        (!texts.is_empty()).then(|| {
            format!(
                "{node} carries {}: only what both have is carried; add the rest with `synod tunnel change`",
                texts.join(", and ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn carried(group: &str, ports: &str) -> Carried {
        let ports = ports.split(',').map(|ports| ports.parse().unwrap()).collect();
        Carried::of(&Groups::new(vec![group.parse().unwrap()], ports).unwrap())
    }

    #[test]
    fn a_difference_is_read_from_a_peers_items() {
        let here = carried("239.1.1.1", "6001,6003");
        let difference = |group, ports| {
            let items = ["t".to_owned(), carried(group, ports).item("t").unwrap()];
            assert_eq!(Carried::find(&items, "u"), None);
            here.difference("a", &Carried::find(&items, "t").unwrap())
        };
        assert_eq!(difference("239.1.1.1", "6003,6001"), None);
        let text = difference("ff02::fb", "6000").unwrap();
        let expected =
            "a carries group ff02::fb, this node 239.1.1.1, and port 6000, this node 6001,6003:";
        assert!(text.starts_with(expected), "{text}");
    }

    #[test]
    fn what_cannot_be_sent_or_shown_is_left_out() {
        let many: Vec<String> = (0..60).map(|n| (6000 + 2 * n).to_string()).collect();
        assert_eq!(carried("239.1.1.1", &many.join(",")).item("t"), None);
        assert_eq!(Carried::find(&["/t 239.1.1.1 \x1b[2J".to_owned()], "t"), None);
    }
}
