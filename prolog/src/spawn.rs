//! Starting an engine's process.
//!
//! The child's descriptor 0 is its end of a socket pair, which it moves before it loads anything. Descriptor 1 is a
//! memory file for what the program prints, and 2 is chosen by the caller. An engine ends when the node closes the
//! socket.

use crate::process::Process;
use std::ffi::OsStr;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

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
