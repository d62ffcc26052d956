//! What the supervisor does with a stopped call.

use super::calls::{CHANGES, FORK, OPEN, THREAD, WRITING};
use super::channel::Greeting;
use super::memory_files::MemoryFiles;
use super::permissions::{Permissions, RESOLVER};
use super::processes;
use super::stopped::{Answer, Call};
use crate::engine::watchdog::Progress;
use rustix::fs::{AtFlags, CWD, Mode, OFlags, Timespec, Timestamps};
use rustix::io::Errno;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};

/// The most threads of a process, the engine's own included.
const MAX_THREADS: u64 = 1024;
/// What libraries try to read by themselves, and can do without.
const PROBED: &[&str] = &["/proc/self", "/proc/sys", "/sys", "/etc/nsswitch.conf"];

/// The answer, and the words that follow "the sandbox refused" in the log.
type Decision = (Answer, Option<String>);

const PERMITTED: Decision = (Answer::Continue, None);

fn refused(what: impl Into<String>) -> Decision {
    (Answer::Fail(libc::EACCES), Some(what.into()))
}

/// Decides the calls of one engine.
pub(super) struct Judge<'a> {
    pub(super) pid: i32,
    pub(super) engine: &'a Greeting,
    pub(super) permissions: Permissions,
}

impl Judge<'_> {
    pub(super) fn decide(&self, call: &Call, files: &mut MemoryFiles) -> Decision {
        // Without landlock, the filter stops only those that write.
        let by_landlock =
            if self.engine.has_landlock { Answer::Continue } else { Answer::Fail(libc::EACCES) };
        if let Some(&(_, path)) = OPEN.iter().find(|it| it.0 == call.number) {
            return (by_landlock, self.refusal_to_open(call, path));
        }
        if let Some(&(_, paths, has_folder)) = CHANGES.iter().find(|it| it.0 == call.number) {
            let mut paths = paths.iter().filter_map(|n| call.path(*n, has_folder));
            let is_outside =
                |path: &PathBuf| entry(path).is_some_and(|it| !self.permissions.may_write(&it));
            return (by_landlock, paths.find(is_outside).as_deref().map(to_change));
        }
        let first = call.args[0] as i32;
        match call.number {
            libc::SYS_clone if first == THREAD && self.permissions.is_native => {
                if processes::status(call.thread, &["Threads"]) < MAX_THREADS {
                    return PERMITTED;
                }
                (Answer::Fail(libc::EAGAIN), Some(format!("more than {MAX_THREADS} threads")))
            }
            libc::SYS_clone if first == FORK && self.may_fork(call.thread) => PERMITTED,
            libc::SYS_clone => refused("to start a process"),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_fork | libc::SYS_vfork => refused("to start a process"),
            libc::SYS_execve => {
                refused(format!("to run {:?}", call.path(0, false).unwrap_or_default()))
            }
            libc::SYS_kill | libc::SYS_tgkill if self.is_fork(first) => PERMITTED,
            libc::SYS_kill | libc::SYS_tgkill => refused(format!("a signal to process {first}")),
            libc::SYS_socket | libc::SYS_socketpair if self.permissions.net => {
                refused("a socket that is neither TCP nor UDP")
            }
            libc::SYS_socket | libc::SYS_socketpair => refused("a socket (--allow-net)"),
            libc::SYS_memfd_create if self.is_fork(call.thread) => {
                let fd =
                    self.engine.listener.as_ref().and_then(|it| call.give(it, files.create()?));
                (fd.map_or(Answer::Fail(libc::EMFILE), Answer::Done), None)
            }
            libc::SYS_mmap | libc::SYS_memfd_create => refused("shared memory"),
            #[cfg(target_arch = "x86_64")]
            libc::SYS_chmod => self.set_mode(call.path(0, false), call.args[1]),
            libc::SYS_fchmod => self.set_mode(call.file(0), call.args[1]),
            libc::SYS_fchmodat => self.set_mode(call.path(1, true), call.args[2]),
            libc::SYS_utimensat => self.set_times(call),
            number => refused(format!("the system call {number}")),
        }
    }

    fn is_fork(&self, process: i32) -> bool {
        processes::forks(self.pid).contains(&process)
    }

    /// An engine has one fork, which may have another. One thread of each may fork, so no two calls pass at a time.
    fn may_fork(&self, thread: i32) -> bool {
        let forks = processes::forks(self.pid);
        Progress::read(&self.engine.progress).is_forking
            && (forks.is_empty() && thread == self.engine.machine || forks == [thread])
    }

    fn refusal_to_open(&self, call: &Call, argument: usize) -> Option<String> {
        let path = call.path(argument, argument > 0)?;
        if call.args[argument + 1] as i32 & WRITING != 0 {
            let real = path.canonicalize().ok().or_else(|| entry(&path));
            let is_refused = !self.permissions.may_write(real.as_ref().unwrap_or(&path));
            return is_refused.then(|| format!("to write {path:?} (--allow-write)"));
        }
        let is_among = |paths: &[&str]| paths.iter().any(|it| path.starts_with(it));
        if is_among(PROBED) || self.permissions.may_read(&path.canonicalize().ok()?) {
            return None;
        }
        Some(match self.permissions.is_native && is_among(RESOLVER) {
            true => "to resolve a name (--allow-net)".into(),
            false => format!("to read {path:?} (--allow-read)"),
        })
    }

    fn set_mode(&self, path: Option<PathBuf>, mode: u64) -> Decision {
        let mode = Mode::from_raw_mode(mode as u32) - Mode::SUID - Mode::SGID;
        self.change(path, OFlags::empty(), |file| rustix::fs::chmod(file, mode))
    }

    fn set_times(&self, call: &Call) -> Decision {
        let mut words = [0, libc::UTIME_NOW, 0, libc::UTIME_NOW].map(i64::to_ne_bytes);
        if call.args[2] != 0 && call.read(2, words.as_flattened_mut()) != Some(size_of_val(&words))
        {
            return (Answer::Fail(libc::EFAULT), None);
        }
        let words = words.map(i64::from_ne_bytes);
        let time = |n: usize| Timespec { tv_sec: words[n], tv_nsec: words[n + 1] };
        let times = Timestamps { last_access: time(0), last_modification: time(2) };
        let path = if call.args[1] == 0 { call.file(0) } else { call.path(1, true) };
        let follows = call.args[3] as i32 & libc::AT_SYMLINK_NOFOLLOW == 0;
        let flags = if follows { OFlags::empty() } else { OFlags::NOFOLLOW };
        self.change(path, flags, |file| rustix::fs::utimensat(CWD, file, &times, AtFlags::empty()))
    }

    /// Makes a change that landlock does not see. The file is opened first, so the one that is checked is the one changed.
    fn change(
        &self,
        path: Option<PathBuf>,
        flags: OFlags,
        change: impl FnOnce(&str) -> Result<(), Errno>,
    ) -> Decision {
        let Some(path) = path else { return refused("to change a file") };
        let opened = rustix::fs::open(&path, flags | OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
        let decided = opened.and_then(|file| {
            let link = format!("/proc/self/fd/{}", file.as_raw_fd());
            let is_granted =
                |real: PathBuf| self.permissions.may_write(&real) && real != Path::new("/dev/null");
            if !std::fs::read_link(&link).is_ok_and(is_granted) {
                return Ok(refused(to_change(&path)));
            }
            change(&link).map(|()| (Answer::Done(0), None))
        });
        decided.unwrap_or_else(|error| (Answer::Fail(error.raw_os_error()), None))
    }
}

fn to_change(path: &Path) -> String {
    format!("to change {path:?} (--allow-write)")
}

/// Resolves all of a path but its last name, which need not exist.
fn entry(path: &Path) -> Option<PathBuf> {
    Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?))
}
