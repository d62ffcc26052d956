//! Splitting a super packet of the kernel into packets for a peer.

use super::checksum;
use super::header::{Gso, Header};
use super::packet::{Malformed, Packet, Transport, Version, double, word};

const FIN: u8 = 0x01;
const PSH: u8 = 0x08;
const CWR: u8 = 0x80;
/// Where the sequence number and the flags are in the header of TCP.
const SEQUENCE_AT: usize = 4;
const FLAGS_AT: usize = 13;

/// Passes each packet that a peer is to receive to `send`, in `buffer`. A packet that is none of TCP or UDP is passed as it
/// is, with its checksum.
pub fn split(
    header: &Header,
    packet: &mut [u8],
    buffer: &mut Vec<u8>,
    mut send: impl FnMut(&[u8]),
) -> Result<(), Malformed> {
    let Some((gso, size)) = header.gso else {
        if let Some((start, offset)) = header.checksum {
            complete_checksum(packet, start.into(), offset.into())?;
        }
        send(packet);
        return Ok(());
    };
    let parsed = Packet::parse(packet).ok_or(Malformed)?;
    let fits = match gso {
        Gso::Tcp4 => (parsed.version, parsed.transport) == (Version::V4, Transport::Tcp),
        Gso::Tcp6 => (parsed.version, parsed.transport) == (Version::V6, Transport::Tcp),
        Gso::Udp => parsed.transport == Transport::Udp,
    };
    if !fits || size == 0 {
        return Err(Malformed);
    }
    let (headers, payload) = packet.split_at(parsed.payload_at);
    let (first_id, first_sequence) =
        (word(headers, 4), double(headers, parsed.transport_at + SEQUENCE_AT));
    let count = payload.len().div_ceil(size.into()).max(1);
    let mut parts = payload.chunks(size.into());
    for n in 0..count {
        let part = parts.next().unwrap_or_default();
        buffer.clear();
        buffer.extend_from_slice(headers);
        buffer.extend_from_slice(part);
        parsed.set_lengths(buffer);
        if parsed.version == Version::V4 {
            let id = first_id.wrapping_add(n as u16);
            buffer[4..6].copy_from_slice(&id.to_be_bytes());
        }
        if parsed.transport == Transport::Tcp {
            let sequence = first_sequence.wrapping_add((n * usize::from(size)) as u32);
            let at = parsed.transport_at + SEQUENCE_AT;
            buffer[at..at + 4].copy_from_slice(&sequence.to_be_bytes());
            let flags = &mut buffer[parsed.transport_at + FLAGS_AT];
            // The connection ends with the last segment, and its window was reduced before the first.
            *flags &= if n + 1 < count { !(FIN | PSH) } else { !0 };
            *flags &= if n > 0 { !CWR } else { !0 };
        }
        checksum::set_ip(buffer, &parsed);
        checksum::set_transport(buffer, &parsed);
        send(buffer);
    }
    Ok(())
}

/// Completes a checksum of which the kernel has computed that of the pseudo-header.
fn complete_checksum(packet: &mut [u8], start: usize, offset: usize) -> Result<(), Malformed> {
    let at = start + offset;
    if packet.len() < at + 2 {
        return Err(Malformed);
    }
    let sum = !checksum::fold(checksum::add(0, &packet[start..]));
    let is_udp = Packet::parse(packet).is_some_and(|of| of.transport == Transport::Udp);
    let sum = if sum == 0 && is_udp { 0xffff } else { sum };
    packet[at..at + 2].copy_from_slice(&sum.to_be_bytes());
    Ok(())
}
