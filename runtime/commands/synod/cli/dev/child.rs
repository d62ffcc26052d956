//! Verbs as child processes, which know of no other node and never outlive `synod dev`.

use crate::cli::detach::end_with_parent;
use crate::cli::test;
use rustix::fs::{MemfdFlags, OFlags, fcntl_setfl, memfd_create};
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// How long a child may take to clean up before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How much of the end of a verb's output is shown.
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

/// Returns the command of a verb on this data folder.
pub(super) fn command(verb: &str, data: &Path) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    // These variables may name the user's real node, its peers or its keys.
    for (name, _) in std::env::vars_os() {
        if name.as_encoded_bytes().starts_with(b"SYNOD_")
            && name != synod_prolog::installation::VARIABLE
        {
            command.env_remove(name);
        }
    }
    command.env(test::ARE_OPTIONAL, "1");
    // In a group of its own the child gets no Ctrl-C, so that the children can be stopped in order.
    command.arg(verb).arg("--data").arg(data).stdin(Stdio::null()).process_group(0);
    end_with_parent(command.as_std_mut());
    Ok(command)
}

/// Asks a child to end, and waits until it has.
pub(super) async fn stop(child: &mut Child) {
    if let Some(pid) = child.id().and_then(|id| Pid::from_raw(id.cast_signed()))
        && (kill_process(pid, Signal::TERM).is_err()
            || timeout(STOP_TIMEOUT, child.wait()).await.is_err())
    {
        drop(child.kill().await);
    }
}

/// A verb whose output is kept until it has ended.
pub(super) struct Job {
    child: Child,
    output: File,
}

/// How a verb has ended.
pub(super) struct Ended {
    pub(super) is_success: bool,
    /// Its stdout and stderr, in the order in which they were written.
    pub(super) output: String,
}

impl Job {
    pub(super) fn start(verb: &str, data: &Path, args: &[OsString]) -> io::Result<Self> {
        // Unlike a pipe, a file does not hold the verb up while nobody reads.
        let output = File::from(memfd_create(verb, MemfdFlags::CLOEXEC)?);
        fcntl_setfl(&output, OFlags::APPEND)?;
        let (stdout, stderr) = (output.try_clone()?, output.try_clone()?);
        let child = command(verb, data)?.args(args).stdout(stdout).stderr(stderr).spawn()?;
        Ok(Self { child, output })
    }

    pub(super) async fn ended(&mut self) -> io::Result<Ended> {
        let is_success = self.child.wait().await?.success();
        Ok(Ended { is_success, output: end_of(&self.output)? })
    }

    pub(super) async fn stop(&mut self) {
        stop(&mut self.child).await;
    }
}

/// Returns the end of what a child has written to a file.
pub(super) fn end_of(mut file: &File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(MAX_OUTPUT_BYTES)))?;
    file.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
