//! The socket between an engine and its supervisor. The engine sends a greeting before it runs any of the program, and
//! waits for one byte. After that, each byte from it asks for a check of the limits.

use crate::frame::{Frame, Start, ToEngine};
use crate::passing::{receive, send};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;

/// What the supervisor needs of an engine.
pub(super) struct Greeting {
    pub(super) start: Start,
    /// The id of the machine's thread.
    pub(super) machine: i32,
    pub(super) has_landlock: bool,
    pub(super) log: File,
    pub(super) output: File,
    /// What the watchdog goes by.
    pub(super) progress: File,
    /// Tells of the calls that the filter stops.
    pub(super) listener: Option<OwnedFd>,
}

impl Greeting {
    /// Sends it, and closes its descriptors: with the listener, a program could permit its own calls.
    pub(super) fn send(self, mut socket: &UnixStream) -> io::Result<()> {
        let mut fds = vec![self.log.as_fd(), self.output.as_fd(), self.progress.as_fd()];
        fds.extend(self.listener.as_ref().map(AsFd::as_fd));
        send(socket, &fds)?;
        let mut bytes = vec![u8::from(self.has_landlock), u8::from(self.listener.is_some())];
        bytes.extend(self.machine.to_ne_bytes());
        ToEngine::Start { start: Box::new(self.start) }
            .write_to(&mut bytes)
            .map_err(io::Error::other)?;
        let answered = socket.write_all(&bytes).and_then(|()| socket.read_exact(&mut [0]));
        answered.map_err(|_| io::Error::other("the node has ended, or has too many open files"))
    }

    /// Returns none if the engine has ended or has no sandbox, or if there was no room for the descriptors.
    pub(super) fn receive(mut socket: &UnixStream) -> Option<Self> {
        let mut fds = receive(socket).ok()?.into_iter();
        let mut head = [0; 6];
        socket.read_exact(&mut head).ok()?;
        let [has_landlock, listens, machine @ ..] = head;
        let ToEngine::Start { start } = ToEngine::read_from(&mut socket).ok()?? else {
            return None;
        };
        Some(Self {
            start: *start,
            machine: i32::from_ne_bytes(machine),
            has_landlock: has_landlock == 1,
            log: fds.next()?.into(),
            output: fds.next()?.into(),
            progress: fds.next()?.into(),
            listener: if listens == 1 { Some(fds.next()?) } else { None },
        })
    }
}
