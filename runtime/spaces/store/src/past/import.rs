//! Import of an export as a space's log.
//!
//! The chain begins with the space's id, so the imported log belongs to the exported space: its id is taken over, and
//! stored in `genesis.json`. The entries of Raft's log are new, but commands keep their indexes and times. Everything
//! is prepared in a separate folder, which replaces the empty space at the end.

use crate::folder::{self, FolderError};
use crate::snapshots::{SNAPSHOT_BYTES, Snapshots, has_many_commands};
use crate::{FsDisk, files};
use bytes::Bytes;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use synod_api::Imported;
use synod_api::hex::hex;
use synod_core::apply::State;
use synod_core::command::{Batch, Command};
use synod_core::export::{End, Envelope, ExportError, Header, Item, Reader};
use synod_core::log::disk::{Disk, DiskError};
use synod_core::log::{AppendError, Entry, HardState, Limits, Log, OpenError, Position, SyncError};
use synod_core::subject::Declared;

use super::{At, Past, PastError};

/// The size of an entry, in bytes of commands, unless a single command exceeds it.
const ENTRY_BYTES: usize = 1 << 20;
/// The maximum number of commands in an entry.
const ENTRY_COMMANDS: usize = 4096;
/// The number of bytes of entries after which the log is synced.
const SYNC_BYTES: usize = 8 << 20;
/// The term of all imported entries.
const TERM: u64 = 1;

/// Why an export cannot be imported. The space is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The export is invalid or incomplete.
    #[error(transparent)]
    Export(#[from] ExportError),
    /// The export does not begin at index 1.
    #[error(
        "the export begins at index {0}, and only a whole log can be imported: export it from \
         index 1 on"
    )]
    Partial(u64),
    /// The space has had commands.
    #[error(
        "the space {space} stands at index {index}, and a log is imported into an empty one only: use \
         another data folder with --data"
    )]
    NotEmpty {
        /// The space.
        space: String,
        /// Its last index.
        index: u64,
    },
    /// The space's folder cannot be read.
    #[error(transparent)]
    Past(#[from] PastError),
    /// The data folder cannot be used.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The log cannot be created.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The log does not take an entry.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The log cannot be written.
    #[error(transparent)]
    Sync(#[from] SyncError),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The operating system reported an error.
    #[error("{}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
}

/// An import in progress, in a separate folder.
#[derive(Debug)]
pub struct Import {
    name: String,
    /// The folder of all spaces.
    spaces: PathBuf,
    aside: PathBuf,
    reader: Reader,
    log: Option<Log<FsDisk>>,
    state: State,
    batch: Batch,
    batch_bytes: usize,
    unsynced: usize,
    /// Bytes of commands since the last snapshot, and its index.
    since_snapshot: usize,
    snapshot_index: u64,
    entries: u64,
    is_done: bool,
}

impl Import {
    /// Begins an import into the space `name` of a data folder that this process holds.
    pub fn begin(data: &Path, name: &str) -> Result<Self, ImportError> {
        let aside = format!("import-{name}");
        // The most that the name of a file can have.
        let aside = data.join(&aside[..aside.floor_char_boundary(255)]);
        remove(&aside)?;
        folder::make(&aside)?;
        Ok(Self {
            name: name.to_owned(),
            spaces: data.join("spaces"),
            aside,
            reader: Reader::new(),
            log: None,
            state: State::default(),
            batch: Batch::default(),
            batch_bytes: 0,
            unsynced: 0,
            since_snapshot: 0,
            snapshot_index: 0,
            entries: 0,
            is_done: false,
        })
    }

    /// The index of the last imported command.
    pub fn index(&self) -> u64 {
        self.state.index()
    }

    /// Imports the next bytes of the export.
    pub fn push(&mut self, chunk: Bytes) -> Result<(), ImportError> {
        self.reader.push(chunk);
        while let Some(item) = self.reader.next_item()? {
            match item {
                Item::Header(header) => self.create(&header)?,
                Item::Envelope(envelope) => self.command(envelope)?,
                Item::End { .. } => {}
            }
        }
        Ok(())
    }

    /// Completes the import, and exchanges it with the space, which must be empty and closed.
    pub fn finish(mut self) -> Result<Imported, ImportError> {
        let End { index, chain, .. } = std::mem::take(&mut self.reader).finish()?;
        self.close_batch()?;
        if let Some(mut log) = self.log.take() {
            log.sync()?;
            let state = HardState { term: TERM, vote: 0, commit: self.entries };
            log.append(&[], Some(state))?;
            log.close()?;
        }
        let imported = Imported {
            space: self.name.clone(),
            id: hex(&folder::genesis_id(&self.aside)?),
            commands: index,
            chain: hex(&chain),
            digest: hex(&self.state.digest()),
            sealed: !Declared::of(self.state.kb()).is_empty(),
        };
        folder::require_level(&self.spaces.join(&self.name), self.state.level())?;
        self.install()?;
        Ok(imported)
    }

    fn create(&mut self, header: &Header) -> Result<(), ImportError> {
        if !header.is_whole() {
            return Err(ImportError::Partial(header.first));
        }
        folder::write_imported(&self.aside, &self.name, header.space)?;
        let disk = FsDisk::new(&self.aside);
        let start = Position::default();
        let limits = Limits::default();
        self.log = Some(Log::create(disk.clone(), Path::new("log"), header.space, start, limits)?);
        disk.create(Path::new(files::BEGUN))?;
        disk.sync_dir(Path::new(""))?;
        self.state = State::new(header.space);
        self.state.skip_changes(true);
        Ok(())
    }

    fn command(&mut self, envelope: Envelope) -> Result<(), ImportError> {
        let Envelope { time, command, .. } = envelope;
        let is_full = self.batch.commands.len() >= ENTRY_COMMANDS
            || self.batch_bytes + command.len() > ENTRY_BYTES;
        if time != self.batch.time || is_full {
            self.close_batch()?;
            let facts_bytes = || self.state.kb().snapshot_bytes();
            if self.since_snapshot as u64 >= SNAPSHOT_BYTES
                || has_many_commands(self.snapshot_index, self.index(), facts_bytes)
            {
                self.snapshot()?;
            }
        }
        self.since_snapshot += command.len();
        // The reader has already computed the chain.
        if let Some(place) = self.reader.place() {
            self.state.apply_decoded(place, Command::decode(&command).ok());
        }
        self.batch.time = time;
        self.batch_bytes += command.len();
        self.batch.commands.push(command);
        Ok(())
    }

    fn close_batch(&mut self) -> Result<(), ImportError> {
        let Some(log) = self.log.as_mut().filter(|_| !self.batch.commands.is_empty()) else {
            return Ok(());
        };
        self.entries += 1;
        let data = self.batch.encode();
        self.unsynced += data.len();
        log.append(&[Entry { term: TERM, index: self.entries, kind: 0, data }], None)?;
        self.batch.commands.clear();
        self.batch_bytes = 0;
        if self.unsynced >= SYNC_BYTES {
            self.unsynced = 0;
            log.sync()?;
        }
        Ok(())
    }

    /// Takes a snapshot, as a node does regularly, for fast access to the past.
    fn snapshot(&mut self) -> Result<(), ImportError> {
        (self.since_snapshot, self.snapshot_index) = (0, self.index());
        if let Some(log) = &mut self.log {
            log.sync()?;
        }
        let snapshots =
            Snapshots::read_only(FsDisk::new(&self.aside), folder::genesis_id(&self.aside)?);
        let at = Position { term: TERM, index: self.entries };
        Ok(snapshots.write_now(&mut self.state, at).map_err(PastError::from)?)
    }

    fn install(&mut self) -> Result<(), ImportError> {
        let place = self.spaces.join(&self.name);
        is_empty(&place, &self.name)?;
        let io = |e: rustix::io::Errno| ImportError::Io(place.clone(), e.into());
        if place.exists() {
            folder::exchange(&self.aside, &place)?;
        } else {
            folder::make(&self.spaces)?;
            rustix::fs::rename(&self.aside, &place).map_err(io)?;
        }
        for folder in [Some(self.spaces.as_path()), self.aside.parent()].into_iter().flatten() {
            FsDisk::new(folder).sync_dir(Path::new(""))?;
        }
        self.is_done = true;
        remove(&self.aside)
    }
}

impl Drop for Import {
    fn drop(&mut self) {
        if !self.is_done {
            drop(remove(&self.aside));
        }
    }
}

/// Returns an error if a space has had commands. A missing space is empty.
pub fn is_empty(folder: &Path, name: &str) -> Result<(), ImportError> {
    match folder.join("genesis.json").try_exists() {
        Ok(false) => return Ok(()),
        Ok(true) => {}
        Err(e) => return Err(ImportError::Io(folder.to_path_buf(), e)),
    }
    let past = match Past::of_folder(folder) {
        // A space that was created and never opened.
        Err(PastError::Log(OpenError::Empty(_))) => return Ok(()),
        past => past?,
    };
    match past.place_at(At::Time(u64::MAX))?.index {
        0 => Ok(()),
        index => Err(ImportError::NotEmpty { space: name.to_owned(), index }),
    }
}

fn remove(folder: &Path) -> Result<(), ImportError> {
    match fs::remove_dir_all(folder) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => {
            Err(ImportError::Io(folder.to_path_buf(), e))
        }
        _ => Ok(()),
    }
}

/// Imports an export into a space of a data folder that is not in use. `progress` is called with the index from time to
/// time. Blocks.
pub fn import(
    data: &Path,
    name: &str,
    mut source: impl io::Read,
    from: &Path,
    mut progress: impl FnMut(u64),
) -> Result<Imported, ImportError> {
    let held = folder::Folder::open(data, None)?;
    is_empty(&held.root().join("spaces").join(name), name)?;
    let mut import = Import::begin(held.root(), name)?;
    loop {
        let mut chunk = vec![0; super::export::PIECE];
        match source.read(&mut chunk) {
            Ok(0) => return import.finish(),
            Ok(len) => chunk.truncate(len),
            Err(e) if e.kind() == io::ErrorKind::Interrupted => continue,
            Err(e) => return Err(ImportError::Io(from.to_path_buf(), e)),
        }
        import.push(chunk.into())?;
        progress(import.index());
    }
}
