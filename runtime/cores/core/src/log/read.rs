//! Reading of entries. A reader sees the valid entries that were safe when it was created.

use super::disk::{Disk, DiskError, Why};
use super::index::{Index, Segment, SegmentInfo};
use super::record::{self, Flaw, MAX_RECORD, Record};
use super::recover::Damage;
use super::scan::{Scan, Step};
use super::{Entry, Position};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The entries of a log at one moment. It can be used on any thread, and is cheap to clone and to keep.
#[derive(Clone, Debug)]
pub struct Reader<D> {
    disk: D,
    dir: PathBuf,
    segments: Arc<[Arc<Segment>]>,
    /// The last entry.
    last: u64,
    first: u64,
    /// The length of the safe part of the last segment.
    end: u64,
}

/// Why entries cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The entry was compacted away, perhaps after the reader was created.
    #[error("entry {asked} has been compacted away: the log begins at {first}")]
    Compacted {
        /// The requested entry.
        asked: u64,
        /// The first available entry, as far as known.
        first: u64,
    },
    /// The file was damaged after the log was opened.
    #[error(transparent)]
    Damaged(#[from] Damage),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
}

impl<D: Disk> Reader<D> {
    /// `end` is the length of the safe part of the last segment, or 0 if its file has not been created yet.
    pub(super) fn new(disk: &D, dir: &Path, index: &Index, end: u64) -> Self {
        Self {
            disk: disk.clone(),
            dir: dir.to_path_buf(),
            segments: index.segments.as_slice().into(),
            last: index.last.index,
            first: index.first(),
            end,
        }
    }

    /// The index of the first entry, or that of the next one if there is none.
    pub fn first_index(&self) -> u64 {
        self.first
    }

    /// The index of the last entry.
    pub fn last_index(&self) -> u64 {
        self.last
    }

    /// The files of the log, and how much of each was safe. That part never changes.
    pub fn files(&self) -> Vec<SegmentInfo> {
        let mut files: Vec<SegmentInfo> =
            self.segments.iter().map(|segment| (&**segment).into()).collect();
        if let Some(last) = files.last_mut() {
            last.bytes = self.end;
        }
        // The file of the last segment may not have been created yet.
        files.retain(|file| file.bytes > 0);
        files
    }

    /// Returns the entries from index `from` up to, but not including, `to`, one by one.
    pub fn entries(&self, from: u64, to: u64) -> Result<Entries<D>, ReadError> {
        if from < self.first && from < to {
            return Err(ReadError::Compacted { asked: from, first: self.first });
        }
        let to = to.min(self.last.saturating_add(1));
        Ok(Entries { reader: self.clone(), next: from, to, run: None })
    }

    /// Returns the entries from `from` up to, but not including, `to`, as long as their payloads fit into `max_bytes`.
    /// The first one is always included.
    pub fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Entry>, ReadError> {
        let mut bytes = 0;
        let mut read = Vec::new();
        for entry in self.entries(from, to)? {
            let entry = entry?;
            bytes += entry.data.len();
            if bytes > max_bytes && !read.is_empty() {
                break;
            }
            read.push(entry);
        }
        Ok(read)
    }
}

/// An iterator over entries. An error is the last item.
#[derive(Debug)]
pub struct Entries<D: Disk> {
    reader: Reader<D>,
    next: u64,
    to: u64,
    /// The segment that is being read, its path, and the last entry to read from it.
    run: Option<(Scan<D::File>, PathBuf, u64)>,
}

impl<D: Disk> Iterator for Entries<D> {
    type Item = Result<Entry, ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.next >= self.to {
            return None;
        }
        let entry = self.read().transpose();
        if !matches!(entry, Some(Ok(_))) {
            self.to = self.next;
        }
        entry
    }
}

impl<D: Disk> Entries<D> {
    fn read(&mut self) -> Result<Option<Entry>, ReadError> {
        loop {
            let Some((scan, file, last)) = &mut self.run else {
                if self.seek()? {
                    continue;
                }
                return Ok(None);
            };
            let offset = scan.offset();
            let damage = |what| Damage { file: file.clone(), offset, index: self.next, what };
            let parsed = match scan.step(MAX_RECORD, record::parse)? {
                Step::Item(parsed) => parsed,
                Step::Flaw(flaw) => return Err(damage(flaw).into()),
                // The remaining entries of the run are not safe yet.
                Step::End => return Ok(None),
            };
            let Record::Entry { kind, at, data } = parsed.record else {
                scan.pass(parsed.len);
                continue;
            };
            if at.index > self.next {
                let what = Flaw::OutOfOrder { due: self.next, found: at.index };
                return Err(damage(what).into());
            }
            let found = at.index == self.next;
            let data = found.then(|| scan.slice(data));
            scan.pass(parsed.len);
            if let Some(data) = data {
                self.next += 1;
                if at.index == *last {
                    self.run = None;
                }
                let Position { term, index } = at;
                return Ok(Some(Entry { term, index, kind, data }));
            }
        }
    }

    /// Finds the run that contains the next entry. Returns whether there is one.
    fn seek(&mut self) -> Result<bool, ReadError> {
        let Reader { disk, dir, segments, end, .. } = &self.reader;
        let behind =
            |segment: &Arc<Segment>| segment.runs.last().is_none_or(|r| r.last < self.next);
        let Some(nth) = segments.iter().position(|segment| !behind(segment)) else {
            return Ok(false);
        };
        let segment = &segments[nth];
        let Some(run) = segment.runs.iter().find(|run| run.last >= self.next) else {
            return Ok(false);
        };
        let end = if nth + 1 == segments.len() { *end } else { segment.bytes };
        let start = run.seek(self.next);
        if start >= end {
            return Ok(false);
        }
        let file = dir.join(Segment::file_name(segment.number));
        let open = match disk.open_read(&file) {
            Ok(open) => open,
            Err(e) if e.why == Why::NotFound => {
                // Segments are removed from the oldest on.
                let later = segments[nth + 1..].iter().find_map(|later| later.runs.first());
                let first = later.map_or(self.reader.last.saturating_add(1), |run| run.first);
                return Err(ReadError::Compacted { asked: self.next, first });
            }
            Err(e) => return Err(e.into()),
        };
        let scan = Scan::new(open, segment.number, start, end);
        self.run = Some((scan, file, run.last));
        Ok(true)
    }
}
