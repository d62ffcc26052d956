//! The high-water mark of a log: how far it has been synced.
//!
//! A log that has lost its end looks like one whose last write a crash has interrupted. A voter that believed this could
//! elect a leader that lacks committed entries. The mark is written after each sync and is not synced itself, so it costs
//! one system call, and is never ahead of what was safe.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use synod_core::log::{Log, Reader};
use synod_store::FsDisk;
use synod_store::files::{HAS_SYNCED, SYNCED};

/// A segment's name and a length of it. The ends of a log only ever ascend.
pub(crate) type End = (PathBuf, u64);

/// Returns the end of a log that has no pending records.
pub(crate) fn end_of(log: &Log<FsDisk>) -> End {
    log.segments().next_back().map(|last| (last.file, last.bytes)).unwrap_or_default()
}

/// How far a log that is read without its space has to go. Read it before the log, which a running node extends.
#[derive(Debug, Default)]
pub struct SyncedEnd(Option<End>);

impl SyncedEnd {
    /// Reads it from a space's folder.
    pub fn read(folder: &Path) -> Self {
        // A segment without bytes may have no file yet.
        Self(HighWater::read(folder).ok().flatten().filter(|(_, bytes)| *bytes > 0))
    }

    /// Whether the log had come further than to a length of a segment.
    pub fn is_after(&self, end: &(PathBuf, u64)) -> bool {
        self.0.as_ref().is_some_and(|synced| synced > end)
    }

    /// Says how far the log had come, if it ends before that.
    pub fn lost_by(&self, log: &Reader<FsDisk>) -> Option<String> {
        let end = log.files().pop().map(|last| (last.file, last.bytes)).unwrap_or_default();
        let (segment, bytes) = self.0.as_ref().filter(|_| self.is_after(&end))?;
        Some(format!(
            "its log has lost its end: {} had been synced up to byte {bytes}",
            segment.display()
        ))
    }
}

/// The file of the mark.
pub(crate) struct HighWater {
    file: File,
    /// Tells the file from a copy, which may have been taken later than that of the log.
    inode: u64,
}

/// The file of the mark has none, or is gone.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Damaged;

impl HighWater {
    /// Creates the file with a synced mark, so that no crash leaves one that could be taken for damage.
    pub(crate) fn create(folder: &Path, end: &End) -> io::Result<Self> {
        let path = folder.join(SYNCED);
        let new = path.with_extension("new");
        let file = File::create(&new)?;
        let mark = Self { inode: file.metadata()?.ino(), file };
        mark.raise(end)?;
        mark.file.sync_data()?;
        fs::rename(new, path)?;
        if !folder.join(HAS_SYNCED).exists() {
            File::open(folder)?.sync_all()?;
            File::create(folder.join(HAS_SYNCED))?;
        }
        Ok(mark)
    }

    pub(crate) fn raise(&self, (segment, bytes): &End) -> io::Result<()> {
        let line = format!("{} {bytes:020} {:020}\n", segment.display(), self.inode);
        self.file.write_all_at(line.as_bytes(), 0)
    }

    /// Returns the mark of a space's folder, if it has one of its own.
    pub(crate) fn read(folder: &Path) -> Result<Option<End>, Damaged> {
        let path = folder.join(SYNCED);
        let Ok(own) = fs::metadata(&path) else {
            return if folder.join(HAS_SYNCED).exists() { Err(Damaged) } else { Ok(None) };
        };
        let line = fs::read_to_string(&path).map_err(|_| Damaged)?;
        let words: Vec<&str> = line.split_whitespace().collect();
        let [segment, bytes, inode] = words[..] else { return Err(Damaged) };
        let number = |digits: &str| digits.parse::<u64>().map_err(|_| Damaged);
        let end = (segment.into(), number(bytes)?);
        Ok((number(inode)? == own.ino()).then_some(end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_is_read_back_but_not_from_a_copy_and_its_damage_is_noticed() {
        let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        assert_eq!(HighWater::read(folder.path()), Ok(None));
        let first = ("01.log".into(), 1);
        let mark = HighWater::create(folder.path(), &first).unwrap();
        assert_eq!(HighWater::read(folder.path()), Ok(Some(first)));
        for end in [("01.log".into(), 123_456), ("02.log".into(), 70)] {
            mark.raise(&end).unwrap();
            assert_eq!(HighWater::read(folder.path()), Ok(Some(end)));
        }
        fs::copy(folder.path().join(SYNCED), other.path().join(SYNCED)).unwrap();
        assert_eq!(HighWater::read(other.path()), Ok(None));
        for damaged in [&[0; 60][..], b"", b"02.log 70", b"02.log 7x 1", &[0xff]] {
            fs::write(folder.path().join(SYNCED), damaged).unwrap();
            assert_eq!(HighWater::read(folder.path()), Err(Damaged));
        }
        fs::remove_file(folder.path().join(SYNCED)).unwrap();
        assert_eq!(HighWater::read(folder.path()), Err(Damaged));
    }
}
