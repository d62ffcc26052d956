//! The history of a space, from its log and its snapshots: for spaces that are open on a node, and for folders that are
//! not in use.

mod bookkeeping;
mod calls;
mod diff;
mod entries;
mod entry;
mod envelopes;
pub mod export;
mod facts;
pub mod filter;
pub mod import;
pub mod kb;
mod opener;
mod pipeline;
mod reading_ahead;
mod records;
pub mod spool;
mod words;

pub use bookkeeping::{IMPORTS, REBUILD_PREFIX, check_importable, is_bookkeeping};
pub use diff::diff;
pub use entries::Told;
pub use entry::Describer;
pub use facts::{FactChanges, FactGoal, NoFact, Unfinished};
pub use filter::{Filter, Span};
pub use pipeline::StreamError;
pub use records::RecordGuard;

use crate::folder::{FolderError, check_format_of, genesis_id};
use crate::snapshots::Snapshots;
use crate::{FsDisk, SnapshotError};
use bytes::Bytes;
use opener::Opener;
pub use opener::{FORGOTTEN, subjects_of};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::{Arc, OnceLock};
use synod_api::{Code, ErrorBody, error, moment};
use synod_core::apply::{Chain, Corrections, State, TableStore, time_after};
use synod_core::command::{Batch, Command};
use synod_core::kb::{DamagedTable, catch_damage};
use synod_core::level::TooNew;
use synod_core::log::{self, Entries, OpenError, ReadError, Reader};
use synod_core::order::{self, EntryKind};
use synod_core::subject::Declared;

/// A point in a space's history. It includes all commands up to an index or a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum At {
    /// Up to this index.
    Index(u64),
    /// Up to this time, in microseconds since 1970 (UTC).
    Time(u64),
}

impl At {
    /// Whether a command at this place is included.
    pub fn includes(self, place: &Chain) -> bool {
        match self {
            Self::Index(index) => place.index <= index,
            Self::Time(time) => place.time <= time,
        }
    }
}

impl FromStr for At {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let index = text.parse().ok().map(Self::Index);
        let at = index.or_else(|| filter::time(text).ok().map(Self::Time));
        at.ok_or_else(|| format!("neither an index nor a time such as {}", moment::EXAMPLES))
    }
}

/// Why the history cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PastError {
    /// The space was closed.
    #[error("the space is closed because its node is going down: ask again when it is up")]
    Closed,
    /// The log ends before the requested index.
    #[error("index {asked} does not exist yet: the log ends at index {last}")]
    Ahead {
        /// The requested index.
        asked: u64,
        /// The last index.
        last: u64,
    },
    /// Neither a snapshot nor the log reaches back far enough.
    #[error(
        "the log goes back to index {first} only: earlier commands were removed (see `synod space retain`); ask \
         from index {first} on"
    )]
    Gone {
        /// The first available index.
        first: u64,
    },
    /// The reader of an export may not see the command at this index.
    #[error(
        "the command at index {0} has recorded inputs or answers, so its export needs a token \
         with the role admin: `synod log show` and `synod log export --events` leave those out"
    )]
    Recorded(u64),
    /// The folder does not contain a space.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The log is damaged, incomplete, or of another version or space.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The log cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A snapshot cannot be read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// A table was found damaged while it was read. The next reader does without it.
    #[error(transparent)]
    Table(#[from] DamagedTable),
    /// The log goes on at a level that is not supported.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// The index of facts does not fit the log. It is made anew at the next question.
    #[error("the index of facts does not match this log: retry, which rebuilds it")]
    Index,
    /// The operating system cannot start a thread.
    #[error("a thread cannot be started: {0}")]
    Thread(io::Error),
}

impl PastError {
    /// Converts the error for the API.
    pub fn body(&self) -> ErrorBody {
        let code = match self {
            Self::Ahead { .. } | Self::Gone { .. } => Code::NotFound,
            Self::Recorded(_) => Code::Forbidden,
            Self::Closed => Code::Stopping,
            Self::Table(_) => Code::Rebuilding,
            _ => Code::Disk,
        };
        error(code, self.to_string())
    }
}

/// Reads the past, and once more if that meets a damaged table. All tables are discarded then, so the second attempt begins
/// with a snapshot.
pub fn despite_damage<T>(read: impl Fn() -> Result<T, PastError>) -> Result<T, PastError> {
    catch_damage(&read).or_else(|_| catch_damage(&read))?
}

/// The history of a space that was safe on disk when this was created.
#[derive(Clone, Debug)]
pub struct Past {
    name: String,
    id: [u8; 32],
    snapshots: Arc<Snapshots>,
    reader: Reader<FsDisk>,
    /// The last index to return; `None` for all available commands.
    last: Option<u64>,
    /// Where the log's time was set back. For a folder, the first question by time finds that out.
    corrections: OnceLock<Corrections>,
    /// Where its states keep their facts. Nothing is written to a folder that is not in use.
    tables: Option<Arc<dyn TableStore>>,
}

impl Past {
    /// The history of an open space, up to the last applied command.
    pub fn of_space(
        name: &str,
        id: [u8; 32],
        snapshots: Arc<Snapshots>,
        reader: Reader<FsDisk>,
        applied: u64,
        corrections: Corrections,
        tables: Arc<dyn TableStore>,
    ) -> Self {
        Self {
            name: name.to_owned(),
            id,
            snapshots,
            reader,
            last: Some(applied),
            corrections: corrections.into(),
            tables: Some(tables),
        }
    }

    /// The history of a space's folder that is not in use. All entries in its log count as committed, as they do for a
    /// node that is the only voter.
    pub fn of_folder(folder: &Path) -> Result<Self, PastError> {
        check_format_of(folder)?;
        let id = genesis_id(folder)?;
        let name =
            folder.file_name().map_or_else(String::new, |n| n.to_string_lossy().into_owned());
        let disk = FsDisk::new(folder);
        let (_, _, reader) = log::inspect(&disk, Path::new("log"), Some(id))?;
        let snapshots = Arc::new(Snapshots::read_only(disk, id));
        Ok(Self {
            name,
            id,
            snapshots,
            reader,
            last: None,
            corrections: OnceLock::new(),
            tables: None,
        })
    }

    /// Returns a span that knows where the log's time was set back.
    fn corrected(&self, span: Span) -> Span {
        match span.since.or(span.until) {
            Some(_) => Span { corrections: self.corrections().clone(), ..span },
            None => span,
        }
    }

    fn corrections(&self) -> &Corrections {
        self.corrections.get_or_init(|| {
            let Ok((mut state, mut commands)) = self.state_before(At::Index(u64::MAX)) else {
                return Corrections::default();
            };
            state.skip_changes(true);
            // Damage is reported to the reader that comes as far.
            while let Ok(Some((stamp, command))) = commands.next_command() {
                state.apply(stamp, &command);
            }
            state.membership().corrections().clone()
        })
    }

    fn includes(&self, at: At, place: &Chain) -> bool {
        at.includes(place)
            || matches!(at, At::Time(time) if self.corrections().time_of(place) <= time)
    }

    fn opener(&self) -> Opener {
        Opener::of_folder(self.snapshots.root())
    }

    /// Whether the space has subjects, and its folder not their keys. Without that file, this reads the whole state.
    pub fn lacks_keys(&self) -> bool {
        let has_subjects = |state: State| !Declared::of(state.kb()).is_empty();
        subjects_of(self.snapshots.root()).is_none_or(|subjects| subjects.keys.is_missing())
            && self.state_at(At::Time(u64::MAX)).is_ok_and(has_subjects)
    }

    /// The space's name on this node.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The space's id.
    pub fn id(&self) -> [u8; 32] {
        self.id
    }

    /// Whether the log was cut, and no intact snapshot reaches its beginning.
    pub fn lacks_snapshot(&self) -> bool {
        let first = self.reader.first_index();
        first > 1 && self.snapshots.last_intact_entry().is_ok_and(|entry| entry + 1 < first)
    }

    /// Returns the newest available state that `at` includes, or the empty one, and the commands after it.
    pub fn state_before(&self, at: At) -> Result<(State, Commands), PastError> {
        let base = self.snapshots.load_before(|place| self.includes(at, place))?;
        let (mut state, through) =
            base.unwrap_or_else(|| (State::new(self.id), Default::default()));
        let commands = self.commands(through, state.index())?;
        self.tables.iter().for_each(|tables| state.pack_into(Arc::clone(tables)));
        Ok((state, commands))
    }

    /// Like [`Past::state_before`], but returns only the place of the state.
    pub fn place_before(&self, at: At) -> Result<(Chain, Commands), PastError> {
        let base = self.snapshots.place_before(|place| self.includes(at, place))?;
        let start = || (Chain::of_space(self.id), Default::default());
        let (place, through) = base.unwrap_or_else(start);
        let commands = self.commands(through, place.index)?;
        Ok((place, commands))
    }

    /// Returns the state at a point.
    pub fn state_at(&self, at: At) -> Result<State, PastError> {
        despite_damage(|| self.replay_to(at))
    }

    fn replay_to(&self, at: At) -> Result<State, PastError> {
        let (mut state, commands) = self.state_before(at)?;
        state.skip_changes(true);
        reading_ahead::apply_while(&mut state, commands, |place| self.includes(at, place))?;
        match at {
            At::Index(asked) if asked > state.index() => {
                Err(PastError::Ahead { asked, last: state.index() })
            }
            _ => Ok(state),
        }
    }

    /// Returns a file from which an engine can read the state at an index: an image, or a snapshot if tables cannot be written.
    pub fn write_base(&self, index: u64) -> Result<PathBuf, PastError> {
        let images = self.snapshots.images();
        if let Some(base) = images.past(index) {
            return Ok(images.keep_past(base));
        }
        let mut state = self.state_at(At::Index(index))?;
        state.pack();
        let meta = self.snapshots.meta(&state, Default::default(), &Default::default());
        match state.image(false).and_then(|items| images.write_base(meta, &items).ok()) {
            Some(base) => Ok(images.keep_past(base)),
            None => Ok(self.snapshots.write_past(state)?),
        }
    }

    /// Returns the place of the last command that `at` includes.
    pub fn place_at(&self, at: At) -> Result<Chain, PastError> {
        let (mut place, mut commands) = self.place_before(at)?;
        while let Some((stamp, command)) = commands.next_command()? {
            let mut next = place;
            next.follow(stamp, &command);
            if !self.includes(at, &next) {
                return Ok(place);
            }
            place = next;
        }
        match at {
            At::Index(asked) if asked > place.index => {
                Err(PastError::Ahead { asked, last: place.index })
            }
            _ => Ok(place),
        }
    }

    /// The first available index: the one after the oldest state from which the log continues.
    fn first(&self) -> Result<u64, PastError> {
        let begins = self.reader.first_index();
        let kept = self.snapshots.kept()?;
        let oldest = kept.iter().rev().find(|kept| kept.raft_index + 1 >= begins);
        Ok(oldest.map_or(1, |oldest| oldest.index + 1))
    }

    fn commands(&self, through: order::Position, index: u64) -> Result<Commands, PastError> {
        self.commands_from(through.index + 1, index)
    }

    /// The commands of an entry and of those after it. `index` is that of the command before them.
    fn commands_from(&self, from: u64, index: u64) -> Result<Commands, PastError> {
        if self.reader.first_index() > from {
            return Err(PastError::Gone { first: self.first()? });
        }
        let entries = self.reader.entries(from, u64::MAX)?;
        let batch = Found::default();
        let snapshots = Arc::clone(&self.snapshots);
        Ok(Commands { entries, snapshots, next: from, batch, index, last: self.last })
    }
}

/// The index and the time of the command after a state. The hash is not computed.
fn next_place(state: &State, stamp: u64, command: &[u8]) -> Chain {
    let Chain { index, time, hash } = state.place();
    Chain { index: index + 1, time: time_after(time, stamp, command), hash }
}

/// The batch in an entry of the log; empty if the entry contains none.
pub fn batch_of(entry: &log::Entry) -> Bytes {
    let kind = EntryKind::from_number(u64::from(entry.kind));
    kind.map(|kind| order::Entry::batch(kind, &entry.data)).unwrap_or_default()
}

/// An iterator over commands and the time stamps of their leaders.
#[derive(Debug)]
pub struct Commands {
    entries: Entries<FsDisk>,
    snapshots: Arc<Snapshots>,
    /// The index of the next entry.
    next: u64,
    batch: Found,
    /// The index of the last command that was returned.
    index: u64,
    last: Option<u64>,
}

/// A batch, and the number of its commands that were returned.
#[derive(Debug, Default)]
struct Found {
    stamp: u64,
    payload: Bytes,
    commands: Vec<Range<usize>>,
    returned: usize,
}

impl Commands {
    /// Returns the next command and its stamp; `None` at the end. Blocks while reading.
    pub fn next_command(&mut self) -> Result<Option<(u64, Bytes)>, PastError> {
        let next = self.advance()?;
        Ok(next.map(|range| (self.batch.stamp, self.batch.payload.slice(range))))
    }

    /// The entry of the command that was returned last, and the number of commands before it there.
    fn place(&self) -> (u64, u32) {
        let before = self.batch.returned.saturating_sub(1);
        (self.next.saturating_sub(1), u32::try_from(before).unwrap_or(u32::MAX))
    }

    /// Returns the range of the next command in the batch's payload.
    fn advance(&mut self) -> Result<Option<Range<usize>>, PastError> {
        if self.last.is_some_and(|last| self.index >= last) {
            return Ok(None);
        }
        loop {
            let batch = &mut self.batch;
            if let Some(command) = batch.commands.get(batch.returned) {
                Command::check_supported(&batch.payload[command.clone()])?;
                batch.returned += 1;
                self.index += 1;
                return Ok(Some(command.clone()));
            }
            // Released before the next entry is read, so that its memory can be reused.
            batch.payload = Bytes::new();
            batch.commands.clear();
            batch.returned = 0;
            let entry = match self.entries.next().transpose() {
                Ok(Some(entry)) => entry,
                Ok(None) => return Ok(None),
                Err(ReadError::Compacted { .. }) => return Err(self.removed_error()),
                Err(e) => return Err(e.into()),
            };
            self.next = entry.index + 1;
            let payload = batch_of(&entry);
            if payload.is_empty() {
                continue;
            }
            match Batch::find(&payload, |range| batch.commands.push(range)) {
                Ok((stamp, _)) => (batch.stamp, batch.payload) = (stamp, payload),
                // All replicas ignore an entry without a valid batch.
                Err(_) => batch.commands.clear(),
            }
        }
    }

    /// The error if the next command has been removed by retention in the meantime.
    fn removed_error(&self) -> PastError {
        match self.snapshots.kept() {
            Ok(kept) => {
                let oldest = kept.iter().rev().find(|kept| kept.raft_index >= self.next);
                PastError::Gone { first: oldest.map_or(self.index, |oldest| oldest.index) + 1 }
            }
            Err(e) => e.into(),
        }
    }

    /// Continues with the commands that have been added since.
    pub fn renew(&mut self, past: &Past) -> Result<(), PastError> {
        self.entries = match past.reader.entries(self.next, u64::MAX) {
            Err(ReadError::Compacted { .. }) => return Err(self.removed_error()),
            entries => entries?,
        };
        self.last = past.last;
        Ok(())
    }
}
