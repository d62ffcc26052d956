//! The headers of IP packets, as far as the data plane reads them.

use std::net::IpAddr;

const IGMP: u8 = 2;
const TCP: u8 = 6;
const UDP: u8 = 17;
const ICMP6: u8 = 58;
const HOP_BY_HOP: u8 = 0;
const ROUTER_SOLICITATION: u8 = 133;
/// Where the type of an ICMPv6 message behind a hop-by-hop header with a router alert is (RFC 3810).
const MLD_TYPE: usize = 48;

/// Returns a packet in the length that its header states. Empty if that is more than there is.
pub(super) fn without_padding(packet: &[u8]) -> &[u8] {
    let word = |at: usize| {
        packet.get(at..at + 2).map_or(0, |word| usize::from(word[0]) << 8 | usize::from(word[1]))
    };
    let len = match packet.first().map(|first| first >> 4) {
        Some(4) => word(2),
        Some(6) => 40 + word(4),
        _ => 0,
    };
    packet.get(..len).unwrap_or_default()
}

pub(super) fn destination(packet: &[u8]) -> Option<IpAddr> {
    address(packet, 16, 24)
}

pub(super) fn source(packet: &[u8]) -> Option<IpAddr> {
    address(packet, 12, 8)
}

/// The port from which a datagram of UDP over IPv4 comes. Only its first fragment has it.
pub(super) fn udp_source_port(packet: &[u8]) -> Option<u16> {
    let &[first, _, _, _, _, _, high, low, _, protocol] = packet.first_chunk::<10>()?;
    let is_first_fragment = high & 0x1f == 0 && low == 0;
    let port = packet.get(usize::from(first & 0xf) * 4..)?.first_chunk()?;
    (first >> 4 == 4 && protocol == UDP && is_first_fragment).then(|| u16::from_be_bytes(*port))
}

/// Whether a packet is of TCP, as far as its first header says.
pub(super) fn is_tcp(packet: &[u8]) -> bool {
    let at = if packet.first().is_some_and(|first| first >> 4 == 6) { 6 } else { 9 };
    packet.get(at) == Some(&TCP)
}

/// Whether a packet tells routers which groups this host has joined (IGMP, or MLD).
pub(super) fn is_membership(packet: &[u8]) -> bool {
    match packet.first().map(|first| first >> 4) {
        Some(4) => packet.get(9) == Some(&IGMP),
        Some(6) => {
            let is_mld = matches!(packet.get(MLD_TYPE), Some(130..=132 | 143));
            packet.get(6) == Some(&HOP_BY_HOP) && packet.get(40) == Some(&ICMP6) && is_mld
        }
        _ => false,
    }
}

/// Whether a packet asks for routers of IPv6, as a kernel does by itself on each new interface.
pub(super) fn is_solicitation(packet: &[u8]) -> bool {
    packet.first().is_some_and(|first| first >> 4 == 6)
        && packet.get(6) == Some(&ICMP6)
        && packet.get(40) == Some(&ROUTER_SOLICITATION)
}

/// Whether a datagram of WireGuard carries a packet, and is no part of a handshake.
pub(crate) fn is_data(datagram: &[u8]) -> bool {
    datagram.starts_with(&[4, 0, 0, 0])
}

/// Returns an address in the header of an IP packet.
fn address(packet: &[u8], v4_at: usize, v6_at: usize) -> Option<IpAddr> {
    match packet.first()? >> 4 {
        4 => packet.get(v4_at..)?.first_chunk::<4>().map(|ip| IpAddr::from(*ip)),
        6 => packet.get(v6_at..)?.first_chunk::<16>().map(|ip| IpAddr::from(*ip)),
        _ => None,
    }
}
