//! The snapshots of a space on disk. A thread writes them from items that `apply` produces one by one. They are read
//! when the space is opened, when an engine starts, and for queries about the past.

mod damage;
mod newest;
mod pause;
mod requested;
mod superfluous;
#[cfg(test)]
mod tests;

use super::FsDisk;
use crate::images::{self, Images};
use bytes::Bytes;
use damage::Damage;
pub use newest::Loaded;
use parking_lot::Mutex;
use pause::Pause;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, SyncSender, TrySendError};
use std::thread::JoinHandle;
use std::time::Instant;
pub use superfluous::has_many_commands;
use superfluous::remove_superfluous;
use synod_core::apply::{Chain, Restore, RestoreError, State};
use synod_core::group::Place;
use synod_core::log::Position;
use synod_core::log::disk::{Disk, DiskError, Why};
use synod_core::order::{self, Members};
use synod_core::retention::KeptSnapshot;
use synod_core::snapshot::SnapshotError as FileError;
use synod_core::snapshot::{self, Meta, Reader, Writer};
use synod_term::cbor;
use tokio::sync::watch;

/// The number of bytes of commands after which a snapshot is taken.
pub const SNAPSHOT_BYTES: u64 = 32 << 20;
/// The maximum number of items that wait to be written.
const MAX_QUEUED: usize = 64;
/// The only section in the file.
const SECTION: u64 = 0;

/// A complete snapshot on disk.
#[derive(Debug)]
pub struct Saved {
    /// The index of its state.
    pub index: u64,
    /// The file.
    pub path: PathBuf,
}

/// Why a snapshot cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The file is damaged, or the disk has failed.
    #[error(transparent)]
    File(#[from] FileError),
    /// The disk has failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The file is valid, but its items are not.
    #[error("{}: {why}", path.display())]
    Restore {
        /// The snapshot.
        path: PathBuf,
        /// What is wrong.
        why: RestoreError,
    },
    /// The thread that writes the snapshot cannot be started.
    #[error("a thread cannot be started: {0}")]
    Thread(std::io::Error),
    /// The thread that writes the snapshot has failed, and has logged the reason.
    #[error("the snapshot could not be written")]
    GivenUp,
    /// The last snapshot has found the disk full, as this says, and there is no more room now.
    #[error("{0}")]
    Paused(String),
}

/// The snapshots of a space.
#[derive(Clone, Debug)]
pub struct Snapshots {
    disk: FsDisk,
    space: [u8; 32],
    newest: Arc<watch::Sender<Option<Arc<Saved>>>>,
    /// Why the last snapshot could not be written; empty if it was.
    failed: Arc<watch::Sender<String>>,
    images: Arc<Images>,
    pause: Arc<Pause>,
    damage: Arc<Mutex<Damage>>,
    /// The thread that writes a snapshot, or has written the last one.
    writer: Arc<Mutex<Option<JoinHandle<()>>>>,
    /// Held while a state of the past is written.
    past: Arc<Mutex<()>>,
}

/// A snapshot that is being written.
pub struct Writing {
    index: u64,
    items: SyncSender<Bytes>,
    queued: Option<Bytes>,
}

fn folder() -> &'static Path {
    Path::new("snapshots")
}

/// The folder for states of the past that were requested.
fn past() -> &'static Path {
    Path::new("as-of")
}

/// The folders with snapshots that engines read.
pub fn folders() -> [&'static Path; 3] {
    [folder(), past(), Path::new(images::FOLDER)]
}

impl Snapshots {
    /// Opens the snapshots of a space for a node that runs it.
    pub fn open(disk: FsDisk, space: [u8; 32]) -> Result<Self, SnapshotError> {
        // An engine's sandbox only allows folders that exist when it is set up.
        folders().into_iter().try_for_each(|folder| disk.create_dir(folder))?;
        let snapshots = Self::read_only(disk, space);
        // If a process was killed between the rename and the sync, the file name could still be lost.
        snapshots.disk.sync_dir(folder())?;
        Ok(snapshots)
    }

    /// The space's folder.
    pub(crate) fn root(&self) -> &Path {
        self.disk.root()
    }

    /// The tables and images beside them.
    pub fn images(&self) -> &Arc<Images> {
        &self.images
    }

    /// The header of a file with a state.
    pub fn meta(&self, state: &State, at: order::Position, members: &Members) -> Meta {
        let (at, members) = (Position { term: at.term, index: at.index }, encode_members(members));
        Meta { space: self.space, index: state.index(), chain: state.chain(), at, members }
    }

    /// The newest snapshot.
    pub fn newest(&self) -> Option<Arc<Saved>> {
        self.newest.borrow().clone()
    }

    /// Returns a receiver of the newest snapshot.
    pub fn follow(&self) -> watch::Receiver<Option<Arc<Saved>>> {
        self.newest.subscribe()
    }

    /// Returns a receiver that is notified of each snapshot that could not be written, with the reason.
    pub fn subscribe_errors(&self) -> watch::Receiver<String> {
        self.failed.subscribe()
    }

    /// Why the last snapshot could not be written, if so.
    pub fn failure(&self) -> Option<String> {
        Some(self.failed.borrow().clone()).filter(|why| !why.is_empty())
    }

    /// The valid snapshots, from newest to oldest, as input for retention.
    pub fn kept(&self) -> Result<Vec<KeptSnapshot>, SnapshotError> {
        let kept = |(index, Place { at, chain })| KeptSnapshot {
            index,
            raft_index: at.index,
            time: chain.time,
        };
        Ok(self.valid()?.into_iter().map(kept).collect())
    }

    /// The places of all valid snapshots, from newest to oldest.
    pub fn places(&self) -> Result<Vec<Place>, SnapshotError> {
        Ok(self.valid()?.into_iter().map(|(_, place)| place).collect())
    }

    /// The indexes and places of all valid snapshots, from newest to oldest.
    fn valid(&self) -> Result<Vec<(u64, Place)>, SnapshotError> {
        let mut places = Vec::new();
        for (index, path) in snapshot::list(&self.disk, folder())? {
            match self.place_of(&path) {
                Ok(place) => places.extend(place.map(|place| (index, place))),
                Err(
                    SnapshotError::File(FileError::Damaged { .. }) | SnapshotError::Restore { .. },
                ) => {}
                Err(e) => return Err(e),
            }
        }
        Ok(places)
    }

    /// Reads the place of a listed snapshot: `None` if it is empty, or has been removed since. The threads that order,
    /// apply and write snapshots all remove old ones.
    fn place_of(&self, path: &Path) -> Result<Option<Place>, SnapshotError> {
        let mut reader = match Reader::open(&self.disk, path, Some(self.space)) {
            Err(FileError::Disk(e)) if e.why == Why::NotFound => return Ok(None),
            reader => reader?,
        };
        let at = reader.meta().at;
        let Some(first) = reader.next().transpose()? else { return Ok(None) };
        let wrong = |why| SnapshotError::Restore { path: path.to_path_buf(), why };
        let chain = Restore::place_of(&first.items).map_err(wrong)?;
        Ok(Some(Place { at, chain }))
    }

    /// Reads a received snapshot, and returns the place of its state.
    pub fn chain_of(&self, file: &Path) -> Result<Chain, SnapshotError> {
        self.load(self.relative(file)).map(|(state, ..)| state.place())
    }

    /// Removes a snapshot that is not needed.
    pub fn discard(&self, file: &Path) {
        let removed = snapshot::remove(&self.disk, self.relative(file));
        if let Err(e) = removed.and_then(|()| self.disk.sync_dir(folder())) {
            tracing::warn!("an unneeded snapshot was not removed: {e}");
        }
    }

    /// Removes the snapshots of states before an index.
    pub fn remove_before(&self, index: u64) -> Result<(), SnapshotError> {
        for (found, path) in snapshot::list(&self.disk, folder())? {
            if found < index {
                snapshot::remove(&self.disk, &path)?;
            }
        }
        Ok(self.disk.sync_dir(folder())?)
    }

    /// Removes requested states of the past before an index, because they contain what retention removes.
    pub fn remove_past_before(&self, index: u64) {
        self.images.forget_past_before(index);
        let removed = snapshot::list(&self.disk, past()).and_then(|found| {
            let old: Vec<_> = found.into_iter().filter(|(of, _)| *of < index).collect();
            old.iter().try_for_each(|(_, path)| snapshot::remove(&self.disk, path))?;
            if old.is_empty() { Ok(()) } else { Ok(self.disk.sync_dir(past())?) }
        });
        if let Err(e) = removed {
            tracing::warn!("old states of the past were not removed: {e}");
        }
    }

    /// Opens the snapshots of a folder for reading.
    pub fn read_only(disk: FsDisk, space: [u8; 32]) -> Self {
        let newest = Arc::new(watch::Sender::new(None));
        Self {
            images: Arc::new(Images::new(disk.clone())),
            disk,
            space,
            newest,
            failed: Arc::default(),
            pause: Arc::default(),
            damage: Arc::default(),
            writer: Arc::default(),
            past: Arc::default(),
        }
    }

    /// Returns the newest state whose place matches.
    pub fn load_before(
        &self,
        is_wanted: impl Fn(&Chain) -> bool,
    ) -> Result<Option<(State, order::Position)>, SnapshotError> {
        if let Some(image) = self.images.newest(&is_wanted)
            && self.find(&is_wanted)?.is_none_or(|(_, place, _)| place.index <= image.meta.index)
            && let Ok((state, _)) = self.images.load(&image)
        {
            let Position { index, term } = image.meta.at;
            return Ok(Some((state, order::Position { index, term })));
        }
        while let Some((path, ..)) = self.find(&is_wanted)? {
            match self.load(&path) {
                // It was removed meanwhile, and is not found again.
                Err(SnapshotError::File(FileError::Disk(e))) if e.why == Why::NotFound => {}
                loaded => return loaded.map(|(state, at, _)| Some((state, at))),
            }
        }
        Ok(None)
    }

    /// The last entry in the newest snapshot that can be read whole, or 0 if none can.
    pub fn last_intact_entry(&self) -> Result<u64, SnapshotError> {
        let mut all = snapshot::list(&self.disk, folder())?.into_iter();
        Ok(all.find_map(|(_, path)| self.load(&path).ok()).map_or(0, |(_, at, _)| at.index))
    }

    /// Returns the newest place that matches.
    pub fn place_before(
        &self,
        is_wanted: impl Fn(&Chain) -> bool,
    ) -> Result<Option<(Chain, order::Position)>, SnapshotError> {
        Ok(self.find(is_wanted)?.map(|(_, place, at)| (place, at)))
    }

    fn find(
        &self,
        is_wanted: impl Fn(&Chain) -> bool,
    ) -> Result<Option<(PathBuf, Chain, order::Position)>, SnapshotError> {
        for (_, path) in snapshot::list(&self.disk, folder())? {
            let Some(Place { at, chain }) = self.place_of(&path)? else { continue };
            if is_wanted(&chain) {
                return Ok(Some((path, chain, order::Position { index: at.index, term: at.term })));
            }
        }
        Ok(None)
    }

    /// Waits until the thread that writes has ended. The caller must have finished or abandoned the snapshot.
    pub fn settle(&self) {
        let writer = self.writer.lock().take();
        if writer.is_some_and(|writer| writer.join().is_err()) {
            tracing::error!("a thread that was writing a snapshot panicked");
        }
    }

    /// Removes the snapshots of indexes that `is_wrong`, but none that ends after the entry `through`.
    pub fn remove_wrong(
        &self,
        through: u64,
        is_wrong: impl Fn(u64) -> bool,
    ) -> Result<(), SnapshotError> {
        let mut newest = None;
        let kept = self.kept()?;
        let ends_by = |index| kept.iter().any(|k| k.index == index && k.raft_index <= through);
        for (index, path) in snapshot::list(&self.disk, folder())? {
            if !ends_by(index) {
                continue;
            }
            if is_wrong(index) {
                snapshot::remove(&self.disk, &path)?;
            } else if newest.is_none() {
                newest = Some(Arc::new(Saved { index, path: self.disk.root().join(&path) }));
            }
        }
        self.disk.sync_dir(folder())?;
        self.newest.send_replace(newest);
        Ok(())
    }

    /// Begins to write the state at this index.
    pub fn begin(
        &self,
        index: u64,
        chain: [u8; 32],
        place: (order::Position, &Members),
        saved: impl FnOnce(PathBuf, Vec<KeptSnapshot>) + Send + 'static,
    ) -> Result<Writing, SnapshotError> {
        let begun = self.begin_writing(index, chain, place, saved);
        begun.inspect_err(|e| self.fail(e))
    }

    fn fail(&self, e: &SnapshotError) {
        if let SnapshotError::File(FileError::Disk(disk)) = e
            && disk.why == Why::Full
        {
            // What was written of it may be what fills the disk.
            drop(snapshot::sweep(&self.disk, folder(), usize::MAX));
            self.pause.begin(Instant::now(), self.disk.free_space().unwrap_or(0), e.to_string());
        }
        self.failed.send_replace(e.to_string());
    }

    fn begin_writing(
        &self,
        index: u64,
        chain: [u8; 32],
        (at, members): (order::Position, &Members),
        saved: impl FnOnce(PathBuf, Vec<KeptSnapshot>) + Send + 'static,
    ) -> Result<Writing, SnapshotError> {
        // Two snapshots of the same index would use the same file.
        self.settle();
        let free = self.disk.free_space().unwrap_or(u64::MAX);
        self.pause.check(Instant::now(), free).map_err(SnapshotError::Paused)?;
        let at = Position { term: at.term, index: at.index };
        let members = encode_members(members);
        let meta = Meta { space: self.space, index, chain, at, members };
        let writer = Writer::create(&self.disk, folder(), &meta)?;
        let (items, queue) = mpsc::sync_channel(MAX_QUEUED);
        let (all, disk) = (self.clone(), self.disk.clone());
        let writer = std::thread::Builder::new()
            .name("snapshot".to_owned())
            .spawn(move || match write(writer, &queue, &disk) {
                Ok(Some(path)) => {
                    let path = disk.root().join(path);
                    // Receivers wait for failures only.
                    all.failed.send_if_modified(|why| {
                        why.clear();
                        false
                    });
                    all.remove_replaced(&path);
                    all.newest.send_replace(Some(Arc::new(Saved { index, path: path.clone() })));
                    let kept = all.kept().unwrap_or_else(|e| {
                        tracing::warn!("snapshots cannot be read: {e}");
                        Vec::new()
                    });
                    saved(path, kept);
                }
                Ok(None) => {}
                Err(e) => {
                    tracing::warn!("the snapshot of index {index} could not be written: {e}");
                    all.fail(&e);
                }
            })
            .map_err(SnapshotError::Thread)?;
        *self.writer.lock() = Some(writer);
        Ok(Writing { index, items, queued: None })
    }

    /// Writes a state of the past to its own file, and returns the absolute path.
    pub fn write_past(&self, mut state: State) -> Result<PathBuf, SnapshotError> {
        let _alone = self.past.lock();
        let path = self.write_to(past(), &mut state, Position::default(), None)?;
        requested::remove_old(&self.disk, &path)?;
        Ok(self.disk.root().join(path))
    }

    /// Writes a state that includes the entries up to `at` of Raft's log, of a space whose only member is its founder.
    /// Blocks.
    pub fn write_now(&self, state: &mut State, at: Position) -> Result<(), SnapshotError> {
        self.write_to(folder(), state, at, None)?;
        remove_superfluous(&self.disk)
    }

    /// The same, for a space with these members at that position.
    pub fn write_with(
        &self,
        state: &mut State,
        at: Position,
        members: &Members,
    ) -> Result<(), SnapshotError> {
        self.write_to(folder(), state, at, Some(members))?;
        remove_superfluous(&self.disk)
    }

    fn write_to(
        &self,
        folder: &Path,
        state: &mut State,
        at: Position,
        members: Option<&Members>,
    ) -> Result<PathBuf, SnapshotError> {
        self.disk.create_dir(folder)?;
        let (index, chain) = (state.index(), state.chain());
        let members = members.map(encode_members).unwrap_or_default();
        let meta = Meta { space: self.space, index, chain, at, members };
        let mut writer = Writer::create(&self.disk, folder, &meta)?;
        state.begin_snapshot();
        while let Some(item) = state.next_snapshot_item() {
            writer.chunk(SECTION, &item)?;
        }
        Ok(writer.finish()?)
    }

    /// Reads a received snapshot, and makes it the newest one.
    pub fn install(&self, file: &Path) -> Result<State, SnapshotError> {
        let (state, ..) = self.load(self.relative(file))?;
        let saved = Saved { index: state.index(), path: file.to_path_buf() };
        self.newest.send_replace(Some(Arc::new(saved)));
        Ok(state)
    }

    /// Reads a received snapshot without adopting it, and returns its state and position.
    pub fn load_received(&self, file: &Path) -> Result<(State, order::Position), SnapshotError> {
        self.load(self.relative(file)).map(|(state, at, _)| (state, at))
    }

    /// Removes an invalid snapshot.
    pub fn remove(&self, file: &Path) -> Result<(), SnapshotError> {
        Ok(snapshot::remove(&self.disk, self.relative(file))?)
    }

    fn relative<'a>(&self, file: &'a Path) -> &'a Path {
        file.strip_prefix(self.disk.root()).unwrap_or(file)
    }

    fn load(
        &self,
        path: &Path,
    ) -> Result<(State, order::Position, Option<Members>), SnapshotError> {
        let reader = Reader::open(&self.disk, path, Some(self.space))?;
        let at = reader.meta().at;
        let members = decode_members(&reader.meta().members);
        let mut restore = Restore::whole();
        let wrong = |why| SnapshotError::Restore { path: path.to_path_buf(), why };
        for chunk in reader {
            restore.item(&chunk?.items).map_err(wrong)?;
        }
        let state = restore.finish().map_err(wrong)?;
        Ok((state, order::Position { index: at.index, term: at.term }, members))
    }
}

fn encode_members(members: &Members) -> Bytes {
    let mut w = cbor::Writer::new();
    members.encode_into(&mut w);
    w.into_vec().into()
}

/// Decodes Raft's configuration from the header of a snapshot.
pub fn decode_members(bytes: &[u8]) -> Option<Members> {
    let mut r = cbor::Reader::new(bytes);
    Members::decode_from(&mut r).ok().filter(|_| r.is_at_end())
}

impl Writing {
    /// The index of the state that is being written.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Sends the queued item if there is space for it, and returns whether another can be queued.
    pub fn has_room(&mut self) -> Result<bool, SnapshotError> {
        let Some(item) = self.queued.take() else { return Ok(true) };
        match self.items.try_send(item) {
            Ok(()) => Ok(true),
            Err(TrySendError::Full(item)) => {
                self.queued = Some(item);
                Ok(false)
            }
            Err(TrySendError::Disconnected(_)) => Err(SnapshotError::GivenUp),
        }
    }

    /// Queues an item. [`Writing::has_room`] must have returned `true`.
    pub fn item(&mut self, item: Bytes) {
        self.queued = Some(item);
    }

    /// Completes the snapshot. It is abandoned if this is not called.
    pub fn finish(self) {
        // If the thread has failed, it has logged the reason.
        drop(self.items.send(Bytes::new()));
    }
}

/// Writes items until the empty one that marks the end. Returns `None` if the snapshot was abandoned.
fn write(
    mut writer: Writer<FsDisk>,
    items: &mpsc::Receiver<Bytes>,
    disk: &FsDisk,
) -> Result<Option<PathBuf>, SnapshotError> {
    while let Ok(item) = items.recv() {
        if item.is_empty() {
            let path = writer.finish()?;
            if let Err(e) = remove_superfluous(disk) {
                tracing::warn!("old snapshots were not removed: {e}");
            }
            return Ok(Some(path));
        }
        if let Err(e) = writer.chunk(SECTION, &item) {
            // The disk may be full.
            writer.abandon()?;
            return Err(e.into());
        }
    }
    writer.abandon()?;
    Ok(None)
}
