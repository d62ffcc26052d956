//! Ethernet frames: the datagrams and the ARP in those that are captured, and the frames that a box sends itself.

use crate::tunnel::Carried;
use etherparse::defrag::IpDefragPool;
use etherparse::{
    ArpEthIpv4Packet, ArpOperation, EtherType, Ethernet2Header, IpNumber, NetSlice, PacketBuilder,
    SlicedPacket, UdpSlice,
};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;

/// The address of an Ethernet interface.
pub type Mac = [u8; 6];
pub(super) const EVERYONE: Mac = [0xff; 6];

/// How long a part of a datagram waits for the next one.
const FRAGMENT_TIMEOUT: Duration = Duration::from_secs(2);
/// How many other fragments may come meanwhile. This bounds the memory for datagrams that never become whole.
const FRAGMENT_WINDOW: u64 = 256;

/// What a frame holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Packet<'a> {
    /// A request or a reply of ARP.
    Arp(Arp),
    /// A datagram, and the interface that has sent it.
    Udp(Mac, Carried<'a>),
    /// A datagram with a wrong checksum.
    Damaged,
}

/// A packet of ARP (RFC 826).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arp {
    pub(super) is_request: bool,
    pub(super) mac: Mac,
    pub(super) sender: Ipv4Addr,
    pub(super) target: Ipv4Addr,
}

/// A captured frame, with what the kernel knows of it.
#[derive(Clone, Copy, Debug)]
pub struct Frame<'a> {
    /// The frame, from its destination's address on.
    pub bytes: &'a [u8],
    /// Whether its checksum was verified, or is not computed since it has not been on a wire.
    pub is_intact: bool,
    /// The length of each datagram, if the payload is that of several (segmentation offload).
    pub segment: Option<usize>,
}

/// Parses the frames of one interface, and puts fragments together.
#[derive(Debug, Default)]
pub struct Parser {
    /// Each incomplete datagram has the time and the number of its last fragment.
    pool: IpDefragPool<(Duration, u64)>,
    fragments: u64,
}

impl Parser {
    /// Passes the packets of a frame to `each`. Most frames have one.
    pub fn parse(&mut self, now: Duration, frame: Frame<'_>, mut each: impl FnMut(Packet<'_>)) {
        let Ok(sliced) = SlicedPacket::from_ethernet(frame.bytes) else { return };
        let Some(mac) = frame.bytes.get(6..).and_then(|rest| rest.first_chunk::<6>()) else {
            return;
        };
        let (source, to, ttl): (IpAddr, IpAddr, u8) = match &sliced.net {
            Some(NetSlice::Arp(arp)) => {
                let Ok(arp) = arp.to_packet().try_eth_ipv4() else { return };
                return each(Packet::Arp(Arp {
                    is_request: arp.operation == ArpOperation::REQUEST,
                    mac: arp.sender_mac,
                    sender: arp.sender_ipv4_addr(),
                    target: arp.target_ipv4_addr(),
                }));
            }
            Some(NetSlice::Ipv4(ip)) => {
                let ip = ip.header();
                (ip.source_addr().into(), ip.destination_addr().into(), ip.ttl())
            }
            Some(NetSlice::Ipv6(ip)) => {
                let ip = ip.header();
                (ip.source_addr().into(), ip.destination_addr().into(), ip.hop_limit())
            }
            None => return,
        };
        let Some(payload) = sliced.ip_payload().filter(|it| it.ip_number == IpNumber::UDP) else {
            return;
        };
        let whole = match payload.fragmented {
            true => match self.add_fragment(now, &sliced) {
                None => return,
                whole => whole,
            },
            false => None,
        };
        let Ok(udp) = UdpSlice::from_slice(whole.as_deref().unwrap_or(payload.payload)) else {
            return;
        };
        // It is sent on with a new checksum, which would hide the damage.
        if (whole.is_some() || !frame.is_intact) && !has_right_checksum(source, to, &udp) {
            return each(Packet::Damaged);
        }
        let source = SocketAddr::new(source, udp.source_port());
        let to = SocketAddr::new(to, udp.destination_port());
        let mut datagram = |bytes| each(Packet::Udp(*mac, Carried { source, to, ttl, bytes }));
        match frame.segment.filter(|len| *len > 0) {
            Some(len) => udp.payload().chunks(len).for_each(datagram),
            None => datagram(udp.payload()),
        }
    }

    fn add_fragment(&mut self, now: Duration, sliced: &SlicedPacket<'_>) -> Option<Vec<u8>> {
        self.fragments += 1;
        let count = self.fragments;
        self.pool.retain(|(at, number)| {
            now.saturating_sub(*at) < FRAGMENT_TIMEOUT && count - number <= FRAGMENT_WINDOW
        });
        Some(self.pool.process_sliced_packet(sliced, (now, count), ()).ok()??.payload)
    }
}

fn has_right_checksum(source: IpAddr, to: IpAddr, udp: &UdpSlice<'_>) -> bool {
    let (header, payload) = (udp.to_header(), udp.payload());
    let computed = match (source, to) {
        // With IPv4 it may be left out.
        (IpAddr::V4(_), _) if header.checksum == 0 => return true,
        (IpAddr::V4(source), IpAddr::V4(to)) => {
            header.calc_checksum_ipv4_raw(source.octets(), to.octets(), payload)
        }
        (IpAddr::V6(source), IpAddr::V6(to)) => {
            header.calc_checksum_ipv6_raw(source.octets(), to.octets(), payload)
        }
        _ => return false,
    };
    computed == Ok(header.checksum)
}

impl Arp {
    /// The frame with this packet, for one interface or [all](EVERYONE).
    pub(super) fn frame(self, to: Mac) -> Vec<u8> {
        let link =
            Ethernet2Header { source: self.mac, destination: to, ether_type: EtherType::ARP };
        let arp = ArpEthIpv4Packet {
            operation: if self.is_request { ArpOperation::REQUEST } else { ArpOperation::REPLY },
            sender_mac: self.mac,
            sender_ipv4: self.sender.octets(),
            target_mac: if self.is_request { [0; 6] } else { to },
            target_ipv4: self.target.octets(),
        };
        [&link.to_bytes()[..], &arp.to_bytes()].concat()
    }
}

/// The frame with a datagram to a group or to 255.255.255.255, which does not leave its segment. Empty if it is too long.
pub fn segment_frame(mac: Mac, source: Ipv4Addr, to: SocketAddrV4, bytes: &[u8]) -> Vec<u8> {
    let [_, b, c, d] = to.ip().octets();
    // RFC 1112, section 6.4.
    let link = if to.ip().is_multicast() { [1, 0, 0x5e, b & 0x7f, c, d] } else { EVERYONE };
    let headers = PacketBuilder::ethernet2(mac, link).ipv4(source.octets(), to.ip().octets(), 1);
    let mut frame = Vec::new();
    if headers.udp(to.port(), to.port()).write(&mut frame, bytes).is_err() {
        frame.clear();
    }
    frame
}

#[cfg(test)]
mod tests {
    use super::*;
    use etherparse::{IpFragOffset, Ipv4Header};
    use proptest::prelude::*;

    const MAC: Mac = [2, 0, 0, 0, 0, 1];
    const SOURCE: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 10);
    const TO: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(239, 0, 0, 2), 20005);

    /// The payloads, and none for each damaged one.
    fn parse(parser: &mut Parser, now: Duration, frame: Frame<'_>) -> Vec<Option<Vec<u8>>> {
        let mut all = Vec::new();
        parser.parse(now, frame, |packet| {
            all.push(match packet {
                Packet::Udp(MAC, Carried { to, ttl: 1, bytes, .. }) if to == TO.into() => {
                    Some(bytes.to_vec())
                }
                _ => None,
            });
        });
        all
    }

    fn from_wire(bytes: &[u8]) -> Frame<'_> {
        Frame { bytes, is_intact: false, segment: None }
    }

    fn fragments(whole: &[u8], id: u16) -> Vec<Vec<u8>> {
        let (header, udp) = Ipv4Header::from_slice(&whole[14..]).unwrap();
        let fragment = |(n, part): (usize, &[u8])| {
            let mut header =
                Ipv4Header { identification: id, dont_fragment: false, ..header.clone() };
            header.fragment_offset = IpFragOffset::try_new(n as u16 * 185).unwrap();
            header.more_fragments = (n + 1) * 1480 < udp.len();
            header.set_payload_len(part.len()).unwrap();
            [&whole[..14], &header.to_bytes(), part].concat()
        };
        udp.chunks(1480).enumerate().map(fragment).collect()
    }

    #[test]
    fn damage_is_found_unless_the_kernel_vouches_for_the_frame() {
        let mut bytes = segment_frame(MAC, SOURCE, TO, b"abcde");
        let parse = |frame: Frame<'_>| parse(&mut Parser::default(), Duration::ZERO, frame);
        assert_eq!(parse(from_wire(&bytes)), [Some(b"abcde".to_vec())]);
        *bytes.last_mut().unwrap() = b'x';
        assert_eq!(parse(from_wire(&bytes)), [None]);
        let joined = Frame { bytes: &bytes, is_intact: true, segment: Some(3) };
        assert_eq!(parse(joined), [Some(b"abc".to_vec()), Some(b"dx".to_vec())]);
    }

    #[test]
    fn fragments_are_put_together_in_any_order_and_do_not_wait_for_ever() {
        let payload: Vec<u8> = (0..65_507).map(|n| (n % 251) as u8).collect();
        let whole = segment_frame(MAC, SOURCE, TO, &payload);
        let mut parser = Parser::default();
        let mut feed = |now, frames: &[Vec<u8>]| -> Vec<_> {
            frames.iter().flat_map(|it| parse(&mut parser, now, from_wire(it))).collect()
        };
        let mut parts = fragments(&whole, 1);
        parts.reverse();
        assert_eq!(feed(Duration::ZERO, &parts), [Some(payload)]);
        assert_eq!(feed(Duration::ZERO, &parts[1..]), []);
        assert_eq!(feed(FRAGMENT_TIMEOUT, &parts[..1]), []);
        let others: Vec<_> = (2..300).map(|id| fragments(&whole, id).swap_remove(0)).collect();
        assert_eq!(feed(FRAGMENT_TIMEOUT, &others), []);
        assert_eq!(feed(FRAGMENT_TIMEOUT, &parts[1..]), []);
    }

    proptest! {
        #[test]
        fn no_frame_is_too_much(changes: Vec<(u8, u8)>, segment: Option<u8>, is_intact: bool) {
            let mut bytes = segment_frame(MAC, SOURCE, TO, b"abcde");
            changes.iter().take(4).for_each(|(at, byte)| bytes[usize::from(*at) % 47] = *byte);
            let frame = Frame { bytes: &bytes, is_intact, segment: segment.map(usize::from) };
            Parser::default().parse(Duration::ZERO, frame, |_| {});
        }
    }
}
