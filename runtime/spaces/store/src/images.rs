//! The folder `tables` of a space: its tables of facts, and the images that name them.
//!
//! Nothing here is synced, since snapshots and the log have it all. Files have checksums, and if one is wrong or missing,
//! all are discarded. A file is removed when nothing in this process refers to it.

mod files;
mod verify;

use crate::FsDisk;
use bytes::Bytes;
use files::Files;
pub use files::TableDamage;
use parking_lot::Mutex;
use std::fs::File;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_core::apply::{Chain, Restore, State, Tables};
use synod_core::kb::{Alarm, Packing, Table, catch_damage};
use synod_core::log::disk::Disk;
use synod_core::snapshot::{self, Meta};
pub use verify::{FileFlaw, UnusableFile};

pub(crate) const FOLDER: &str = "tables";
/// The sections of an image: the state, and the changes before it.
const STATE: u64 = 0;
const CHANGES: u64 = 1;
/// The older one serves readers that are a little behind.
const KEPT_IMAGES: usize = 2;
/// How many bases of the past are kept, and for how long after they were asked for.
const MAX_PAST: usize = 16;
const PAST_TIME: Duration = Duration::from_secs(60);

/// The files of one space.
#[derive(Debug)]
pub struct Images {
    disk: FsDisk,
    files: Arc<Files>,
    /// The images of whole states, the newest first.
    kept: Mutex<Vec<Arc<Image>>>,
    /// Bases of the past, and when each was last asked for, the latest first.
    past: Mutex<Vec<(Arc<Image>, Instant)>>,
}

/// An image. Its files stay as long as it does.
#[derive(Debug)]
pub struct Image {
    /// Its own file.
    pub path: PathBuf,
    /// Its header.
    pub meta: Meta,
    place: Chain,
    /// Its own file and those of its tables, each with its pin.
    files: Vec<(PathBuf, Arc<()>)>,
}

/// Verifies the tables and images in the folder of a space. Those of other versions are passed over, as a node rebuilds them.
pub fn verify_tables(space: &Path) -> Result<(), UnusableFile> {
    verify::verify_folder(&space.join(FOLDER))
}

impl Images {
    /// Touches no file.
    pub(crate) fn new(disk: FsDisk) -> Self {
        let files = Arc::new(Files::new(disk.root().join(FOLDER)));
        Self { disk, files, kept: Mutex::default(), past: Mutex::default() }
    }

    /// Finds the images that an earlier process has left.
    pub fn find(&self, space: [u8; 32]) {
        let found = verify::paths(&self.files.folder);
        let found = found.filter(|path| path.extension().is_some_and(|it| it == "image"));
        let found = found.filter_map(|path| {
            self.files.expect(&path);
            let file = verify::open_image(&path).inspect_err(|e| self.files.report(e)).ok();
            let file = file.filter(|file| file.meta.space == space)?;
            let items: Vec<_> = file.section(STATE).cloned().collect();
            let image = self.pin(path, file.meta, &items).ok()?;
            image.files.iter().for_each(|(path, _)| self.files.expect(path));
            Some(image)
        });
        let mut found: Vec<_> = found.collect();
        found.sort_by_key(|image| std::cmp::Reverse(image.meta.at.index));
        *self.kept.lock() = found;
    }

    /// Returns the newest image of a whole state whose place matches.
    pub fn newest(&self, is_wanted: impl Fn(&Chain) -> bool) -> Option<Arc<Image>> {
        self.kept.lock().iter().find(|it| is_wanted(&it.place) && self.is_complete(it)).cloned()
    }

    /// Reads the state of an image, and the changes that were saved with it. Verifies the tables that are not open.
    pub fn load(&self, image: &Image) -> io::Result<(State, Vec<Bytes>)> {
        let unusable = |e| self.unusable(e);
        let file = verify::open_image(&image.path).map_err(unusable)?;
        let numbers = file.section(STATE).filter_map(|item| Restore::table_of(item));
        let tables: io::Result<Tables> =
            numbers.map(|n| Ok((n, self.files.table(n).map_err(unusable)?))).collect();
        let mut restore = Restore::whole().with_tables(tables?);
        // Copies, since one fact would keep the whole file in memory.
        let mut items = file.section(STATE).map(|item| Bytes::copy_from_slice(item));
        let read =
            || items.try_for_each(|item| restore.item(&item)).and_then(|()| restore.finish());
        let state = catch_damage(read).map_err(io::Error::other)?;
        Ok((state.map_err(io::Error::other)?, file.section(CHANGES).cloned().collect()))
    }

    /// Writes a table if that leaves so many bytes of the disk free, and opens it.
    pub fn write_table(&self, packing: &Packing, min_free: u64) -> io::Result<Arc<Table>> {
        let free = self.disk.free_space().map_err(io::Error::other)?;
        if free.saturating_sub(min_free) < packing.bytes() as u64 {
            return Err(io::Error::other("the disk is too full"));
        }
        let number = random();
        let path = self.table_path(number);
        let _pin = self.files.pin(&path);
        self.files.write(&path, |file| packing.write(number, file))?;
        // No state has this table yet, so its damage is only a failed write.
        self.files.table(number).map_err(io::Error::other)
    }

    /// Keeps a base of the past for a while, and returns its file.
    pub(crate) fn keep_past(&self, base: Arc<Image>) -> PathBuf {
        let (mut past, path) = (self.past.lock(), base.path.clone());
        past.retain(|(other, _)| other.path != path);
        past.insert(0, (base, Instant::now()));
        past.truncate(MAX_PAST);
        path
    }

    /// Returns the base of an index, if one is kept.
    pub(crate) fn past(&self, index: u64) -> Option<Arc<Image>> {
        let is_wanted = |base: &&Arc<Image>| base.meta.index == index && self.is_complete(base);
        self.past.lock().iter().map(|(base, _)| base).find(is_wanted).cloned()
    }

    pub(crate) fn forget_past_before(&self, index: u64) {
        self.past.lock().retain(|(base, _)| base.meta.index >= index);
    }

    /// Writes an image for engines.
    pub fn write_base(&self, meta: Meta, items: &[Bytes]) -> io::Result<Arc<Image>> {
        self.write("base", meta, items, &[])
    }

    /// Writes an image of a whole state, which takes the place of the oldest.
    pub fn write_whole(&self, meta: Meta, items: &[Bytes], changes: &[Bytes]) -> io::Result<()> {
        let image = self.write("image", meta, items, changes)?;
        let mut kept = self.kept.lock();
        let same = kept.extract_if(.., |old| old.meta.at == image.meta.at);
        same.for_each(|old| self.files.remove(&old.path));
        kept.insert(0, image);
        kept.truncate(KEPT_IMAGES);
        Ok(())
    }

    /// Removes the images of whole states, so that no process starts from them.
    pub fn forget(&self) {
        for image in std::mem::take(&mut *self.kept.lock()) {
            self.files.remove(&image.path);
            drop(File::open(&self.files.folder).and_then(|folder| folder.sync_all()));
        }
    }

    /// Removes the files that nothing refers to. Returns whether any are left.
    pub fn sweep(&self) -> bool {
        self.past.lock().retain(|(_, asked)| asked.elapsed() < PAST_TIME);
        self.files.sweep()
    }

    /// Sets the function that is called, on any thread, when [`Images::needs_rebuild`] becomes true.
    pub fn set_alarm(&self, alarm: Alarm) {
        drop(self.files.alarm.set(alarm));
    }

    /// Reads all files that are in use, to find damage that no reader has met.
    pub fn verify_all(&self) {
        self.files.verify(true);
    }

    /// The same for those that were removed or written to. This is quick if there are none.
    pub fn verify_changed(&self) {
        self.files.verify(false);
    }

    /// The damage that was found so far.
    pub fn damage(&self) -> TableDamage {
        self.files.damage()
    }

    /// Whether damage was found since the last [`Images::note_rebuild`].
    pub fn needs_rebuild(&self) -> bool {
        self.files.needs_rebuild()
    }

    /// Notes that the state with the damaged files is given up.
    pub fn note_rebuild(&self) {
        self.files.note_rebuild();
    }

    /// Whether none of an image's files was discarded.
    fn is_complete(&self, image: &Image) -> bool {
        image.files.iter().all(|(path, _)| self.files.is_expected(path))
    }

    fn unusable(&self, file: UnusableFile) -> io::Error {
        self.files.report(&file);
        io::Error::other(file)
    }

    fn write(
        &self,
        kind: &str,
        meta: Meta,
        items: &[Bytes],
        changes: &[Bytes],
    ) -> io::Result<Arc<Image>> {
        let path = self.files.folder.join(format!("{:016x}.{kind}", random()));
        let chunks =
            items.iter().map(|it| (STATE, &**it)).chain(changes.iter().map(|it| (CHANGES, &**it)));
        let bytes = snapshot::encode(&meta, chunks);
        // Before the file exists, or a sweep could remove it.
        let image = self.pin(path, meta, items)?;
        self.files.write(&image.path, |file| file.write_all(&bytes))?;
        if !self.is_complete(&image) {
            self.files.remove(&image.path);
            return Err(io::Error::other("its tables are being rebuilt"));
        }
        Ok(image)
    }

    fn pin(&self, path: PathBuf, meta: Meta, items: &[Bytes]) -> io::Result<Arc<Image>> {
        let place =
            Restore::place_of(items.first().unwrap_or(&Bytes::new())).map_err(io::Error::other)?;
        let tables =
            items.iter().filter_map(|item| Some(self.table_path(Restore::table_of(item)?)));
        let pinned = |file: PathBuf| (file.clone(), self.files.pin(&file));
        let files = tables.chain([path.clone()]).map(pinned).collect();
        Ok(Arc::new(Image { files, path, meta, place }))
    }

    fn table_path(&self, number: u64) -> PathBuf {
        self.files.folder.join(Table::file_name(number))
    }
}

/// Names a file, so that an old image cannot mistake a new table for one of its own.
fn random() -> u64 {
    RandomState::new().hash_one(())
}
