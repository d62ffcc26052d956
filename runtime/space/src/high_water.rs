//! The high-water mark of a log: how far it has been synced.
//!
//! A log that has lost its end looks like one whose last write a crash has interrupted. A voter that believed this could
//! elect a leader that lacks committed entries. The mark is written after each sync and is not synced itself, so it costs
//! one system call, and is never ahead of what was safe.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use synod_core::log::Log;
use synod_store::FsDisk;
use synod_store::files::SYNCED;

/// A segment's name and a length of it. The ends of a log only ever ascend.
pub(crate) type End = (PathBuf, u64);

/// Returns the end of a log that has no pending records.
pub(crate) fn end_of(log: &Log<FsDisk>) -> End {
    log.segments().next_back().map(|last| (last.file, last.bytes)).unwrap_or_default()
}

/// The file of the mark.
pub(crate) struct HighWater {
    file: File,
    /// Tells the file from a copy, which may have been taken later than that of the log.
    inode: u64,
}

impl HighWater {
    pub(crate) fn open(folder: &Path) -> io::Result<Self> {
        let mut options = File::options();
        let file = options.write(true).create(true).truncate(false).open(folder.join(SYNCED))?;
        Ok(Self { inode: file.metadata()?.ino(), file })
    }

    pub(crate) fn raise(&self, (segment, bytes): &End) -> io::Result<()> {
        let line = format!("{} {bytes:020} {:020}\n", segment.display(), self.inode);
        self.file.write_all_at(line.as_bytes(), 0)
    }

    /// Returns the mark of a space's folder, if it has one of its own.
    pub(crate) fn read(folder: &Path) -> Option<End> {
        let path = folder.join(SYNCED);
        let (line, own) = (fs::read_to_string(&path).ok()?, fs::metadata(&path).ok()?.ino());
        let words: Vec<&str> = line.split_whitespace().collect();
        let [segment, bytes, inode] = words[..] else { return None };
        (inode.parse() == Ok(own)).then_some((segment.into(), bytes.parse().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_read_back_but_not_from_a_copy_or_from_zeros() {
        let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let mark = HighWater::open(folder.path()).unwrap();
        assert_eq!(HighWater::read(folder.path()), None);
        for end in [("01.log".into(), 123_456), ("02.log".into(), 70)] {
            mark.raise(&end).unwrap();
            assert_eq!(HighWater::read(folder.path()), Some(end));
        }
        fs::copy(folder.path().join(SYNCED), other.path().join(SYNCED)).unwrap();
        assert_eq!(HighWater::read(other.path()), None);
        fs::write(folder.path().join(SYNCED), [0; 60]).unwrap();
        assert_eq!(HighWater::read(folder.path()), None);
    }
}
