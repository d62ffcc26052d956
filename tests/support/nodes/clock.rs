//! Wrong wall clocks: libfaketime adds an offset from a file to a node's wall clock, and leaves its monotonic clock
//! alone.

use crate::support::skip;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The library's path on Debian, below a folder for the architecture.
const LIBRARY: &str = "faketime/libfaketime.so.1";

/// The wall clocks of all nodes.
pub(crate) struct Clocks {
    library: PathBuf,
}

impl Clocks {
    /// Skips the test if the library is not installed.
    pub(crate) fn new(test: &str) -> Option<Self> {
        let folders = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
        let mut libraries = folders.map(|folder| folder.path().join(LIBRARY));
        let library = libraries.find(|path| path.exists());
        if library.is_none() {
            skip(test, "libfaketime is not installed");
        }
        library.map(|library| Self { library })
    }

    /// Makes a command use the clock of this folder.
    pub(crate) fn give(&self, command: &mut Command, folder: &Path) {
        command.env("LD_PRELOAD", &self.library);
        command.env("FAKETIME_TIMESTAMP_FILE", file(folder));
        // Without a cache, the file is read each time.
        command.env("FAKETIME_NO_CACHE", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        command.env("NO_FAKE_STAT", "1").env("FAKETIME_DISABLE_SHM", "1");
    }

    /// Sets the offset of a node's clock in seconds.
    pub(crate) fn set(&self, folder: &Path, seconds: i64) {
        // The file is replaced atomically, since invalid contents would end the process.
        let aside = folder.join("clock.new");
        std::fs::write(&aside, format!("{seconds:+}\n")).unwrap();
        std::fs::rename(aside, file(folder)).unwrap();
    }
}

fn file(folder: &Path) -> PathBuf {
    folder.join("clock")
}
