//! Netlink requests: routes of Synod's own, tracked flows, the nftables generation, and lookups of sockets.
//!
//! The messages are encoded here. `netlink-packet-route` knows only those of routes, and its parser refuses a route
//! that has a congestion control algorithm (`RTAX_CC_ALGO`).

use super::prefix::Prefix;
use libc::{
    AF_INET, AF_INET6, NLA_F_NESTED, NLA_TYPE_MASK, NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP,
    NLM_F_EXCL, NLM_F_REQUEST, NLMSG_DONE, NLMSG_ERROR, RT_SCOPE_LINK, RT_TABLE_MAIN, RTA_DST,
    RTA_OIF, RTA_PREFSRC, RTM_DELROUTE, RTM_GETROUTE, RTM_NEWROUTE, RTN_UNICAST, c_int,
};
use rustix::net::netlink::{NETFILTER, SOCK_DIAG};
use rustix::net::{
    AddressFamily, Protocol, RecvFlags, SendFlags, SocketFlags, SocketType, recv, send, socket_with,
};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;

/// Marks Synod's routes; `ip route` prints it as `proto 83`. No other program has registered it.
const ROUTE_PROTOCOL: u8 = 83;
/// The metric of routes to ranges, above those of DHCP clients: in the range itself, the host's own route wins at once.
const RANGE_METRIC: u32 = 50_000;
/// A route with fewer bits is a part of a default route: VPNs take its place by 0.0.0.0/1 and 128.0.0.0/1, or fc00::/7.
const MIN_RANGE_BITS: u8 = 8;
/// The buffer for a reply: the kernel fills 32 KiB at most.
const REPLY_BYTES: usize = 64 << 10;

/// NETLINK_ROUTE, which is protocol 0.
pub(super) const ROUTE: Option<Protocol> = None;
/// Bytes of `struct nlmsghdr`.
const HEADER_BYTES: usize = 16;

/// Bytes of `struct rtmsg`, and the offset of its `rtm_protocol`.
const ROUTE_BYTES: usize = 12;
const ROUTE_PROTOCOL_AT: usize = 5;

/// The header of conntrack's messages, `struct nfgenmsg`, for IPv4.
const CT_HEADER: [u8; 4] = [AF_INET as u8, 0, 0, 0];
const CT_GET: u16 = 0x101;
const CT_DELETE: u16 = 0x102;
const CTA_TUPLE_ORIG: u16 = 1;
const CTA_ZONE: u16 = 18;
const CTA_TUPLE_IP: u16 = 1;
const CTA_IP_V4_DST: u16 = 2;
const CTA_TUPLE_PROTO: u16 = 2;
const CTA_PROTO_NUM: u16 = 1;

pub(super) const NFT_GETTABLE: u16 = 0xa01;
/// Messages about chains and rules name their table by the same attribute.
pub(super) const NFTA_TABLE_NAME: u16 = 1;
const NFT_GETGEN: u16 = 0xa10;
const NFTA_GEN_ID: u16 = 1;

const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// Bytes of `inet_diag_req_v2`, and a cookie that matches every socket.
const DIAG_BYTES: usize = 56;
const NO_COOKIE: [u8; 8] = [0xff; 8];

/// Adds a route that leads a group to an interface. Sockets without an address send to the group from `source`, or from
/// the interface's own address if that is 0.0.0.0. Returns false, and changes nothing, if the group has a route
/// already.
pub(super) fn add_route(group: Ipv4Addr, interface: u32, source: Ipv4Addr) -> io::Result<bool> {
    let flags = NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    match request(ROUTE, RTM_NEWROUTE, flags, &route(group, Some(interface), source), |_| {}) {
        Err(e) if e.raw_os_error() == Some(libc::EEXIST) => Ok(false),
        reply => reply.map(|()| true),
    }
}

/// Leads a route that [`add_route`] has added to another interface, with no moment in which there is none.
pub(super) fn move_route(group: Ipv4Addr, interface: u32, source: Ipv4Addr) -> io::Result<()> {
    let flags = NLM_F_ACK | libc::NLM_F_REPLACE;
    request(ROUTE, RTM_NEWROUTE, flags, &route(group, Some(interface), source), |_| {})
}

/// The interface that the route to a group leads to; none if there is no route.
pub(super) fn interface_to(group: IpAddr) -> io::Result<Option<u32>> {
    let mut body = vec![0; ROUTE_BYTES];
    let (family, octets) = octets(group);
    (body[0], body[1]) = (family, 8 * octets.len() as u8);
    push_attribute(&mut body, RTA_DST, &octets);
    let mut found = None;
    let replied = request(ROUTE, RTM_GETROUTE, NLM_F_ACK, &body, |body| {
        let interface = body.get(ROUTE_BYTES..).and_then(|attributes| find(attributes, RTA_OIF));
        found = interface.and_then(|index| index.try_into().ok()).map(u32::from_ne_bytes);
    });
    match replied.map_err(|e| (e.raw_os_error(), e)) {
        Err((Some(libc::ENETUNREACH | libc::EHOSTUNREACH), _)) => Ok(None),
        Err((_, e)) => Err(e),
        Ok(()) => Ok(found),
    }
}

/// Removes a route that [`add_route`] has added, whatever its interface. Returns false if there is none.
pub(super) fn remove_route(group: Ipv4Addr, source: Ipv4Addr) -> io::Result<bool> {
    // If the request names no source, the kernel removes a route with any.
    if !own_routes()?.contains(&(group, source)) {
        return Ok(false);
    }
    match request(ROUTE, RTM_DELROUTE, NLM_F_ACK, &route(group, None, source), |_| {}) {
        Err(e) if e.raw_os_error() == Some(libc::ESRCH) => Ok(false),
        reply => reply.map(|()| true),
    }
}

/// The group and the source of each route that [`add_route`] has added, in whichever process.
pub(super) fn own_routes() -> io::Result<Vec<(Ipv4Addr, Ipv4Addr)>> {
    routes(AF_INET, own_route)
}

/// Returns what `pick` makes of the routes of a family.
fn routes<T>(family: c_int, pick: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    let mut body = vec![0; ROUTE_BYTES];
    body[0] = family as u8;
    let mut found = Vec::new();
    request(ROUTE, RTM_GETROUTE, NLM_F_DUMP, &body, |body| {
        // A kernel that lacks the family answers with the routes of all others.
        found.extend(pick(body).filter(|_| body.first() == Some(&(family as u8))));
    })?;
    Ok(found)
}

fn own_route(body: &[u8]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    if *body.get(ROUTE_PROTOCOL_AT)? != ROUTE_PROTOCOL {
        return None;
    }
    let attributes = body.get(ROUTE_BYTES..)?;
    let address = |kind| Some(Ipv4Addr::from(<[u8; 4]>::try_from(find(attributes, kind)?).ok()?));
    let (group, source) =
        (address(RTA_DST)?, address(RTA_PREFSRC).unwrap_or(Ipv4Addr::UNSPECIFIED));
    let is_own = group.is_multicast() && (source.is_loopback() || source.is_unspecified());
    is_own.then_some((group, source))
}

/// Gives an address to an interface, and with it a route to its range.
pub(super) fn add_address(interface: u32, Prefix { address, bits }: Prefix) -> io::Result<()> {
    let (family, octets) = octets(address);
    // An address of IPv6 is usable at once: no other host can have it.
    let flags = if address.is_ipv6() { libc::IFA_F_NODAD as u8 } else { 0 };
    let mut body = vec![family, bits, flags, libc::RT_SCOPE_UNIVERSE];
    body.extend(interface.to_ne_bytes());
    push_attribute(&mut body, libc::IFA_LOCAL, &octets);
    push_attribute(&mut body, libc::IFA_ADDRESS, &octets);
    let flags = NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    request(ROUTE, libc::RTM_NEWADDR, flags, &body, |_| {})
}

/// Adds a route that leads a range to an interface.
pub(super) fn add_range(range: Prefix, interface: u32) -> io::Result<()> {
    let flags = NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    request(ROUTE, RTM_NEWROUTE, flags, &range_route(range, interface), |_| {})
}

/// Removes a route that [`add_range`] has added.
pub(super) fn remove_range(range: Prefix, interface: u32) -> io::Result<()> {
    request(ROUTE, RTM_DELROUTE, NLM_F_ACK, &range_route(range, interface), |_| {})
}

/// Returns the ranges that [`add_range`] leads to an interface.
pub(super) fn routes_by(interface: u32) -> io::Result<Vec<Prefix>> {
    routes(AF_INET, |body| {
        let by = body.get(ROUTE_BYTES..).and_then(|attributes| find(attributes, RTA_OIF));
        let is_own = body.get(ROUTE_PROTOCOL_AT) == Some(&ROUTE_PROTOCOL)
            && by == Some(interface.to_ne_bytes().as_slice());
        range_of(body).filter(|_| is_own)
    })
}

/// Returns the interfaces by which this host reaches the parts of a range.
pub(super) fn interfaces_to(range: Prefix) -> io::Result<Vec<u32>> {
    let mut all = routes(AF_INET, |body| {
        range_of(body).filter(|part| part.bits >= range.bits && part.overlaps(&range))?;
        Some(u32::from_ne_bytes(*find(body.get(ROUTE_BYTES..)?, RTA_OIF)?.first_chunk()?))
    })?;
    // The lookup fails for an address that a route prohibits.
    all.extend(interface_to(range.address).ok().flatten().filter(|interface| *interface != LO));
    Ok(all)
}

fn range_route(Prefix { address, bits }: Prefix, interface: u32) -> Vec<u8> {
    let (family, octets) = octets(address);
    let mut body = vec![family, bits, 0, 0];
    body.extend([RT_TABLE_MAIN, ROUTE_PROTOCOL, RT_SCOPE_LINK, RTN_UNICAST, 0, 0, 0, 0]);
    push_attribute(&mut body, RTA_DST, &octets);
    push_attribute(&mut body, RTA_OIF, &interface.to_ne_bytes());
    push_attribute(&mut body, libc::RTA_PRIORITY, &RANGE_METRIC.to_ne_bytes());
    body
}

/// Returns the ranges that this host reaches in a way of their own: not by a default route.
pub fn routed() -> io::Result<Vec<Prefix>> {
    Ok([routes(AF_INET, range_of)?, routes(AF_INET6, range_of)?].concat())
}

/// The destination of a route to other hosts.
fn range_of(body: &[u8]) -> Option<Prefix> {
    let (family, bits) = (c_int::from(*body.first()?), *body.get(1)?);
    let (table, kind) = (*body.get(4)?, *body.get(7)?);
    let to = find(body.get(ROUTE_BYTES..)?, RTA_DST)?;
    let address = match family {
        AF_INET => IpAddr::from(<[u8; 4]>::try_from(to).ok()?),
        AF_INET6 => IpAddr::from(<[u8; 16]>::try_from(to).ok()?),
        _ => return None,
    };
    let is_link_local = matches!(address, IpAddr::V6(ip) if ip.is_unicast_link_local());
    let is_of_note = table == RT_TABLE_MAIN && kind == RTN_UNICAST && !is_link_local;
    let is_range = bits >= MIN_RANGE_BITS && !address.is_multicast();
    (is_of_note && is_range).then_some(Prefix { address, bits })
}

fn octets(address: IpAddr) -> (u8, Vec<u8>) {
    match address {
        IpAddr::V4(ip) => (AF_INET as u8, ip.octets().to_vec()),
        IpAddr::V6(ip) => (AF_INET6 as u8, ip.octets().to_vec()),
    }
}

/// Deletes the conntrack entries of UDP flows to these groups, and returns their number. The kernel treats all packets
/// of a tracked flow as it treated the first, even if the rules have changed.
pub(super) fn forget_flows(groups: &[Ipv4Addr]) -> io::Result<usize> {
    let mut flows = Vec::new();
    let dumped = request(Some(NETFILTER), CT_GET, NLM_F_DUMP, &CT_HEADER, |body| {
        let attributes = body.get(CT_HEADER.len()..).unwrap_or_default();
        flows.extend(flow_to(attributes, groups));
    });
    match dumped {
        // Nothing is tracked here. A kernel without ctnetlink replies with the second.
        Err(e) if matches!(e.raw_os_error(), Some(libc::EOPNOTSUPP | libc::EINVAL)) => {
            return Ok(0);
        }
        dumped => dumped?,
    }
    for flow in &flows {
        let body = [&CT_HEADER[..], flow].concat();
        match request(Some(NETFILTER), CT_DELETE, NLM_F_ACK, &body, |_| {}) {
            // It has expired meanwhile.
            Err(e) if e.raw_os_error() == Some(libc::ENOENT) => {}
            deleted => deleted?,
        }
    }
    Ok(flows.len())
}

/// The generation of the nftables rules: a number that changes whenever any program changes them.
pub(super) fn rules_generation() -> io::Result<u32> {
    let mut found = None;
    request(Some(NETFILTER), NFT_GETGEN, NLM_F_ACK, &[0; 4], |body| {
        let id = body.get(4..).and_then(|attributes| find(attributes, NFTA_GEN_ID));
        found = id.and_then(|id| id.try_into().ok()).map(u32::from_be_bytes).or(found);
    })?;
    found.ok_or_else(malformed)
}

/// Whether nftables has a table of the family `ip` with this name.
pub(super) fn has_table(name: &str) -> io::Result<bool> {
    let mut body = CT_HEADER.to_vec();
    push_attribute(&mut body, NFTA_TABLE_NAME, &[name.as_bytes(), &[0]].concat());
    match request(Some(NETFILTER), NFT_GETTABLE, NLM_F_ACK, &body, |_| {}) {
        Err(e) if e.raw_os_error() == Some(libc::ENOENT) => Ok(false),
        reply => reply.map(|()| true),
    }
}

/// A socket for [`has_listener`].
pub(super) fn diag_socket() -> io::Result<OwnedFd> {
    open(Some(SOCK_DIAG))
}

/// Whether a UDP socket of this network namespace would receive a datagram that arrives on an interface.
pub(super) fn has_listener(
    socket: &OwnedFd,
    source: SocketAddrV4,
    to: SocketAddrV4,
    interface: u32,
) -> io::Result<bool> {
    let mut body = Vec::with_capacity(DIAG_BYTES);
    body.extend_from_slice(&[AF_INET as u8, libc::IPPROTO_UDP as u8, 0, 0]);
    // All states.
    body.extend_from_slice(&[0xff; 4]);
    // For UDP the kernel expects the addresses in the datagram's order, not in the socket's: source first.
    body.extend_from_slice(&source.port().to_be_bytes());
    body.extend_from_slice(&to.port().to_be_bytes());
    for address in [source.ip(), to.ip()] {
        body.extend_from_slice(&address.octets());
        body.extend_from_slice(&[0; 12]);
    }
    body.extend_from_slice(&interface.to_ne_bytes());
    body.extend_from_slice(&NO_COOKIE);
    send(socket, &message(SOCK_DIAG_BY_FAMILY, 0, &body), SendFlags::empty())?;
    let mut reply = [0; 512];
    let (len, _) = recv(socket, &mut reply[..], RecvFlags::DONTWAIT)?;
    let body = reply[..len].get(HEADER_BYTES..).ok_or_else(malformed)?;
    match u16::from_ne_bytes([reply[4], reply[5]]) {
        SOCK_DIAG_BY_FAMILY => Ok(true),
        kind if c_int::from(kind) == NLMSG_ERROR => match status(body) {
            Err(e) if e.raw_os_error() == Some(libc::ENOENT) => Ok(false),
            status => status.map(|()| true),
        },
        _ => Err(malformed()),
    }
}

fn route(group: Ipv4Addr, interface: Option<u32>, source: Ipv4Addr) -> Vec<u8> {
    let mut body = vec![AF_INET as u8, 32, 0, 0];
    body.extend([RT_TABLE_MAIN, ROUTE_PROTOCOL, RT_SCOPE_LINK, RTN_UNICAST, 0, 0, 0, 0]);
    push_attribute(&mut body, RTA_DST, &group.octets());
    if let Some(interface) = interface {
        push_attribute(&mut body, RTA_OIF, &interface.to_ne_bytes());
    }
    if !source.is_unspecified() {
        push_attribute(&mut body, RTA_PREFSRC, &source.octets());
    }
    body
}

/// The attributes that identify a conntrack entry, if it is of a UDP flow to one of the groups.
fn flow_to(attributes: &[u8], groups: &[Ipv4Addr]) -> Option<Vec<u8>> {
    let original = find(attributes, CTA_TUPLE_ORIG)?;
    let to: [u8; 4] = find(find(original, CTA_TUPLE_IP)?, CTA_IP_V4_DST)?.try_into().ok()?;
    let protocol = find(find(original, CTA_TUPLE_PROTO)?, CTA_PROTO_NUM)?;
    if protocol != [libc::IPPROTO_UDP as u8] || !groups.contains(&Ipv4Addr::from(to)) {
        return None;
    }
    let mut key = Vec::new();
    push_attribute(&mut key, CTA_TUPLE_ORIG | NLA_F_NESTED as u16, original);
    if let Some(zone) = find(attributes, CTA_ZONE) {
        push_attribute(&mut key, CTA_ZONE, zone);
    }
    Some(key)
}

pub(super) fn push_attribute(body: &mut Vec<u8>, kind: u16, content: &[u8]) {
    body.extend_from_slice(&(content.len() as u16 + 4).to_ne_bytes());
    body.extend_from_slice(&kind.to_ne_bytes());
    body.extend_from_slice(content);
    body.resize(body.len().next_multiple_of(4), 0);
}

/// The kind and the content of each attribute, up to the first that is malformed.
pub(super) fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let head = rest.first_chunk::<4>()?;
        let len = usize::from(u16::from_ne_bytes([head[0], head[1]]));
        let kind = u16::from_ne_bytes([head[2], head[3]]) & NLA_TYPE_MASK as u16;
        let content = rest.get(4..len)?;
        rest = rest.get(len.next_multiple_of(4)..).unwrap_or_default();
        Some((kind, content))
    })
}

pub(super) fn find(all: &[u8], wanted: u16) -> Option<&[u8]> {
    attributes(all).find_map(|(kind, content)| (kind == wanted).then_some(content))
}

fn message(kind: u16, flags: c_int, body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES + body.len());
    bytes.extend_from_slice(&((HEADER_BYTES + body.len()) as u32).to_ne_bytes());
    bytes.extend_from_slice(&kind.to_ne_bytes());
    bytes.extend_from_slice(&((NLM_F_REQUEST | flags) as u16).to_ne_bytes());
    // Sequence number and sender, which a socket with one request does not need.
    bytes.extend_from_slice(&[0; 8]);
    bytes.extend_from_slice(body);
    bytes
}

fn open(protocol: Option<Protocol>) -> io::Result<OwnedFd> {
    Ok(socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, protocol)?)
}

/// Sends a request, and passes the body of each reply to `each`.
pub(super) fn request(
    protocol: Option<Protocol>,
    kind: u16,
    flags: c_int,
    body: &[u8],
    mut each: impl FnMut(&[u8]),
) -> io::Result<()> {
    let socket = open(protocol)?;
    send(&socket, &message(kind, flags, body), SendFlags::empty())?;
    let mut buffer = vec![0; REPLY_BYTES];
    loop {
        let (len, _) = recv(&socket, &mut buffer[..], RecvFlags::empty())?;
        let mut rest = &buffer[..len];
        while rest.len() >= HEADER_BYTES {
            let len = u32::from_ne_bytes([rest[0], rest[1], rest[2], rest[3]]) as usize;
            let body = rest.get(HEADER_BYTES..len).ok_or_else(malformed)?;
            match c_int::from(u16::from_ne_bytes([rest[4], rest[5]])) {
                NLMSG_DONE => return Ok(()),
                NLMSG_ERROR => return status(body),
                _ => each(body),
            }
            rest = rest.get(len.next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

/// What a message of type `NLMSG_ERROR` reports: an error, or success as code 0.
fn status(body: &[u8]) -> io::Result<()> {
    match i32::from_ne_bytes(*body.first_chunk().ok_or_else(malformed)?) {
        0 => Ok(()),
        code => Err(io::Error::from_raw_os_error(-code)),
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "malformed reply over netlink")
}

/// The index of `lo`, which is the first interface of every network namespace.
pub(super) const LO: u32 = 1;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn our_routes_are_told_from_others() {
        let (group, source) = (Ipv4Addr::new(239, 0, 0, 2), Ipv4Addr::new(127, 70, 1, 2));
        let mut body = route(group, Some(1), source);
        assert_eq!(own_route(&body), Some((group, source)));
        body[ROUTE_PROTOCOL_AT] = 3;
        assert_eq!(own_route(&body), None);
        assert_eq!(own_route(&route(source, Some(1), source)), None);
    }

    proptest! {
        #[test]
        fn no_answer_is_too_much(bytes: Vec<u8>) {
            drop(flow_to(&bytes, &[Ipv4Addr::new(239, 0, 0, 2)]));
            own_route(&bytes);
        }
    }
}
