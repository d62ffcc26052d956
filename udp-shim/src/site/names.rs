//! Addresses in messages of mDNS and LLMNR (RFC 1035, section 4.1).
//!
//! An address is the data of an A record, and the name of a reverse PTR record. Two devices with the same address would
//! each take the other's reverse record for a conflict, and give up their names. Such a name changes its length, and names
//! point into each other, so the message is written anew. `hickory-proto` would keep the data of records that it does not
//! know, such as NSEC, with pointers that are then wrong.

use super::messages::plain_name;
use crate::tunnel::Carried;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The ports of mDNS (RFC 6762) and LLMNR (RFC 4795).
pub(super) const PORTS: [u16; 2] = [5353, 5355];
const HEADER_BYTES: usize = 12;
const MAX_NAME_BYTES: usize = 255;
const MAX_LABEL_BYTES: u8 = 63;
const POINTER: u16 = 0xc000;
/// The most that is read, and written (RFC 6762, section 17).
const MAX_MESSAGE_BYTES: usize = 9000;
const A: u16 = 1;
const AAAA: u16 = 28;
const SRV: u16 = 33;
/// The flag of a response, in the third byte of the header.
const RESPONSE: u8 = 0x80;

/// What becomes of an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Kept,
    Replaced(Ipv4Addr),
    /// It would lead to another device here, so its record is left out.
    Removed,
}

type Name = Vec<Vec<u8>>;

pub(super) fn is_about_names(datagram: &Carried<'_>) -> bool {
    PORTS.contains(&datagram.source.port()) || PORTS.contains(&datagram.to.port())
}

/// The name that a message gives to an address.
pub(super) fn host_name(bytes: &[u8], address: Ipv4Addr) -> Option<String> {
    let header = bytes.get(..HEADER_BYTES).filter(|_| bytes.len() <= MAX_MESSAGE_BYTES)?;
    let mut r = Reader { bytes, at: HEADER_BYTES };
    for _ in 0..u16::from_be_bytes([header[4], header[5]]) {
        r.name()?;
        r.take(4)?;
    }
    loop {
        let (name, fields) = (r.name()?, r.take(10)?);
        let data = r.take(u16::from_be_bytes([fields[8], fields[9]]).into())?;
        if fields[..2] == A.to_be_bytes() && data == address.octets() {
            return Some(plain_name(&name.join(&b'.')));
        }
    }
}

/// Tells `found` the protocol, such as `_tcp`, and the port of each service in a response (RFC 6763). Ends where the
/// message does, or is not valid.
pub(super) fn services(bytes: &[u8], mut found: impl FnMut(&[u8], u16)) -> Option<()> {
    let header = bytes.get(..HEADER_BYTES).filter(|_| bytes.len() <= MAX_MESSAGE_BYTES)?;
    (header[2] & RESPONSE != 0).then_some(())?;
    let mut r = Reader { bytes, at: HEADER_BYTES };
    for _ in 0..u16::from_be_bytes([header[4], header[5]]) {
        r.name()?;
        r.take(4)?;
    }
    loop {
        let (name, fields) = (r.name()?, r.take(10)?);
        let data = r.take(u16::from_be_bytes([fields[8], fields[9]]).into())?;
        let is_goodbye = fields[4..8] == [0; 4];
        if fields[..2] == SRV.to_be_bytes()
            && !is_goodbye
            && let ([.., protocol, _], [_, _, _, _, high, low, ..]) = (name.as_slice(), data)
        {
            found(protocol, u16::from_be_bytes([*high, *low]));
        }
    }
}

/// Returns a message with its addresses translated, and without link-local ones of IPv6, which lead nowhere here. None if
/// it is no valid message, or stays as it is.
pub(super) fn rewrite(bytes: &[u8], fate: impl Fn(Ipv4Addr) -> Fate) -> Option<Vec<u8>> {
    let header = bytes.get(..HEADER_BYTES).filter(|_| bytes.len() <= MAX_MESSAGE_BYTES)?;
    let mut r = Reader { bytes, at: HEADER_BYTES };
    let mut w = Writer { bytes: header.to_vec(), names: BTreeMap::new() };
    let mut is_changed = false;
    // Questions, answers, authority and additional records.
    for section in 0..4 {
        let at = 4 + 2 * section;
        let mut kept = 0_u16;
        for _ in 0..u16::from_be_bytes([header[at], header[at + 1]]) {
            let mut name = r.name()?;
            let of_name = reversed(&name).map_or(Fate::Kept, &fate);
            if let Fate::Replaced(alias) = of_name {
                name.splice(..4, alias.octets().iter().rev().map(|it| it.to_string().into_bytes()));
                is_changed = true;
            }
            let is_kept = match section {
                0 => {
                    w.name(&name);
                    w.bytes.extend_from_slice(r.take(4)?);
                    true
                }
                _ => {
                    let of_data = copy_record(&mut r, &mut w, (&name, of_name), &fate)?;
                    is_changed |= of_data != Fate::Kept;
                    of_data != Fate::Removed
                }
            };
            kept += u16::from(is_kept);
        }
        w.bytes[at..at + 2].copy_from_slice(&kept.to_be_bytes());
    }
    (is_changed && r.at == bytes.len() && w.bytes.len() <= 2 * MAX_MESSAGE_BYTES).then_some(w.bytes)
}

/// Copies the record whose name has been read, unless it is to be removed.
fn copy_record(
    r: &mut Reader<'_>,
    w: &mut Writer,
    (name, of_name): (&Name, Fate),
    fate: impl Fn(Ipv4Addr) -> Fate,
) -> Option<Fate> {
    // The type, the class and the time-to-live.
    let fields = r.take(8)?;
    let kind = u16::from_be_bytes([fields[0], fields[1]]);
    let len = usize::from(u16::from_be_bytes(r.take(2)?.try_into().ok()?));
    let mut data = Reader { bytes: r.bytes.get(..r.at + len)?, at: r.at };
    let content = r.take(len)?;
    let of_data = match kind {
        _ if of_name == Fate::Removed => Fate::Removed,
        A => fate(<[u8; 4]>::try_from(content).ok()?.into()),
        AAAA if Ipv6Addr::from(<[u8; 16]>::try_from(content).ok()?).is_unicast_link_local() => {
            Fate::Removed
        }
        _ => Fate::Kept,
    };
    if of_data == Fate::Removed {
        return Some(of_data);
    }
    w.name(name);
    w.bytes.extend_from_slice(fields);
    w.bytes.extend([0, 0]);
    let start = w.bytes.len();
    if let Fate::Replaced(alias) = of_data {
        w.bytes.extend(alias.octets());
    } else {
        let (before, names) = names_in(kind);
        w.bytes.extend_from_slice(data.take(before)?);
        for _ in 0..names {
            w.name(&data.name()?);
        }
        w.bytes.extend_from_slice(&data.bytes[data.at..]);
    }
    let len = u16::try_from(w.bytes.len() - start).ok()?;
    w.bytes[start - 2..start].copy_from_slice(&len.to_be_bytes());
    Some(of_data)
}

/// For the data of a type: how many bytes come before its names, and how many names there are (RFC 6762, section 18.14).
fn names_in(kind: u16) -> (usize, usize) {
    match kind {
        // NS, CNAME, PTR, DNAME, NSEC
        2 | 5 | 12 | 39 | 47 => (0, 1),
        // SOA, RP
        6 | 17 => (0, 2),
        // MX, AFSDB, RT, KX
        15 | 18 | 21 | 36 => (2, 1),
        // PX
        26 => (2, 2),
        SRV => (6, 1),
        _ => (0, 0),
    }
}

/// The address that a name such as `10.1.168.192.in-addr.arpa` stands for.
fn reversed(name: &Name) -> Option<Ipv4Addr> {
    let [d, c, b, a, domain, top] = name.as_slice() else { return None };
    let octet = |label: &Vec<u8>| std::str::from_utf8(label).ok()?.parse().ok();
    let is_reverse = domain.eq_ignore_ascii_case(b"in-addr") && top.eq_ignore_ascii_case(b"arpa");
    is_reverse.then_some(Ipv4Addr::new(octet(a)?, octet(b)?, octet(c)?, octet(d)?))
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        let taken = self.bytes.get(self.at..self.at + len)?;
        self.at += len;
        Some(taken)
    }

    fn name(&mut self) -> Option<Name> {
        let (mut name, mut end) = (Vec::new(), None);
        // Labels and pointers both use it up, so that a circle of pointers ends.
        let mut room = 2 * MAX_NAME_BYTES;
        loop {
            let first = self.take(1)?[0];
            match first {
                0 => break,
                1..=MAX_LABEL_BYTES => {
                    room = room.checked_sub(usize::from(first) + 1)?;
                    name.push(self.take(first.into())?.to_vec());
                }
                _ => {
                    room = room.checked_sub(2)?;
                    let to = u16::from_be_bytes([first, self.take(1)?[0]]).checked_sub(POINTER)?;
                    end.get_or_insert(self.at);
                    self.at = to.into();
                }
            }
        }
        self.at = end.unwrap_or(self.at);
        Some(name)
    }
}

struct Writer {
    bytes: Vec<u8>,
    /// The pointer to each name that was written, and to each of its ends.
    names: BTreeMap<Name, u16>,
}

impl Writer {
    fn name(&mut self, name: &[Vec<u8>]) {
        for (n, label) in name.iter().enumerate() {
            if let Some(pointer) = self.names.get(&name[n..]) {
                return self.bytes.extend(pointer.to_be_bytes());
            }
            if let Some(pointer) =
                u16::try_from(self.bytes.len()).ok().and_then(|at| at.checked_add(POINTER))
            {
                self.names.insert(name[n..].to_vec(), pointer);
            }
            self.bytes.push(label.len() as u8);
            self.bytes.extend_from_slice(label);
        }
        self.bytes.push(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn record(name: &[u8], kind: u8, data: &[u8]) -> Vec<u8> {
        [name, &[0, kind, 0x80, 1, 0, 0, 0, 120, 0, data.len() as u8], data].concat()
    }

    /// A response with a reverse record, whose name has this first label, and with records that point behind it.
    fn response(label: &[u8], address: [u8; 4], more: &[Vec<u8>]) -> Vec<u8> {
        let reverse = [label, b"\x011\x03168\x03192\x07in-addr\x04arpa\0"].concat();
        let host = [0xc0, (12 + reverse.len() + 10) as u8];
        let header = [0, 0, 0x84, 0, 0, 0, 0, 4, 0, 0, 0, more.len() as u8];
        let answers = [
            record(&reverse, 12, b"\x03nas\x05local\0"),
            record(&host, 1, &address),
            record(&host, 33, &[&[0, 0, 0, 0, 0, 80][..], &host].concat()),
            record(&host, 47, &[&host[..], &[0, 1, 0x40]].concat()),
        ];
        [header.to_vec(), answers.concat(), more.concat()].concat()
    }

    fn fate(address: Ipv4Addr) -> Fate {
        match address.octets() {
            [192, 168, 1, 10] => Fate::Replaced([192, 168, 1, 200].into()),
            [192, 168, 1, _] => Fate::Removed,
            _ => Fate::Kept,
        }
    }

    #[test]
    fn addresses_and_reverse_names_are_replaced_and_pointers_follow() {
        let link_local: Ipv6Addr = "fe80::1".parse().unwrap();
        let more = [
            record(b"\x01x\0", 28, &link_local.octets()),
            record(b"\x01y\0", 1, &[192, 168, 1, 7]),
        ];
        let public = record(b"\x01z\0", 1, &[203, 0, 113, 1]);
        let sent = response(
            b"\x0210",
            [192, 168, 1, 10],
            &[&more[..], std::slice::from_ref(&public)].concat(),
        );
        assert_eq!(rewrite(&sent, fate), Some(response(b"\x03200", [192, 168, 1, 200], &[public])));
    }

    #[test]
    fn what_needs_no_change_or_is_no_message_is_left_alone() {
        let sent = response(b"\x0210", [192, 168, 1, 10], &[]);
        assert_eq!(rewrite(&sent, |_| Fate::Kept), None);
        assert!((0..sent.len()).all(|end| rewrite(&sent[..end], fate).is_none()));
        assert_eq!(rewrite(b"\0\0\0\0\0\x01\0\0\0\0\0\0\xc0\x0c\0\x01\0\x01", fate), None);
    }

    proptest! {
        #[test]
        fn no_message_is_too_much(changes: Vec<(u8, u8)>) {
            let mut bytes = response(b"\x0210", [192, 168, 1, 10], &[]);
            let len = bytes.len();
            changes.iter().take(3).for_each(|(at, byte)| bytes[usize::from(*at) % len] = *byte);
            drop(rewrite(&bytes, fate));
            drop(host_name(&bytes, [192, 168, 1, 10].into()));
        }
    }
}
