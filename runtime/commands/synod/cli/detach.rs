//! Starts a node in the background: this program again, in a session of its own, with stderr in `DATA/node.log`.

use super::foreground::NodeArgs;
use super::user::User;
use rustix::process::{Signal, getpid, getppid, set_parent_process_death_signal};
use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use synod_cli::{Failure, say};
use synod_store::folder::{Access, name_reminder};

const LOG_NAME: &str = "node.log";

/// Starts a node and returns the line that it prints when its control socket is open.
pub(crate) fn start(
    data: &Path,
    node: &NodeArgs,
    user: Option<&User>,
    verbose: u8,
) -> Result<String, Failure> {
    let at =
        |path: &Path, error: std::io::Error| Failure::error(format!("{}: {error}", path.display()));
    DirBuilder::new().recursive(true).mode(0o700).create(data).map_err(|e| at(data, e))?;
    let log_path = data.join(LOG_NAME);
    let log = OpenOptions::new().create(true).append(true).read(true).mode(0o600).open(&log_path);
    let mut log = log.map_err(|error| at(&log_path, error))?;
    if let Some(user) = user {
        user.own_file(&log_path).map_err(|error| at(&log_path, error))?;
    }
    let begins = log.seek(SeekFrom::End(0)).map_err(|error| at(&log_path, error))?;
    let executable = std::env::current_exe().map_err(|error| {
        Failure::error(format!("cannot find the path of the synod executable: {error}"))
    })?;
    let mut command = Command::new(&executable);
    if node.is_for_tests {
        end_with_parent(&mut command);
    }
    let mut child = command
        .args(["up", "--in-background", "--data"])
        .arg(data)
        .args(node.to_args())
        .args(std::iter::repeat_n("-v", verbose.into()))
        .env_remove(super::config_file::VARIABLE)
        .env_remove("SYNOD_JSON")
        .env_remove("SYNOD_VERBOSE")
        .envs(certificate_paths())
        .envs(swipl_path())
        .current_dir("/")
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log.try_clone().map_err(|error| at(&log_path, error))?)
        .spawn()
        .map_err(|error| at(&executable, error))?;
    let mut line = String::new();
    if let Some(stdout) = child.stdout.take() {
        BufReader::new(stdout).read_line(&mut line)?;
    }
    if line.is_empty() {
        drop(child.wait());
        return Err(Failure::error(last_error(&mut log, begins).unwrap_or_else(|| {
            format!("the node ended before it was ready; see {}", log_path.display())
        })));
    }
    // The node has said this in its log, which the user does not see.
    let access = Access::read(data).ok().and_then(|it| it.reminder(&node.access()));
    for reminder in access.into_iter().chain(name_reminder(data, node.name())) {
        say(format_args!("synod: {reminder}"));
    }
    Ok(line.trim_end().to_owned())
}

/// Has the kernel send SIGTERM to a child when the thread that starts it ends, even by `kill -9`.
pub(crate) fn end_with_parent(command: &mut Command) {
    let parent = getpid();
    let ask = move || {
        set_parent_process_death_signal(Some(Signal::TERM))?;
        // No signal comes for a parent that has ended already.
        if getppid() == Some(parent) { Ok(()) } else { Err(rustix::io::Errno::SRCH.into()) }
    };
    // SAFETY: the closure makes two system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(ask) };
}

/// Moves this process to a session of its own, so that it does not end with its terminal.
pub(crate) fn leave_terminal() -> Result<(), Failure> {
    // SAFETY: takes no arguments. rustix relies on a result above 0, which gVisor does not give.
    if unsafe { libc::setsid() } < 0 {
        let error = std::io::Error::last_os_error();
        return Err(Failure::error(format!("cannot start a new session for the node: {error}")));
    }
    Ok(())
}

/// Returns the last error in the log after a position.
fn last_error(log: &mut File, begins: u64) -> Option<String> {
    log.seek(SeekFrom::Start(begins)).ok()?;
    let mut text = String::new();
    log.read_to_string(&mut text).ok()?;
    text.lines().rev().find_map(|line| line.strip_prefix("synod: ")).map(str::to_owned)
}

/// Returns the variable that names `swipl` with an absolute path, unless it is a name to look up in `PATH`.
fn swipl_path() -> Option<(&'static str, std::path::PathBuf)> {
    let name = synod_prolog::installation::VARIABLE;
    let path = std::env::var(name).ok().filter(|path| path.contains('/'))?;
    Some((name, std::path::absolute(path).ok()?))
}

/// Returns the variables for trusted certificates with absolute paths, since the node leaves this folder.
fn certificate_paths() -> impl Iterator<Item = (&'static str, std::ffi::OsString)> {
    ["SSL_CERT_FILE", "SSL_CERT_DIR"].into_iter().filter_map(|name| {
        let paths = std::env::var_os(name)?;
        let absolute = std::env::split_paths(&paths).flat_map(std::path::absolute);
        Some((name, std::env::join_paths(absolute).ok()?))
    })
}
