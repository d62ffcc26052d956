//! Which address a member gets.

use super::claim::Claim;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use synod_bridge::PeerId;
use synod_udp_shim::network::Prefix;

/// The bits that all addresses of a network have in common, if nobody says otherwise.
const BITS: u8 = 24;
/// The most addresses of a range that are tried for a free one.
const MAX_TRIED: u32 = 1 << 16;

/// Why there is no address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NoAddress {
    #[error(
        "{0} is not an address for private use: choose one in 10.0.0.0/8, 172.16.0.0/12 or \
         192.168.0.0/16"
    )]
    Public(Prefix),
    #[error("{0} is too small a range: use a prefix length of at most 29")]
    Small(Prefix),
    #[error("{0} is not in the network's range, {1}")]
    Outside(Ipv4Addr, Prefix),
    #[error(
        "{0} is not for a host: it is the first address of {1}, or one of the last two, which are \
         reserved for DNS and broadcast; choose another"
    )]
    Reserved(Ipv4Addr, Prefix),
    #[error(
        "{0} is already {1}'s address: give another one as --ip of `synod net add` or `synod net \
         set`"
    )]
    Taken(Ipv4Addr, String),
    #[error("all addresses of {0} are taken")]
    Full(Prefix),
    #[error("{0} overlaps with {1}, to which this host already has a route")]
    Overlaps(Prefix, Prefix),
    #[error(
        "this host already has routes to all ranges of 10.0.0.0/8: give a free range, as in --ip \
         192.168.77.1/24"
    )]
    NoRange,
}

/// Chooses the address of a member. The others' claims are those of living members. A new network gets a range that this
/// host does not reach another way (`routed`); which one, `random` decides.
pub(crate) fn choose(
    others: &[Claim],
    wanted: Option<(Ipv4Addr, Option<u8>)>,
    routed: &[Prefix],
    random: u16,
) -> Result<Prefix, NoAddress> {
    let range = match (others.first(), wanted) {
        (Some(first), _) => first.address,
        (None, Some((address, bits))) => {
            let range = Prefix { address: address.into(), bits: bits.unwrap_or(BITS) };
            if range.bits > 29 {
                return Err(NoAddress::Small(range));
            }
            if !range.is_private() {
                return Err(NoAddress::Public(range));
            }
            range
        }
        (None, None) => free_range(routed, random).ok_or(NoAddress::NoRange)?,
    };
    if let Some(other) = routed.iter().find(|other| other.overlaps(&range)) {
        return Err(NoAddress::Overlaps(network(range), *other));
    }
    let taken = |address: Ipv4Addr| others.iter().find(|claim| claim.has(address));
    let ((first, last), names) = (ends(range), resolver(range));
    let address = match wanted {
        Some((address, _)) if !range.contains(address.into()) => {
            return Err(NoAddress::Outside(address, network(range)));
        }
        Some((address, _)) if [first, names, last].contains(&address) => {
            return Err(NoAddress::Reserved(address, network(range)));
        }
        Some((address, _)) => match taken(address) {
            Some(claim) => return Err(NoAddress::Taken(address, claim.node.clone())),
            None => address,
        },
        None => {
            let alone: BTreeSet<IpAddr> = others.iter().map(Claim::ip).collect();
            let behind: Vec<&Prefix> = others.iter().flat_map(|claim| &claim.routes).collect();
            let is_free = |it: &Ipv4Addr| {
                let ip = IpAddr::from(*it);
                !alone.contains(&ip) && !behind.iter().any(|range| range.contains(ip))
            };
            let hosts = (first.to_bits() + 1..names.to_bits()).take(MAX_TRIED as usize);
            let mut free = hosts.map(Ipv4Addr::from_bits).filter(is_free);
            free.next().ok_or(NoAddress::Full(network(range)))?
        }
    };
    Ok(Prefix { address: address.into(), bits: range.bits })
}

/// Returns a range of 10.0.0.0/8 that is not routed.
fn free_range(routed: &[Prefix], random: u16) -> Option<Prefix> {
    let ranges = (0..=u16::MAX).map(|n| random.wrapping_add(n).to_be_bytes());
    let ranges = ranges.map(|[a, b]| Prefix { address: IpAddr::from([10, a, b, 0]), bits: BITS });
    // People, containers and routers like the lowest ones.
    let mut unusual =
        ranges.filter(|range| !"10.0.0.0/15".parse().is_ok_and(|it| range.overlaps(&it)));
    unusual.find(|range| !routed.iter().any(|other| other.overlaps(range)))
}

/// The first and the last address of a range.
fn ends(range: Prefix) -> (Ipv4Addr, Ipv4Addr) {
    let IpAddr::V4(address) = range.address else {
        return (Ipv4Addr::UNSPECIFIED, Ipv4Addr::UNSPECIFIED);
    };
    let hosts = u32::MAX.checked_shr(range.bits.into()).unwrap_or(0);
    let bits = address.to_bits();
    (Ipv4Addr::from_bits(bits & !hosts), Ipv4Addr::from_bits(bits | hosts))
}

/// The address at which names are answered: the last that a host could have.
pub(crate) fn resolver(range: Prefix) -> Ipv4Addr {
    Ipv4Addr::from_bits(ends(range).1.to_bits().saturating_sub(1))
}

/// The range to which an address belongs.
pub(crate) fn network(address: Prefix) -> Prefix {
    Prefix { address: ends(address).0.into(), bits: address.bits }
}

/// The address of a member over IPv6 (RFC 4193). The range follows from the space and the network's name, and the rest
/// from the member, so that nobody has to choose.
pub(crate) fn ipv6(space: &[u8; 32], network: &str, peer: PeerId) -> Prefix {
    let hash = |parts: &[&[u8]]| *blake3::hash(&parts.concat()).as_bytes();
    let (range, host) = (hash(&[space, network.as_bytes()]), hash(&[&peer.to_bytes()]));
    let mut octets = [0; 16];
    octets[0] = 0xfd;
    octets[1..8].copy_from_slice(&range[..7]);
    octets[8..].copy_from_slice(&host[..8]);
    Prefix { address: Ipv6Addr::from(octets).into(), bits: 64 }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;
    use synod_bridge::Identity;

    fn claim(node: &str, address: &str) -> Claim {
        Claim {
            network: "n".to_owned(),
            node: node.to_owned(),
            peer: Identity::generate().id(),
            address: address.parse().unwrap(),
            key: [0; 32],
            port: 1,
            routes: Vec::new(),
            signature: Vec::new(),
        }
    }

    fn chosen(others: &[Claim], wanted: Option<&str>, routed: &[&str]) -> Result<String, String> {
        let wanted = wanted.map(|text| match text.parse::<Prefix>() {
            Ok(Prefix { address: IpAddr::V4(address), bits }) => (address, Some(bits)),
            _ => (text.parse().unwrap(), None),
        });
        let routed: Vec<Prefix> = routed.iter().map(|text| text.parse().unwrap()).collect();
        let chosen = choose(others, wanted, &routed, 0x0203);
        chosen.map(|it| it.to_string()).map_err(|e| e.to_string())
    }

    #[test]
    fn members_get_the_lowest_free_address_or_the_one_that_they_say() {
        assert_eq!(chosen(&[], None, &[]).unwrap(), "10.2.3.1/24");
        assert_eq!(chosen(&[], None, &["10.2.0.0/16"]).unwrap(), "10.3.0.1/24");
        assert!(chosen(&[], None, &["10.0.0.0/8"]).unwrap_err().contains("--ip"));
        let mut others = [claim("a", "10.5.5.1/24"), claim("b", "10.5.5.3/24")];
        assert_eq!(chosen(&others, None, &["10.9.0.0/16"]).unwrap(), "10.5.5.2/24");
        others[0].routes.push("10.5.5.2/32".parse().unwrap());
        assert_eq!(chosen(&others, None, &[]).unwrap(), "10.5.5.4/24", "a guest has it");
        assert_eq!(chosen(&others, Some("10.5.5.77"), &[]).unwrap(), "10.5.5.77/24");
        for (wanted, why) in [
            ("10.5.5.3", "b's"),
            ("10.5.6.4", "not in the network's range, 10.5.5.0/24"),
            ("10.5.5.0", "not for a host"),
            ("10.5.5.255", "not for a host"),
            ("10.5.5.254", "not for a host"),
        ] {
            let refused = chosen(&others, Some(wanted), &[]).unwrap_err();
            assert!(refused.contains(why), "{refused}");
        }
        let refused = chosen(&others, None, &["10.5.0.0/16"]).unwrap_err();
        assert!(refused.contains("10.5.5.0/24 overlaps with 10.5.0.0/16"), "{refused}");
        assert_eq!(chosen(&[], Some("192.168.7.9/28"), &[]).unwrap(), "192.168.7.9/28");
        assert!(chosen(&[], Some("1.2.3.4"), &[]).unwrap_err().contains("private use"));
        assert!(chosen(&[], Some("10.0.0.1/31"), &[]).unwrap_err().contains("too small"));
        let full: Vec<Claim> = (1..6).map(|n| claim("a", &format!("10.5.5.{n}/29"))).collect();
        assert!(chosen(&full, None, &[]).unwrap_err().contains("all addresses"));
    }

    #[test]
    fn addresses_of_ipv6_follow_from_names() {
        let (a, b) = (Identity::generate().id(), Identity::generate().id());
        let [first, second] = [a, b].map(|peer| ipv6(&[1; 32], "office", peer));
        assert!(first.is_private() && first.overlaps(&second) && first != second);
        assert!(!first.overlaps(&ipv6(&[1; 32], "home", a)));
    }
}
