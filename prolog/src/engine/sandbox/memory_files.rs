//! Memory files for native code. Their pages do not count as resident, so the supervisor makes them, and can take them back.

use crate::engine::output;
use rustix::fs::{MemfdFlags, SealFlags};
use std::fs::File;

/// As many as a fork needs that explains a goal.
const MAX_FILES: usize = 2;

#[derive(Default)]
pub(super) struct MemoryFiles(Vec<Lent>);

/// Dropping it empties the file for good.
struct Lent(File);

impl MemoryFiles {
    /// Makes a file, in the place of the oldest if there are too many.
    pub(super) fn create(&mut self) -> Option<&File> {
        if self.0.len() == MAX_FILES {
            self.0.remove(0);
        }
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        self.0.push(Lent(rustix::fs::memfd_create("synod-lent", flags).ok()?.into()));
        self.0.last().map(|lent| &lent.0)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.iter().map(|lent| output::length(&lent.0)).sum()
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        // Only other seals could fail these calls, and the sandbox permits none.
        let _ = rustix::fs::fcntl_add_seals(&self.0, SealFlags::GROW);
        drop(self.0.set_len(0));
    }
}
