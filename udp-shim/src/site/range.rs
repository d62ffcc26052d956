//! A range of IPv4 addresses, as people write it.

use ipnet::Ipv4Net;
use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

/// `192.168.1.200-192.168.1.239`, `192.168.1.224/28`, or one address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    first: Ipv4Addr,
    last: Ipv4Addr,
}

/// The text is not an [`AddressRange`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a range of IPv4 addresses; write 192.168.1.200-192.168.1.239 or 192.168.1.224/28"
)]
pub struct ParseRangeError(Box<str>);

impl AddressRange {
    /// None if `last` comes before `first`.
    pub fn new(first: Ipv4Addr, last: Ipv4Addr) -> Option<Self> {
        (first <= last).then_some(Self { first, last })
    }

    /// The lowest address.
    pub fn first(self) -> Ipv4Addr {
        self.first
    }

    /// The highest address.
    pub fn last(self) -> Ipv4Addr {
        self.last
    }

    /// The number of addresses.
    pub fn count(self) -> u64 {
        u64::from(self.last.to_bits() - self.first.to_bits()) + 1
    }

    /// Whether an address is in the range.
    pub fn contains(self, address: Ipv4Addr) -> bool {
        (self.first..=self.last).contains(&address)
    }

    /// Whether the ranges have an address in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// All addresses, in order.
    pub fn addresses(self) -> impl Iterator<Item = Ipv4Addr> + Clone {
        (self.first.to_bits()..=self.last.to_bits()).map(Ipv4Addr::from_bits)
    }
}

impl FromStr for AddressRange {
    type Err = ParseRangeError;

    fn from_str(text: &str) -> Result<Self, ParseRangeError> {
        let ends = match text.parse::<Ipv4Net>() {
            Ok(net) => Some((net.network(), net.broadcast())),
            Err(_) => {
                let (first, last) = text.split_once('-').unwrap_or((text, text));
                first.parse().ok().zip(last.parse().ok())
            }
        };
        let range = ends.and_then(|(first, last)| Self::new(first, last));
        range.ok_or_else(|| ParseRangeError(text.into()))
    }
}

impl fmt::Display for AddressRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "{}", self.first),
            false => write!(f, "{}-{}", self.first, self.last),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_three_forms_are_read() {
        let read = |text: &str| text.parse::<AddressRange>().map(|it| (it.to_string(), it.count()));
        assert_eq!(read("10.0.0.5-10.0.1.4"), Ok(("10.0.0.5-10.0.1.4".to_owned(), 256)));
        assert_eq!(read("10.0.0.230/28"), Ok(("10.0.0.224-10.0.0.239".to_owned(), 16)));
        assert_eq!(read("10.0.0.5"), Ok(("10.0.0.5".to_owned(), 1)));
        assert_eq!(read("0.0.0.0/0").unwrap().1, 1 << 32);
        for wrong in ["", "10.0.0.5-10.0.0.4", "10.0.0.5-9", "fd00::/120", "10.0.0.0/33"] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }
}
