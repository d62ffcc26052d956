//! Membership of a multicast group, and the datagrams that arrive through it.
//!
//! The socket is bound to the address of the *group*, with `SO_REUSEADDR`. So the kernel filters out other groups and
//! unicast, and unicast still reaches an application on the same port: if several sockets are bound to `0.0.0.0`, the
//! last one receives all of it. `IP_MULTICAST_ALL` is off, so that only this membership counts, on its own interface.
//! Each member receives multicast, so applications lose nothing. But a program that binds the port *without*
//! `SO_REUSEADDR` cannot share it, and whichever of the two binds later fails.
//!
//! Broadcast needs no membership. A socket is bound to a broadcast address in the same way, and hears what is sent to that
//! one alone, on all interfaces unless one is named.
//!
//! Behaviour of Linux that the manuals do not mention:
//! - `lo` has no `MULTICAST` flag and needs none: its members receive what is sent there. So it is on other interfaces;
//!   the flag only informs programs.
//! - An interface may be down when it is joined, or go down and up later: the membership stays. It ends when the
//!   interface is removed, and then the group has to be joined again. It does not move if the route changes.
//! - Programs that choose no interface, such as SWI-Prolog, reach a group on `lo` only by a route
//!   (`ip route add 239.0.0.0/8 dev lo`); others can use `IP_MULTICAST_IF`.

pub use crate::buffers::RECEIVE_BUFFER_BYTES;
use crate::buffers::raise_receive_buffer;
use crate::interface::{InterfaceInfo, Interfaces};
use crate::spec::{Interface, JoinSpec};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::sockopt;
use socket2::{Domain, InterfaceIndexOrAddress, Protocol, SockRef, Socket, Type};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsFd, BorrowedFd};
use std::time::{Duration, Instant};

/// The largest payload of a UDP datagram over IPv4: 65535 bytes without both headers.
pub const MAX_DATAGRAM_BYTES: usize = 65_507;

/// A membership of one group on one interface. Dropping it leaves the group.
#[derive(Debug)]
pub struct Join {
    socket: UdpSocket,
    spec: JoinSpec,
    receive_buffer: ReceiveBuffer,
    warnings: Vec<Warning>,
}

/// A received datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Datagram<'a> {
    /// The sender's address. It is `0.0.0.0` if the sender's interface has no address.
    pub source: SocketAddr,
    /// The payload, which may be empty.
    pub bytes: &'a [u8],
}

/// The receive buffer of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceiveBuffer {
    /// Its size in the unit of `net.core.rmem_max`.
    pub bytes: usize,
    /// The requested size.
    pub wanted: usize,
}

/// A condition that does not prevent joining, but may prevent datagrams from arriving.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Warning {
    /// The interface is down.
    #[error(
        "interface {interface} is down, and receives nothing until you run `ip link set dev \
         {interface} up`"
    )]
    Down {
        /// The interface's name.
        interface: Box<str>,
    },
    /// The interface lacks the `MULTICAST` flag.
    #[error(
        "interface {interface} is not marked as carrying multicast; if nothing is received, try \
         `ip link set dev {interface} multicast on`"
    )]
    NotMulticast {
        /// The interface's name.
        interface: Box<str>,
    },
    /// The receive buffer is smaller than requested.
    #[error(
        "the receive buffer has only {bytes} of {wanted} bytes, and bursts beyond it are lost; \
         `sysctl -w net.core.rmem_max={wanted}` or CAP_NET_ADMIN allows the full size",
        bytes = .0.bytes, wanted = .0.wanted
    )]
    SmallBuffer(ReceiveBuffer),
}

/// The reason why a group could not be joined.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// Another socket uses the port exclusively.
    #[error(
        "UDP port {0} is held by a program that does not share it (it lacks SO_REUSEADDR); \
         `ss -ulpn 'sport = :{0}'` names it"
    )]
    AddressInUse(u16),
    /// The monitor could not join it.
    #[error("{0}")]
    Monitor(String),
    /// A system call failed.
    #[error("{call}: {source}")]
    Kernel {
        /// What the call was for.
        call: &'static str,
        /// Its error.
        source: io::Error,
    },
    /// No route leads to the group, and no interface is named.
    #[error(
        "no route leads to {group}: add one (`ip route add {net}.0.0.0/8 dev lo`), or name an \
         interface ({group}%lo)",
        group = .0, net = .0.ip().octets()[0]
    )]
    NoRoute(SocketAddrV4),
    /// The address is neither a group nor one for broadcast.
    #[error(
        "{0} is not a multicast group, nor the broadcast address of a subnet of this host; 255.255.255.255 stands \
         for all of these"
    )]
    NoSuchSubnet(Ipv4Addr),
    /// There is no such interface.
    #[error("there is no interface {interface} here, only {known}")]
    NoSuchInterface {
        /// The requested interface.
        interface: Interface,
        /// The existing interfaces, with their addresses.
        known: String,
    },
    /// The port needs a privilege.
    #[error(
        "UDP port {0} needs a privilege: `sysctl -w net.ipv4.ip_unprivileged_port_start={0}` lifts \
         that, or run with CAP_NET_BIND_SERVICE"
    )]
    PortNeedsPrivilege(u16),
}

impl Join {
    /// Joins the group. The kernel queues its datagrams from then on.
    pub fn open(spec: &JoinSpec) -> Result<Self, JoinError> {
        let interface = find_interface(spec.interface())?;
        let to = *spec.group().ip();
        // Bound to another address, the socket would take unicast, perhaps at a port that needs privileges.
        if !to.is_multicast()
            && !to.is_broadcast()
            && !interfaces()?.broadcasts().any(|it| it == to)
        {
            return Err(JoinError::NoSuchSubnet(to));
        }
        let socket = bind(spec.group())?;
        raise_receive_buffer(&socket).map_err(kernel("setting SO_RCVBUF"))?;
        if !to.is_multicast() {
            if let Some(found) = &interface {
                let tied = socket.bind_device(Some(found.name.as_bytes()));
                tied.map_err(kernel("setting SO_BINDTODEVICE"))?;
            }
            return Self::from_socket(socket, spec);
        }
        socket.set_multicast_all_v4(false).map_err(kernel("setting IP_MULTICAST_ALL"))?;
        join_group(&socket, spec.group(), interface.as_ref())?;
        Self::from_socket(socket, spec)
    }

    /// Opens by `open` what hears all that is meant by `spec`. With 255.255.255.255 that is also what is broadcast to the
    /// subnets which the host has now.
    pub fn open_all(
        spec: &JoinSpec,
        open: impl Fn(&JoinSpec) -> Result<Self, JoinError>,
    ) -> Result<Vec<Self>, JoinError> {
        let mut all = vec![open(spec)?];
        if spec.group().ip().is_broadcast() {
            let subnets: BTreeSet<Ipv4Addr> = match find_interface(spec.interface())? {
                Some(found) => found.broadcasts().collect(),
                None => interfaces()?.broadcasts().collect(),
            };
            for ip in subnets {
                let to = SocketAddrV4::new(ip, spec.group().port());
                let join = open(&JoinSpec::new(to, spec.interface().clone()))?;
                all.push(Self { spec: spec.clone(), warnings: Vec::new(), ..join });
            }
        }
        Ok(all)
    }

    /// Creates a membership from a socket that the monitor opened with [`Join::open`].
    pub(crate) fn from_socket(socket: Socket, spec: &JoinSpec) -> Result<Self, JoinError> {
        let interface = find_interface(spec.interface())?;
        let receive_buffer = receive_buffer(&socket)?;
        Ok(Self {
            warnings: warnings(interface.as_ref(), receive_buffer),
            socket: socket.into(),
            spec: spec.clone(),
            receive_buffer,
        })
    }

    /// The socket, which is bound to the group and a member of it.
    pub(crate) fn into_socket(self) -> UdpSocket {
        self.socket
    }

    /// Returns the next datagram, or none if the timeout expires first.
    pub fn recv<'a>(
        &self,
        buffer: &'a mut [u8; MAX_DATAGRAM_BYTES],
        timeout: Option<Duration>,
    ) -> io::Result<Option<Datagram<'a>>> {
        // A timeout that overflows is as good as none.
        let deadline = timeout.and_then(|timeout| Instant::now().checked_add(timeout));
        loop {
            match self.socket.recv_from(buffer) {
                Ok((len, source)) => return Ok(Some(Datagram { source, bytes: &buffer[..len] })),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            if !self.wait_until(deadline)? {
                return Ok(None);
            }
        }
    }

    /// Returns the next datagram if there is one, otherwise the error [`WouldBlock`](io::ErrorKind::WouldBlock). This
    /// is for callers that wait with a reactor: with tokio, make a `UdpSocket` from a duplicate of the descriptor
    /// (`as_fd`, `try_clone_to_owned`), and call this in its `async_io`.
    pub fn try_recv<'a>(
        &self,
        buffer: &'a mut [u8; MAX_DATAGRAM_BYTES],
    ) -> io::Result<Datagram<'a>> {
        let (len, source) = self.socket.recv_from(buffer)?;
        Ok(Datagram { source, bytes: &buffer[..len] })
    }

    /// What was joined.
    pub fn spec(&self) -> &JoinSpec {
        &self.spec
    }

    /// The socket's receive buffer.
    pub fn receive_buffer(&self) -> ReceiveBuffer {
        self.receive_buffer
    }

    /// Conditions, found when joining, that may prevent datagrams from arriving.
    pub fn warnings(&self) -> &[Warning] {
        &self.warnings
    }

    /// Waits for datagrams. Returns false if the deadline passes.
    fn wait_until(&self, deadline: Option<Instant>) -> io::Result<bool> {
        let remaining = deadline.map(|at| at.saturating_duration_since(Instant::now()));
        let remaining = remaining.and_then(|remaining| Timespec::try_from(remaining).ok());
        match poll(&mut [PollFd::new(&self.socket, PollFlags::IN)], remaining.as_ref()) {
            Ok(ready) => Ok(ready > 0),
            Err(Errno::INTR) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }
}

impl JoinSpec {
    /// Opens a socket that sends to the group on this interface and can receive replies.
    pub fn voice(&self) -> Result<UdpSocket, JoinError> {
        let socket =
            UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).map_err(kernel("opening a UDP socket"))?;
        socket.set_nonblocking(true).map_err(kernel("setting O_NONBLOCK"))?;
        self.aim(socket)
    }

    /// Opens a socket that only sends, from a port that other sockets may share. The socket is bound to the group, and so
    /// takes no unicast from the programs of this host.
    pub fn voice_at(&self, port: u16) -> Result<UdpSocket, JoinError> {
        self.aim(bind(SocketAddrV4::new(*self.group().ip(), port))?.into())
    }

    fn aim(&self, socket: UdpSocket) -> Result<UdpSocket, JoinError> {
        let interface = find_interface(self.interface())?;
        if !self.group().ip().is_multicast() {
            socket.set_broadcast(true).map_err(kernel("setting SO_BROADCAST"))?;
            let name = interface.as_ref().map(|found| found.name.as_bytes());
            SockRef::from(&socket).bind_device(name).map_err(kernel("setting SO_BINDTODEVICE"))?;
        } else if let Some(found) = interface {
            let (any, index) = (Ipv4Addr::UNSPECIFIED, found.index);
            sockopt::set_ip_multicast_if_with_ifindex(&socket, &any, &any, index)
                .map_err(|e| kernel("setting IP_MULTICAST_IF")(e.into()))?;
        }
        Ok(socket)
    }
}

/// Opens a socket that only sends by IPv6, on an interface or by the route, from a port that other sockets may share.
pub(crate) fn voice_v6(interface: &Interface, port: u16) -> Result<UdpSocket, JoinError> {
    let socket = Socket::new(Domain::IPV6, Type::DGRAM.nonblocking(), Some(Protocol::UDP))
        .map_err(kernel("opening a UDP socket"))?;
    socket.set_only_v6(true).map_err(kernel("setting IPV6_V6ONLY"))?;
    socket.set_reuse_address(true).map_err(kernel("setting SO_REUSEADDR"))?;
    socket.set_reuse_port(true).map_err(kernel("setting SO_REUSEPORT"))?;
    let name = find_interface(interface)?.map(|found| found.name);
    socket
        .bind_device(name.as_deref().map(str::as_bytes))
        .map_err(kernel("setting SO_BINDTODEVICE"))?;
    let at = SocketAddr::from((std::net::Ipv6Addr::UNSPECIFIED, port));
    socket.bind(&at.into()).map_err(kernel("binding to the port"))?;
    Ok(socket.into())
}

impl AsFd for Join {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl ReceiveBuffer {
    /// Whether it is smaller than requested.
    pub fn is_small(self) -> bool {
        self.bytes < self.wanted
    }
}

fn interfaces() -> Result<Interfaces, JoinError> {
    Interfaces::list().map_err(kernel("listing the interfaces"))
}

fn find_interface(wanted: &Interface) -> Result<Option<InterfaceInfo>, JoinError> {
    if *wanted == Interface::ByRoute {
        return Ok(None);
    }
    let interfaces = interfaces()?;
    match interfaces.find(wanted) {
        Some(found) => Ok(Some(found.clone())),
        None => Err(JoinError::NoSuchInterface {
            interface: wanted.clone(),
            known: interfaces.to_string(),
        }),
    }
}

fn bind(group: SocketAddrV4) -> Result<Socket, JoinError> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM.nonblocking(), Some(Protocol::UDP))
        .map_err(kernel("opening a UDP socket"))?;
    // Applications share a port with one of the two options, and only with sockets that have set the same one.
    socket.set_reuse_address(true).map_err(kernel("setting SO_REUSEADDR"))?;
    socket.set_reuse_port(true).map_err(kernel("setting SO_REUSEPORT"))?;
    socket.bind(&group.into()).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => JoinError::AddressInUse(group.port()),
        io::ErrorKind::PermissionDenied => JoinError::PortNeedsPrivilege(group.port()),
        _ => kernel("binding to the group")(error),
    })?;
    Ok(socket)
}

fn receive_buffer(socket: &Socket) -> Result<ReceiveBuffer, JoinError> {
    let doubled = socket.recv_buffer_size().map_err(kernel("reading SO_RCVBUF"))?;
    Ok(ReceiveBuffer { bytes: doubled / 2, wanted: RECEIVE_BUFFER_BYTES })
}

fn join_group(
    socket: &Socket,
    group: SocketAddrV4,
    interface: Option<&InterfaceInfo>,
) -> Result<(), JoinError> {
    let on = match interface {
        Some(found) => InterfaceIndexOrAddress::Index(found.index),
        None => InterfaceIndexOrAddress::Address(Ipv4Addr::UNSPECIFIED),
    };
    socket.join_multicast_v4_n(group.ip(), &on).map_err(|error| {
        match (error.raw_os_error(), interface) {
            (Some(libc::ENODEV), None) => JoinError::NoRoute(group),
            _ => kernel("joining the group")(error),
        }
    })
}

fn warnings(interface: Option<&InterfaceInfo>, buffer: ReceiveBuffer) -> Vec<Warning> {
    let mut warnings = Vec::new();
    if let Some(found) = interface {
        if !found.is_up {
            warnings.push(Warning::Down { interface: found.name.clone() });
        }
        if !found.is_multicast && !found.is_loopback {
            warnings.push(Warning::NotMulticast { interface: found.name.clone() });
        }
    }
    if buffer.is_small() {
        warnings.push(Warning::SmallBuffer(buffer));
    }
    warnings
}

fn kernel(call: &'static str) -> impl FnOnce(io::Error) -> JoinError {
    move |source| JoinError::Kernel { call, source }
}
