//! The node's side of the connection to its monitor.

use super::PRIVILEGED_PORTS;
use super::message::{Answer, MAX_MESSAGE_BYTES, Message, Open, Request, Restored};
use super::transport::{receive, send};
use crate::join::{Join, JoinError};
use crate::network::lan::TapSpec;
use crate::network::open::destinations;
use crate::network::remark::Remark;
use crate::network::{
    Capture, DeviceSpec, Gateway, Installed, Network, NetworkError, NetworkSpec, OpenDevice,
    join_on_lo,
};
use crate::privileges::{self, NEEDED};
use crate::site::{Translation, Usage};
use crate::spec::JoinSpec;
use parking_lot::Mutex;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::retry_on_intr;
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{AddressFamily, SocketFlags, SocketType, socketpair};
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use rustix::thread::CapabilitySet;
use socket2::Socket;
use std::ffi::OsStr;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How long a reply may take. The monitor runs commands, and may wait until a killed node's configuration is removed.
const REPLY_TIMEOUT: Duration = Duration::from_secs(60);
/// How many seconds the monitor may take to end.
const END_TIMEOUT_S: i64 = 10;
/// The monitor's `PATH`. A user who may start a privileged program must not choose the programs that it runs.
const PATH: &str =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/run/current-system/sw/bin";
/// The capabilities that a monitor is started with. It drops those that it does not need.
pub const MONITOR_CAPABILITIES: CapabilitySet =
    NEEDED.union(CapabilitySet::NET_BIND_SERVICE).union(CapabilitySet::SYS_PTRACE);

/// The process that holds this node's privileges. Dropping this ends it.
#[derive(Debug)]
pub struct Monitor {
    /// None once the monitor has been told to end.
    link: Mutex<Option<OwnedFd>>,
    /// The reason why the monitor serves no more requests.
    ended: Mutex<Option<String>>,
    child: Mutex<Child>,
    pid: u32,
}

/// A network that a monitor has opened. Dropping this removes it from the kernel.
#[derive(Debug)]
pub struct Lease {
    monitor: Arc<Monitor>,
    id: u32,
}

/// Binds privileged ports for a network that a monitor has opened.
#[derive(Debug)]
pub(in crate::network) struct PortBinder {
    monitor: Weak<Monitor>,
    id: u32,
}

impl PortBinder {
    /// Returns a socket that is bound to an address with a port below 1024, if the monitor allows it.
    pub(in crate::network) fn bind(&self, at: SocketAddrV4) -> Option<Socket> {
        let monitor = self.monitor.upgrade().filter(|_| at.port() < PRIVILEGED_PORTS)?;
        let (_, fds) = monitor.request(Request::Bind(self.id, at)).ok()?;
        fds.into_iter().next().map(Into::into)
    }
}

/// Asks a monitor what a firewall blocks of a network that it has opened.
#[derive(Debug)]
pub(in crate::network) struct RemoteProbe {
    monitor: Weak<Monitor>,
    id: u32,
}

impl RemoteProbe {
    /// Describes what is blocked of what comes from these addresses. None also if the network is closed.
    pub(in crate::network) fn blocked(&self, sources: &[Ipv4Addr]) -> Option<String> {
        match self.monitor.upgrade()?.request(Request::Probe(self.id, sources.to_vec())) {
            Ok((Answer::Blocked(what), _)) => Some(what),
            _ => None,
        }
    }
}

impl Lease {
    pub(in crate::network) fn probe(&self) -> RemoteProbe {
        RemoteProbe { monitor: Arc::downgrade(&self.monitor), id: self.id }
    }
}

impl Monitor {
    /// Starts a monitor: `executable` with `args` must call [`serve`](super::serve()) with its standard input.
    pub fn start<A: AsRef<OsStr>>(
        executable: &Path,
        args: impl IntoIterator<Item = A>,
    ) -> io::Result<Self> {
        let pair =
            socketpair(AddressFamily::UNIX, SocketType::SEQPACKET, SocketFlags::CLOEXEC, None);
        let (ours, theirs) = pair?;
        set_socket_timeout(&ours, Timeout::Recv, Some(REPLY_TIMEOUT))?;
        let mut command = Command::new(executable);
        // It inherits the standard error, where it reports what it cannot remove once the node has ended.
        command.arg0("synod").args(args).env_clear().env("PATH", PATH).current_dir("/");
        command.stdin(theirs).stdout(Stdio::null()).process_group(0);
        let child = privileges::spawn_with(MONITOR_CAPABILITIES, &mut command)?;
        let pid = child.id();
        let (link, child) = (Mutex::new(Some(ours)), Mutex::new(child));
        Ok(Self { link, ended: Mutex::default(), child, pid })
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.pid
    }

    /// Returns a file descriptor that becomes readable when the monitor's process ends.
    pub fn end(&self) -> io::Result<OwnedFd> {
        let pid = i32::try_from(self.pid).ok().and_then(Pid::from_raw);
        Ok(pidfd_open(pid.ok_or(io::ErrorKind::InvalidData)?, PidfdFlags::NONBLOCK)?)
    }

    /// Ends the monitor, and waits for that. It removes what is still open.
    pub fn stop(&self) {
        *self.link.lock() = None;
        self.set_ended("it is not needed any more".to_owned());
        self.wait();
    }

    /// The reason why it serves no more requests, if that is so.
    pub fn ended(&self) -> Option<String> {
        let status = self.child.lock().try_wait();
        let mut ended = self.ended.lock();
        if let (Ok(Some(status)), None) = (status, &*ended) {
            *ended = Some(format!("it has ended ({status})"));
        }
        ended.clone()
    }

    /// Removes what killed nodes of its folder have left, and returns the result for each file.
    pub fn restore(&self) -> Result<Vec<Restored>, String> {
        match self.request(Request::Restore)? {
            (Answer::Restored(all), _) => Ok(all),
            _ => Err(self.protocol_error()),
        }
    }

    /// Joins a group, as [`Join::open`] does.
    pub fn join(&self, spec: &JoinSpec) -> Result<Join, JoinError> {
        let (_, fds) = self.request(Request::Join(spec.clone())).map_err(JoinError::Monitor)?;
        let fd = fds.into_iter().next().ok_or_else(|| JoinError::Monitor(self.protocol_error()))?;
        Join::from_socket(fd.into(), spec)
    }

    /// Creates the device of a private network, as [`DeviceSpec::open`] does.
    pub fn open_device(&self, spec: &DeviceSpec) -> Result<OpenDevice, String> {
        match self.request(Request::Device(spec.clone()))? {
            (Answer::Device { joins_udp }, fds) => match <[OwnedFd; 1]>::try_from(fds) {
                Ok([file]) => Ok(OpenDevice { file, joins_udp }),
                Err(_) => Err(self.protocol_error()),
            },
            _ => Err(self.protocol_error()),
        }
    }

    /// Sets what a device connects, as [`Gateways::set`](crate::network::Gateways::set) does.
    pub fn set_gateway(&self, gateway: &Gateway) -> Result<(), String> {
        self.request(Request::Gateway(gateway.clone())).map(drop)
    }

    /// Opens the sockets of a LAN, as [`TapSpec::open`] does.
    pub fn open_tap(&self, spec: &TapSpec) -> Result<Vec<OwnedFd>, String> {
        self.request(Request::Tap(spec.clone())).map(|(_, sockets)| sockets)
    }

    /// Replaces the rules of a tunnel, as [`Translations::set`](crate::network::lan::Translations::set) does.
    pub fn translate(&self, translation: &Translation) -> Result<(), String> {
        self.request(Request::Translate(translation.clone())).map(drop)
    }

    /// Removes them. If the monitor is gone, so are they.
    pub fn untranslate(&self, tag: &str) {
        drop(self.request(Request::Untranslate(tag.to_owned())));
    }

    /// What the rules of a tunnel have [counted](Translation::counted).
    pub fn counted(&self, tag: &str) -> Result<Vec<(Ipv4Addr, Usage)>, String> {
        match self.request(Request::Count(tag.to_owned()))? {
            (Answer::Counted(all), _) => Ok(all),
            _ => Err("the monitor's reply does not match the request".to_owned()),
        }
    }

    /// Opens a tunnel's part of this host, as [`Network::open`] does. The monitor chooses the folder of the state file;
    /// it receives only the file's name.
    pub fn open(self: &Arc<Self>, spec: &NetworkSpec) -> Result<Network, NetworkError> {
        let name = spec.state.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let (tag, groups) = (spec.tag.clone(), spec.groups.clone());
        let members = join_on_lo(spec)?;
        let idle = u32::try_from(spec.idle.as_secs()).unwrap_or(u32::MAX);
        let (address, capture) = (spec.address, spec.capture);
        let open = Open { name, tag, groups, address, capture, idle, tcp: spec.tcp.clone() };
        let reply = self.request(Request::Open(open)).map_err(NetworkError::Cannot)?;
        let (Answer::Opened { id, mode, raws, remarks }, fds) = reply else {
            return Err(NetworkError::Cannot(self.protocol_error()));
        };
        let lease = Lease { monitor: Arc::clone(self), id };
        let to = match mode.has_one_socket() {
            true => vec![None; spec.groups.families().len()],
            false => destinations(spec)?.into_iter().map(Some).collect(),
        };
        if fds.len() != to.len() + usize::from(raws) {
            return Err(NetworkError::Cannot(self.protocol_error()));
        }
        let mut fds = fds.into_iter();
        let captures = to.iter().zip(fds.by_ref().take(to.len()));
        let captures = captures.map(|(to, fd)| Capture::new(*to, mode, fd.into())).collect();
        let binder = Some(PortBinder { monitor: Arc::downgrade(self), id });
        let installed = Installed::ByMonitor { lease };
        let raws = fds.map(Into::into).collect();
        let remarks = remarks.into_iter().map(Remark::from_monitor).collect();
        Network::with(spec, mode, (remarks, captures), (members, raws, binder), installed)
    }

    /// Sends a request, and waits for the reply.
    fn request(&self, request: Request) -> Result<(Answer, Vec<OwnedFd>), String> {
        let link = self.link.lock();
        if let Some(why) = self.ended() {
            return Err(why);
        }
        let socket = link.as_ref().ok_or("it is not needed any more")?;
        let bytes = Message::Request(request).encode();
        debug_assert!(bytes.len() <= MAX_MESSAGE_BYTES);
        match send(socket.as_fd(), &bytes, &[]).and_then(|()| receive_reply(socket)) {
            Ok((Answer::Failed(why), _)) => Err(why),
            Ok(reply) => Ok(reply),
            Err(e) => {
                // A later message could be the reply to this request, so none is accepted any more.
                Err(match e.kind() {
                    io::ErrorKind::WouldBlock => self.set_ended(format!(
                        "it has not answered for {} s",
                        REPLY_TIMEOUT.as_secs()
                    )),
                    // The socket closes a moment before the process has ended.
                    _ => {
                        self.wait();
                        self.ended()
                            .unwrap_or_else(|| self.set_ended(format!("it does not respond: {e}")))
                    }
                })
            }
        }
    }

    fn protocol_error(&self) -> String {
        self.set_ended("its reply does not match the request".to_owned())
    }

    fn set_ended(&self, why: String) -> String {
        self.ended.lock().get_or_insert(why).clone()
    }

    /// Waits until its process has ended, or for [`END_TIMEOUT_S`].
    fn wait(&self) {
        let timeout = Timespec { tv_sec: END_TIMEOUT_S, tv_nsec: 0 };
        if let Ok(end) = self.end() {
            let _ = retry_on_intr(|| poll(&mut [PollFd::new(&end, PollFlags::IN)], Some(&timeout)));
        }
        let _ = self.child.lock().try_wait();
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        // The monitor notices the closed socket, removes what is open, and ends.
        self.stop();
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        // If the monitor is gone, the next start removes it.
        let _ = self.monitor.request(Request::Close(self.id));
    }
}

/// Receives the next reply, with all file descriptors that came before it.
fn receive_reply(socket: &OwnedFd) -> io::Result<(Answer, Vec<OwnedFd>)> {
    let mut fds = Vec::new();
    loop {
        let Some((bytes, some)) = receive(socket.as_fd(), true)? else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        fds.extend(some);
        match Message::decode(&bytes).map_err(io::Error::other)? {
            Message::Answer(Answer::More) => {}
            Message::Answer(reply) => return Ok((reply, fds)),
            Message::Request(_) => return Err(io::Error::other("unexpected request")),
        }
    }
}
