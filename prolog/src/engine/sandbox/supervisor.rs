//! The supervisor of the sandbox: a thread without restrictions. The kernel notifies it of each call that seccomp stops
//! (`seccomp_unotify(2)`). It logs refused calls and makes them fail. Calls that landlock decides continue, and are
//! logged if landlock will refuse them.
//!
//! A handler of SIGSYS could not do this, because a program is started with all signals blocked.

use super::calls::{AT, FILES, OPEN, PROGRAMS, SOCKETS};
use super::filter::{self, Action};
use super::permissions::Permissions;
use crate::engine::diagnostics::warn;
use seccompiler::BpfProgram;
use std::ffi::OsString;
use std::fs::File;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::{io, thread};

/// The size of the thread's stack. The thread only formats lines.
const STACK_BYTES: usize = 256 << 10;

/// The thread, which waits for a descriptor to listen to, and for whether there is landlock.
pub(super) struct Supervisor {
    listener: SyncSender<(OwnedFd, bool)>,
}

impl Supervisor {
    /// Starts the thread.
    pub(super) fn start(permissions: Permissions) -> io::Result<Self> {
        let (listener, listeners) = sync_channel(1);
        let thread = thread::Builder::new().name("supervisor".into()).stack_size(STACK_BYTES);
        thread.spawn(move || serve(&permissions, &listeners))?;
        Ok(Self { listener })
    }

    /// Restricts the system calls of the calling thread.
    pub(super) fn restrict_calls(
        self,
        permissions: &Permissions,
        has_landlock: bool,
    ) -> io::Result<()> {
        debug_assert!(has_landlock || permissions.writable.is_empty());
        let filter = |action| filter::program(permissions, has_landlock, action);
        match install(&mut filter(Action::Notify)?, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER) {
            Ok(fd) => {
                // SAFETY: the kernel has returned a new descriptor, which nothing else owns.
                let listener = unsafe { OwnedFd::from_raw_fd(fd) };
                let ended = |_| io::Error::other("the supervisor has ended");
                self.listener.send((listener, has_landlock)).map_err(ended)
            }
            Err(error) => {
                let why = match error.raw_os_error() {
                    Some(libc::EBUSY) => {
                        "what started the node listens already, as some container runtimes do"
                            .into()
                    }
                    _ => format!("this kernel tells nobody (Linux 5.0 does): {error}"),
                };
                warn(format_args!("what the sandbox refuses is not named here: {why}"));
                install(&mut filter(Action::Refuse)?, 0).map(drop)
            }
        }
    }
}

/// Installs a filter on the calling thread. With the flag for it, returns the descriptor that receives notifications.
fn install(program: &mut BpfProgram, flags: libc::c_ulong) -> io::Result<i32> {
    let len = u16::try_from(program.len()).map_err(io::Error::other)?;
    let filter = libc::sock_fprog { len, filter: program.as_mut_ptr().cast() };
    // SAFETY: the prctl takes numbers only. The filter has `len` instructions in the kernel's layout, and the kernel
    // copies and checks them.
    let result = unsafe {
        if libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 {
            return Err(io::Error::last_os_error());
        }
        let set = libc::SECCOMP_SET_MODE_FILTER;
        libc::syscall(libc::SYS_seccomp, set, flags, &raw const filter)
    };
    i32::try_from(result).ok().filter(|result| *result >= 0).ok_or_else(io::Error::last_os_error)
}

fn serve(permissions: &Permissions, listeners: &Receiver<(OwnedFd, bool)>) {
    // The sender is dropped if there is nothing to listen to.
    let Ok((listener, has_landlock)) = listeners.recv() else { return };
    loop {
        // SAFETY: the kernel expects zeros and fills in a call, which consists of numbers.
        let call = unsafe {
            let mut call: libc::seccomp_notif = std::mem::zeroed();
            let received =
                libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call);
            if received == 0 { Ok(call) } else { Err(io::Error::last_os_error()) }
        };
        let call = match call {
            Ok(call) => call,
            // The call was interrupted before it could be received.
            Err(e) if matches!(e.raw_os_error(), Some(libc::EINTR | libc::ENOENT)) => continue,
            Err(e) => return warn(format_args!("the sandbox no longer logs what it refuses: {e}")),
        };
        let number = i64::from(call.data.nr);
        // The caller may be a forked child.
        let (process, args) = (call.pid, call.data.args);
        let is_allowed = permissions.allow(&Call { number, args, process });
        // Without landlock, the filter stops no call that may continue.
        let (error, flags) = match is_allowed && has_landlock {
            true => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            false => (-libc::EACCES, 0),
        };
        let mut response = libc::seccomp_notif_resp { id: call.id, val: 0, error, flags };
        // SAFETY: the response is complete, and the kernel copies it. The call fails if the caller has gone meanwhile.
        unsafe {
            libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response);
        }
    }
}

/// A system call that was stopped.
struct Call {
    number: i64,
    args: [u64; 6],
    /// The id of the calling thread.
    process: u32,
}

impl Permissions {
    /// Returns whether a call may continue. Logs it if it is refused, here or by landlock.
    fn allow(&self, call: &Call) -> bool {
        let number = call.number;
        if OPEN.contains(&number) {
            return self.allow_open(call);
        }
        if let Some((_, paths)) = FILES.iter().find(|(file, _)| *file == number) {
            let mut paths = paths.iter().map(|n| call.path(*n).unwrap_or_default());
            let refused = paths.find(|path| !is_beneath(path, &self.writable));
            if let Some(path) = &refused {
                warn(format_args!("the sandbox refused to change {path:?} (--allow-write)"));
            }
            return refused.is_none();
        }
        if SOCKETS.contains(&number) {
            warn(format_args!("the sandbox refused a socket (--allow-net)"));
        } else if number == libc::SYS_clone || PROGRAMS.contains(&number) {
            match number {
                libc::SYS_execve | libc::SYS_execveat => {
                    let path = call.path(usize::from(number == libc::SYS_execveat));
                    warn(format_args!("the sandbox refused to run {:?}", path.unwrap_or_default()));
                }
                _ => warn(format_args!("the sandbox refused to start a process")),
            }
        } else {
            warn(format_args!("the sandbox refused the system call {number}"));
        }
        false
    }

    fn allow_open(&self, call: &Call) -> bool {
        let at = usize::from(AT.contains(&call.number));
        let flags = call.args[at + 1] as i32;
        let writes = flags & libc::O_ACCMODE != libc::O_RDONLY
            || flags & (libc::O_CREAT | libc::O_TRUNC) != 0
            || flags & libc::O_TMPFILE == libc::O_TMPFILE;
        let path = call.path(at).unwrap_or_default();
        if writes {
            let is_allowed = is_beneath(&path, &self.writable);
            if !is_allowed {
                warn(format_args!("the sandbox refused to write {path:?} (--allow-write)"));
            }
            // Landlock checks the path again: the program could have changed it in its memory.
            return is_allowed;
        }
        let is_own = path.starts_with("/proc/self/fd");
        if !is_own
            && path.exists()
            && !is_beneath(&path, &self.readable)
            && !is_beneath(&path, &self.writable)
        {
            warn(format_args!("the sandbox refused to read {path:?} (--allow-read)"));
        }
        true
    }
}

/// Returns whether a path, which need not exist, is in one of these folders.
fn is_beneath(path: &Path, folders: &[PathBuf]) -> bool {
    let canonical = path.canonicalize().or_else(|_| {
        let folder = path.parent().unwrap_or(path).canonicalize()?;
        Ok::<_, io::Error>(folder.join(path.file_name().unwrap_or_default()))
    });
    let Ok(canonical) = canonical else { return false };
    let folders = folders.iter().filter_map(|folder| folder.canonicalize().ok());
    folders.into_iter().any(|folder| canonical.starts_with(folder))
}

impl Call {
    /// Returns the path that an argument points to, made absolute.
    fn path(&self, argument: usize) -> Option<PathBuf> {
        let mut bytes = [0; libc::PATH_MAX as usize];
        let from = *self.args.get(argument)?;
        let process = format!("/proc/{}", self.process);
        let memory = File::open(format!("{process}/mem")).ok()?;
        let len = memory.read_at(&mut bytes, from).ok()?;
        let end = bytes[..len].iter().position(|byte| *byte == 0)?;
        let path = PathBuf::from(OsString::from_vec(bytes[..end].to_vec()));
        if path.is_absolute() {
            return Some(path);
        }
        let folder = match argument.checked_sub(1).filter(|_| AT.contains(&self.number)) {
            Some(folder) if self.args[folder] as i32 != libc::AT_FDCWD => {
                let fd = self.args[folder] as i32;
                std::fs::read_link(format!("{process}/fd/{fd}")).ok()?
            }
            _ => std::fs::read_link(format!("{process}/cwd")).ok()?,
        };
        Some(folder.join(path))
    }
}
