//! Starting an engine's process, and why it ended.
//!
//! The child's descriptor 0 is its end of a socket pair, which it moves before it loads anything. Descriptor 1 is a
//! memory file for what the program prints, and 2 is chosen by the caller. An engine ends when the node closes the
//! socket.

use crate::engine::exit;
use crate::process::Process;
use std::ffi::OsStr;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

/// A running engine.
#[derive(Debug)]
pub struct Spawned {
    /// The process.
    pub child: Process,
    /// The node's end of the socket, in blocking mode.
    pub socket: UnixStream,
}

/// The whole environment of an engine. A program without a sandbox needs it to start other programs.
const ENVIRONMENT: [(&str, &str); 2] =
    [("PATH", "/usr/local/bin:/usr/bin:/bin"), ("SHELL", "/bin/sh")];

/// The name in lists of processes.
const NAME: &str = "synod";

/// Starts `executable` with `args`, which must lead to a call of [`crate::main`].
pub fn spawn(
    executable: &Path,
    args: impl IntoIterator<Item = impl AsRef<OsStr>>,
    stderr: impl Into<Stdio>,
) -> io::Result<Spawned> {
    let (ours, theirs) = UnixStream::pair()?;
    let output = output()?;
    let child = Command::new(executable)
        .arg0(NAME)
        .args(args)
        .env_clear()
        .envs(ENVIRONMENT)
        .stdin(OwnedFd::from(theirs))
        .stdout(output)
        .stderr(stderr)
        // Ctrl-C in a terminal is for the node alone, which then ends its engines.
        .process_group(0)
        .spawn()?;
    // Nothing else waits for it: a child that the standard library drops goes on.
    Ok(Spawned { child: Process::new(child.id().cast_signed(), &ours)?, socket: ours })
}

/// Creates the memory file for what a program prints.
pub(crate) fn output() -> io::Result<OwnedFd> {
    Ok(rustix::fs::memfd_create("synod-output", rustix::fs::MemfdFlags::CLOEXEC)?)
}

/// Why an engine's process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Death {
    /// The node ended it, or it announced its end by a frame.
    #[error("ended")]
    Ended,
    /// A handler, a goal or the load passed the time limit.
    #[error("took more time than allowed")]
    Time,
    /// It passed the memory limit.
    #[error("took more memory than allowed")]
    Memory,
    /// A handler or a goal passed the inference limit.
    #[error("took more inferences than allowed")]
    Inferences,
    /// Earlier events had left too few file descriptors for the next one.
    #[error("ran out of file descriptors")]
    Spent,
    /// The machine panicked.
    #[error("panicked")]
    Panic,
    /// It could not be set up, or received a frame that it did not expect.
    #[error("could not work with its node")]
    Setup,
    /// A signal ended it (6 is an abort, 9 a kill, 11 a segmentation fault).
    #[error("was ended by signal {0}")]
    Signal(i32),
    /// It ended with another status.
    #[error("ended with status {0}")]
    Exit(i32),
}

impl From<ExitStatus> for Death {
    fn from(status: ExitStatus) -> Self {
        match (status.code(), status.signal()) {
            (Some(0), _) => Self::Ended,
            (Some(exit::TIME), _) => Self::Time,
            (Some(exit::MEMORY), _) => Self::Memory,
            (Some(exit::INFERENCES), _) => Self::Inferences,
            (Some(exit::FILES), _) => Self::Spent,
            (Some(exit::PANIC), _) => Self::Panic,
            (Some(exit::SETUP), _) => Self::Setup,
            (Some(code), _) => Self::Exit(code),
            (None, signal) => Self::Signal(signal.unwrap_or(0)),
        }
    }
}
