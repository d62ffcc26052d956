//! What members say to each other inside their sessions, beside the packets of their hosts: how one helps two others who do
//! not reach each other.
//!
//! ```text
//! IPv4 header (protocol 253), then  "synod" 0 kind member …
//!   0 relay   the datagram that follows is for this member
//!   1 relayed it is from this member
//!   2 look    where is this member?
//!   3 seen    this member is heard of at the address that follows: port, 4 or 16 bytes
//!   4 channel a packet of the channel between the two nodes follows; the member is the sender
//! ```

use super::probe::set_ip_checksum;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

const HEADER: usize = 20;
const MARK: [u8; 6] = *b"synod\0";
/// Where the content begins: after the header, the mark, the kind and the member.
pub(super) const CONTENT: usize = HEADER + MARK.len() + 1 + 4;
/// For experiments (RFC 3692). Packets of this protocol that do not begin with the mark are somebody else's.
const PROTOCOL: u8 = 253;

/// A message to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Control<'a> {
    /// Whom it is about, by its address in the network.
    pub(super) member: Ipv4Addr,
    pub(super) kind: Kind<'a>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind<'a> {
    Relay(&'a [u8]),
    Relayed(&'a [u8]),
    Look,
    Seen(SocketAddr),
    Channel(&'a [u8]),
}

impl<'a> Control<'a> {
    /// Returns the message that a packet is, if it is one.
    pub(super) fn read(packet: &'a [u8]) -> Option<Self> {
        let is_control = packet.first() == Some(&0x45)
            && packet.get(9) == Some(&PROTOCOL)
            && packet.get(HEADER..)?.starts_with(&MARK);
        let (head, content) = packet.split_at_checked(CONTENT).filter(|_| is_control)?;
        let [.., kind, a, b, c, d] = *head else { return None };
        let kind = match kind {
            0 => Kind::Relay(content),
            1 => Kind::Relayed(content),
            2 => Kind::Look,
            3 => {
                let (port, ip) = content.split_first_chunk::<2>()?;
                let ip = match ip.len() {
                    4 => IpAddr::from(<[u8; 4]>::try_from(ip).ok()?),
                    16 => IpAddr::from(<[u8; 16]>::try_from(ip).ok()?),
                    _ => return None,
                };
                Kind::Seen(SocketAddr::new(ip, u16::from_be_bytes(*port)))
            }
            4 => Kind::Channel(content),
            _ => return None,
        };
        Some(Self { member: Ipv4Addr::new(a, b, c, d), kind })
    }

    /// Returns the packet by which one member says this to another.
    pub(super) fn encode(&self, from: Ipv4Addr, to: Ipv4Addr) -> Vec<u8> {
        let mut packet = vec![0; HEADER];
        packet.extend(MARK);
        packet.push(match self.kind {
            Kind::Relay(_) => 0,
            Kind::Relayed(_) => 1,
            Kind::Look => 2,
            Kind::Seen(_) => 3,
            Kind::Channel(_) => 4,
        });
        packet.extend(self.member.octets());
        match self.kind {
            Kind::Relay(datagram) | Kind::Relayed(datagram) | Kind::Channel(datagram) => {
                packet.extend(datagram)
            }
            Kind::Look => {}
            Kind::Seen(at) => {
                packet.extend(at.port().to_be_bytes());
                match at.ip() {
                    IpAddr::V4(ip) => packet.extend(ip.octets()),
                    IpAddr::V6(ip) => packet.extend(ip.octets()),
                }
            }
        }
        let len = (packet.len() as u16).to_be_bytes();
        packet[0] = 0x45;
        packet[2..4].copy_from_slice(&len);
        packet[8] = 64;
        packet[9] = PROTOCOL;
        packet[12..16].copy_from_slice(&from.octets());
        packet[16..20].copy_from_slice(&to.octets());
        set_ip_checksum(&mut packet);
        packet
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

    use super::*;
    use proptest::prelude::*;

    const FROM: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
    const TO: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 2);
    const MEMBER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 3);

    #[test]
    fn messages_are_read_as_they_were_written() {
        let [v4, v6] = ["192.0.2.1:80", "[2001:db8::1]:65535"].map(|at| at.parse().unwrap());
        let kinds = [
            Kind::Relay(b"a datagram"),
            Kind::Relayed(b""),
            Kind::Look,
            Kind::Seen(v4),
            Kind::Seen(v6),
            Kind::Channel(b"a packet"),
        ];
        for kind in kinds {
            let control = Control { member: MEMBER, kind };
            let packet = control.encode(FROM, TO);
            assert_eq!(Control::read(&packet), Some(control));
            assert_eq!(Control::read(&packet[..CONTENT - 1]), None);
        }
    }

    proptest! {
        #[test]
        fn no_packet_is_too_odd(mut packet in proptest::collection::vec(any::<u8>(), 0..80)) {
            Control::read(&packet);
            let whole = Control { member: MEMBER, kind: Kind::Look }.encode(FROM, TO);
            let len = packet.len().min(CONTENT - 5);
            packet[..len].copy_from_slice(&whole[..len]);
            Control::read(&packet);
        }
    }
}
