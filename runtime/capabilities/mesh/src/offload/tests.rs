#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use super::packet::{Version, double, word};
use super::*;
use proptest::prelude::*;

const ACK: u8 = 0x10;
const PSH: u8 = 0x08;
const FIN: u8 = 0x01;

/// Makes a packet with right checksums.
fn packet(
    v6: bool,
    transport: Transport,
    port: u16,
    sequence: u32,
    id: u16,
    flags: u8,
    payload: &[u8],
) -> Vec<u8> {
    let mut bytes = if v6 {
        let mut ip = vec![0x60, 0, 0, 0, 0, 0, transport.number(), 64];
        ip.extend([0xfd; 16]);
        ip.extend([0xfc; 16]);
        ip
    } else {
        let [high, low] = id.to_be_bytes();
        let mut ip = vec![0x45, 0, 0, 0, high, low, 0x40, 0, 64, transport.number(), 0, 0];
        ip.extend([10, 0, 0, 1, 10, 0, 0, 2]);
        ip
    };
    bytes.extend(port.to_be_bytes());
    bytes.extend(80u16.to_be_bytes());
    match transport {
        Transport::Tcp => {
            bytes.extend(sequence.to_be_bytes());
            bytes.extend([0, 0, 0, 9, 0x80, flags, 1, 0, 0, 0, 0, 0]);
            // The option for timestamps.
            bytes.extend([1, 1, 8, 10, 0, 0, 0, 1, 0, 0, 0, 2]);
        }
        Transport::Udp => bytes.extend([0, 0, 0, 0]),
    }
    bytes.extend(payload);
    let of = Packet::parse(&bytes).unwrap();
    of.set_lengths(&mut bytes);
    checksum::set_ip(&mut bytes, &of);
    checksum::set_transport(&mut bytes, &of);
    bytes
}

/// Splits what was written to the device, as a peer's kernel would send it on.
fn parts_of(written: &[u8]) -> Vec<Vec<u8>> {
    let header = Header::read(written).unwrap();
    let (mut packet, mut parts) = (written[HEADER_BYTES..].to_vec(), Vec::new());
    split(&header, &mut packet, &mut Vec::new(), |part| parts.push(part.to_vec())).unwrap();
    parts
}

fn joined(packets: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let (mut joiner, mut written) = (Joiner::new(true), Vec::new());
    for packet in packets {
        joiner.add(packet, |bytes| written.push(bytes.to_vec()));
    }
    joiner.flush(|bytes| written.push(bytes.to_vec()));
    written
}

#[test]
fn a_connection_travels_in_segments_and_arrives_in_one() {
    for v6 in [false, true] {
        let payload: Vec<u8> = (0..50_000u32).map(|n| n as u8).collect();
        let mut whole = packet(v6, Transport::Tcp, 1, 7, 100, ACK | PSH | FIN, &payload);
        let gso = Some((if v6 { Gso::Tcp6 } else { Gso::Tcp4 }, 1_220));
        let header = Header { gso, ..Header::default() };
        let mut parts = Vec::new();
        split(&header, &mut whole, &mut Vec::new(), |part| parts.push(part.to_vec())).unwrap();
        assert_eq!(parts.len(), 41);
        let mut sent = Vec::new();
        for (n, part) in parts.iter().enumerate() {
            let of = Packet::parse(part).unwrap();
            assert!(checksum::is_right(part, &of) && of.stated_len(part) == part.len());
            assert_eq!(double(part, of.transport_at + 4), 7 + 1_220 * n as u32);
            assert_eq!(part[of.transport_at + 13] & FIN != 0, n == 40);
            if of.version == Version::V4 {
                assert_eq!(word(part, 4), 100 + n as u16);
                assert_eq!(checksum::fold(checksum::add(0, &part[..20])), 0xffff);
            }
            sent.extend_from_slice(&part[of.payload_at..]);
        }
        assert_eq!(sent, payload);
        // The end of a connection is not joined.
        let written = joined(&parts);
        assert_eq!(written.len(), 2);
        assert_eq!(written.iter().flat_map(|bytes| parts_of(bytes)).collect::<Vec<_>>(), parts);
    }
}

#[test]
fn what_does_not_continue_a_flow_begins_anew_and_in_order() {
    let tcp = |port, sequence, id, flags| {
        packet(false, Transport::Tcp, port, sequence, id, flags, &[7; 100])
    };
    let mut wrong = tcp(1, 200, 3, ACK);
    wrong[60] ^= 1;
    for (packets, expected) in [
        (vec![tcp(1, 0, 1, ACK), tcp(1, 100, 2, ACK), tcp(1, 200, 3, ACK)], 1),
        (vec![tcp(1, 0, 1, ACK), tcp(2, 100, 2, ACK), tcp(1, 100, 2, ACK)], 2),
        (vec![tcp(1, 0, 1, ACK), tcp(1, 300, 2, ACK)], 2),
        (vec![tcp(1, 0, 1, ACK), tcp(1, 100, 2, ACK | FIN)], 2),
        (vec![tcp(1, 0, 1, ACK), tcp(1, 100, 2, ACK), wrong], 2),
        (vec![tcp(1, 0, 1, ACK | PSH), tcp(1, 100, 2, ACK)], 2),
    ] {
        let written = joined(&packets);
        assert_eq!(written.len(), expected, "{packets:?}");
        let of_one = |all: &[Vec<u8>]| -> Vec<Vec<u8>> {
            all.iter().filter(|packet| packet[20..22] == [0, 1]).cloned().collect()
        };
        let arrived: Vec<_> = written.iter().flat_map(|bytes| parts_of(bytes)).collect();
        assert_eq!(of_one(&arrived), of_one(&packets));
    }
}

#[test]
fn no_more_datagrams_are_joined_than_any_kernel_takes() {
    for v6 in [false, true] {
        let burst = (0..300).map(|n| packet(v6, Transport::Udp, 1, 0, n, 0, &[n as u8; 100]));
        let burst: Vec<_> = burst.collect();
        let written = joined(&burst);
        let parts = |it: &Vec<u8>| Header::read(it).unwrap().parts(it.len() - HEADER_BYTES);
        assert_eq!(written.iter().map(parts).collect::<Vec<_>>(), [64, 64, 64, 64, 44]);
        assert_eq!(written.iter().flat_map(|bytes| parts_of(bytes)).collect::<Vec<_>>(), burst);
    }
}

fn some_packet() -> impl Strategy<Value = Vec<u8>> {
    let flags = prop_oneof![8 => Just(ACK), 1 => Just(ACK | PSH), 1 => any::<u8>()];
    let payload = prop_oneof![6 => Just(100usize), 1 => 0usize..200];
    (any::<bool>(), any::<bool>(), 0u16..3, 0u32..4, flags, payload).prop_map(
        |(v6, tcp, port, n, flags, len)| {
            let transport = if tcp { Transport::Tcp } else { Transport::Udp };
            packet(v6, transport, port, n * 100, n as u16, flags, &vec![n as u8; len])
        },
    )
}

proptest! {
    /// Each flow's packets arrive as they were sent, and in their order.
    #[test]
    fn nothing_is_lost_changed_or_overtaken(packets in proptest::collection::vec(some_packet(), 0..40)) {
        let arrived: Vec<_> = joined(&packets).iter().flat_map(|bytes| parts_of(bytes)).collect();
        let flow = |packet: &Vec<u8>| {
            let of = Packet::parse(packet).unwrap();
            (packet[0] >> 4, of.transport.number(), word(packet, of.transport_at))
        };
        prop_assert_eq!(arrived.len(), packets.len());
        for of in packets.iter().map(flow) {
            let of_flow = |all: &[Vec<u8>]| all.iter().filter(|p| flow(p) == of).cloned().collect::<Vec<_>>();
            prop_assert_eq!(of_flow(&arrived), of_flow(&packets));
        }
    }

    #[test]
    fn any_bytes_are_carried_or_refused(
        bytes in proptest::collection::vec(any::<u8>(), 0..200),
        first in prop_oneof![Just(0x45u8), Just(0x60), any::<u8>()],
        protocol in prop_oneof![Just(6u8), Just(17), any::<u8>()],
    ) {
        let mut packet = bytes;
        if let Some(byte) = packet.get_mut(HEADER_BYTES) { *byte = first; }
        for at in [6, 9] {
            if let Some(byte) = packet.get_mut(HEADER_BYTES + at) { *byte = protocol; }
        }
        if let Some(header) = Header::read(&packet) {
            let mut count = 0;
            let split = split(&header, &mut packet[HEADER_BYTES..], &mut Vec::new(), |_| count += 1);
            prop_assert!(split.is_err() || count > 0);
        }
        let written = joined(&[packet.clone(), packet.clone()]);
        prop_assert!(!written.is_empty());
    }
}
