//! Probes: echo requests inside a session. They tell whether a path works, and how long a packet takes there and back.
//!
//! Peers of Synod answer in the data plane, whatever their firewall says. Other peers' kernels answer as to any ping.

use crate::offload::checksum::{add, fold};
use std::net::Ipv4Addr;

const HEADERS: usize = 28;
/// By which a probe is told from pings of this host's users.
const MARK: [u8; 8] = *b"synod\0pp";
/// Bytes of a probe.
const LEN: usize = HEADERS + MARK.len() + 8;
const ICMP: u8 = 1;
const REQUEST: u8 = 8;
const ANSWER: u8 = 0;

/// A probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) is_request: bool,
    pub(super) from: Ipv4Addr,
    pub(super) to: Ipv4Addr,
    /// The same in the answer.
    pub(super) token: u64,
}

impl Probe {
    /// Returns the probe that a packet is, if it is one.
    pub(super) fn read(packet: &[u8]) -> Option<Self> {
        let packet: &[u8; LEN] = packet.try_into().ok()?;
        let (head, payload) = packet.split_at(HEADERS);
        let (mark, token) = payload.split_at(MARK.len());
        if head[0] != 0x45 || head[9] != ICMP || mark != MARK {
            return None;
        }
        let is_request = match head[20] {
            REQUEST => true,
            ANSWER => false,
            _ => return None,
        };
        let address = |at: usize| Ipv4Addr::new(head[at], head[at + 1], head[at + 2], head[at + 3]);
        let token = u64::from_be_bytes(token.try_into().ok()?);
        Some(Self { is_request, from: address(12), to: address(16), token })
    }

    /// The answer to a request.
    pub(super) fn answer(&self) -> Self {
        Self { is_request: false, from: self.to, to: self.from, token: self.token }
    }

    pub(super) fn encode(&self) -> [u8; LEN] {
        let mut packet = [0; LEN];
        packet[0] = 0x45;
        packet[3] = LEN as u8;
        packet[8] = 64;
        packet[9] = ICMP;
        packet[12..16].copy_from_slice(&self.from.octets());
        packet[16..20].copy_from_slice(&self.to.octets());
        packet[20] = if self.is_request { REQUEST } else { ANSWER };
        packet[HEADERS..HEADERS + MARK.len()].copy_from_slice(&MARK);
        packet[HEADERS + MARK.len()..].copy_from_slice(&self.token.to_be_bytes());
        set_ip_checksum(&mut packet);
        let sum = checksum(&packet[20..]);
        packet[22..24].copy_from_slice(&sum);
        packet
    }
}

/// Sets the checksum of a header of IPv4.
pub(super) fn set_ip_checksum(packet: &mut [u8]) {
    packet[10..12].fill(0);
    let sum = checksum(&packet[..usize::from(packet[0] & 15) * 4]);
    packet[10..12].copy_from_slice(&sum);
}

fn checksum(bytes: &[u8]) -> [u8; 2] {
    (!fold(add(0, bytes))).to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_is_a_ping_that_is_recognized() {
        let (from, to) = (Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2));
        let probe = Probe { is_request: true, from, to, token: 0x0123_4567_89ab_cdef };
        let packet = probe.encode();
        // The sum over a packet with its checksum is all ones.
        assert_eq!((checksum(&packet[..20]), checksum(&packet[20..])), ([0, 0], [0, 0]));
        assert_eq!(Probe::read(&packet), Some(probe));
        assert_eq!(Probe::read(&probe.answer().encode()), Some(probe.answer()));
        for at in [0, 9, 20, HEADERS] {
            let mut other = packet;
            other[at] ^= 0x11;
            assert_eq!(Probe::read(&other), None, "{at}");
        }
        assert_eq!(Probe::read(&packet[1..]), None);
    }
}
