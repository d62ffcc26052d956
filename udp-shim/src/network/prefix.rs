//! A range of addresses, as a network and the length of its prefix.

use ipnet::IpNet;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// A range of addresses, written as `10.10.10.0/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Prefix {
    /// An address in it.
    pub address: IpAddr,
    /// How many bits all its addresses have in common.
    pub bits: u8,
}

impl Prefix {
    /// The range that has only this address.
    pub fn of(address: IpAddr) -> Self {
        Self { address, bits: IpNet::from(address).prefix_len() }
    }

    fn net(&self) -> IpNet {
        IpNet::new(self.address, self.bits).unwrap_or_else(|_| self.address.into())
    }

    /// Whether the ranges have an address in common.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }

    /// Whether an address is in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.net().contains(&address)
    }

    /// The range without what follows its bits: 10.10.10.0/24 for 10.10.10.1/24.
    pub fn masked(self) -> Self {
        Self { address: self.net().network(), ..self }
    }

    /// Whether a private network may lead there: a range of IPv4 for private use.
    pub fn is_route(&self) -> bool {
        self.address.is_ipv4() && self.is_private() && self.masked() == *self
    }

    /// Whether all its addresses are for private use (RFC 1918, RFC 4193, RFC 6598).
    pub fn is_private(&self) -> bool {
        let within = |range: &str| range.parse().is_ok_and(|it: IpNet| it.contains(&self.net()));
        ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "fc00::/7"]
            .into_iter()
            .any(within)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.bits)
    }
}

impl FromStr for Prefix {
    type Err = ParsePrefixError;

    fn from_str(text: &str) -> Result<Self, ParsePrefixError> {
        let (address, bits) = text.split_once('/').ok_or(ParsePrefixError)?;
        let address: IpAddr = address.parse().map_err(|_| ParsePrefixError)?;
        let bits: u8 = bits.parse().map_err(|_| ParsePrefixError)?;
        IpNet::new(address, bits).map_err(|_| ParsePrefixError)?;
        Ok(Self { address, bits })
    }
}

/// The text is not a range of addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a range of addresses is written as in 10.10.10.0/24")]
pub struct ParsePrefixError;

#[cfg(test)]
mod tests {
    use super::*;

    fn prefix(text: &str) -> Prefix {
        text.parse().unwrap()
    }

    #[test]
    fn ranges_are_read_written_and_compared() {
        for text in ["10.10.10.0/24", "fd00::1/64", "0.0.0.0/0"] {
            assert_eq!(prefix(text).to_string(), text);
        }
        for wrong in ["10.0.0.1", "10.0.0.0/33", "x/8", "fd00::/129", "/8"] {
            assert_eq!(wrong.parse::<Prefix>(), Err(ParsePrefixError), "{wrong}");
        }
        for (a, b, overlap) in [
            ("10.1.0.0/16", "10.1.2.0/24", true),
            ("10.1.0.0/16", "10.2.0.0/16", false),
            ("0.0.0.0/0", "10.2.0.0/16", true),
            ("fd00::/8", "10.2.0.0/16", false),
            ("fd00::/64", "fd00::1/128", true),
        ] {
            assert_eq!(prefix(a).overlaps(&prefix(b)), overlap, "{a} {b}");
            assert_eq!(prefix(b).overlaps(&prefix(a)), overlap, "{b} {a}");
        }
        assert!(prefix("192.168.5.0/24").is_private() && !prefix("192.168.0.0/15").is_private());
        assert!(!prefix("0.0.0.0/0").is_private() && !prefix("8.8.8.0/24").is_private());
    }
}
