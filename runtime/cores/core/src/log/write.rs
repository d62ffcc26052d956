//! Writing of a log: one write and one sync for all pending records, and a new segment when one is full.

use super::disk::{Disk, DiskError, File, Why};
use super::error::{AppendError, CompactError, SyncError};
use super::index::{Index, Segment, SegmentInfo};
use super::read::{ReadError, Reader};
use super::record::{Header, MAX_OVERHEAD, Place};
use super::recover::{self, OpenError, Recovered};
use super::{Entry, HardState, Limits, MAX_KIND, MAX_PAYLOAD, Position, READ_CHUNK, SpaceId};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The memory that an empty write buffer keeps, in bytes.
const MAX_IDLE_BUFFER: usize = 1 << 20;

/// The largest batch that zeros are written after, in bytes. Larger ones are rare.
const MAX_PADDED_BATCH: usize = 16 << 10;

/// A log that is open for writing.
#[derive(Debug)]
pub struct Log<D: Disk> {
    disk: D,
    dir: PathBuf,
    space: SpaceId,
    limits: Limits,
    /// The entries, including pending ones.
    index: Index,
    hard_state: HardState,
    /// The last segment; `None` until its file is created.
    active: Option<Active<D::File>>,
    /// The previous segment, as long as zeros may follow its records.
    previous: Option<Active<D::File>>,
    /// The header of a segment whose file is not created yet.
    header: Vec<u8>,
    /// Pending records, which will be written after the safe part.
    pending: Vec<u8>,
    failed: Option<DiskError>,
    /// Whether the next batch begins a new segment.
    starts_segment: bool,
}

/// A segment that is being written.
///
/// Syncing takes longer if the write has extended the file: by a third without a journal, and by another write or two
/// with one. So zeros are written after the records, and later records replace them.
#[derive(Debug)]
struct Active<F> {
    file: F,
    /// The length of the safe part, which consists of records, in bytes.
    safe: u64,
    /// The length of the file. Zeros follow the safe part.
    len: u64,
}

impl<F: File> Active<F> {
    fn new(file: F, safe: u64) -> Self {
        Self { file, safe, len: safe }
    }

    /// Writes records, followed by `zeros` zeros if the file has to be extended.
    fn write(&mut self, records: &mut Vec<u8>, zeros: usize) -> Result<(), DiskError> {
        let count = records.len();
        let end = self.safe + count as u64;
        if end > self.len && count <= MAX_PADDED_BATCH && zeros > 0 {
            records.resize(count + zeros, 0);
            let written = self.file.write_at(self.safe, records);
            records.truncate(count);
            if written.is_ok() {
                self.len = end + zeros as u64;
                return Ok(());
            }
            // There may be enough space without the zeros.
            self.cut()?;
        }
        self.file.write_at(self.safe, records)?;
        self.len = self.len.max(end);
        Ok(())
    }

    /// Truncates the file to its safe part.
    fn cut(&mut self) -> Result<(), DiskError> {
        self.file.truncate(self.safe)?;
        self.len = self.safe;
        Ok(())
    }

    /// Removes the zeros at the end.
    fn finish(&mut self) -> Result<(), DiskError> {
        if self.len == self.safe {
            return Ok(());
        }
        self.cut()?;
        self.file.sync_data()
    }
}

impl<D: Disk> Log<D> {
    /// Creates a log in `dir`, which may exist. Its entries begin after `after`: the default for a new space, or the
    /// position of a snapshot for a space that is joined.
    pub fn create(
        disk: D,
        dir: &Path,
        space: SpaceId,
        after: Position,
        limits: Limits,
    ) -> Result<Self, OpenError> {
        disk.create_dir(dir)?;
        disk.sync_dir(dir.parent().unwrap_or(Path::new("")))?;
        // A crash may have left the first segment without a header, which is not a log for `open`.
        match recover::recover(&disk, dir, None) {
            Err(OpenError::Empty(_)) => {}
            Ok(_) => return Err(OpenError::Exists(dir.to_path_buf())),
            Err(e) => return Err(e),
        }
        let hard_state = HardState::default().with_term(after.term).with_commit(after.index);
        let (dir, index) = (dir.to_path_buf(), Index::new(after));
        let mut log = Self {
            disk,
            dir,
            space,
            limits,
            index,
            hard_state,
            active: None,
            previous: None,
            header: Vec::new(),
            pending: Vec::new(),
            failed: None,
            starts_segment: false,
        };
        log.begin_segment();
        log.create_segment().map_err(|e| match e {
            SyncError::Full(e) | SyncError::Failed(e) => OpenError::Disk(e),
        })?;
        Ok(log)
    }

    /// Opens the log in `dir`: reads and verifies all of it, and cuts off a torn tail.
    pub fn open(
        disk: D,
        dir: &Path,
        space: SpaceId,
        limits: Limits,
    ) -> Result<(Self, Recovered), OpenError> {
        let found = recover::recover(&disk, dir, Some(space))?;
        if let Some(number) = found.without_header {
            disk.remove(&dir.join(Segment::file_name(number)))?;
        }
        let Some(segment) = found.index.segments.last() else {
            return Err(OpenError::Empty(dir.to_path_buf()));
        };
        let file = disk.open(&dir.join(Segment::file_name(segment.number)))?;
        if file.len()? > segment.bytes {
            file.truncate(segment.bytes)?;
        }
        // What was read may only be in the page cache, if just the process was killed. After a failed sync, the kernel
        // considers such pages written. So everything that is not proven to be safe is written again.
        rewrite(&file, found.proven, segment.bytes)?;
        file.sync_data()?;
        disk.sync_dir(dir)?;
        let active = Some(Active::new(file, segment.bytes));
        let mut log = Self {
            disk,
            dir: dir.to_path_buf(),
            space,
            limits,
            hard_state: found.recovered.hard_state,
            index: found.index,
            active,
            previous: None,
            header: Vec::new(),
            pending: Vec::new(),
            failed: None,
            starts_segment: false,
        };
        if found.recovered.hard_state != found.hard_state {
            log.place().hard_state(&mut log.pending, log.hard_state);
        }
        Ok((log, found.recovered))
    }

    /// Appends entries and then a hard state, either everything or nothing. They are safe after [`Log::sync`].
    pub fn append(
        &mut self,
        entries: &[Entry],
        hard_state: Option<HardState>,
    ) -> Result<(), AppendError> {
        let hard_state = hard_state.filter(|state| *state != self.hard_state);
        let bytes = self.check(entries, hard_state)?;
        if bytes == 0 {
            return Ok(());
        }
        self.begin_batch();
        self.pending.reserve(bytes);
        let place = self.place();
        for entry in entries {
            let offset = place.batch + self.pending.len() as u64;
            self.index.entry(Position { term: entry.term, index: entry.index }, offset);
            place.entry(&mut self.pending, entry);
        }
        if let Some(state) = hard_state {
            place.hard_state(&mut self.pending, state);
            self.hard_state = state;
        }
        Ok(())
    }

    /// Adopts a snapshot that is safe: everything up to `at` is committed, and unless the log contains that entry, it
    /// continues after it and drops all others. Returns whether it does. Must be called with the snapshot that a node
    /// starts from, and with one that was received from another voter. The change is safe after [`Log::sync`].
    pub fn install(&mut self, at: Position) -> Result<bool, ReadError> {
        if at.index <= self.hard_state.commit {
            return Ok(false);
        }
        let held = self.read(at.index, at.next(), 0)?;
        let restarts = held.first().is_none_or(|entry| entry.term != at.term);
        self.begin_batch();
        self.hard_state = self.hard_state.with_term(at.term).with_commit(at.index);
        let (place, state) = (self.place(), self.hard_state);
        if restarts {
            place.restart(&mut self.pending, at);
            self.index.restart(at);
        }
        place.hard_state(&mut self.pending, state);
        Ok(restarts)
    }

    /// Writes all pending records and makes them safe, with one write and one `fdatasync`.
    pub fn sync(&mut self) -> Result<(), SyncError> {
        if let Some(failed) = &self.failed {
            return Err(SyncError::Failed(failed.clone()));
        }
        if self.pending.is_empty() {
            return Ok(());
        }
        if self.active.is_none() {
            self.create_segment()?;
        }
        let Some(active) = &mut self.active else { return Ok(()) };
        if let Err(e) = active.write(&mut self.pending, self.limits.ahead_bytes) {
            // A partial write must not remain before the records that are written next.
            let undone = active.cut();
            return Err(self.write_failed(e, undone));
        }
        if let Err(e) = active.file.sync_data() {
            return Err(self.fail(e));
        }
        active.safe += self.pending.len() as u64;
        self.index.set_length(active.safe);
        self.pending.clear();
        self.pending.shrink_to(MAX_IDLE_BUFFER);
        Ok(())
    }

    /// Writes all pending records and a record of the proper end.
    pub fn close(mut self) -> Result<(), SyncError> {
        self.sync()?;
        let place = self.place();
        place.closed(&mut self.pending);
        self.sync()?;
        match self.active.as_mut().map_or(Ok(()), Active::finish) {
            Ok(()) => Ok(()),
            Err(e) => Err(self.fail(e)),
        }
    }

    /// Removes the oldest segments whose entries are all at most `upto`, except for the last segment. Returns their
    /// number. A snapshot that includes entry `upto` must be safe.
    pub fn compact(&mut self, upto: u64) -> Result<usize, CompactError> {
        self.compact_at_most(upto, usize::MAX)
    }

    /// Like [`Log::compact`], but removes at most `most` segments, because each removal waits for the disk.
    pub fn compact_at_most(&mut self, upto: u64, most: usize) -> Result<usize, CompactError> {
        // Records that replace the segments' entries must be safe first.
        self.sync()?;
        let mut removed = 0;
        while let [oldest, _, ..] = &self.index.segments[..] {
            if removed >= most {
                break;
            }
            if oldest.runs.last().is_some_and(|run| run.last > upto) {
                break;
            }
            self.disk.remove(&self.dir.join(Segment::file_name(oldest.number)))?;
            self.index.remove_oldest();
            // One by one, so that a crash leaves no gap.
            if let Err(e) = self.disk.sync_dir(&self.dir) {
                return Err(self.fail(e).into());
            }
            removed += 1;
        }
        Ok(removed)
    }

    /// Returns the entries from index `from` up to, but not including, `to`, as far as they are safe and their payloads
    /// fit into `max_bytes`. The first one is always included.
    pub fn read(&self, from: u64, to: u64, max_bytes: usize) -> Result<Vec<Entry>, ReadError> {
        self.reader().read(from, to, max_bytes)
    }

    /// Returns a reader of the entries that are safe now, for any thread.
    pub fn reader(&self) -> Reader<D> {
        let end = self.active.as_ref().map_or(0, |active| active.safe);
        Reader::new(&self.disk, &self.dir, &self.index, end)
    }

    /// The latest hard state, including a pending one.
    pub fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The index of the first entry, or that of the next one if there is none.
    pub fn first_index(&self) -> u64 {
        self.index.first()
    }

    /// The entry before the first one; if its term is unknown, the first entry.
    pub fn before(&self) -> Position {
        self.index.before()
    }

    /// The first of the entries of each term after `index`.
    pub fn terms(&self, index: u64) -> Vec<Position> {
        self.index.terms(index)
    }

    /// The last entry, including pending ones, or the position after which the log begins.
    pub fn last(&self) -> Position {
        self.index.last
    }

    /// The size of the pending records, in bytes.
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// The files, from oldest to newest.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = SegmentInfo> + '_ {
        self.index.segments.iter().map(|segment| SegmentInfo::from(&**segment))
    }

    /// The size of the log after entry `index`, in bytes. Only whole segments are counted, so it may be too high.
    pub fn bytes_after(&self, index: u64) -> u64 {
        let is_behind =
            |segment: &&Arc<Segment>| segment.runs.last().is_none_or(|r| r.last > index);
        let files: u64 = self.index.segments.iter().filter(is_behind).map(|s| s.bytes).sum();
        files + self.pending.len() as u64
    }

    /// Makes the next batch begin a new segment, unless the last one is empty. Only whole segments can be removed.
    pub fn roll(&mut self) {
        self.starts_segment = self.index.segments.last().is_some_and(|last| !last.runs.is_empty());
    }

    /// The size of the log including pending records, in bytes.
    pub fn bytes(&self) -> u64 {
        self.index.segments.iter().map(|s| s.bytes).sum::<u64>() + self.pending.len() as u64
    }

    /// Checks whether the entries and the hard state can be appended, and returns their maximum length in bytes.
    fn check(
        &self,
        entries: &[Entry],
        hard_state: Option<HardState>,
    ) -> Result<usize, AppendError> {
        let mut bytes = if hard_state.is_some() { MAX_OVERHEAD } else { 0 };
        let mut last = self.index.last;
        let commit = self.hard_state.commit;
        for (nth, &Entry { term, index, kind, ref data }) in entries.iter().enumerate() {
            let next = last.precedes(Position { term, index });
            let supersedes = nth == 0 && index <= last.index && index > commit;
            if !next && !supersedes {
                return Err(AppendError::OutOfOrder { found: index, last: last.index, commit });
            }
            if kind > MAX_KIND {
                return Err(AppendError::Kind { index, kind });
            }
            if data.len() > MAX_PAYLOAD {
                return Err(AppendError::TooLong { index, len: data.len() });
            }
            bytes = bytes.saturating_add(data.len() + MAX_OVERHEAD);
            last = Position { term, index };
        }
        if let Some(found) = hard_state {
            let was = self.hard_state;
            let back =
                (found.term, found.commit) != (found.term.max(was.term), found.commit.max(commit));
            if back || found.commit > last.index {
                return Err(AppendError::State { found, was, last: last.index });
            }
        }
        let (waiting, room) = (self.pending.len(), self.limits.pending_bytes);
        // A batch of any size fits into an empty buffer; otherwise it could never be written.
        if waiting > 0 && waiting.saturating_add(bytes) > room {
            return Err(AppendError::PendingFull { waiting, room });
        }
        Ok(bytes)
    }

    /// The place of the next record.
    fn place(&self) -> Place {
        let number = self.index.segments.last().map_or(1, |segment| segment.number);
        let batch = self.active.as_ref().map_or(self.header.len() as u64, |active| active.safe);
        Place { number, batch }
    }

    /// Begins a new segment if the last one is full. Records contain their place, so this must not happen within a
    /// batch.
    fn begin_batch(&mut self) {
        let least = if self.starts_segment { 0 } else { self.limits.segment_bytes };
        let is_full = |active: &Active<D::File>| active.safe >= least;
        if self.pending.is_empty() && self.active.as_ref().is_some_and(is_full) {
            self.begin_segment();
        }
    }

    fn begin_segment(&mut self) {
        let before = self.index.segments.last();
        let (number, previous) = before.map_or((1, 0), |before| (before.number + 1, before.bytes));
        let (space, after, hard_state) = (self.space, self.index.last, self.hard_state);
        self.header = Header { space, number, previous, after, hard_state }.encode();
        self.index.push(number, self.header.len() as u64);
        self.previous = self.active.take().or_else(|| self.previous.take());
        self.starts_segment = false;
    }

    /// Creates the file of the segment that was begun, and makes it safe with its header.
    fn create_segment(&mut self) -> Result<(), SyncError> {
        // All but the last segment consist only of records.
        match self.previous.as_mut().map_or(Ok(()), Active::finish) {
            Ok(()) => self.previous = None,
            Err(e) => return Err(self.fail(e)),
        }
        let number = self.place().number;
        let path = self.dir.join(Segment::file_name(number));
        let file = match self.disk.create(&path) {
            Ok(file) => file,
            Err(e) => return Err(self.write_failed(e, Ok(()))),
        };
        if let Err(e) = file.write_at(0, &self.header) {
            let undone = self.disk.remove(&path);
            return Err(self.write_failed(e, undone));
        }
        if let Err(e) = file.sync_data().and_then(|()| self.disk.sync_dir(&self.dir)) {
            return Err(self.fail(e));
        }
        self.active = Some(Active::new(file, self.header.len() as u64));
        Ok(())
    }

    /// Handles a failed write. `undone` is the result of undoing it.
    fn write_failed(&mut self, e: DiskError, undone: Result<(), DiskError>) -> SyncError {
        match (&e.why, undone) {
            (Why::Full, Ok(())) => SyncError::Full(e),
            (Why::Full, Err(e)) => self.fail(e),
            _ => self.fail(e),
        }
    }

    fn fail(&mut self, e: DiskError) -> SyncError {
        self.failed = Some(e.clone());
        SyncError::Failed(e)
    }
}

fn rewrite(file: &impl File, from: u64, to: u64) -> Result<(), DiskError> {
    let mut at = from;
    let mut chunk = vec![0; READ_CHUNK.min((to - from) as usize)];
    while at < to {
        let len = file.read_at(at, &mut chunk)?.min((to - at) as usize);
        if len == 0 {
            break;
        }
        file.write_at(at, &chunk[..len])?;
        at += len as u64;
    }
    Ok(())
}
