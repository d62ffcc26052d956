//! The sandbox: a program starts no other program, opens no socket, writes no file, reaches no other process, and reads
//! only its own folder.
//!
//! A program may load native code, so nothing in its process can be trusted, and the kernel restricts all threads: seccomp
//! by what the numbers of a system call show ([`calls`]), landlock by paths ([`paths`]). The [`supervisor`] is a thread of
//! the node. It names in the agent's log what is refused, decides what a filter cannot, and backs up the watchdog.

mod calls;
mod channel;
mod decision;
mod filter;
mod limits;
mod memory_files;
pub(crate) mod paths;
mod permissions;
mod processes;
mod stopped;
pub(crate) mod supervisor;

use super::diagnostics::warn;
use super::watchdog::Watchdog;
use crate::frame::Start;
use channel::Greeting;
use permissions::Permissions;
use rustix::process::{Resource, Rlimit, setrlimit};
use std::io;
use std::os::fd::{OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::{Mutex, OnceLock, PoisonError};

/// The most open files, the engine's own included.
const MAX_FILES: u64 = 256;

/// The socket to the supervisor, until the sandbox is entered.
static SUPERVISOR: Mutex<Option<UnixStream>> = Mutex::new(None);
/// The descriptors that were left open by whatever has started the node.
static INHERITED: OnceLock<Vec<RawFd>> = OnceLock::new();

/// Takes the socket to the supervisor, which a node sends before its first frame.
pub(crate) fn prepare(node: &UnixStream) -> io::Result<()> {
    // SAFETY: takes numbers only. All that this process has opened so far has the flag `FD_CLOEXEC`.
    let is_inherited = |fd: &RawFd| *fd > 2 && unsafe { libc::fcntl(*fd, libc::F_GETFD) } == 0;
    INHERITED.get_or_init(|| processes::numbers_in("/proc/self/fd").filter(is_inherited).collect());
    let socket = crate::passing::receive(node)?.pop().map(UnixStream::from);
    *SUPERVISOR.lock().unwrap_or_else(PoisonError::into_inner) = socket;
    Ok(())
}

/// Restricts the process as `start` says. Only the calling thread may fork from here on.
pub(super) fn enter(start: &Start, watchdog: &Watchdog) -> io::Result<()> {
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    let supervisor = SUPERVISOR.lock().unwrap_or_else(PoisonError::into_inner).take();
    if !start.sandbox.on {
        return Ok(());
    }
    let supervisor =
        supervisor.ok_or_else(|| io::Error::other("the supervisor process is missing"))?;
    filter::probe().map_err(lacking("filter its system calls (seccomp)"))?;
    for fd in INHERITED.get().into_iter().flatten() {
        // SAFETY: nothing owns the descriptor, and only one call comes this far.
        unsafe { libc::close(*fd) };
    }
    setrlimit(Resource::Nofile, Rlimit { current: Some(MAX_FILES), maximum: Some(MAX_FILES) })?;
    let permissions = Permissions::of(start);
    if permissions.is_native && !Path::new("/proc/thread-self/children").exists() {
        return Err(too_weak("this kernel does not list child processes (CONFIG_PROC_CHILDREN)"));
    }
    if permissions.is_native && !processes::has_own_ids() {
        return Err(too_weak("/proc belongs to another PID namespace"));
    }
    // No fork drops out of the supervisor's sight when its parent ends.
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
        .map_err(io::Error::from)
        .map_err(lacking("adopt orphaned processes (PR_SET_CHILD_SUBREAPER)"))?;
    // The first call may read `/proc`, and panics if it cannot.
    std::hint::black_box(rustix::param::page_size());
    let has_landlock = paths::restrict(&permissions)?;
    if !has_landlock {
        if permissions.is_native {
            return Err(too_weak("this kernel has no landlock (added in Linux 5.13)"));
        }
        if !permissions.writable.is_empty() {
            let text = "--allow-write needs landlock (Linux 5.13), which this kernel lacks. If you \
                 trust the program, run it with --no-sandbox";
            return Err(io::Error::other(text));
        }
        warn(format_args!("this kernel has no landlock: reading of files is not restricted"));
    }
    if permissions.is_native && permissions.names_paths() {
        repeat_calls_after(libc::SIGUSR2);
    }
    let greeting = Greeting {
        start: Start { files: Vec::new(), ..start.clone() },
        machine: rustix::thread::gettid().as_raw_pid(),
        has_landlock,
        log: rustix::stdio::stderr().try_clone_to_owned()?.into(),
        output: rustix::stdio::stdout().try_clone_to_owned()?.into(),
        progress: watchdog.progress_file()?,
        listener: restrict_calls(&permissions, has_landlock)?,
    };
    greeting.send(&supervisor)?;
    watchdog.set_supervisor(supervisor);
    Ok(())
}

/// Names what the sandbox needs and is refused, as by gVisor or by a container's own filter.
fn lacking(ability: &str) -> impl FnOnce(io::Error) -> io::Error {
    move |error| {
        io::Error::other(format!(
            "this kernel or container runtime does not let a process {ability}: {error}. \
             If you trust the program, run it with --no-sandbox"
        ))
    }
}

fn too_weak(why: &str) -> io::Error {
    io::Error::other(format!(
        "SWI-Prolog can load native code, which cannot be confined here: {why}. \
         If you trust the program, run it with --no-sandbox"
    ))
}

/// Installs the filter. Returns the descriptor that tells of stopped calls, if the kernel gives one.
fn restrict_calls(permissions: &Permissions, has_landlock: bool) -> io::Result<Option<OwnedFd>> {
    let install =
        |listens| filter::install(&calls::rules(permissions, has_landlock, listens), listens);
    install(true).or_else(|error| {
        let why = match error.raw_os_error() {
            Some(libc::EBUSY) => {
                "the node already runs under a seccomp listener, as in some container runtimes"
                    .into()
            }
            _ => format!("this kernel lacks seccomp notifications (they need Linux 5.7): {error}"),
        };
        if permissions.is_native {
            return Err(too_weak(&why));
        }
        warn(format_args!("system calls that the sandbox refuses cannot be logged: {why}"));
        install(false).map_err(lacking("install a filter of system calls (seccomp)"))
    })
}

/// Keeps a signal from failing a call that waits for the supervisor. It still ends a sleep.
fn repeat_calls_after(signal: i32) {
    // SAFETY: the action is the one that the kernel has filled in, with one more flag.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action);
        action.sa_flags |= libc::SA_RESTART;
        libc::sigaction(signal, &raw const action, std::ptr::null_mut());
    }
}
