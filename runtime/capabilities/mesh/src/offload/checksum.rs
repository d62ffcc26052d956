//! The checksum of IP, TCP and UDP (RFC 1071).

use super::packet::{Packet, Transport, Version};

/// Adds bytes to a sum of 16-bit words.
pub(crate) fn add(sum: u64, bytes: &[u8]) -> u64 {
    // Words of 32 bits can be added, too, since the sum is taken modulo 2¹⁶ − 1.
    let (words, rest) = bytes.as_chunks::<4>();
    let sum = words.iter().fold(sum, |sum, word| sum + u64::from(u32::from_be_bytes(*word)));
    let mut last = [0; 4];
    last[..rest.len()].copy_from_slice(rest);
    sum + u64::from(u32::from_be_bytes(last))
}

/// Returns a sum as one word.
pub(crate) fn fold(mut sum: u64) -> u16 {
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    sum as u16
}

/// The sum of the pseudo-header: addresses, protocol and length of the transport's part.
pub(super) fn pseudo_header(packet: &[u8], of: &Packet, len: usize) -> u64 {
    let addresses = match of.version {
        Version::V4 => packet.get(12..20),
        Version::V6 => packet.get(8..40),
    };
    add(0, addresses.unwrap_or_default()) + u64::from(of.transport.number()) + len as u64
}

/// Sets the checksum of the IP header, which only version 4 has.
pub(super) fn set_ip(packet: &mut [u8], of: &Packet) {
    if of.version == Version::V4
        && let Some(header) = packet.get_mut(..of.transport_at)
    {
        header[10..12].fill(0);
        let sum = !fold(add(0, header));
        header[10..12].copy_from_slice(&sum.to_be_bytes());
    }
}

/// Sets the checksum of TCP or UDP.
pub(super) fn set_transport(packet: &mut [u8], of: &Packet) {
    let at = of.transport_at + of.transport.checksum_at();
    let len = packet.len() - of.transport_at;
    let Some(field) = packet.get_mut(at..at + 2) else { return };
    field.fill(0);
    let sum = !fold(add(pseudo_header(packet, of, len), &packet[of.transport_at..]));
    // For UDP, zero means that there is no checksum.
    let sum = if sum == 0 && of.transport == Transport::Udp { 0xffff } else { sum };
    packet[at..at + 2].copy_from_slice(&sum.to_be_bytes());
}

/// Whether the checksum of TCP or UDP is right, or not used.
pub(super) fn is_right(packet: &[u8], of: &Packet) -> bool {
    let at = of.transport_at + of.transport.checksum_at();
    if of.transport == Transport::Udp && packet.get(at..at + 2) == Some(&[0, 0]) {
        return of.version == Version::V4;
    }
    let len = packet.len() - of.transport_at;
    fold(add(pseudo_header(packet, of, len), &packet[of.transport_at..])) == 0xffff
}
