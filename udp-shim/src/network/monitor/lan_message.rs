//! The arguments of the requests of a box, in the encoding of `message.rs`.

use super::encoding::{Reader, Refused, parse_bool, read_ports, write_ports, write_text};
use crate::network::lan::TapSpec;
use crate::site::{AddressRange, Limit, OpenPorts, Served, Translation, Usage};
use crate::tunnel::MAX_NAME_BYTES;
use std::net::{Ipv4Addr, SocketAddrV4};

pub(super) fn write_tap(
    w: &mut Vec<u8>,
    TapSpec { interface, ranges, has_ipv6, hears_all }: &TapSpec,
) {
    w.extend(interface.to_be_bytes());
    write_list(w, ranges, write_range);
    w.extend([u8::from(*has_ipv6), u8::from(*hears_all)]);
}

pub(super) fn read_tap(r: &mut Reader<'_>) -> Result<TapSpec, Refused> {
    let (interface, ranges) = (r.u32()?, read_list(r, read_range)?);
    if interface == 0 {
        return Err(Refused::Forbidden("a tap is for one interface".to_owned()));
    }
    Ok(TapSpec {
        interface,
        ranges,
        has_ipv6: parse_bool(r.u8()?)?,
        hears_all: parse_bool(r.u8()?)?,
    })
}

pub(super) fn write_translation(w: &mut Vec<u8>, translation: &Translation) {
    let Translation { tag, lans, device, peers, visitors, near, limits, excluded, proxy } =
        translation;
    write_text(w, tag);
    write_list(w, lans, |w, Served { interface, range, taken, far, servers }| {
        write_text(w, interface);
        write_range(w, range);
        write_list(w, taken, |w, address| w.extend(address.octets()));
        write_list(w, far, write_pair);
        write_list(w, servers, write_socket);
    });
    write_text(w, device.as_deref().unwrap_or_default());
    write_list(w, peers, |w, peer| w.extend(peer.octets()));
    write_list(w, visitors, |w, visitor| w.extend(visitor.octets()));
    write_list(w, near, write_pair);
    write_list(w, limits, |w, Limit { devices, open, own_tcp, own_udp }| {
        write_list(w, devices, |w, device| w.extend(device.octets()));
        write_ports(w, &open.tcp);
        write_ports(w, &open.udp);
        write_list(w, own_tcp, write_socket);
        write_list(w, own_udp, write_socket);
    });
    write_list(w, excluded, write_range);
    w.extend(proxy.to_be_bytes());
}

pub(super) fn read_translation(r: &mut Reader<'_>) -> Result<Translation, Refused> {
    let translation = Translation {
        tag: r.text(MAX_NAME_BYTES)?.to_owned(),
        lans: read_list(r, |r| {
            Ok(Served {
                interface: r.text(MAX_NAME_BYTES)?.to_owned(),
                range: read_range(r)?,
                taken: read_list(r, Reader::address)?,
                far: read_list(r, read_pair)?,
                servers: read_list(r, read_socket)?,
            })
        })?,
        device: Some(r.text(MAX_NAME_BYTES)?.to_owned()).filter(|name| !name.is_empty()),
        peers: read_list(r, Reader::address)?,
        visitors: read_list(r, Reader::address)?,
        near: read_list(r, read_pair)?,
        limits: read_list(r, |r| {
            let devices = read_list(r, Reader::address)?;
            let open = OpenPorts { tcp: read_ports(r)?, udp: read_ports(r)? };
            let (own_tcp, own_udp) = (read_list(r, read_socket)?, read_list(r, read_socket)?);
            Ok(Limit { devices, open, own_tcp, own_udp })
        })?,
        excluded: read_list(r, read_range)?,
        proxy: r.u16()?,
    };
    translation.problem().map_or(Ok(translation), |why| Err(Refused::Forbidden(why)))
}

pub(super) fn write_counted(w: &mut Vec<u8>, all: &[(Ipv4Addr, Usage)]) {
    write_list(w, all, |w, (address, Usage { sent, received })| {
        w.extend(address.octets());
        w.extend([sent.to_be_bytes(), received.to_be_bytes()].concat());
    });
}

pub(super) fn read_counted(r: &mut Reader<'_>) -> Result<Vec<(Ipv4Addr, Usage)>, Refused> {
    let bytes = |r: &mut Reader<'_>| r.array().map(u64::from_be_bytes);
    read_list(r, |r| Ok((r.address()?, Usage { sent: bytes(r)?, received: bytes(r)? })))
}

/// The limits of a box keep its lists far below 2^16 items.
fn write_list<T>(w: &mut Vec<u8>, items: &[T], write: impl Fn(&mut Vec<u8>, &T)) {
    w.extend((items.len() as u16).to_be_bytes());
    items.iter().for_each(|item| write(w, item));
}

fn read_list<'a, T>(
    r: &mut Reader<'a>,
    read: impl Fn(&mut Reader<'a>) -> Result<T, Refused>,
) -> Result<Vec<T>, Refused> {
    (0..r.u16()?).map(|_| read(r)).collect()
}

fn write_socket(w: &mut Vec<u8>, socket: &SocketAddrV4) {
    w.extend(socket.ip().octets());
    w.extend(socket.port().to_be_bytes());
}

fn read_socket(r: &mut Reader<'_>) -> Result<SocketAddrV4, Refused> {
    Ok(SocketAddrV4::new(r.address()?, r.u16()?))
}

fn write_pair(w: &mut Vec<u8>, (first, second): &(Ipv4Addr, Ipv4Addr)) {
    w.extend([first.octets(), second.octets()].concat());
}

fn read_pair(r: &mut Reader<'_>) -> Result<(Ipv4Addr, Ipv4Addr), Refused> {
    Ok((r.address()?, r.address()?))
}

fn write_range(w: &mut Vec<u8>, range: &AddressRange) {
    write_pair(w, &(range.first(), range.last()));
}

fn read_range(r: &mut Reader<'_>) -> Result<AddressRange, Refused> {
    let (first, last) = read_pair(r)?;
    AddressRange::new(first, last).ok_or(Refused::Malformed)
}
