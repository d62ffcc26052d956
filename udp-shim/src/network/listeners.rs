//! Finds out whether a program here listens to a group and port. If none does, an intercepted datagram need not be sent
//! again, which is the most expensive step.
//!
//! The kernel looks up the socket that a datagram would find, in its own table (sock_diag(7)). So a program that has
//! just bound its port is found.

use super::netlink;
use super::netlink::LO;
use parking_lot::Mutex;
use rustix::fd::OwnedFd;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::time::{Duration, Instant};

/// How long a found listener, and the list of raw sockets, are cached.
const CACHE_TIME: Duration = Duration::from_millis(500);
/// The number of sources that are looked up in one call, at most.
const MAX_LOOKUPS: usize = 4;
/// The raw sockets of this network namespace.
const RAW: &str = "/proc/thread-self/net/raw";
/// How `RAW` prints the protocol of a socket that receives all of UDP, after the address.
const RAW_UDP: &str = ":0011";

#[derive(Debug)]
pub(super) struct Listeners(Mutex<State>);

#[derive(Debug)]
struct State {
    socket: OwnedFd,
    /// Destinations with a listener, and when each expires. There are no more than a tunnel has destinations.
    cached: BTreeMap<SocketAddrV4, Instant>,
    /// Whether a raw socket receives everything, and when this expires.
    raw: Option<(bool, Instant)>,
}

impl Listeners {
    /// Returns none if the kernel does not support the lookup.
    pub(super) fn open() -> Option<Self> {
        let socket = netlink::diag_socket().ok()?;
        // A kernel without support may deny every socket, so an existing one must be found.
        let probe = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).ok()?;
        let SocketAddr::V4(at) = probe.local_addr().ok()? else { return None };
        let is_supported = netlink::has_listener(&socket, at, at, LO).ok()?;
        let state = State { socket, cached: BTreeMap::new(), raw: None };
        is_supported.then_some(Self(Mutex::new(state)))
    }

    /// Whether a program here may receive what these sources have sent to a group. Returns true if that is unknown.
    pub(super) fn any(
        &self,
        to: SocketAddrV4,
        sources: impl Iterator<Item = SocketAddrV4>,
    ) -> bool {
        let mut state = self.0.lock();
        let now = Instant::now();
        if state.cached.get(&to).is_some_and(|expires| now < *expires) {
            return true;
        }
        let is_found = state.has_raw_socket(now) || state.look_up(to, sources);
        match is_found {
            true => drop(state.cached.insert(to, now + CACHE_TIME)),
            false => drop(state.cached.remove(&to)),
        }
        is_found
    }
}

impl State {
    fn look_up(&self, to: SocketAddrV4, sources: impl Iterator<Item = SocketAddrV4>) -> bool {
        // The source matters only to connected sockets.
        let mut last = None;
        let mut lookups = 0;
        for source in sources {
            if last == Some(source) {
                continue;
            }
            last = Some(source);
            lookups += 1;
            if lookups > MAX_LOOKUPS {
                return true;
            }
            if netlink::has_listener(&self.socket, source, to, LO).unwrap_or(true) {
                return true;
            }
        }
        false
    }

    fn has_raw_socket(&mut self, now: Instant) -> bool {
        match self.raw {
            Some((is_there, expires)) if now < expires => is_there,
            _ => {
                let list = std::fs::read_to_string(RAW);
                let is_there = list.map_or(true, |list| list.lines().any(receives_udp));
                self.raw = Some((is_there, now + CACHE_TIME));
                is_there
            }
        }
    }
}

/// Whether a line of `RAW` is of a socket that receives what is sent to groups by UDP. One that is bound to a host's
/// address does not.
fn receives_udp(line: &str) -> bool {
    let local = line.split_whitespace().nth(1).and_then(|local| local.strip_suffix(RAW_UDP));
    // The bytes in network order, printed as a native integer in hexadecimal.
    let local = local.and_then(|address| u32::from_str_radix(address, 16).ok());
    let local = local.map(|bits| Ipv4Addr::from(bits.to_ne_bytes()));
    local.is_some_and(|address| address.is_unspecified() || address.is_multicast())
}

#[cfg(test)]
mod tests {
    use super::*;
    use socket2::{Domain, Protocol, Socket, Type};

    fn any(to: SocketAddrV4) -> bool {
        let source = [SocketAddrV4::new(Ipv4Addr::LOCALHOST, 9)];
        Listeners::open().expect("sock_diag").any(to, source.into_iter())
    }

    /// Binds a shared socket to a free port.
    fn bound(at: Ipv4Addr) -> (Socket, u16) {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP)).unwrap();
        socket.set_reuse_address(true).unwrap();
        socket.bind(&SocketAddrV4::new(at, 0).into()).unwrap();
        let port = socket.local_addr().unwrap().as_socket_ipv4().unwrap().port();
        (socket, port)
    }

    #[test]
    fn whoever_hears_a_group_is_found_and_nobody_else() {
        let group = Ipv4Addr::new(239, 77, 0, 9);
        for at in [Ipv4Addr::UNSPECIFIED, group] {
            let (socket, port) = bound(at);
            assert!(any(SocketAddrV4::new(group, port)), "{at}");
            assert!(!any(SocketAddrV4::new(group, port ^ 1)) || port == 0);
            drop(socket);
            assert!(!any(SocketAddrV4::new(group, port)), "{at} is closed");
        }
        let (_here, port) = bound(Ipv4Addr::LOCALHOST);
        assert!(!any(SocketAddrV4::new(group, port)), "it hears no group");
        let both = UdpSocket::bind("[::]:0").unwrap();
        let port = both.local_addr().unwrap().port();
        assert!(any(SocketAddrV4::new(group, port)), "IPv6's sockets hear IPv4, too");
    }

    #[test]
    fn one_that_is_connected_hears_its_own_source() {
        let group = Ipv4Addr::new(239, 77, 0, 9);
        let (socket, port) = bound(Ipv4Addr::UNSPECIFIED);
        let [mine, other] = [4001, 4002].map(|port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port));
        socket.connect(&mine.into()).unwrap();
        // Connecting has bound it to an address of this host, so it does not receive the group.
        let to = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let listeners = Listeners::open().unwrap();
        let found = |source| {
            let state = listeners.0.lock();
            netlink::has_listener(&state.socket, source, to, LO).unwrap()
        };
        assert!(found(mine) && !found(other));
        assert!(!any(SocketAddrV4::new(group, port)));
    }

    #[test]
    fn too_many_sources_are_not_asked_for() {
        let to = SocketAddrV4::new(Ipv4Addr::new(239, 77, 0, 9), 9);
        let sources = |count: u16| (1..=count).map(|n| SocketAddrV4::new(Ipv4Addr::LOCALHOST, n));
        assert!(!Listeners::open().unwrap().any(to, sources(MAX_LOOKUPS as u16)));
        assert!(Listeners::open().unwrap().any(to, sources(MAX_LOOKUPS as u16 + 1)));
    }

    #[test]
    fn raw_sockets_for_udp_are_told_from_others() {
        let line =
            |protocol| format!("  17: 00000000:{protocol} 00000000:0000 07 00000000:00000000");
        assert!(receives_udp(&line("0011")));
        assert!(!receives_udp(&line("00FF")) && !receives_udp(&line("0001")));
        assert!(!receives_udp(&line("0011").replacen("00000000", "0100007F", 1)));
        assert!(!receives_udp("  sl  local_address rem_address   st"));
        assert!(!receives_udp(""));
    }
}
