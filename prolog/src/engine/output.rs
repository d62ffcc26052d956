//! What the program prints: a memory file that is the process's standard output. It is drained after each handler, so
//! that the output belongs to the run that printed it.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Whether [`put`] was called since the output was last drained.
static WAS_PUT: AtomicBool = AtomicBool::new(false);

/// The memory file behind descriptor 1.
#[derive(Debug)]
pub(super) struct Output {
    file: File,
}

impl Output {
    /// Duplicates descriptor 1 and sets it to append.
    pub(super) fn open() -> io::Result<Self> {
        let file: OwnedFd = rustix::io::fcntl_dupfd_cloexec(rustix::stdio::stdout(), 3)?;
        let flags = rustix::fs::fcntl_getfl(&file)?;
        rustix::fs::fcntl_setfl(&file, flags | rustix::fs::OFlags::APPEND)?;
        Ok(Self { file: file.into() })
    }

    /// Returns the number of bytes that were not drained yet.
    pub(super) fn len(&self) -> u64 {
        length(&self.file)
    }

    /// Drains the output, where the machine has not run since that was last done. Most often this needs no system call.
    pub(super) fn drain_own(&mut self) -> Vec<u8> {
        if WAS_PUT.load(Relaxed) { self.drain() } else { Vec::new() }
    }

    /// Returns and removes all that was printed.
    pub(super) fn drain(&mut self) -> Vec<u8> {
        WAS_PUT.store(false, Relaxed);
        // The machine's user_output is this process's, which keeps an unfinished line. Writing to a memory file fails
        // only at the engine's memory limit.
        let _ = io::stdout().flush();
        let len = self.len();
        if len == 0 {
            return Vec::new();
        }
        let mut bytes = vec![0; usize::try_from(len).unwrap_or(0)];
        let is_read = self.file.read_exact_at(&mut bytes, 0).is_ok();
        let is_cut = self.file.set_len(0).is_ok();
        if is_read && is_cut { bytes } else { Vec::new() }
    }

    /// Returns another handle of the file, for the watchdog.
    pub(super) fn try_clone(&self) -> io::Result<File> {
        self.file.try_clone()
    }
}

/// Adds to the output what was printed earlier or elsewhere.
pub(super) fn put(bytes: &[u8]) -> io::Result<()> {
    WAS_PUT.store(true, Relaxed);
    let mut stdout = io::stdout();
    stdout.write_all(bytes).and_then(|()| stdout.flush())
}

/// Does something, and discards what it prints.
pub(crate) fn discarded(action: impl FnOnce()) -> io::Result<()> {
    io::stdout().flush()?;
    let kept = rustix::io::fcntl_dupfd_cloexec(rustix::stdio::stdout(), 3)?;
    rustix::stdio::dup2_stdout(File::options().write(true).open("/dev/null")?)?;
    action();
    io::stdout().flush()?;
    Ok(rustix::stdio::dup2_stdout(kept)?)
}

/// Returns the length of a memory file.
pub(super) fn length(file: &File) -> u64 {
    rustix::fs::fstat(file.as_fd()).map_or(0, |stat| u64::try_from(stat.st_size).unwrap_or(0))
}
