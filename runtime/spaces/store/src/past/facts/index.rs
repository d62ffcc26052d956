//! The file with the blocks of a space's log, `facts.index` in its folder.
//!
//! It is made from the log and can be removed at any time. A file that is damaged, or whose chain is not that of the
//! log, counts as far as it is right; the rest is made anew.

use super::block::{Block, Builder};
use crate::past::{At, Commands, Past, PastError};
use bytes::Bytes;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use synod_core::apply::State;
use synod_term::cbor::Reader;

/// The file begins with this. The number is the version of the format; other versions are made anew.
const MAGIC: &[u8] = b"synod-facts 2\n";
/// The size of encoded blocks that are written at once, in bytes.
const WRITTEN: usize = 1 << 20;

/// The questions in this process that wait for an index which another thread makes.
static WAITING: AtomicUsize = AtomicUsize::new(0);

/// Whether a question waits for an index.
pub(super) fn is_waited_for() -> bool {
    WAITING.load(Ordering::Relaxed) > 0
}

/// The blocks of a log, without gaps, up to its last command.
pub(super) struct Index {
    pub(super) blocks: Vec<Block>,
    /// The oldest state, if the log does not go back to the beginning, and the entry after it.
    pub(super) base: Option<(State, u64)>,
}

/// An index that is being made.
pub(super) struct Indexing {
    index: Index,
    store: Store,
    /// The commands that it lacks, and what makes blocks of them.
    rest: Option<(Builder, Commands)>,
}

impl Index {
    /// Reads the index, and adds what the log has since. Calls `progress` with the index of the log that is reached. Waits
    /// if another thread or process does so.
    pub(super) fn open(past: &Past, progress: impl FnMut(u64)) -> Result<Self, PastError> {
        Self::open_until(past, u64::MAX, progress)
    }

    /// The same, but takes the stored blocks as they are if they reach an index of the log. Reading a block checks it.
    pub(super) fn open_until(
        past: &Past,
        until: u64,
        mut progress: impl FnMut(u64),
    ) -> Result<Self, PastError> {
        let mut indexing = Indexing::begin(past, until, &mut progress)?;
        indexing.advance(|index| {
            progress(index);
            true
        })?;
        Ok(indexing.index)
    }
}

impl Indexing {
    /// Reads what there is of the index.
    pub(super) fn begin(
        past: &Past,
        until: u64,
        progress: &mut impl FnMut(u64),
    ) -> Result<Self, PastError> {
        let first = if past.reader.first_index() > 1 { past.first()? } else { 1 };
        let base = match first {
            1 => None,
            _ => {
                let (state, commands) = past.state_before(At::Index(first - 1))?;
                Some((state, commands.next))
            }
        };
        let mut store = Store::open(past);
        let mut blocks = store.read(first);
        let known = past.last.unwrap_or(u64::MAX);
        if blocks.last().is_some_and(|block| block.last() > known) {
            // Another question has gone on since this view of the log was made. Its blocks stay in the file.
            blocks.truncate(blocks.partition_point(|block| block.last() <= known));
            store.file = None;
        }
        if let Some(block) = blocks.last()
            && (block.last() >= until || is_last(past, block)?)
        {
            return Ok(Self { index: Index { blocks, base }, store, rest: None });
        }
        let mut resumed = match blocks.last() {
            Some(block) => resume(past, block, progress)?,
            None => None,
        };
        if resumed.is_none() {
            blocks.clear();
            store.clear();
            resumed = Some(past.state_before(At::Index(first - 1))?);
        }
        let rest = resumed.map(|(state, commands)| (Builder::new(state), commands));
        Ok(Self { index: Index { blocks, base }, store, rest })
    }

    /// Adds what the log has since, as long as `goes_on` says so, which gets the index of the log that is reached. Returns
    /// whether the index is complete.
    pub(super) fn advance(
        &mut self,
        mut goes_on: impl FnMut(u64) -> bool,
    ) -> Result<bool, PastError> {
        let Some((builder, commands)) = &mut self.rest else { return Ok(true) };
        while let Some((time, command)) = commands.next_command()? {
            if let Some(block) = builder.add(time, &command, commands.place()) {
                self.store.add(&block);
                let reached = block.last();
                self.index.blocks.push(block);
                if !goes_on(reached) {
                    return Ok(false);
                }
            }
        }
        // The last one may be short.
        if let Some(block) = builder.end() {
            self.store.add(&block);
            self.index.blocks.push(block);
        }
        self.store.flush();
        self.rest = None;
        Ok(true)
    }
}

/// Whether a block has the commands at the end of the log. Then nothing needs to be applied.
fn is_last(past: &Past, block: &Block) -> Result<bool, PastError> {
    let before = block.before.index - u64::from(block.skip);
    let mut commands = match past.commands_from(block.entry, before) {
        Err(PastError::Gone { .. }) => return Ok(false),
        commands => commands?,
    };
    for _ in 0..block.skip {
        commands.next_command()?;
    }
    let mut place = block.before;
    while place.index < block.last() {
        let Some((time, command)) = commands.next_command()? else { return Ok(false) };
        place.follow(time, &command);
    }
    Ok(place.hash == block.after && commands.next_command()?.is_none())
}

/// Returns the state after the last block, if the log has the same chain there, and the commands that follow.
fn resume(
    past: &Past,
    block: &Block,
    progress: &mut impl FnMut(u64),
) -> Result<Option<(State, Commands)>, PastError> {
    let last = block.last();
    let (mut state, mut commands) = match past.state_before(At::Index(last)) {
        Err(PastError::Gone { .. }) => return Ok(None),
        found => found?,
    };
    state.skip_changes(true);
    while state.index() < last {
        let Some((time, command)) = commands.next_command()? else { return Ok(None) };
        state.apply(time, &command);
        if state.index().is_multiple_of(1 << 16) {
            progress(state.index());
        }
    }
    Ok((state.chain() == block.after).then_some((state, commands)))
}

/// The path of a space's index.
pub(super) fn path(past: &Past) -> PathBuf {
    past.snapshots.root().join("facts.index")
}

/// Waits for whoever else makes the index: to make another one would take longer.
fn lock(file: &File) -> io::Result<()> {
    if flock(file, FlockOperation::NonBlockingLockExclusive).is_ok() {
        return Ok(());
    }
    WAITING.fetch_add(1, Ordering::Relaxed);
    let locked = loop {
        match flock(file, FlockOperation::LockExclusive) {
            Err(Errno::INTR) => {}
            locked => break locked,
        }
    };
    WAITING.fetch_sub(1, Ordering::Relaxed);
    Ok(locked?)
}

/// The file. If it cannot be used, the index works without it, and takes longer.
struct Store {
    /// `None` after an error.
    file: Option<File>,
    path: PathBuf,
    unwritten: Vec<u8>,
}

impl Store {
    fn open(past: &Past) -> Self {
        let path = path(past);
        let open = || -> io::Result<File> {
            let file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .open(&path)?;
            lock(&file)?;
            Ok(file)
        };
        Self { file: open().ok(), path, unwritten: Vec::new() }
    }

    /// Returns the valid blocks that end at or after the index `first`, and prepares the file for further ones.
    fn read(&mut self, first: u64) -> Vec<Block> {
        let mut bytes = Vec::new();
        let read = match &mut self.file {
            Some(file) => file.read_to_end(&mut bytes),
            None => File::open(&self.path).and_then(|mut file| file.read_to_end(&mut bytes)),
        };
        if read.is_err() || !bytes.starts_with(MAGIC) {
            self.clear();
            return Vec::new();
        }
        let all = Bytes::from(bytes);
        let mut reader = Reader::new(&all);
        let (mut blocks, mut end): (Vec<Block>, _) = (Vec::new(), MAGIC.len());
        let _ = reader.take(end);
        while let Ok(block) = Block::read(&mut reader, &all) {
            let follows = blocks.last().is_none_or(|last| {
                (last.last(), last.after) == (block.before.index, block.before.hash)
            });
            if !follows {
                break;
            }
            end = reader.position();
            blocks.push(block);
        }
        let gone = blocks.partition_point(|block| block.last() < first);
        // Blocks of what retention has removed take room until they are the greater part.
        if gone > blocks.len() / 2 {
            blocks.drain(..gone);
            self.clear();
            blocks.iter().for_each(|block| self.add(block));
        } else {
            blocks.drain(..gone);
            self.cut(end);
        }
        blocks
    }

    fn add(&mut self, block: &Block) {
        if self.file.is_some() {
            block.write(&mut self.unwritten);
            if self.unwritten.len() >= WRITTEN {
                self.flush();
            }
        }
    }

    fn flush(&mut self) {
        let unwritten = std::mem::take(&mut self.unwritten);
        self.change(|file| file.write_all(&unwritten));
    }

    /// Removes all blocks.
    fn clear(&mut self) {
        self.unwritten.clear();
        self.cut(0);
        self.unwritten.extend_from_slice(MAGIC);
    }

    /// Removes what follows this offset.
    fn cut(&mut self, end: usize) {
        self.change(|file| {
            file.set_len(end as u64)?;
            file.seek(SeekFrom::Start(end as u64)).map(drop)
        });
    }

    fn change(&mut self, change: impl FnOnce(&mut File) -> io::Result<()>) {
        if let Some(file) = &mut self.file
            && let Err(e) = change(file)
        {
            tracing::warn!("{}: {e}; the index of facts is not stored", self.path.display());
            self.file = None;
        }
    }
}
