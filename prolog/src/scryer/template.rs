//! The template's side of [`crate::template`]: copies of this process become engines.

use crate::engine::host::Host;
use crate::engine::{exit, high, sandbox, unexpected};
use crate::frame::{Frame, ToEngine};
use rustix::event::{PollFd, PollFlags, poll};
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::thread::{self, JoinHandle};

/// A thread that ends the process if the node goes while the machine boots, which takes seconds on a slow computer.
#[derive(Debug)]
pub(super) struct BootWatch {
    /// The thread ends when this is closed. It waits for the end of input, since gVisor wakes no poll for `RDHUP`.
    booting: UnixStream,
    thread: JoinHandle<()>,
}

impl BootWatch {
    pub(super) fn start(node: &UnixStream) -> io::Result<Self> {
        let node = node.try_clone()?;
        let (booting, booted) = UnixStream::pair()?;
        let thread = thread::Builder::new().name("boot watch".into()).spawn(move || {
            let hung_up = PollFlags::RDHUP | PollFlags::HUP | PollFlags::ERR;
            let mut ends =
                [PollFd::new(&node, PollFlags::RDHUP), PollFd::new(&booted, PollFlags::IN)];
            while let Ok(_) | Err(rustix::io::Errno::INTR) = poll(&mut ends, None) {
                if ends[0].revents().intersects(hung_up) {
                    exit::success();
                }
                if !ends[1].revents().is_empty() {
                    break;
                }
            }
        })?;
        Ok(Self { booting, thread })
    }

    fn end(self) {
        drop(self.booting);
        drop(self.thread.join());
    }
}

/// Copies this process for each request, until the node closes the socket. Returns in the copies, with their hosts.
pub(super) fn copies(mut socket: UnixStream, watch: BootWatch) -> Host {
    // A copy has one thread only, and nothing of what others were about to do.
    watch.end();
    loop {
        let Ok(Some([node, output, stderr])) = receive(&socket) else { exit::success() };
        let pid = match copy() {
            Ok(0) => {
                drop(socket);
                return match become_engine(node, &output, &stderr) {
                    Ok(host) => host,
                    Err(error) => {
                        exit::fail(exit::SETUP, &format!("cannot set up the engine: {error}"))
                    }
                };
            }
            Ok(pid) => pid,
            Err(error) => -error.raw_os_error().unwrap_or(libc::EAGAIN),
        };
        if socket.write_all(&pid.to_ne_bytes()).is_err() {
            exit::success();
        }
    }
}

/// Returns the next engine's socket, output and standard error, or none if the node has closed the socket.
fn receive(socket: &UnixStream) -> io::Result<Option<[OwnedFd; 3]>> {
    Ok(crate::passing::receive(socket)?.try_into().ok())
}

/// Forks a sibling of this process, so that the node can wait for it as for its other children. Returns 0 in the copy.
fn copy() -> io::Result<libc::pid_t> {
    let flags = libc::CLONE_PARENT | libc::SIGCHLD;
    // SAFETY: without a stack of its own, the copy goes on with that of this thread, as after `fork`. The C library does not
    // prepare for this call, but there is nothing to prepare: the process's only other thread waits for this one, and holds
    // no lock.
    match unsafe { libc::syscall(libc::SYS_clone, flags as libc::c_long, 0, 0, 0, 0) } {
        -1 => Err(io::Error::last_os_error()),
        pid => Ok(pid as libc::pid_t),
    }
}

/// Gives this copy what a process that [`crate::spawn()`] starts has from the beginning.
fn become_engine(node: OwnedFd, output: &OwnedFd, stderr: &OwnedFd) -> io::Result<Host> {
    rustix::process::setpgid(None, None)?;
    rustix::thread::set_name(c"synod")?;
    rustix::stdio::dup2_stdout(output)?;
    rustix::stdio::dup2_stderr(stderr)?;
    let mut socket = high(node)?;
    sandbox::prepare(&socket)?;
    match ToEngine::read_from(&mut socket) {
        Ok(Some(ToEngine::Start { start })) => super::host(socket, *start),
        Ok(None) => exit::success(),
        Ok(Some(other)) => unexpected("a start", &other),
        Err(error) => Err(io::Error::other(error)),
    }
}
