//! The ports that a device offers to other sites by naming them itself. Without a rule, these sites reach no others.

use super::access::OpenPorts;
use super::{names, urls};
use crate::tunnel::{Carried, Groups, Ports};
use std::net::Ipv4Addr;

/// Ports of one protocol that are kept for a device, at most.
const MAX_PORTS: usize = 64;
/// The widest range of a tunnel that is open at all devices. A wider one, such as `any`, is no choice of ports.
const MAX_RANGE: usize = 256;
const MDNS_PORT: u16 = 5353;

/// The ports that a device has announced, the latest last.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announced {
    /// Those of TCP.
    pub tcp: Vec<u16>,
    /// Those of UDP.
    pub udp: Vec<u16>,
}

impl Announced {
    /// Reads a datagram of mDNS, SSDP or WS-Discovery from the device with this address.
    pub(super) fn by(datagram: &Carried<'_>, address: Ipv4Addr) -> Self {
        let mut found = Self::default();
        if datagram.source.port() == MDNS_PORT {
            names::services(datagram.bytes, |protocol, port| {
                if protocol.eq_ignore_ascii_case(b"_tcp") {
                    found.tcp.push(port);
                } else if protocol.eq_ignore_ascii_case(b"_udp") {
                    found.udp.push(port);
                }
            });
        } else {
            let locations = urls::locations(datagram.bytes).into_iter();
            found.tcp.extend(locations.flat_map(|text| urls::ports_at(text, address)));
        }
        found
    }

    /// Reads a document that the device with this address sends.
    pub fn in_document(text: &[u8], address: Ipv4Addr) -> Self {
        Self { tcp: urls::ports_at(text, address), udp: Vec::new() }
    }

    /// Adds ports. Returns whether any is new.
    pub(super) fn add(&mut self, more: Self) -> bool {
        let mut is_changed = false;
        for (all, more) in [(&mut self.tcp, more.tcp), (&mut self.udp, more.udp)] {
            for port in more.into_iter().filter(|port| *port != 0) {
                if !all.contains(&port) {
                    all.drain(..(all.len() + 1).saturating_sub(MAX_PORTS));
                    all.push(port);
                    is_changed = true;
                }
            }
        }
        is_changed
    }

    /// These ports, and those at which the device takes events.
    pub fn with_callbacks(&self, callbacks: &[u16]) -> OpenPorts {
        let single = |mut ports: Vec<u16>| {
            ports.sort_unstable();
            ports.dedup();
            ports.into_iter().flat_map(|port| Ports::new(port, port)).collect()
        };
        OpenPorts { tcp: single([&self.tcp, callbacks].concat()), udp: single(self.udp.clone()) }
    }
}

/// The tunnel's own ports of UDP, at which the devices hear other sites anyway.
pub(super) fn common_ports(groups: &Groups) -> impl Iterator<Item = Ports> {
    groups.ports().iter().copied().filter(|ports| ports.count() <= MAX_RANGE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_a_device_says_of_itself_counts() {
        let own = Ipv4Addr::new(10, 0, 0, 1);
        let by = |port: u16, bytes: &[u8]| {
            let to = "239.0.0.2:1".parse().unwrap();
            let Announced { tcp, udp } =
                Announced::by(&Carried { source: (own, port).into(), to, ttl: 1, bytes }, own);
            [tcp, udp]
        };
        let service = |flags: u8, protocol: &[u8], ttl: u8| {
            let header = [0, 0, flags, 0, 0, 0, 0, 1, 0, 0, 0, 0];
            let rest = [0, 33, 0, 1, 0, 0, 0, ttl, 0, 7, 0, 0, 0, 0, 2, 119, 0];
            by(5353, &[&header[..], b"\x01p\x04_ipp\x04", protocol, b"\x05local\0", &rest].concat())
        };
        assert_eq!(service(0x84, b"_tcp", 120), [vec![631], vec![]]);
        assert_eq!(service(0x84, b"_udp", 120), [vec![], vec![631]]);
        // A question repeats what others have said, and a goodbye withdraws it.
        for ports in [service(0, b"_tcp", 120), service(0x84, b"_tcp", 0)] {
            assert!(ports.iter().all(Vec::is_empty));
        }
        for (text, ports) in [
            ("HTTP/1.1 200 OK\r\nST: x://10.0.0.1:22\r\nLocation: http://10.0.0.1/", &[80][..]),
            ("NOTIFY * HTTP/1.1\r\nLOCATION: http://10.0.0.11:22/", &[]),
            ("M-SEARCH * HTTP/1.1\r\nLOCATION: http://10.0.0.1:22/", &[]),
            (
                "<a:RelatesTo>XAddrs>x://10.0.0.1:22</a:RelatesTo><d:XAddrs>https://10.0.0.1/ http://10.0.0.1:5357</d:XAddrs>",
                &[443, 5357],
            ),
        ] {
            assert_eq!(by(1900, text.as_bytes())[0], ports, "{text}");
        }
    }
}
