//! A system call that the filter has stopped (`seccomp_unotify(2)`).
//!
//! Its numbers are fixed. What they point to can be changed by another thread, so no call continues on account of that.

use std::ffi::{CStr, OsStr};
use std::fs::File;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

pub(super) struct Call {
    id: u64,
    pub(super) number: i64,
    pub(super) args: [u64; 6],
    /// The caller, which may be in a fork.
    pub(super) thread: i32,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Answer {
    Continue,
    /// The supervisor has made the call, with this result.
    Done(i32),
    Fail(i32),
}

impl Call {
    /// Takes the call of which the listener has told, unless a signal has ended it.
    pub(super) fn receive(listener: &OwnedFd) -> Option<Self> {
        // SAFETY: the kernel expects zeros and fills in a call, which consists of numbers.
        let call = unsafe {
            let mut call: libc::seccomp_notif = std::mem::zeroed();
            let request = libc::SECCOMP_IOCTL_NOTIF_RECV;
            (libc::ioctl(listener.as_raw_fd(), request, &raw mut call) == 0).then_some(call)?
        };
        let (number, thread) = (call.data.nr.into(), call.pid.cast_signed());
        Some(Self { id: call.id, number, args: call.data.args, thread })
    }

    pub(super) fn answer(&self, listener: &OwnedFd, answer: Answer) {
        let (val, error, flags) = match answer {
            Answer::Continue => (0, 0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            Answer::Done(result) => (result.into(), 0, 0),
            Answer::Fail(error) => (0, -error, 0),
        };
        let mut response = libc::seccomp_notif_resp { id: self.id, val, error, flags };
        // SAFETY: the response is complete, and the kernel copies it. The call fails if the caller has gone meanwhile.
        unsafe {
            libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response)
        };
    }

    /// Gives the caller a descriptor for a file, and returns its number.
    pub(super) fn give(&self, listener: &OwnedFd, file: &File) -> Option<i32> {
        let srcfd = file.as_raw_fd().cast_unsigned();
        let added =
            libc::seccomp_notif_addfd { id: self.id, flags: 0, srcfd, newfd: 0, newfd_flags: 0 };
        // SAFETY: the request is complete, and the kernel copies it.
        let fd = unsafe {
            libc::ioctl(listener.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_ADDFD, &raw const added)
        };
        (fd >= 0).then_some(fd)
    }

    /// Reads what an argument points to, and returns the number of bytes.
    pub(super) fn read(&self, argument: usize, bytes: &mut [u8]) -> Option<usize> {
        let memory = File::open(format!("/proc/{}/mem", self.thread)).ok()?;
        memory.read_at(bytes, self.args[argument]).ok()
    }

    /// Returns the path of the descriptor that an argument is.
    pub(super) fn file(&self, argument: usize) -> Option<PathBuf> {
        self.path_of(self.args[argument] as i32)
    }

    fn path_of(&self, fd: i32) -> Option<PathBuf> {
        let link = if fd == libc::AT_FDCWD { "cwd".into() } else { format!("fd/{fd}") };
        std::fs::read_link(format!("/proc/{}/{link}", self.thread)).ok()
    }

    /// Returns the path that an argument points to, made absolute. If the call `has_folder`, that is the argument before.
    pub(super) fn path(&self, argument: usize, has_folder: bool) -> Option<PathBuf> {
        let mut bytes = [0; libc::PATH_MAX as usize];
        let len = self.read(argument, &mut bytes)?;
        let name = CStr::from_bytes_until_nul(&bytes[..len]).ok()?;
        let path = Path::new(OsStr::from_bytes(name.to_bytes()));
        if path.is_absolute() {
            return Some(path.into());
        }
        let folder =
            if has_folder { self.file(argument - 1) } else { self.path_of(libc::AT_FDCWD) };
        Some(folder?.join(path))
    }
}
