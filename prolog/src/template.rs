//! The template of a node's engines: a process that has booted a machine with Synod's libraries, and is copied for each
//! new engine.
//!
//! To boot a machine takes some hundred times as long as to copy it, and copies share their memory until they write to it.
//! The template's side is `engine/template.rs`. A request is one byte with the descriptors that [`crate::spawn()`] would
//! give to a new process, and the reply is the process id.

use crate::frame::{Frame, Start, ToEngine};
use crate::process::Process;
use crate::spawn::{Spawned, output, spawn};
use std::io::{self, Read};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// How long the template may take to boot, on a machine that is busy.
const BOOT_TIMEOUT: Duration = Duration::from_secs(60);

/// Starts engines as copies of a template, which it starts when it is first needed.
#[derive(Debug)]
pub struct Template {
    executable: PathBuf,
    running: Mutex<Option<Spawned>>,
}

impl Template {
    /// `executable` with the argument `engine` must lead to a call of [`crate::main`].
    pub fn new(executable: PathBuf) -> Self {
        Self { executable, running: Mutex::new(None) }
    }

    /// Returns the executable.
    pub fn executable(&self) -> &Path {
        &self.executable
    }

    /// Starts the process that is to receive `start`. SWI-Prolog boots quickly, and needs no template.
    pub fn spawn_for(&self, start: &Start, stderr: OwnedFd) -> io::Result<Spawned> {
        match start.swi {
            Some(_) => spawn(&self.executable, ["engine"], stderr),
            None => self.spawn(stderr),
        }
    }

    /// Starts an engine. Blocks until the template has booted.
    pub fn spawn(&self, stderr: OwnedFd) -> io::Result<Spawned> {
        let (ours, theirs) = UnixStream::pair()?;
        let output = output()?;
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let was_running = running.is_some();
        let mut template = match running.take() {
            Some(template) => template,
            None => self.start()?,
        };
        let fds = [theirs.as_fd(), output.as_fd(), stderr.as_fd()];
        let copied = copy(&template.socket, &fds);
        // It may have been killed since it was last needed.
        let copied = match copied {
            Err(_) if was_running => {
                drop(end(template));
                template = self.start()?;
                copy(&template.socket, &fds)
            }
            copied => copied,
        };
        match copied {
            Ok(pid) => {
                *running = Some(template);
                Ok(Spawned { child: Process::new(pid, &ours)?, socket: ours })
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                let seconds = BOOT_TIMEOUT.as_secs();
                Err(io::Error::other(format!("Scryer Prolog did not start within {seconds} s")))
            }
            Err(error) => {
                let why = end(template).map_or_else(|e| e.to_string(), |status| status.to_string());
                Err(io::Error::other(format!(
                    "the process that engines are forked from ended ({why}): {error}"
                )))
            }
        }
    }

    fn start(&self) -> io::Result<Spawned> {
        let mut template = spawn(&self.executable, ["engine"], Stdio::inherit())?;
        template.socket.set_read_timeout(Some(BOOT_TIMEOUT))?;
        ToEngine::Template.write_to(&mut template.socket).map_err(io::Error::other)?;
        Ok(template)
    }
}

fn end(mut template: Spawned) -> io::Result<std::process::ExitStatus> {
    template.child.kill();
    template.child.wait()
}

/// Has the template copy itself, and returns the copy's process id.
fn copy(
    mut socket: &UnixStream,
    fds: &[std::os::fd::BorrowedFd<'_>; 3],
) -> io::Result<libc::pid_t> {
    crate::passing::send(socket, fds)?;
    let mut pid = [0; 4];
    socket.read_exact(&mut pid)?;
    match libc::pid_t::from_ne_bytes(pid) {
        pid if pid > 0 => Ok(pid),
        error => Err(io::Error::from_raw_os_error(-error)),
    }
}
