//! Splitting a packet into fragments of IP (RFC 791, RFC 8200), which the kernel of any peer puts together again.
//!
//! A router would have to refuse where the sender forbids that. But a sender of IPv6 cannot be told to go below 1,280 bytes,
//! and to the programs on both sides the path stays one that carries so many.

use super::probe::set_ip_checksum;

const V6_HEADER: usize = 40;
const HOP_BY_HOP: u8 = 0;
const ROUTING: u8 = 43;
const FRAGMENT: u8 = 44;
const OPTIONS: u8 = 60;
/// Fragments begin at multiples of so many bytes, and their header in IPv6 has as many.
const UNIT: usize = 8;
const DO_NOT_FRAGMENT: u16 = 0x4000;
const MORE_V4: u16 = 0x2000;
const OFFSET_V4: u16 = 0x1fff;

/// Returns fragments of at most `size` bytes. They get the number `id`, unless the packet has one that tells it from others.
/// `None` if it is malformed, or its headers leave no room.
pub(super) fn fragments(packet: &[u8], size: usize, id: u32) -> Option<Vec<Vec<u8>>> {
    match packet.first()? >> 4 {
        4 => of_ipv4(packet, size, id as u16),
        6 => of_ipv6(packet, size, id),
        _ => None,
    }
}

fn of_ipv4(packet: &[u8], size: usize, id: u16) -> Option<Vec<Vec<u8>>> {
    let (header, payload) = packet.split_at_checked(usize::from(packet[0] & 15) * 4)?;
    let &[.., high, low] = header.get(..20)?.first_chunk::<8>()?;
    let was = u16::from_be_bytes([high, low]);
    let fragment = |(at, piece, has_more): (usize, &[u8], bool)| {
        let offset = usize::from(was & OFFSET_V4) + at / UNIT;
        let offset = u16::try_from(offset).ok().filter(|offset| *offset <= OFFSET_V4)?;
        let more = if has_more { MORE_V4 } else { was & MORE_V4 };
        let mut bytes = [header, piece].concat();
        let len = bytes.len() as u16;
        bytes[2..4].copy_from_slice(&len.to_be_bytes());
        if was == DO_NOT_FRAGMENT {
            bytes[4..6].copy_from_slice(&id.to_be_bytes());
        }
        bytes[6..8].copy_from_slice(&(offset | more).to_be_bytes());
        set_ip_checksum(&mut bytes);
        Some(bytes)
    };
    pieces(payload, size.checked_sub(header.len())?)?.map(fragment).collect()
}

fn of_ipv6(packet: &[u8], size: usize, id: u32) -> Option<Vec<Vec<u8>>> {
    // Each fragment has the headers that come before its own.
    let (mut next_at, mut end) = (6, V6_HEADER);
    while matches!(*packet.get(next_at)?, HOP_BY_HOP | ROUTING | OPTIONS) {
        (next_at, end) = (end, end + (usize::from(*packet.get(end + 1)?) + 1) * UNIT);
    }
    let (headers, rest) = packet.split_at_checked(end)?;
    let [a, b, c, d] = id.to_be_bytes();
    let new = [headers[next_at], 0, 0, 0, a, b, c, d];
    let (own, payload) = match headers[next_at] {
        FRAGMENT => rest.split_first_chunk::<UNIT>()?,
        _ => (&new, rest),
    };
    // The offset in bytes, whose lowest bit says that more follows.
    let was = u16::from_be_bytes([own[2], own[3]]);
    let fragment = |(at, piece, has_more): (usize, &[u8], bool)| {
        let offset = was.checked_add(u16::try_from(at).ok()?)? | u16::from(has_more);
        let mut bytes = [headers, own, piece].concat();
        let len = (bytes.len() - V6_HEADER) as u16;
        bytes[4..6].copy_from_slice(&len.to_be_bytes());
        bytes[next_at] = FRAGMENT;
        bytes[end + 2..end + 4].copy_from_slice(&offset.to_be_bytes());
        Some(bytes)
    };
    pieces(payload, size.checked_sub(end + UNIT)?)?.map(fragment).collect()
}

/// The pieces of a payload, each with its offset and whether another one follows.
fn pieces(payload: &[u8], room: usize) -> Option<impl Iterator<Item = (usize, &[u8], bool)>> {
    let step = Some(room / UNIT * UNIT).filter(|step| *step > 0)?;
    let all = payload.chunks(step).enumerate();
    Some(all.map(move |(n, piece)| (n * step, piece, (n + 1) * step < payload.len())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn packet(header: &[u8]) -> Vec<u8> {
        header.iter().copied().chain((header.len()..1280).map(|n| n as u8)).collect()
    }

    #[test]
    fn fragments_of_ipv4_have_a_number_and_continue_those_of_the_sender() {
        for (was, expected) in [
            ([0, 0, 0x40, 0], [[0, 9, 0x20, 0], [0, 9, 0, 85]]),
            ([0, 7, 0x20, 100], [[0, 7, 0x20, 100], [0, 7, 0x20, 185]]),
            ([0, 7, 0, 100], [[0, 7, 0x20, 100], [0, 7, 0, 185]]),
        ] {
            let whole = packet(&[[0x45, 0, 5, 0], was].concat());
            let parts = fragments(&whole, 704, 9).unwrap();
            assert_eq!(parts.iter().map(|part| &part[4..8]).collect::<Vec<_>>(), expected);
            assert_eq!([&parts[0][20..], &parts[1][20..]].concat(), whole[20..]);
        }
    }

    #[test]
    fn fragments_of_ipv6_have_one_header_of_their_own() {
        let whole = packet(&[0x60, 0, 0, 0, 4, 216, 17]);
        let parts = fragments(&whole, 704, 9).unwrap();
        assert_eq!(parts[0][40..48], [17, 0, 0, 1, 0, 0, 0, 9]);
        assert_eq!(parts[1][40..48], [17, 0, 2, 144, 0, 0, 0, 9]);
        assert_eq!([&parts[0][48..], &parts[1][48..]].concat(), whole[40..]);
        let again = fragments(&parts[0], 400, 1).unwrap();
        assert_eq!(again[1][40..48], [17, 0, 1, 97, 0, 0, 0, 9]);
    }

    proptest! {
        #[test]
        fn no_packet_is_too_odd(
            first in prop_oneof![0x40_u8..0x50, Just(0x60)],
            rest in proptest::collection::vec(prop_oneof![Just(0), Just(44), any::<u8>()], 0..300),
        ) {
            let parts = fragments(&[&[first], rest.as_slice()].concat(), 100, 1);
            prop_assert!(parts.iter().flatten().all(|part| part.len() <= 100));
        }
    }
}
