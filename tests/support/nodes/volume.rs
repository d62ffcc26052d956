//! A disk of its own for a data folder. It takes only the memory that is used.

use std::path::{Path, PathBuf};
use std::process::Command;

/// It is unmounted on drop.
pub(crate) struct Volume {
    pub(crate) folder: PathBuf,
    bytes: u64,
}

impl Volume {
    pub(crate) fn new(folder: &Path, bytes: u64) -> Self {
        std::fs::create_dir_all(folder).unwrap();
        let volume = Self { folder: folder.to_owned(), bytes };
        volume.mount();
        volume
    }

    /// Replaces it by an empty one.
    pub(crate) fn wipe(&self) {
        self.run("umount", &["--lazy"]);
        self.mount();
    }

    /// Leaves it so many bytes to be filled, or all that it had.
    pub(crate) fn limit(&self, free: Option<u64>) {
        let disk = rustix::fs::statvfs(&self.folder).unwrap();
        let used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize;
        let size = free.map_or(self.bytes, |free| used + free);
        // In a user namespace the kernel refuses its present options, which name the owner as outside.
        self.run("mount", &["--options-mode=ignore", "-o", &format!("remount,size={size}")]);
    }

    fn mount(&self) {
        let options = format!("size={},mode=0700", self.bytes);
        self.run("mount", &["-t", "tmpfs", "-o", &options, "tmpfs"]);
    }

    fn run(&self, program: &str, flags: &[&str]) {
        let done = Command::new(program).args(flags).arg(&self.folder).status();
        assert!(done.unwrap().success(), "{program} {flags:?} {}", self.folder.display());
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        self.run("umount", &["--lazy"]);
    }
}
