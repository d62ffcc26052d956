//! Repair of a damaged log with the entries of another member's.
//!
//! The valid records are copied to a new log. After a damaged part, entries are looked up in the other log.
//! If that has one, both had the same entries before it (Raft's log matching property), and those are taken
//! from there. The other log may be far behind: it only has to reach past the damage.

use super::disk::{Disk, DiskError, File};
use super::index::Segment;
use super::record::{self, Header, HeaderFlaw, MAX_HEADER, MAX_RECORD, Record};
use super::recover::{before_damage, proven, segments};
use super::scan::{Scan, Step};
use super::{
    AppendError, Entry, HardState, Limits, Log, OpenError, Position, ReadError, Reader, SpaceId,
    SyncError,
};
use std::path::{Path, PathBuf};

/// The new log is synced after this many bytes of entries.
const SYNC_BYTES: usize = 4 << 20;

/// What a repair has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repaired {
    /// The number of damaged parts.
    pub parts: u64,
    /// The name of the last segment of the damaged log, and up to which byte it was copied.
    pub end: (PathBuf, u64),
}

/// Why a log cannot be repaired.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RepairError {
    /// No record is damaged.
    #[error("no record of the log is damaged")]
    Whole,
    /// Nothing tells what the damaged part held.
    #[error(
        "the damage reaches the log's last entry or its last vote, which cannot be repaired \
         from another log"
    )]
    AtEnd,
    /// The other log does not cover a damaged part.
    #[error(
        "the entries {from} to {to} are needed, and the other log lacks them or has different \
         ones: use the log of another member"
    )]
    Lacking {
        /// The first entry that is needed.
        from: u64,
        /// The first valid entry after the damage.
        to: u64,
    },
    /// A log cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The other log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The valid records contradict each other.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The new log cannot be written.
    #[error(transparent)]
    Sync(#[from] SyncError),
}

/// Returns a reader of another member's log, up to its own first damage.
pub fn valid_part<D: Disk>(disk: &D, dir: &Path, space: SpaceId) -> Result<Reader<D>, OpenError> {
    let index = before_damage(disk, dir, space)?;
    let end = index.segments.last().map_or(0, |segment| segment.bytes);
    Ok(Reader::new(disk, dir, &index, end))
}

/// Writes the log in `dir` to the new folder `to`, with entries of `other` for its damaged parts. Changes nothing else.
pub fn repair<D: Disk>(
    disk: &D,
    (dir, to): (&Path, &Path),
    space: SpaceId,
    other: &Reader<D>,
) -> Result<Repaired, RepairError> {
    let (numbers, _) = segments(disk, dir)?;
    let (mut copy, mut end) = (None, (PathBuf::new(), 0));
    for (nth, &number) in numbers.iter().enumerate() {
        let name = PathBuf::from(Segment::file_name(number));
        let scan_from = |offset| {
            let file = disk.open_read(&dir.join(&name))?;
            file.len().map(|len| Scan::new(file, number, offset, len))
        };
        let mut scan = scan_from(0)?;
        let header = header(&mut scan, &dir.join(&name), space)?;
        let copy = match &mut copy {
            Some(copy) => copy,
            None => {
                let after = header.as_ref().map_or(Position::default(), |header| header.after);
                let log = Log::create(disk.clone(), to, space, after, Limits::default())?;
                copy.insert(NewLog::new(log, other))
            }
        };
        if let Some(header) = header {
            copy.begin_segment(&header, nth > 0 && number != numbers[nth - 1] + 1)?;
        }
        while !copy.records(&mut scan)? {
            // As at a start, what nothing proves to have been safe is a torn tail.
            if nth + 1 == numbers.len() && !proven(&mut scan_from(scan.offset())?, scan.offset())? {
                break;
            }
            copy.note_damage();
            skip_damage(&mut scan)?;
        }
        end = (name, scan.offset());
    }
    let copy = copy.ok_or_else(|| OpenError::Empty(dir.to_path_buf()))?;
    if copy.parts == 0 {
        return Err(RepairError::Whole);
    }
    if copy.lacks_entries || copy.state.is_none() {
        return Err(copy.unmatched.unwrap_or(RepairError::AtEnd));
    }
    copy.log.close()?;
    Ok(Repaired { parts: copy.parts, end })
}

/// Reads a segment's header; `None` if it is damaged.
fn header<F: File>(
    scan: &mut Scan<F>,
    file: &Path,
    expected: SpaceId,
) -> Result<Option<Header>, OpenError> {
    scan.fill(MAX_HEADER)?;
    let file = file.to_path_buf();
    match Header::parse(scan.rest(), scan.number()) {
        Ok((Header { space: found, .. }, _)) if found != expected => {
            Err(OpenError::OtherSpace { file, found, expected })
        }
        Ok((header, len)) => {
            scan.pass(len);
            Ok(Some(header))
        }
        Err(HeaderFlaw::OtherVersion(version)) => Err(OpenError::OtherVersion { file, version }),
        Err(HeaderFlaw::Flaw(_)) => Ok(None),
    }
}

/// Goes on to the next valid record, or to the end of the file.
fn skip_damage<F: File>(scan: &mut Scan<F>) -> Result<(), DiskError> {
    while scan.fill(1)? {
        // Enough for `peek_batch`, unless the file ends.
        scan.fill(32)?;
        if record::peek_batch(scan.rest()).is_some_and(|batch| batch <= scan.offset())
            && matches!(scan.step(MAX_RECORD, record::parse)?, Step::Item(_))
        {
            break;
        }
        scan.pass(1);
    }
    Ok(())
}

/// The log that is being written.
struct NewLog<'a, D: Disk> {
    log: Log<D>,
    other: &'a Reader<D>,
    parts: u64,
    /// Whether no entry that the other log has, too, has followed the last damage yet.
    lacks_entries: bool,
    /// The error if none does, though there are entries.
    unmatched: Option<RepairError>,
    /// The last hard state, unless damage has followed it.
    state: Option<HardState>,
    unsynced_bytes: usize,
}

impl<'a, D: Disk> NewLog<'a, D> {
    fn new(log: Log<D>, other: &'a Reader<D>) -> Self {
        Self {
            log,
            other,
            parts: 0,
            lacks_entries: false,
            unmatched: None,
            state: None,
            unsynced_bytes: 0,
        }
    }

    fn note_damage(&mut self) {
        self.parts += u64::from(!self.lacks_entries);
        (self.lacks_entries, self.state) = (true, None);
    }

    fn begin_segment(&mut self, header: &Header, is_after_gap: bool) -> Result<(), RepairError> {
        if is_after_gap || header.after != self.log.last() {
            self.note_damage();
        }
        self.state = Some(header.hard_state);
        self.write_state()
    }

    /// Copies records. Returns false at an invalid one, and true at the end of the file.
    fn records<F: File>(&mut self, scan: &mut Scan<F>) -> Result<bool, RepairError> {
        loop {
            let parsed = match scan.step(MAX_RECORD, record::parse)? {
                Step::Item(parsed) => parsed,
                Step::Flaw(_) => return Ok(false),
                Step::End => return Ok(true),
            };
            match parsed.record {
                Record::Entry { kind, at: Position { term, index }, data } => {
                    self.entry(&Entry { term, index, kind, data: scan.slice(data) })?;
                }
                Record::HardState(state) => self.state = Some(state),
                Record::Restart(at) => {
                    self.log.sync()?;
                    self.log.install(at)?;
                    (self.lacks_entries, self.unmatched) = (false, None);
                }
                Record::Closed => {}
            }
            self.write_state()?;
            scan.pass(parsed.len);
        }
    }

    fn entry(&mut self, entry: &Entry) -> Result<(), RepairError> {
        if self.lacks_entries {
            // The damaged part may have replaced entries, but none that was committed.
            let (from, to) = (self.log.hard_state().commit + 1, entry.index);
            let is_covered = (self.other.first_index()..=to).contains(&from)
                && to <= self.other.last_index()
                && self.other.read(to, to + 1, 0)?.first() == Some(entry);
            if !is_covered {
                // A later leader may have replaced this entry in both logs.
                self.unmatched.get_or_insert(RepairError::Lacking { from, to });
                return Ok(());
            }
            (self.lacks_entries, self.unmatched) = (false, None);
            for entry in self.other.entries(from, to)? {
                self.append(entry?)?;
            }
        }
        self.append(entry.clone())
    }

    fn append(&mut self, entry: Entry) -> Result<(), RepairError> {
        self.unsynced_bytes += entry.data.len() + size_of::<Entry>();
        self.log.append(&[entry], None)?;
        if self.unsynced_bytes >= SYNC_BYTES {
            self.unsynced_bytes = 0;
            self.log.sync()?;
        }
        Ok(())
    }

    /// Writes the last hard state, once the entries that it commits are there.
    fn write_state(&mut self) -> Result<(), RepairError> {
        let Some(state) = self.state.filter(|_| !self.lacks_entries) else { return Ok(()) };
        let written = self.log.hard_state();
        let state = state.with_term(written.term).with_commit(written.commit);
        Ok(self.log.append(&[], Some(state))?)
    }
}
