//! Answers of mDNS and LLMNR, which are the only content that a tunnel looks at.

use std::borrow::Cow;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::Range;

/// The ports of mDNS (RFC 6762) and LLMNR (RFC 4795).
const PORTS: [u16; 2] = [MDNS, 5355];
const MDNS: u16 = 5353;
/// The format is that of RFC 1035, section 4.1.
const HEADER_BYTES: usize = 12;
const IS_RESPONSE: u8 = 0x80;
const POINTER: u8 = 0xc0;
const A: u16 = 1;
const AAAA: u16 = 28;

/// Whether a datagram is an answer of mDNS, which is ignored unless it comes from its source's port (RFC 6762, section 6).
pub fn needs_its_port(source: SocketAddr, bytes: &[u8]) -> bool {
    source.port() == MDNS && records(bytes).is_some()
}

/// Returns a datagram, with the address of its source in the place of loopback addresses if it is such an answer.
///
/// A question from a stand-in arrives on `lo`, and responders answer with the addresses of that interface. On the asking
/// host these would mean that host itself.
pub fn without_loopback(source: SocketAddr, bytes: &[u8]) -> Cow<'_, [u8]> {
    let mut datagram = Cow::Borrowed(bytes);
    let SocketAddr::V4(source) = source else { return datagram };
    if !PORTS.contains(&source.port()) {
        return datagram;
    }
    for (kind, data) in records(bytes).unwrap_or_default() {
        let found = &bytes[data.clone()];
        if kind == A && found == Ipv4Addr::LOCALHOST.octets() {
            datagram.to_mut()[data].copy_from_slice(&source.ip().octets());
        } else if kind == AAAA && found == Ipv6Addr::LOCALHOST.octets() {
            datagram.to_mut()[data].copy_from_slice(&source.ip().to_ipv6_mapped().octets());
        }
    }
    datagram
}

/// Returns the type of each record of a response, and where its data is. `None` if the bytes are no whole response.
fn records(bytes: &[u8]) -> Option<Vec<(u16, Range<usize>)>> {
    let number = |at: usize| Some(u16::from_be_bytes([*bytes.get(at)?, *bytes.get(at + 1)?]));
    if bytes.get(2)? & IS_RESPONSE == 0 {
        return None;
    }
    let mut at = HEADER_BYTES;
    for _ in 0..number(4)? {
        // A type and a class follow the name of a question.
        at = end_of_name(bytes, at)? + 4;
    }
    let count: usize = [number(6)?, number(8)?, number(10)?].into_iter().map(usize::from).sum();
    let mut records = Vec::new();
    for _ in 0..count {
        // A type, a class, a time-to-live and a length follow that of a record.
        let fields = end_of_name(bytes, at)?;
        let data = fields + 10;
        at = data + usize::from(number(fields + 8)?);
        records.push((number(fields)?, data..at));
    }
    (at == bytes.len()).then_some(records)
}

fn end_of_name(bytes: &[u8], mut at: usize) -> Option<usize> {
    loop {
        match *bytes.get(at)? {
            0 => return Some(at + 1),
            POINTER.. => return Some(at + 2),
            length => at += 1 + usize::from(length),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An answer to a question for `ha.local`, with an A, an AAAA and a TXT record.
    fn answer(v4: [u8; 4], v6: Ipv6Addr) -> Vec<u8> {
        let record = |kind: u8, data: &[u8]| {
            [&[POINTER, 12, 0, kind, 0, 1, 0, 0, 0, 10, 0, data.len() as u8][..], data].concat()
        };
        let head = b"\0\x07\x84\0\0\x01\0\x01\0\0\0\x02\x02ha\x05local\0\0\x01\0\x01".to_vec();
        [head, record(1, &v4), record(28, &v6.octets()), record(16, &[127, 0, 0, 1])].concat()
    }

    fn from(port: u16) -> SocketAddr {
        ([10, 1, 0, 2], port).into()
    }

    #[test]
    fn loopback_addresses_become_that_of_the_source() {
        let sent = answer([127, 0, 0, 1], Ipv6Addr::LOCALHOST);
        let carried = answer([10, 1, 0, 2], "::ffff:10.1.0.2".parse().unwrap());
        for port in PORTS {
            assert_eq!(without_loopback(from(port), &sent), carried);
        }
    }

    #[test]
    fn nothing_else_is_changed() {
        let is_kept =
            |port, bytes: &[u8]| matches!(without_loopback(from(port), bytes), Cow::Borrowed(_));
        let sent = answer([127, 0, 0, 1], Ipv6Addr::LOCALHOST);
        assert!(is_kept(5354, &sent));
        assert!(is_kept(5353, &answer([127, 0, 0, 2], "fe80::1".parse().unwrap())));
        assert!((0..sent.len()).all(|end| is_kept(5353, &sent[..end])));
        assert!(is_kept(5353, &[&sent[..], b"x"].concat()));
        let mut question = sent;
        question[2] = 0;
        assert!(is_kept(5353, &question));
    }
}
