//! Recovery: the state of a log's folder after a crash or damage.
//!
//! Every record of every segment is read and verified. There are three kinds of invalid parts:
//!
//! - A *torn tail* is a write that a crash has interrupted and that was never acknowledged. It can only be at the end
//!   of the last segment, and no later record may prove that it was safe. It is cut off and reported.
//! - *Zeros* at the end of the last segment were written ahead of records, and mark the end.
//! - Everything else is *damage*. The log is rejected with file, offset and index, and nothing is changed, because a
//!   node that continued without that part would contradict what it has acknowledged.
//!
//! The proof is the batch of a record (see `record`): a valid record after the invalid part whose batch includes it.
//! All but the last segment were safe before the next one was begun.

use super::disk::{Disk, DiskError, File, Why};
use super::index::{Index, Segment};
use super::record::{self, Flaw, Header, HeaderFlaw, MAX_HEADER, MAX_RECORD, Record, VERSION};
use super::scan::{Scan, Step};
use super::{HardState, Position, READ_CHUNK, SpaceId};
use std::path::{Path, PathBuf};

/// The number of places after an invalid part that may look like a proof of damage before it counts as proven. In
/// random data there is one in a hundred million bytes; only a malicious payload contains many.
const MAX_FALSE_PROOFS: usize = 4096;

/// The state of a log after recovery.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The latest hard state.
    pub hard_state: HardState,
    /// The index of the first entry, or that of the next one if there is none.
    pub first_index: u64,
    /// The last entry, or the position after which the log was begun.
    pub last: Position,
    /// Whether the log was closed properly and is complete.
    pub clean: bool,
    /// The torn tail that was cut off, if any.
    pub cut: Option<Cut>,
    /// The names of other files in the folder, which are ignored.
    pub ignored: Vec<String>,
}

/// The torn tail of a log, which was never acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: the last {bytes} bytes, from {offset} on, were never written whole: {what}", file.display())]
pub struct Cut {
    /// The segment.
    pub file: PathBuf,
    /// The offset of the torn part.
    pub offset: u64,
    /// The length of the torn part, in bytes.
    pub bytes: u64,
    /// What is wrong there.
    pub what: Flaw,
}

/// A part of a log that was safe and has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} is damaged at byte {offset}, where entry {index} is expected: {what}", file.display())]
pub struct Damage {
    /// The segment.
    pub file: PathBuf,
    /// The offset of the damaged part.
    pub offset: u64,
    /// The first entry that cannot be read.
    pub index: u64,
    /// What is wrong there.
    pub what: Flaw,
}

/// Why a log cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// A part that was safe has changed.
    #[error(transparent)]
    Damaged(#[from] Damage),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// There is no log, or only the beginning of its creation.
    #[error("{} holds no log", .0.display())]
    Empty(PathBuf),
    /// The folder already contains a log.
    #[error("{} holds a log already", .0.display())]
    Exists(PathBuf),
    /// A segment is missing.
    #[error("{} is missing", .0.display())]
    Missing(PathBuf),
    /// The version is not supported.
    #[error(
        "{} is of format {version}, and this Synod reads {VERSION}: use the Synod that wrote it",
        file.display()
    )]
    OtherVersion {
        /// The segment.
        file: PathBuf,
        /// Its version.
        version: u64,
    },
    /// The log belongs to another space.
    #[error("{} belongs to the space {}, not to {}", file.display(), hex(found), hex(expected))]
    OtherSpace {
        /// The segment.
        file: PathBuf,
        /// The space in its header.
        found: SpaceId,
        /// The expected space.
        expected: SpaceId,
    },
}

/// The contents of a folder, which has not been changed.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) index: Index,
    pub(super) space: SpaceId,
    pub(super) recovered: Recovered,
    /// The hard state as it was written.
    pub(super) hard_state: HardState,
    /// The length of the part of the last segment that is proven to be safe.
    pub(super) proven: u64,
    /// The number of a segment without a header, which has to be removed.
    pub(super) without_header: Option<u64>,
}

/// Reads and verifies a whole log. It must belong to `space`, if given.
pub(super) fn recover<D: Disk>(
    disk: &D,
    dir: &Path,
    space: Option<SpaceId>,
) -> Result<Found, OpenError> {
    walk_through(disk, &mut Walk::new(dir, space))
}

/// Returns the entries of a log that precede its first damage.
pub(super) fn before_damage<D: Disk>(
    disk: &D,
    dir: &Path,
    space: SpaceId,
) -> Result<Index, OpenError> {
    let mut walk = Walk::new(dir, Some(space));
    match (walk_through(disk, &mut walk), walk.state) {
        (Ok(found), _) => Ok(found.index),
        (Err(OpenError::Damaged(_) | OpenError::Missing(_)), Some(state)) => Ok(state.index),
        (Err(e), _) => Err(e),
    }
}

fn walk_through<D: Disk>(disk: &D, walk: &mut Walk<'_>) -> Result<Found, OpenError> {
    let dir = walk.dir;
    let (numbers, ignored) = segments(disk, dir)?;
    let mut cut = None;
    let mut without_header = None;
    for (nth, &number) in numbers.iter().enumerate() {
        let last = nth + 1 == numbers.len();
        let file = dir.join(Segment::file_name(number));
        if nth > 0 && number != numbers[nth - 1] + 1 {
            let missing = Segment::file_name(numbers[nth - 1] + 1);
            return Err(OpenError::Missing(dir.join(missing)));
        }
        let handle = disk.open_read(&file)?;
        let len = handle.len()?;
        let mut scan = Scan::new(handle, number, 0, len);
        let Some((offset, what)) = walk.segment(&mut scan, &file, len)? else { continue };
        // Zeros are written ahead of the records.
        let end = if last { find_zeros(disk, &file, offset, len)? } else { len };
        if end == offset && offset > 0 {
            continue;
        }
        if !last || what.is_whole() || proven(&mut scan, offset)? {
            return Err(walk.damage(file, offset, what).into());
        }
        if offset == 0 {
            if len > MAX_HEADER as u64 {
                // Records are written only after the header is safe.
                return Err(walk.damage(file, 0, what).into());
            }
            without_header = Some(number);
        }
        cut = Some(Cut { file, offset, bytes: end - offset, what });
    }
    let Some(State { space, index, hard_state }) = walk.state.take() else {
        return Err(OpenError::Empty(dir.to_path_buf()));
    };
    if hard_state.commit > index.last.index {
        let segment = index.segments.last();
        let (number, offset) = segment.map_or((0, 0), |segment| (segment.number, segment.bytes));
        return Err(OpenError::Damaged(Damage {
            file: dir.join(Segment::file_name(number)),
            offset,
            index: index.last.next(),
            what: Flaw::Commit { commit: hard_state.commit, last: index.last.index },
        }));
    }
    let recovered = Recovered {
        hard_state: hard_state.with_term(index.last.term),
        first_index: index.first(),
        last: index.last,
        clean: walk.clean && cut.is_none(),
        cut,
        ignored,
    };
    let proven = walk.batch.min(index.segments.last().map_or(0, |segment| segment.bytes));
    Ok(Found { index, space, recovered, hard_state, proven, without_header })
}

/// Returns the offset of the zeros at the end of a file, at least `offset`.
fn find_zeros<D: Disk>(disk: &D, file: &Path, offset: u64, len: u64) -> Result<u64, DiskError> {
    let file = disk.open_read(file)?;
    let mut chunk = vec![0; READ_CHUNK];
    let mut end = len;
    while end > offset {
        let from = end.saturating_sub(READ_CHUNK as u64).max(offset);
        let read = file.read_at(from, &mut chunk[..(end - from) as usize])?;
        if let Some(at) = chunk[..read].iter().rposition(|byte| *byte != 0) {
            return Ok(from + at as u64 + 1);
        }
        end = from;
    }
    Ok(offset)
}

/// Returns the numbers of the segments in a folder, ascending, and the names of other files.
pub(super) fn segments<D: Disk>(
    disk: &D,
    dir: &Path,
) -> Result<(Vec<u64>, Vec<String>), OpenError> {
    let names = match disk.list(dir) {
        Err(e) if e.why == Why::NotFound => return Err(OpenError::Empty(dir.to_path_buf())),
        names => names?,
    };
    let (ours, others): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| Segment::number_of(name).is_some());
    let mut numbers: Vec<_> = ours.iter().filter_map(|name| Segment::number_of(name)).collect();
    numbers.sort_unstable();
    Ok((numbers, others))
}

struct State {
    space: SpaceId,
    index: Index,
    hard_state: HardState,
}

/// The state while reading the segments in order.
struct Walk<'a> {
    dir: &'a Path,
    space: Option<SpaceId>,
    /// `None` before the first header.
    state: Option<State>,
    /// The batch of the last record.
    batch: u64,
    /// Whether the last record closed the log.
    clean: bool,
}

impl<'a> Walk<'a> {
    fn new(dir: &'a Path, space: Option<SpaceId>) -> Self {
        Self { dir, space, state: None, batch: 0, clean: false }
    }

    /// Reads a segment up to its end or its first flaw.
    fn segment<F: File>(
        &mut self,
        scan: &mut Scan<F>,
        file: &Path,
        len: u64,
    ) -> Result<Option<(u64, Flaw)>, OpenError> {
        scan.fill(MAX_HEADER)?;
        let header = match Header::parse(scan.rest(), scan.number()) {
            Ok((header, len)) => {
                scan.pass(len);
                header
            }
            Err(HeaderFlaw::OtherVersion(version)) => {
                return Err(OpenError::OtherVersion { file: file.to_path_buf(), version });
            }
            Err(HeaderFlaw::Flaw(flaw)) => return Ok(Some((0, flaw))),
        };
        if let Some(flaw) = self.header(&header, file, scan.offset())? {
            return Ok(Some((0, flaw)));
        }
        let Some(state) = &mut self.state else { return Ok(None) };
        self.batch = scan.offset();
        self.clean = false;
        loop {
            let offset = scan.offset();
            let parsed = match scan.step(MAX_RECORD, record::parse)? {
                Step::Item(parsed) if parsed.batch >= self.batch => parsed,
                Step::Item(_) => return Ok(Some((offset, Flaw::Batch))),
                Step::Flaw(flaw) => return Ok(Some((offset, flaw))),
                Step::End => break,
            };
            self.batch = parsed.batch;
            self.clean = false;
            match parsed.record {
                Record::Entry { at, .. } => {
                    if let Err(flaw) = state.check_next(at) {
                        return Ok(Some((offset, flaw)));
                    }
                    state.index.entry(at, offset);
                }
                Record::HardState(hard_state) => state.hard_state = hard_state,
                Record::Restart(at) => {
                    state.index.restart(at);
                    state.hard_state = state.hard_state.with_commit(at.index);
                }
                Record::Closed => self.clean = true,
            }
            scan.pass(parsed.len);
            state.index.set_length(scan.offset());
        }
        debug_assert_eq!(scan.offset(), len);
        Ok(None)
    }

    /// Compares a header with the segments before it.
    fn header(
        &mut self,
        header: &Header,
        file: &Path,
        len: u64,
    ) -> Result<Option<Flaw>, OpenError> {
        if let Some(expected) = self.space
            && expected != header.space
        {
            let (file, found) = (file.to_path_buf(), header.space);
            return Err(OpenError::OtherSpace { file, found, expected });
        }
        self.space = Some(header.space);
        let state = self.state.get_or_insert_with(|| State {
            space: header.space,
            index: Index::new(header.after),
            hard_state: header.hard_state,
        });
        if let Some(previous) = state.index.segments.last() {
            if previous.bytes != header.previous {
                let what = Flaw::Length { expected: header.previous, found: previous.bytes };
                let number = previous.number;
                let file = self.dir.join(Segment::file_name(number));
                let offset = previous.bytes.min(header.previous);
                return Err(self.damage(file, offset, what).into());
            }
            if state.index.last != header.after {
                let (due, found) = (state.index.last.next(), header.after.next());
                return Ok(Some(Flaw::OutOfOrder { due, found }));
            }
        }
        state.index.push(header.number, len);
        Ok(None)
    }

    fn damage(&self, file: PathBuf, offset: u64, what: Flaw) -> Damage {
        let index = self.state.as_ref().map_or(1, |state| state.index.last.next());
        Damage { file, offset, index, what }
    }
}

impl State {
    /// Whether `at` may be the next entry.
    fn check_next(&self, at: Position) -> Result<(), Flaw> {
        let last = self.index.last;
        let next = last.precedes(at);
        // Committed entries cannot be replaced. Neither can those that were compacted away, because they may have been
        // committed.
        let supersedes = at.index <= last.index && at.index > self.hard_state.commit;
        if next || supersedes {
            Ok(())
        } else {
            Err(Flaw::OutOfOrder { due: last.next(), found: at.index })
        }
    }
}

/// Whether a valid record after `bad` proves that the part at `bad` was safe.
pub(super) fn proven<F: File>(scan: &mut Scan<F>, bad: u64) -> Result<bool, DiskError> {
    let mut candidates = 0;
    while scan.fill(1)? {
        // Enough for `peek_batch`, unless the file ends.
        scan.fill(32)?;
        let offset = scan.offset();
        let reaches = |batch| batch > bad && batch <= offset;
        if record::peek_batch(scan.rest()).is_some_and(reaches) {
            candidates += 1;
            let valid = matches!(scan.step(MAX_RECORD, record::parse)?, Step::Item(_));
            if valid || candidates > MAX_FALSE_PROOFS {
                return Ok(true);
            }
        }
        scan.pass(1);
    }
    Ok(false)
}

fn hex(id: &SpaceId) -> String {
    blake3::Hash::from(*id).to_string()
}
