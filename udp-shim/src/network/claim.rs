//! Exclusive claims on groups, ports and tables of rules. A claim is a Unix socket with an abstract name. Such a name
//! exists once in a network namespace, and the kernel releases it when its process ends. Without claims, two tunnels
//! that capture the same groups would each receive half of the datagrams, or carry them twice.
//!
//! A [monitor](super::monitor) claims for its node, and its process is named `synod:NODE`. If that node was killed, the
//! monitor is about to remove the kernel's configuration, and others wait for that.

use super::NetworkError;
use crate::sys;
use crate::tunnel::{GroupRange, Groups, Ports};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, OwnedFd};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr as UnixAddr, UnixListener};
use std::str::FromStr;
use std::time::{Duration, Instant};

/// The prefixes of the names: for captured groups, and for tables or chains.
const DESTINATION: &str = "synod-tunnel/";
const TABLE: &str = "synod-table/";
/// Claims on one shared table, at most.
const MAX_SHARES: usize = 1024;
/// Held while a process checks the claims of others and adds its own.
const LOCK: &str = "synod-looking";
/// How long to wait for that, about.
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(1);
/// The Unix sockets of this thread's network namespace.
const SOCKETS: &str = "/proc/thread-self/net/unix";

/// A claim, which ends when it is dropped.
#[derive(Debug)]
pub(super) struct Claim {
    _socket: UnixListener,
}

/// The reason why something cannot be claimed.
#[derive(Debug)]
pub(super) enum ClaimError {
    /// Another process has claimed it. Its id and command are included if they are known.
    Taken(Option<(i32, String)>),
    /// The monitor with this process id still holds it, but its node was killed.
    Releasing(i32),
    Kernel(io::Error),
}

impl Claim {
    /// Claims all of a tunnel's groups at all of its ports. If a monitor is about to release some of them, waits for it
    /// until the deadline. An error comes with the group and port that cannot be claimed.
    pub(super) fn destinations(
        groups: &Groups,
        deadline: Instant,
    ) -> Result<Vec<Self>, (String, ClaimError)> {
        let all = groups.ranges_and_broadcast().into_iter().flat_map(|range| {
            groups.ports().iter().map(move |ports| CapturedRange { groups: range, ports: *ports })
        });
        let all: Vec<CapturedRange> = all.collect();
        let error = |e| (all.first().map(ToString::to_string).unwrap_or_default(), e);
        loop {
            let lock = match Self::acquire(LOCK) {
                Err(ClaimError::Taken(_) | ClaimError::Releasing(_))
                    if Instant::now() < deadline =>
                {
                    std::thread::sleep(LOCK_RETRY_INTERVAL);
                    continue;
                }
                lock => lock.map_err(error)?,
            };
            let claimed = Claimed::now().map_err(|e| error(ClaimError::Kernel(e)))?;
            let shared = |one: &CapturedRange| {
                let of = |other: &CapturedRange| Some((one.shared(other)?.to_string(), *other));
                claimed.captured.iter().find_map(of)
            };
            let Some((what, other)) = all.iter().find_map(shared) else {
                let claim = |one| Self::acquire(&format!("{DESTINATION}{one}")).map_err(error);
                return all.iter().map(claim).collect();
            };
            drop(lock);
            match holder_of(&format!("{DESTINATION}{other}")) {
                ClaimError::Releasing(process) if Instant::now() < deadline => {
                    let ended = wait_for_exit(process, deadline);
                    ended.map_err(|e| (what, ClaimError::Kernel(e)))?;
                }
                error => return Err((what, error)),
            }
        }
    }

    /// Claims the name of a table, and waits in the same way.
    pub(super) fn table(table: &str, deadline: Instant) -> Result<Self, ClaimError> {
        loop {
            match Self::acquire(&format!("{TABLE}{table}")) {
                Err(ClaimError::Releasing(process)) if Instant::now() < deadline => {
                    wait_for_exit(process, deadline).map_err(ClaimError::Kernel)?;
                }
                claimed => return claimed,
            }
        }
    }

    /// Claims a table that others may use at the same time.
    pub(super) fn share_of_table(table: &str) -> io::Result<Self> {
        for share in 0..MAX_SHARES {
            let address = UnixAddr::from_abstract_name(format!("{TABLE}{table}/{share}"))?;
            match UnixListener::bind_addr(&address) {
                Err(e) if e.kind() == io::ErrorKind::AddrInUse => {}
                bound => return bound.map(|_socket| Self { _socket }),
            }
        }
        Err(io::Error::other(format!("{MAX_SHARES} tunnels and networks use {table} already")))
    }

    fn acquire(name: &str) -> Result<Self, ClaimError> {
        let address = UnixAddr::from_abstract_name(name).map_err(ClaimError::Kernel)?;
        match UnixListener::bind_addr(&address) {
            Ok(_socket) => Ok(Self { _socket }),
            Err(e) if e.kind() == io::ErrorKind::AddrInUse => Err(holder_of(name)),
            Err(e) => Err(ClaimError::Kernel(e)),
        }
    }
}

/// The process that holds a name, as an error. It is the node if its monitor holds the name.
fn holder_of(name: &str) -> ClaimError {
    let process = connect_to(name).ok().and_then(|socket| sys::peer_pid(socket.as_fd()));
    let Some(process) = process else { return ClaimError::Taken(None) };
    let command = command_of(process);
    let Some(node) = command.strip_prefix(NAME).and_then(|node| node.parse().ok()) else {
        return ClaimError::Taken(Some((process, command)));
    };
    // The node's id may have been reused, but then the monitor is not a child of that process.
    match is_child(process, node) {
        true => ClaimError::Taken(Some((node, command_of(node)))),
        false => ClaimError::Releasing(process),
    }
}

/// Connects without blocking, since the queue of a listener that accepts nothing may be full.
fn connect_to(name: &str) -> rustix::io::Result<OwnedFd> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
    connect(&socket, &SocketAddrUnix::new_abstract_name(name.as_bytes())?)?;
    Ok(socket)
}

fn command_of(process: i32) -> String {
    let command = std::fs::read_to_string(format!("/proc/{process}/comm")).unwrap_or_default();
    command.trim().to_owned()
}

/// Whether a process is a child of another one that is still running.
fn is_child(process: i32, parent: i32) -> bool {
    let is_running = |(state, _): (String, i32)| !matches!(&*state, "Z" | "X");
    state_and_parent(process).is_some_and(|(_, found)| found == parent)
        && state_and_parent(parent).is_some_and(is_running)
}

fn state_and_parent(process: i32) -> Option<(String, i32)> {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The fields follow the name, which can contain anything.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    Some((fields.next()?.to_owned(), fields.next()?.parse().ok()?))
}

fn wait_for_exit(process: i32, deadline: Instant) -> io::Result<()> {
    let process = Pid::from_raw(process).ok_or(io::ErrorKind::InvalidData)?;
    let process = match pidfd_open(process, PidfdFlags::empty()) {
        Err(rustix::io::Errno::SRCH) => return Ok(()),
        opened => opened?,
    };
    let timeout = Timespec::try_from(deadline.saturating_duration_since(Instant::now()));
    let timeout = timeout.map_err(io::Error::other)?;
    retry_on_intr(|| poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&timeout)))?;
    Ok(())
}

/// Captured groups and ports: `239.0.0.2:20005`, `230.5.5.0-230.5.5.255:1-65535`, `ff02::fb:5353`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CapturedRange {
    groups: GroupRange,
    ports: Ports,
}

impl CapturedRange {
    /// The first group and port in both, if there is one.
    fn shared(&self, other: &Self) -> Option<SocketAddr> {
        let (group, port) = (self.groups.shared(other.groups)?, self.ports.shared(other.ports)?);
        Some(SocketAddr::new(group, port))
    }
}

impl fmt::Display for CapturedRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.groups, self.ports)
    }
}

impl FromStr for CapturedRange {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (groups, ports) = text.rsplit_once(':').ok_or(())?;
        Ok(Self { groups: groups.parse().map_err(drop)?, ports: ports.parse().map_err(drop)? })
    }
}

/// The claims in this network namespace.
#[derive(Debug, Default)]
pub(super) struct Claimed {
    tables: Vec<String>,
    captured: Vec<CapturedRange>,
}

impl Claimed {
    pub(super) fn now() -> io::Result<Self> {
        Ok(Self::parse(&std::fs::read_to_string(SOCKETS)?))
    }

    fn parse(text: &str) -> Self {
        let mut claimed = Self::default();
        // An abstract name is printed with an `@`.
        for name in text.lines().filter_map(|line| line.rsplit(' ').next()?.strip_prefix('@')) {
            if let Some(table) = name.strip_prefix(TABLE) {
                claimed.tables.extend(table.split('/').next().map(str::to_owned));
            }
            let captured: Option<CapturedRange> =
                name.strip_prefix(DESTINATION).and_then(|text| text.parse().ok());
            claimed.captured.extend(captured);
        }
        claimed
    }

    pub(super) fn has_table(&self, table: &str) -> bool {
        self.tables.iter().any(|one| one == table)
    }

    pub(super) fn has_group(&self, group: IpAddr) -> bool {
        self.captured.iter().any(|one| one.groups.contains(group))
    }
}

/// How long to wait until a killed node's configuration is removed.
pub(super) const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Explains why something could not be claimed.
pub(super) fn claim_error(what: &str, error: ClaimError) -> NetworkError {
    match error {
        ClaimError::Taken(holder) => {
            let who = holder.map_or("another process".to_owned(), |(process, command)| {
                format!("process {process} ({command})")
            });
            NetworkError::Cannot(format!(
                "{what} is carried on this host already, by {who}: one node of a host carries a \
                 group and port, or it would be carried twice; `synod tunnel rm` on the other \
                 node frees it"
            ))
        }
        ClaimError::Releasing(process) => NetworkError::Cannot(format!(
            "{what} is still being removed from the kernel for a node that was killed, by process \
             {process}: try again; if that process hangs, end it, and then `synod doctor \
             --fix-network`"
        )),
        ClaimError::Kernel(why) => NetworkError::Kernel { what: format!("claiming {what}"), why },
    }
}

/// The prefix of a monitor's process name, before its node's process id. `ps` shows it, and other processes read it to
/// find out which node has claimed a group.
pub(super) const NAME: &str = "synod:";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tunnel::groups_of;

    /// Other processes may be claiming.
    const TIMEOUT: Duration = Duration::from_secs(10);

    #[test]
    fn one_at_a_time_has_a_group_and_port_and_the_next_is_told_who() {
        let port = u16::try_from(std::process::id() % 60_000).unwrap() + 1;
        let groups = |text, ports: &str| {
            Groups::new(groups_of(text).unwrap(), vec![ports.parse().unwrap()]).unwrap()
        };
        let claims = |groups: &Groups| Claim::destinations(groups, Instant::now() + TIMEOUT);
        let (group, one) = (IpAddr::from([239, 7, 7, 7]), groups("239.7.7.7", &port.to_string()));
        let claim = claims(&one).unwrap();
        let many = groups("239.7.7.0/24", &format!("{port}-{}", port + 3));
        for wanted in [&one, &many] {
            let Err((what, ClaimError::Taken(Some((process, command))))) = claims(wanted) else {
                panic!("it is had twice");
            };
            assert_eq!(what, format!("239.7.7.7:{port}"));
            assert_eq!(u32::try_from(process).unwrap(), std::process::id());
            assert!(!command.is_empty());
        }
        let table = Claim::table(&format!("synod_{port}"), Instant::now()).unwrap();
        let claimed = Claimed::now().unwrap();
        assert!(claimed.has_group(group) && claimed.has_table(&format!("synod_{port}")));
        drop((claim, table));
        assert!(!Claimed::now().unwrap().has_table(&format!("synod_{port}")));
        assert_eq!(claims(&many).unwrap().len(), 1);
    }

    #[test]
    fn only_our_names_are_looked_at() {
        let text = "Num RefCount Protocol Flags Type St Inode Path\n\
                    0: 2 0 00010000 0001 01 1 @synod-tunnel/239.0.0.2:20005\n\
                    0: 2 0 00010000 0001 01 2 @synod-table/synod_1\n\
                    0: 2 0 00010000 0001 01 3 @synod-tunnel/nothing\n\
                    0: 2 0 00010000 0001 01 3 @synod-tunnel/ff02::a-ff02::c:5353\n\
                    0: 2 0 00010000 0001 01 4 /synod-table/synod_2\n\
                    0: 2 0 00010000 0001 01 5\n";
        let claimed = Claimed::parse(text);
        assert!(claimed.has_group([239, 0, 0, 2].into()) && claimed.captured.len() == 2);
        assert!(claimed.has_group("ff02::b".parse().unwrap()));
        assert!(claimed.has_table("synod_1") && !claimed.has_table("synod_2"));
    }
}
