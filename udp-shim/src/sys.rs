//! System calls without a safe wrapper in `rustix` or `socket2`, and all of this crate's unsafe code.
#![allow(unsafe_code)]

pub(crate) mod packet;

use std::ffi::CStr;
use std::io::{self, IoSlice};
use std::mem;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
use std::os::fd::{AsRawFd, BorrowedFd};
use std::ptr;

/// The number of datagrams that the kernel has dropped at a socket, modulo 2^32.
pub fn drop_count(socket: BorrowedFd<'_>) -> io::Result<u32> {
    const DROPS: usize = libc::SK_MEMINFO_DROPS as usize;
    let mut info = [0_u32; DROPS + 1];
    let mut len = size_of_val(&info) as libc::socklen_t;
    // SAFETY: the kernel writes at most `len` bytes, which is the size of `info`.
    let status = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_MEMINFO,
            info.as_mut_ptr().cast(),
            &raw mut len,
        )
    };
    if status < 0 { Err(io::Error::last_os_error()) } else { Ok(info[DROPS]) }
}

/// Datagrams that one call sends or receives, at most.
pub(crate) const MAX_BATCH: usize = 32;

/// A received datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Received {
    pub(crate) len: usize,
    pub(crate) source: SocketAddr,
    /// The original destination, after [`enable_original_destination`].
    pub(crate) to: Option<SocketAddr>,
    /// The time-to-live, after [`enable_ttl`].
    pub(crate) ttl: u8,
}

/// A buffer for the control messages of a datagram: an address and three numbers.
#[derive(Clone, Copy)]
#[repr(align(8))]
struct Control([u8; 128]);

impl Control {
    const EMPTY: Self = Self([0; 128]);
}

/// An address of either family. Both begin with the family, and the IPv6 one is longer.
type RawAddress = libc::sockaddr_in6;

/// Receives the datagrams that are waiting, each into the next `each` bytes of the buffer. Does not block: the error is
/// `WouldBlock` if there are none.
pub(crate) fn receive_many(
    socket: BorrowedFd<'_>,
    buffer: &mut [u8],
    each: usize,
    received: &mut Vec<Received>,
) -> io::Result<()> {
    let mut controls = [Control::EMPTY; MAX_BATCH];
    // SAFETY: all zeroes is a valid value of these structures.
    let mut names: [RawAddress; MAX_BATCH] = unsafe { mem::zeroed() };
    let mut parts: [libc::iovec; MAX_BATCH] = unsafe { mem::zeroed() };
    let mut headers: [libc::mmsghdr; MAX_BATCH] = unsafe { mem::zeroed() };
    let mut count = 0;
    for (n, chunk) in buffer.chunks_exact_mut(each).take(MAX_BATCH).enumerate() {
        parts[n] = libc::iovec { iov_base: chunk.as_mut_ptr().cast(), iov_len: chunk.len() };
        let header = &mut headers[n].msg_hdr;
        header.msg_name = (&raw mut names[n]).cast();
        header.msg_namelen = size_of::<RawAddress>() as libc::socklen_t;
        header.msg_iov = &raw mut parts[n];
        header.msg_iovlen = 1;
        header.msg_control = controls[n].0.as_mut_ptr().cast();
        header.msg_controllen = size_of::<Control>() as _;
        count = n + 1;
    }
    // SAFETY: the first `count` headers are set. They point to addresses, control messages and parts of the buffer that
    // outlive the call.
    let filled = unsafe {
        libc::recvmmsg(
            socket.as_raw_fd(),
            headers.as_mut_ptr(),
            count as libc::c_uint,
            libc::MSG_DONTWAIT,
            ptr::null_mut(),
        )
    };
    let filled = usize::try_from(filled).map_err(|_| io::Error::last_os_error())?;
    for (header, name) in headers.iter().zip(&names).take(filled) {
        let (len, source) = (header.msg_len as usize, socket_address(name));
        let (to, ttl) = read_control(&header.msg_hdr);
        received.push(Received { len, source, to, ttl });
    }
    Ok(())
}

/// Makes a socket report the original destination of each datagram, which differs from its own address if a rule has
/// redirected the datagram.
pub(crate) fn enable_original_destination(socket: BorrowedFd<'_>, is_ipv6: bool) -> io::Result<()> {
    match is_ipv6 {
        false => set_option(socket, (libc::SOL_IP, libc::IP_RECVORIGDSTADDR), 1),
        true => set_option(socket, (libc::SOL_IPV6, libc::IPV6_RECVORIGDSTADDR), 1),
    }
}

/// Makes a socket report the time-to-live of each datagram.
pub(crate) fn enable_ttl(socket: BorrowedFd<'_>, is_ipv6: bool) -> io::Result<()> {
    match is_ipv6 {
        false => set_option(socket, (libc::SOL_IP, libc::IP_RECVTTL), 1),
        true => set_option(socket, (libc::SOL_IPV6, libc::IPV6_RECVHOPLIMIT), 1),
    }
}

/// Makes the kernel fill in the UDP checksum, which IPv6 requires, of what a raw socket sends.
pub(crate) fn enable_udp_checksum(socket: BorrowedFd<'_>) -> io::Result<()> {
    /// The checksum's offset in the UDP header.
    const AT: libc::c_int = 6;
    set_option(socket, (libc::SOL_IPV6, libc::IPV6_CHECKSUM), AT)
}

/// Joins a group on an interface, for one source.
pub(crate) fn join_source(
    socket: BorrowedFd<'_>,
    group: IpAddr,
    source: IpAddr,
    interface: u32,
) -> io::Result<()> {
    let [gsr_group, gsr_source] = [group, source].map(|ip| {
        let mut storage = socket2::SockAddr::from(SocketAddr::new(ip, 0)).as_storage();
        // SAFETY: that is the type which it wraps.
        unsafe { *storage.view_as::<libc::sockaddr_storage>() }
    });
    let level = if group.is_ipv6() { libc::SOL_IPV6 } else { libc::SOL_IP };
    let request = libc::group_source_req { gsr_interface: interface, gsr_group, gsr_source };
    set_option(socket, (level, libc::MCAST_JOIN_SOURCE_GROUP), request)
}

/// Lets this host and routers split a socket's datagrams where a link is too small for them.
pub fn allow_fragments(socket: BorrowedFd<'_>, is_ipv6: bool) -> io::Result<()> {
    if is_ipv6 {
        // Routers of IPv6 split nothing, so the host has to heed what they say of the path.
        let discover = (libc::IPPROTO_IPV6, libc::IPV6_MTU_DISCOVER);
        set_option(socket, discover, libc::IPV6_PMTUDISC_WANT)?;
        set_option::<libc::c_int>(socket, (libc::IPPROTO_IPV6, libc::IPV6_DONTFRAG), 0)?;
    }
    set_option(socket, (libc::IPPROTO_IP, libc::IP_MTU_DISCOVER), libc::IP_PMTUDISC_DONT)
}

fn set_option<T: Copy>(
    socket: BorrowedFd<'_>,
    (level, option): (libc::c_int, libc::c_int),
    value: T,
) -> io::Result<()> {
    // SAFETY: the kernel reads as many bytes as `value` has.
    let status = unsafe {
        libc::setsockopt(
            socket.as_raw_fd(),
            level,
            option,
            (&raw const value).cast(),
            size_of_val(&value) as libc::socklen_t,
        )
    };
    if status < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Finds a received datagram's original destination and time-to-live in its control messages.
fn read_control(header: &libc::msghdr) -> (Option<SocketAddr>, u8) {
    let (mut to, mut ttl) = (None, 1);
    // SAFETY: the kernel has written these messages and their length, and their buffer is still alive.
    let mut next = unsafe { libc::CMSG_FIRSTHDR(header) };
    // SAFETY: the macros of cmsg(3) return a complete message, or null.
    while let Some(message) = unsafe { next.as_ref() } {
        match (message.cmsg_level, message.cmsg_type) {
            (libc::SOL_IP, libc::IP_ORIGDSTADDR) => {
                // SAFETY: a message of this type holds such an address, possibly unaligned.
                let name =
                    unsafe { libc::CMSG_DATA(next).cast::<libc::sockaddr_in>().read_unaligned() };
                to = Some(address_v4(&name).into());
            }
            (libc::SOL_IPV6, libc::IPV6_ORIGDSTADDR) => {
                // SAFETY: as above.
                let name = unsafe { libc::CMSG_DATA(next).cast::<RawAddress>().read_unaligned() };
                to = Some(socket_address(&name));
            }
            (libc::SOL_IP, libc::IP_TTL) | (libc::SOL_IPV6, libc::IPV6_HOPLIMIT) => {
                // SAFETY: a message of this type holds an integer, possibly unaligned.
                ttl = unsafe { libc::CMSG_DATA(next).cast::<libc::c_int>().read_unaligned() } as u8;
            }
            _ => {}
        }
        // SAFETY: as above.
        next = unsafe { libc::CMSG_NXTHDR(header, next) };
    }
    (to, ttl)
}

/// Converts an address, without its zone.
fn socket_address(name: &RawAddress) -> SocketAddr {
    if libc::c_int::from(name.sin6_family) == libc::AF_INET6 {
        let ip = Ipv6Addr::from(name.sin6_addr.s6_addr);
        return (ip, u16::from_be(name.sin6_port)).into();
    }
    // SAFETY: `RawAddress` is longer than an IPv4 address, and sufficiently aligned.
    let name = unsafe { ptr::from_ref(name).cast::<libc::sockaddr_in>().read() };
    address_v4(&name).into()
}

fn address_v4(name: &libc::sockaddr_in) -> SocketAddrV4 {
    let ip = Ipv4Addr::from(u32::from_be(name.sin_addr.s_addr));
    SocketAddrV4::new(ip, u16::from_be(name.sin_port))
}

/// A datagram to send, as several parts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outgoing<'a> {
    pub(crate) parts: &'a [IoSlice<'a>],
    pub(crate) to: SocketAddr,
    /// The interface and the source address, if they are not the socket's.
    pub(crate) from: Option<(u32, IpAddr)>,
    /// The time-to-live, or 0 for that of the socket.
    pub(crate) ttl: u8,
}

/// Sends datagrams with one call. Returns how many were sent before one that failed, or the error of the first.
pub(crate) fn send_many(socket: BorrowedFd<'_>, datagrams: &[Outgoing<'_>]) -> io::Result<usize> {
    let mut controls = [Control::EMPTY; MAX_BATCH];
    // SAFETY: all zeroes is a valid value of both structures.
    let mut names: [RawAddress; MAX_BATCH] = unsafe { mem::zeroed() };
    let mut headers: [libc::mmsghdr; MAX_BATCH] = unsafe { mem::zeroed() };
    let count = datagrams.len().min(MAX_BATCH);
    for (n, Outgoing { parts, to, from, ttl }) in datagrams.iter().take(MAX_BATCH).enumerate() {
        let header = &mut headers[n].msg_hdr;
        // IPv6 datagrams go by a raw socket, which would take the port for a protocol number.
        let to = if to.is_ipv6() { SocketAddr::new(to.ip(), 0) } else { *to };
        set_destination(header, &mut names[n], (to, *from), parts);
        if let Some(from) = from {
            push_source(header, &mut controls[n], *from);
        }
        push_ttl(header, &mut controls[n], to, *ttl);
    }
    // SAFETY: the first `count` headers are set. They point to addresses, control messages and slices that outlive the
    // call, which writes to none of them. An `IoSlice` has the layout of an iovec.
    let sent = unsafe {
        libc::sendmmsg(socket.as_raw_fd(), headers.as_mut_ptr(), count as libc::c_uint, 0)
    };
    usize::try_from(sent).map_err(|_| io::Error::last_os_error())
}

/// Datagrams to one destination that pass through the kernel as one packet (generic segmentation offload, GSO). All
/// have the same length, except that the last may be shorter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GsoBatch<'a> {
    pub(crate) datagrams: &'a [IoSlice<'a>],
    pub(crate) len: u16,
    pub(crate) to: SocketAddr,
    /// As in [`Outgoing`].
    pub(crate) from: Option<(u32, IpAddr)>,
    /// As in [`Outgoing`].
    pub(crate) ttl: u8,
    /// The traffic class, formerly type of service.
    pub(crate) traffic_class: u8,
}

/// Sends datagrams as one packet, which the kernel splits at the receiving sockets.
pub(crate) fn send_gso(socket: BorrowedFd<'_>, segments: &GsoBatch<'_>) -> io::Result<()> {
    let GsoBatch { datagrams, len, to, from, ttl, traffic_class } = *segments;
    let mut control = Control::EMPTY;
    // SAFETY: all zeroes is a valid value of both structures.
    let mut name: RawAddress = unsafe { mem::zeroed() };
    let mut header: libc::msghdr = unsafe { mem::zeroed() };
    set_destination(&mut header, &mut name, (to, from), datagrams);
    push_control(&mut header, &mut control, (libc::SOL_UDP, libc::UDP_SEGMENT), len);
    if let Some(from) = from {
        push_source(&mut header, &mut control, from);
    }
    push_ttl(&mut header, &mut control, to, ttl);
    if traffic_class > 0 {
        let kind = match to {
            SocketAddr::V4(_) => (libc::SOL_IP, libc::IP_TOS),
            SocketAddr::V6(_) => (libc::SOL_IPV6, libc::IPV6_TCLASS),
        };
        push_control(&mut header, &mut control, kind, libc::c_int::from(traffic_class));
    }
    // SAFETY: the header points to an address, slices and control messages that outlive the call, which writes to none
    // of them.
    let sent = unsafe { libc::sendmsg(socket.as_raw_fd(), &raw const header, 0) };
    if sent < 0 { Err(io::Error::last_os_error()) } else { Ok(()) }
}

/// Sets the interface and the source address of a datagram.
fn push_source(header: &mut libc::msghdr, control: &mut Control, (interface, from): (u32, IpAddr)) {
    match from {
        IpAddr::V4(from) => {
            let info = libc::in_pktinfo {
                ipi_ifindex: interface.cast_signed(),
                ipi_spec_dst: libc::in_addr { s_addr: u32::from(from).to_be() },
                ipi_addr: libc::in_addr { s_addr: 0 },
            };
            push_control(header, control, (libc::SOL_IP, libc::IP_PKTINFO), info);
        }
        IpAddr::V6(from) => {
            let ipi6_addr = libc::in6_addr { s6_addr: from.octets() };
            let info = libc::in6_pktinfo { ipi6_addr, ipi6_ifindex: interface };
            push_control(header, control, (libc::SOL_IPV6, libc::IPV6_PKTINFO), info);
        }
    }
}

/// Sets the time-to-live of a datagram. The kernel accepts 0 only as an option of the socket.
fn push_ttl(header: &mut libc::msghdr, control: &mut Control, to: SocketAddr, ttl: u8) {
    let kind = match to {
        SocketAddr::V4(_) => (libc::SOL_IP, libc::IP_TTL),
        SocketAddr::V6(_) => (libc::SOL_IPV6, libc::IPV6_HOPLIMIT),
    };
    if ttl > 0 {
        push_control(header, control, kind, libc::c_int::from(ttl));
    }
}

/// Appends a control message.
fn push_control<T>(
    header: &mut libc::msghdr,
    control: &mut Control,
    (level, kind): (libc::c_int, libc::c_int),
    value: T,
) {
    const { assert!(align_of::<T>() <= 8, "control messages are aligned to 8 bytes") };
    let before: usize = header.msg_controllen as _;
    // SAFETY: these macros of cmsg(3) only compute.
    let (space, len) = unsafe {
        let size = size_of::<T>() as u32;
        (libc::CMSG_SPACE(size), libc::CMSG_LEN(size))
    };
    let room = &mut control.0[before..before + space as usize];
    let message = room.as_mut_ptr().cast::<libc::cmsghdr>();
    // SAFETY: the slice is as long as the macros require. It is aligned, since the length of what precedes it is a
    // multiple of the alignment.
    unsafe {
        (*message).cmsg_level = level;
        (*message).cmsg_type = kind;
        (*message).cmsg_len = len as _;
        libc::CMSG_DATA(message).cast::<T>().write_unaligned(value);
    }
    header.msg_control = control.0.as_mut_ptr().cast();
    header.msg_controllen = (before + space as usize) as _;
}

/// Sets the parts and the destination of a message.
fn set_destination(
    header: &mut libc::msghdr,
    name: &mut RawAddress,
    (to, from): (SocketAddr, Option<(u32, IpAddr)>),
    parts: &[IoSlice<'_>],
) {
    let len = match to {
        SocketAddr::V4(to) => {
            let short = libc::sockaddr_in {
                sin_family: libc::AF_INET as libc::sa_family_t,
                sin_port: to.port().to_be(),
                sin_addr: libc::in_addr { s_addr: u32::from(*to.ip()).to_be() },
                sin_zero: [0; 8],
            };
            // SAFETY: `RawAddress` is longer than an IPv4 address, and sufficiently aligned.
            unsafe { ptr::from_mut(name).cast::<libc::sockaddr_in>().write(short) };
            size_of::<libc::sockaddr_in>()
        }
        SocketAddr::V6(to) => {
            *name = libc::sockaddr_in6 {
                sin6_family: libc::AF_INET6 as libc::sa_family_t,
                sin6_port: to.port().to_be(),
                sin6_flowinfo: 0,
                sin6_addr: libc::in6_addr { s6_addr: to.ip().octets() },
                sin6_scope_id: from.map_or(0, |(interface, _)| interface),
            };
            size_of::<RawAddress>()
        }
    };
    header.msg_name = ptr::from_mut(name).cast();
    header.msg_namelen = len as libc::socklen_t;
    // The type is a mutable pointer, but sending does not write.
    header.msg_iov = parts.as_ptr().cast_mut().cast();
    header.msg_iovlen = parts.len() as _;
}

/// The id of the process at the other end of a Unix socket, if it is visible here.
pub(crate) fn peer_pid(socket: BorrowedFd<'_>) -> Option<i32> {
    // The id is 0 if the process is in a PID namespace that is not visible here.
    let mut peer = libc::ucred { pid: 0, uid: 0, gid: 0 };
    let mut len = size_of_val(&peer) as libc::socklen_t;
    // SAFETY: the kernel writes at most `len` bytes, which is the size of `peer`.
    let status = unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_PEERCRED,
            (&raw mut peer).cast(),
            &raw mut len,
        )
    };
    (status == 0 && peer.pid > 0).then_some(peer.pid)
}

/// Makes this process and its children ignore the signals that end a terminal's or a service's processes.
pub(crate) fn ignore_signals() {
    for signal in [libc::SIGINT, libc::SIGTERM, libc::SIGHUP] {
        // SAFETY: `SIG_IGN` runs no code, and nothing else in this process sets a handler.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
}

/// An entry of getifaddrs(3): an interface with its index, or one of its addresses.
pub(crate) struct InterfaceEntry {
    pub(crate) name: String,
    pub(crate) flags: u32,
    pub(crate) index: Option<u32>,
    /// The hardware address of an interface of Ethernet.
    pub(crate) mac: Option<[u8; 6]>,
    pub(crate) address: Option<IpAddr>,
    /// The mask of an IPv4 address.
    pub(crate) netmask: Option<Ipv4Addr>,
}

pub(crate) fn interface_entries() -> io::Result<Vec<InterfaceEntry>> {
    let mut first = ptr::null_mut();
    // SAFETY: the call sets `first` when it succeeds.
    if unsafe { libc::getifaddrs(&raw mut first) } < 0 {
        return Err(io::Error::last_os_error());
    }
    let mut entries = Vec::new();
    let mut next: *const libc::ifaddrs = first;
    // SAFETY: the list is linked by `ifa_next` up to null and lives until it is freed below.
    while let Some(entry) = unsafe { next.as_ref() } {
        next = entry.ifa_next;
        // SAFETY: the address is null or lives as long as the list.
        let family = unsafe { entry.ifa_addr.as_ref() }.map(|a| libc::c_int::from(a.sa_family));
        let mut mac = None;
        let (index, address) = match family {
            Some(libc::AF_PACKET) => {
                // SAFETY: an address of this family is a sockaddr_ll, possibly unaligned.
                let link = unsafe { entry.ifa_addr.cast::<libc::sockaddr_ll>().read_unaligned() };
                mac = link
                    .sll_addr
                    .first_chunk()
                    .copied()
                    .filter(|_| link.sll_hatype == libc::ARPHRD_ETHER);
                (Some(link.sll_ifindex.cast_unsigned()), None)
            }
            Some(libc::AF_INET) => {
                // SAFETY: an address of this family is a sockaddr_in, possibly unaligned.
                let inet = unsafe { entry.ifa_addr.cast::<libc::sockaddr_in>().read_unaligned() };
                (None, Some((*address_v4(&inet).ip()).into()))
            }
            Some(libc::AF_INET6) => {
                // SAFETY: an address of this family is a sockaddr_in6, possibly unaligned.
                let inet = unsafe { entry.ifa_addr.cast::<RawAddress>().read_unaligned() };
                (None, Some(socket_address(&inet).ip()))
            }
            _ => continue,
        };
        // SAFETY: the name is a C string that lives as long as the list.
        let name = unsafe { CStr::from_ptr(entry.ifa_name) }.to_string_lossy().into_owned();
        let netmask = (family == Some(libc::AF_INET) && !entry.ifa_netmask.is_null()).then(|| {
            // SAFETY: a mask is of the same type as its address.
            let mask = unsafe { entry.ifa_netmask.cast::<libc::sockaddr_in>().read_unaligned() };
            *address_v4(&mask).ip()
        });
        entries.push(InterfaceEntry { name, flags: entry.ifa_flags, index, mac, address, netmask });
    }
    // SAFETY: `first` came from getifaddrs, and no reference into the list is left.
    unsafe { libc::freeifaddrs(first) };
    Ok(entries)
}
