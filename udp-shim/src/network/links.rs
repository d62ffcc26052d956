//! The devices of private networks among this host's interfaces: how they are marked and found, and what they have dropped.

use super::netlink::{ROUTE, find, push_attribute, request};
use super::rules::{DEVICE_GROUP, DEVICE_PREFIX};
use libc::{NLM_F_ACK, NLM_F_DUMP, RTM_GETLINK, RTM_NEWLINK};
use std::io;

/// Bytes of `struct ifinfomsg`.
const LINK_BYTES: usize = 16;
/// Where `tx_dropped` is in `struct rtnl_link_stats64`.
const TX_DROPPED_AT: usize = 7 * 8;
/// Packets that may wait for the node. A program sends the kernel's usual 500 before the node has had its turn.
const QUEUE: u32 = 4096;

/// Makes an interface the device of a private network, with a size for its packets, and sets it up.
pub(super) fn set_up(interface: u32, mtu: u32) -> io::Result<()> {
    let up = (libc::IFF_UP as u32).to_ne_bytes();
    // `struct ifinfomsg`: family, type, index, flags, and which flags to change.
    let mut body = vec![0; 4];
    body.extend(interface.to_ne_bytes());
    body.extend([up, up].concat());
    push_attribute(&mut body, libc::IFLA_MTU, &mtu.to_ne_bytes());
    push_attribute(&mut body, libc::IFLA_GROUP, &DEVICE_GROUP.to_ne_bytes());
    push_attribute(&mut body, libc::IFLA_TXQLEN, &QUEUE.to_ne_bytes());
    request(ROUTE, RTM_NEWLINK, NLM_F_ACK, &body, |_| {})
}

/// Sets whether the packets of IPv4 that arrive on an interface are forwarded.
pub(super) fn set_forwarding(interface: u32, is_on: bool) -> io::Result<()> {
    const IFLA_INET_CONF: u16 = 1;
    const IPV4_DEVCONF_FORWARDING: u16 = 1;
    let mut nested = u32::from(is_on).to_ne_bytes().to_vec();
    for kind in [IPV4_DEVCONF_FORWARDING, IFLA_INET_CONF, libc::AF_INET as u16, libc::IFLA_AF_SPEC]
    {
        let inner = std::mem::take(&mut nested);
        push_attribute(&mut nested, kind, &inner);
    }
    let body = [&[0; 4][..], &interface.to_ne_bytes(), &[0; 8], &nested].concat();
    request(ROUTE, RTM_NEWLINK, NLM_F_ACK, &body, |_| {})
}

/// The devices of private networks, of whichever node.
#[derive(Debug)]
pub(super) struct Devices(Vec<String>);

impl Devices {
    pub(super) fn list() -> Self {
        let mut names = Vec::new();
        // If the kernel does not answer, those with the usual names are still known.
        let _ = request(ROUTE, RTM_GETLINK, NLM_F_DUMP, &[0; LINK_BYTES], |body| {
            names.extend(device_name(body));
        });
        Self(names)
    }

    /// Whether the interface with this name is one of them.
    pub(super) fn has(&self, name: &str) -> bool {
        name.starts_with(DEVICE_PREFIX) || self.0.iter().any(|known| known == name)
    }
}

/// The name of an interface that the kernel describes, if it is in the group.
fn device_name(body: &[u8]) -> Option<String> {
    let attributes = body.get(LINK_BYTES..)?;
    let name = find(attributes, libc::IFLA_IFNAME)?.strip_suffix(&[0])?;
    let is_device = find(attributes, libc::IFLA_GROUP)? == DEVICE_GROUP.to_ne_bytes();
    is_device.then(|| String::from_utf8_lossy(name).into_owned())
}

/// How many packets of this host a device has dropped, as when they were not read in time.
pub fn dropped_by(device: &str) -> io::Result<u64> {
    let mut body = vec![0; LINK_BYTES];
    push_attribute(&mut body, libc::IFLA_IFNAME, &[device.as_bytes(), &[0]].concat());
    let mut dropped = None;
    request(ROUTE, RTM_GETLINK, NLM_F_ACK, &body, |body| {
        let counters = body.get(LINK_BYTES..).and_then(|all| find(all, libc::IFLA_STATS64));
        dropped = counters.and_then(|all| all.get(TX_DROPPED_AT..)?.first_chunk().copied());
    })?;
    dropped.map(u64::from_ne_bytes).ok_or_else(|| io::ErrorKind::InvalidData.into())
}
