//! Opens the sockets of a LAN, which needs privileges. A *tap* is a packet socket: it gets copies, and holds nothing back.

use crate::buffers::{raise_receive_buffer, raise_send_buffer};
use crate::network::netlink::LO;
use crate::network::set_transparent;
use crate::privileges;
use crate::site::{AddressRange, LOUD, QUIET, TAKEN};
use crate::sys;
use crate::tunnel::Family;
use libc::{BPF_ABS, BPF_B, BPF_H, BPF_JEQ, BPF_JGE, BPF_JGT, BPF_JMP, BPF_LD, BPF_RET, BPF_W};
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};

/// Ranges that a filter tells apart, at most. With more it passes all from the lowest address to the highest.
const MAX_RANGES: usize = 64;
const ACCEPT: u32 = u32::MAX;
const DROP: u32 = 0;
/// Offsets in a frame.
const ETHER_TYPE: u32 = 12;
const IPV4_PROTOCOL: u32 = 23;
const IPV4_DESTINATION: u32 = 30;
const IPV6_DESTINATION: u32 = 38;

/// What is to be heard on a LAN, beside ARP and broadcast.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TapSpec {
    /// The number of its interface.
    pub interface: u32,
    /// The destinations of IPv4 datagrams.
    pub ranges: Vec<AddressRange>,
    /// Whether IPv6 multicast is heard, and sent.
    pub has_ipv6: bool,
    /// Whether the interface is to pass groups that nobody here has joined. Nothing is sent then.
    pub hears_all: bool,
}

impl TapSpec {
    /// Opens the tap on the LAN, the one on `lo`, and for each family a loud and a quiet socket that send.
    pub fn open(&self) -> io::Result<Vec<OwnedFd>> {
        if !privileges::are_held() {
            return Err(io::Error::other(
                "it needs CAP_NET_ADMIN and CAP_NET_RAW, which `sudo setcap cap_net_admin,cap_net_raw+ep \
                 $(command -v synod)` gives: then start the node again",
            ));
        }
        let wire = tap(self.interface, libc::ETH_P_ALL, &self.filter())?;
        if self.hears_all {
            sys::packet::hear_all_groups(wire.as_fd(), self.interface)?;
        }
        let taken =
            [&[load_meta(libc::SKF_AD_MARK)][..], &if_equal(TAKEN, ACCEPT), &[verdict(DROP)]]
                .concat();
        let mut all = vec![wire, tap(LO, libc::ETH_P_IP, &taken)?];
        let families = [Family::V4].into_iter().chain(self.has_ipv6.then_some(Family::V6));
        for family in families.filter(|_| !self.hears_all) {
            all.extend([sender(family, LOUD)?, sender(family, QUIET)?]);
        }
        Ok(all.into_iter().map(OwnedFd::from).collect())
    }

    /// The program that keeps the LAN's other traffic in the kernel.
    fn filter(&self) -> Vec<Instruction> {
        let mut all = vec![load_meta(libc::SKF_AD_MARK)];
        all.extend([if_equal(LOUD, DROP), if_equal(QUIET, DROP)].concat());
        // A VLAN is a LAN of its own.
        all.push(load_meta(libc::SKF_AD_VLAN_TAG_PRESENT));
        all.extend(unless_equal(0, DROP));
        all.push(load_meta(libc::SKF_AD_PKTTYPE));
        all.extend(if_equal(libc::PACKET_OTHERHOST.into(), DROP));
        all.push(load(BPF_H, ETHER_TYPE));
        all.extend(if_equal(libc::ETH_P_ARP as u32, ACCEPT));
        if self.has_ipv6 {
            all.extend([
                jump(BPF_JEQ, libc::ETH_P_IPV6 as u32, 0, 4),
                load(BPF_B, IPV6_DESTINATION),
            ]);
            all.extend(if_equal(0xff, ACCEPT));
            all.push(verdict(DROP));
        }
        all.extend(unless_equal(libc::ETH_P_IP as u32, DROP));
        all.push(load(BPF_B, IPV4_PROTOCOL));
        all.extend(unless_equal(libc::IPPROTO_UDP as u32, DROP));
        all.push(load(BPF_B, 0));
        all.extend(if_equal(0xff, ACCEPT));
        all.push(load(BPF_W, IPV4_DESTINATION));
        let mut ends: Vec<_> =
            self.ranges.iter().map(|range| (range.first(), range.last())).collect();
        if ends.len() > MAX_RANGES {
            ends = Vec::from_iter(ends.into_iter().reduce(|a, b| (a.0.min(b.0), a.1.max(b.1))));
        }
        for (first, last) in ends {
            all.extend([
                jump(BPF_JGE, first.into(), 0, 2),
                jump(BPF_JGT, last.into(), 1, 0),
                verdict(ACCEPT),
            ]);
        }
        all.push(verdict(DROP));
        all
    }
}

/// Of classic BPF: the operation, how far to jump if it is true and if it is false, and its operand.
type Instruction = (u32, u8, u8, u32);

fn load(size: u32, at: u32) -> Instruction {
    (BPF_LD | size | BPF_ABS, 0, 0, at)
}

fn load_meta(what: libc::c_int) -> Instruction {
    load(BPF_W, (libc::SKF_AD_OFF + what).cast_unsigned())
}

fn jump(test: u32, value: u32, if_so: u8, if_not: u8) -> Instruction {
    (BPF_JMP | test, if_so, if_not, value)
}

fn verdict(bytes: u32) -> Instruction {
    (BPF_RET, 0, 0, bytes)
}

fn if_equal(value: u32, then: u32) -> [Instruction; 2] {
    [jump(BPF_JEQ, value, 0, 1), verdict(then)]
}

fn unless_equal(value: u32, then: u32) -> [Instruction; 2] {
    [jump(BPF_JEQ, value, 1, 0), verdict(then)]
}

fn attach(socket: &Socket, filter: &[Instruction]) -> io::Result<()> {
    let each = filter
        .iter()
        .map(|(code, if_so, if_not, k)| SockFilter::new(*code as u16, *if_so, *if_not, *k));
    socket.attach_filter(&each.collect::<Vec<_>>())
}

fn tap(interface: u32, protocol: libc::c_int, filter: &[Instruction]) -> io::Result<Socket> {
    // Without a protocol it receives nothing until it is bound, and has its filter.
    let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;
    attach(&socket, filter)?;
    sys::packet::lock_filter(socket.as_fd())?;
    socket.set_mark(LOUD)?;
    raise_receive_buffer(&socket)?;
    sys::packet::bind_tap(socket.as_fd(), interface, protocol)?;
    Ok(socket)
}

/// Opens a raw socket that sends UDP from any address, and receives nothing.
fn sender(family: Family, mark: u32) -> io::Result<Socket> {
    let (domain, nowhere) = match family {
        Family::V4 => (Domain::IPV4, SocketAddr::from((Ipv4Addr::new(127, 63, 255, 254), 0))),
        // Of the discard-only prefix (RFC 6666).
        Family::V6 => {
            (Domain::IPV6, SocketAddr::from((Ipv6Addr::new(0x100, 0, 0, 0, 0, 0, 0, 1), 0)))
        }
    };
    let socket = Socket::new(domain, Type::RAW.nonblocking(), Some(Protocol::UDP))?;
    attach(&socket, &[verdict(DROP)])?;
    set_transparent(&socket, family)?;
    socket.set_broadcast(true)?;
    if family == Family::V6 {
        sys::enable_udp_checksum(socket.as_fd())?;
        // The rule that keeps a broadcast from the box's programs is one of IPv4.
        socket.set_multicast_loop_v6(mark == LOUD)?;
    }
    socket.set_mark(mark)?;
    socket.bind(&nowhere.into())?;
    raise_send_buffer(&socket)?;
    Ok(socket)
}
