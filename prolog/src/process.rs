//! The process of an engine.

use crate::engine::sandbox::supervisor::Supervisor;
use std::io;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

/// A child of this process. Dropping it kills it, and waits until it has ended.
#[derive(Debug)]
pub struct Process {
    pid: libc::pid_t,
    status: Option<ExitStatus>,
    supervisor: Supervisor,
}

impl Process {
    /// `pid` is a child that nothing else waits for. Nothing was sent on its socket yet.
    pub(crate) fn new(pid: libc::pid_t, socket: &UnixStream) -> io::Result<Self> {
        let process = Self { pid, status: None, supervisor: Supervisor::default() };
        process.supervisor.start(pid, socket)?;
        Ok(process)
    }

    /// Returns the process id.
    pub fn id(&self) -> u32 {
        self.pid.unsigned_abs()
    }

    /// Kills the process, unless it was seen to have ended.
    pub fn kill(&mut self) {
        if self.status.is_none() {
            // SAFETY: takes numbers only. The id is not another process's, because nobody has waited for this one.
            unsafe { libc::kill(self.pid, libc::SIGKILL) };
        }
    }

    /// Returns the status of the process if it has ended.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.wait_with(libc::WNOHANG)
    }

    /// Waits until the process has ended.
    pub fn wait(&mut self) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.wait_with(0)? {
                return Ok(status);
            }
        }
    }

    fn wait_with(&mut self, options: libc::c_int) -> io::Result<Option<ExitStatus>> {
        if self.status.is_some() {
            return Ok(self.status);
        }
        let mut status = 0;
        // SAFETY: the status is written to a local variable.
        match unsafe { libc::waitpid(self.pid, &raw mut status, options) } {
            0 => Ok(None),
            -1 => match io::Error::last_os_error() {
                e if e.kind() == io::ErrorKind::Interrupted => Ok(None),
                e => Err(e),
            },
            _ => {
                let status = self.supervisor.verdict().map_or(status, |it| libc::W_EXITCODE(it, 0));
                self.status = Some(ExitStatus::from_raw(status));
                Ok(self.status)
            }
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        drop(self.wait());
    }
}
