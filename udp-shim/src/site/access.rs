//! The owner's rules: which devices of a LAN take part in the tunnel, and at which ports other sites reach them.

use super::packet::Mac;
use super::range::AddressRange;
use crate::tunnel::Ports;
use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

/// Rules of a tunnel, at most.
pub const MAX_RULES: usize = 128;
/// Ports and ranges of ports in a rule, at most.
const MAX_RULE_PORTS: usize = 32;

/// The devices that a rule is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selector {
    /// The device with this hardware address.
    Mac(Mac),
    /// The devices with these addresses.
    Addresses(AddressRange),
    /// The devices that have no other rule.
    All,
}

/// The ports at which a device can be reached.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct OpenPorts {
    /// The ports of TCP.
    pub tcp: Vec<Ports>,
    /// The ports of UDP.
    pub udp: Vec<Ports>,
}

/// What a rule says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Access {
    /// Other sites reach the ports that the device has [announced](super::Announced) or has sent from, and those of the
    /// tunnel. This holds without a rule.
    Announced,
    /// Other sites reach all ports.
    Open,
    /// Other sites reach these ports, and can answer what the device sends.
    Limited(OpenPorts),
    /// Nothing of the device is carried, and other sites do not reach it.
    Excluded,
}

/// The rules of a tunnel. The narrowest rule for a device counts, whatever their order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy(pub Vec<(Selector, Access)>);

/// What is known of a device when its rule is looked up.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Subject {
    pub(super) mac: Option<Mac>,
    pub(super) address: Option<Ipv4Addr>,
    /// See [`Device::ruled_as`](super::Device::ruled_as).
    pub(super) ruled_as: Option<Ipv4Addr>,
}

impl Policy {
    /// The rule that counts for a device.
    pub(super) fn rule(&self, subject: Subject) -> Option<&(Selector, Access)> {
        let width = |selector: Selector| match selector {
            Selector::Mac(mac) => (subject.mac == Some(mac)).then_some(0),
            _ if subject.ruled_as.is_some() && selector.address() == subject.ruled_as => Some(1),
            Selector::Addresses(range) => {
                range.contains(subject.address?).then(|| 1 + range.count())
            }
            Selector::All => Some(u64::MAX),
        };
        let matching = self.0.iter().filter_map(|rule| Some((width(rule.0)?, rule)));
        let narrowest = matching.min_by_key(|(width, rule)| (*width, rule.1 != Access::Excluded));
        narrowest.map(|(_, rule)| rule)
    }

    pub(super) fn access(&self, subject: Subject) -> &Access {
        self.rule(subject).map_or(&Access::Announced, |(_, access)| access)
    }

    /// The addresses that have a rule of their own.
    pub(super) fn addresses(&self) -> impl Iterator<Item = Ipv4Addr> + Clone {
        self.0.iter().filter_map(|(selector, _)| selector.address())
    }

    /// A number by which the boxes of a LAN notice that their rules differ.
    pub(super) fn digest(&self) -> u32 {
        let digests = self.0.iter().map(|(selector, access)| {
            let text = match access {
                Access::Announced => format!("{selector} announced"),
                Access::Open => format!("{selector} open"),
                Access::Limited(ports) => format!("{selector} {}", ports.texts().join(",")),
                Access::Excluded => format!("{selector} excluded"),
            };
            super::messages::digest(text.as_bytes())
        });
        digests.fold(0, u32::wrapping_add)
    }
}

impl Selector {
    /// The address, if the selector is a single one.
    pub fn address(self) -> Option<Ipv4Addr> {
        match self {
            Self::Addresses(range) if range.count() == 1 => Some(range.first()),
            _ => None,
        }
    }

    /// Whether the selector names one device.
    pub fn is_single(self) -> bool {
        matches!(self, Self::Mac(_)) || self.address().is_some()
    }
}

impl FromStr for Selector {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match (read_mac(text), text.parse()) {
            _ if text == "all" => Ok(Self::All),
            (Some(mac), _) => Ok(Self::Mac(mac)),
            (_, Ok(range)) => Ok(Self::Addresses(range)),
            _ => Err(format!(
                "{text:?} names no device: write a MAC address (3c:2a:f4:01:02:03), an address (192.168.1.10), a range \
                 (192.168.1.64/26) or `all`"
            )),
        }
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mac(mac) => f.write_str(&mac_text(*mac)),
            Self::Addresses(range) => range.fmt(f),
            Self::All => f.write_str("all"),
        }
    }
}

impl OpenPorts {
    /// Parses ports such as `631`, `80/tcp` and `5000-5010/udp`.
    pub fn read(texts: &[String]) -> Result<Self, String> {
        if texts.len() > MAX_RULE_PORTS {
            return Err(format!(
                "a rule has at most {MAX_RULE_PORTS} ports: join some into ranges"
            ));
        }
        let mut open = Self::default();
        for text in texts {
            let (ports, protocol) =
                text.split_once('/').map_or((&**text, None), |it| (it.0, Some(it.1)));
            let (Ok(ports), None | Some("tcp" | "udp")) = (ports.parse::<Ports>(), protocol) else {
                return Err(format!(
                    "{text:?} is not a valid port: write 631, 80/tcp or 5000-5010/udp"
                ));
            };
            open.tcp.extend((protocol != Some("udp")).then_some(ports));
            open.udp.extend((protocol != Some("tcp")).then_some(ports));
        }
        for all in [&mut open.tcp, &mut open.udp] {
            all.sort_unstable();
            all.dedup();
        }
        Ok(open)
    }

    /// The ports as [`read`](Self::read) takes them.
    pub fn texts(&self) -> Vec<String> {
        let tcp = self.tcp.iter().map(|ports| match self.udp.contains(ports) {
            true => ports.to_string(),
            false => format!("{ports}/tcp"),
        });
        let udp = self.udp.iter().filter(|ports| !self.tcp.contains(ports));
        tcp.chain(udp.map(|ports| format!("{ports}/udp"))).collect()
    }
}

/// A hardware address as people write it.
pub fn mac_text(mac: Mac) -> String {
    mac.map(|byte| format!("{byte:02x}")).join(":")
}

/// Parses a hardware address with colons or dashes.
pub fn read_mac(text: &str) -> Option<Mac> {
    let byte = |part: &str| {
        let is_byte = part.len() == 2 && part.bytes().all(|it| it.is_ascii_hexdigit());
        u8::from_str_radix(part, 16).ok().filter(|_| is_byte)
    };
    text.split([':', '-']).map(byte).collect::<Option<Vec<_>>>()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn what_is_no_device_or_port_is_refused() {
        for wrong in ["", "tv", "02:00:00:00:00", "+2:00:00:00:00:01", "10.0.0.1; drop"] {
            assert!(wrong.parse::<Selector>().is_err(), "{wrong}");
        }
        for wrong in ["", "0", "65536", "80/", "80/sctp", "tcp/80", "9-1"] {
            assert!(OpenPorts::read(&[wrong.to_owned()]).is_err(), "{wrong}");
        }
    }

    proptest! {
        #[test]
        fn a_selector_is_read_as_it_is_written(text in "([0-9A-Fa-f]{2}[:-]){5}[0-9a-f]{2}|(1?[0-9]\\.){3}1(/[0-9]{1,2})?|.{0,9}") {
            if let Ok(selector) = text.parse::<Selector>() {
                prop_assert_eq!(selector.to_string().parse(), Ok(selector));
            }
        }

        #[test]
        fn ports_are_read_as_they_are_written(texts in prop::collection::vec("([1-3](-[3-9]{1,5})?|any)(/tcp|/udp)?", 0..5)) {
            if let Ok(ports) = OpenPorts::read(&texts) {
                prop_assert_eq!(OpenPorts::read(&ports.texts()), Ok(ports));
            }
        }
    }
}
