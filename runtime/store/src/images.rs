//! The folder `tables` of a space: its tables of facts, and the images that name them.
//!
//! Nothing here is synced, since snapshots and the log have it all. Files have checksums, and one that is wrong or missing
//! makes its image unusable. A file is removed when nothing in this process refers to it.

use crate::FsDisk;
use bytes::Bytes;
use memmap2::Mmap;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use synod_core::apply::{Chain, Restore, State, Tables};
use synod_core::kb::{Packing, Table};
use synod_core::log::disk::Disk;
use synod_core::snapshot::{self, Meta, Snapshot};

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
    folder: PathBuf,
    files: Mutex<BTreeMap<PathBuf, Use>>,
    /// The images of whole states, the newest first.
    kept: Mutex<Vec<Arc<Image>>>,
    /// Bases of the past, and when each was last asked for, the latest first.
    past: Mutex<Vec<(Arc<Image>, Instant)>>,
}

/// What needs a file: images that have a clone of `pin`, and states that have it open.
#[derive(Debug, Default)]
struct Use {
    pin: Arc<()>,
    table: Weak<Table>,
}

/// An image. Its files stay as long as it does.
#[derive(Debug)]
pub struct Image {
    /// Its own file.
    pub path: PathBuf,
    /// Its header.
    pub meta: Meta,
    place: Chain,
    _pins: Vec<Arc<()>>,
}

impl Images {
    /// Touches no file.
    pub(crate) fn new(disk: FsDisk) -> Self {
        let (files, kept, past) = Default::default();
        Self { folder: disk.root().join(FOLDER), disk, files, kept, past }
    }

    /// Finds the images that an earlier process has left.
    pub fn find(&self, space: [u8; 32]) {
        let found = self.paths().filter(|path| path.extension().is_some_and(|it| it == "image"));
        let found = found.filter_map(|path| {
            let file = Snapshot::open(map(&path).ok()?, &path, Some(space)).ok()?;
            let items: Vec<_> = file.section(STATE).cloned().collect();
            self.pin(path, file.meta, &items).ok()
        });
        let mut found: Vec<_> = found.collect();
        found.sort_by_key(|image| std::cmp::Reverse(image.meta.at.index));
        *lock(&self.kept) = found;
    }

    /// Returns the newest image of a whole state whose place matches.
    pub fn newest(&self, is_wanted: impl Fn(&Chain) -> bool) -> Option<Arc<Image>> {
        lock(&self.kept).iter().find(|image| is_wanted(&image.place)).cloned()
    }

    /// Reads the state of an image, and the changes that were saved with it. Verifies the tables that are not open.
    pub fn load(&self, image: &Image) -> io::Result<(State, Vec<Bytes>)> {
        let file = Snapshot::open(fs::read(&image.path)?.into(), &image.path, None)
            .map_err(io::Error::other)?;
        let numbers = file.section(STATE).filter_map(|item| Restore::table_of(item));
        let tables: io::Result<Tables> = numbers.map(|n| Ok((n, self.table(n)?))).collect();
        let mut restore = Restore::whole().with_tables(tables?);
        // Copies, since one fact would keep the whole file in memory.
        let mut items = file.section(STATE).map(|item| Bytes::copy_from_slice(item));
        let state = items.try_for_each(|item| restore.item(&item)).and_then(|()| restore.finish());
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
        let _pin = Arc::clone(&lock(&self.files).entry(path.clone()).or_default().pin);
        packing.write(&mut File::create_new(path)?)?;
        self.table(number)
    }

    /// Keeps a base of the past for a while, and returns its file.
    pub(crate) fn keep_past(&self, base: Arc<Image>) -> PathBuf {
        let (mut past, path) = (lock(&self.past), base.path.clone());
        past.retain(|(other, _)| other.path != path);
        past.insert(0, (base, Instant::now()));
        past.truncate(MAX_PAST);
        path
    }

    /// Returns the base of an index, if one is kept.
    pub(crate) fn past(&self, index: u64) -> Option<Arc<Image>> {
        lock(&self.past).iter().map(|(base, _)| base).find(|it| it.meta.index == index).cloned()
    }

    pub(crate) fn forget_past_before(&self, index: u64) {
        lock(&self.past).retain(|(base, _)| base.meta.index >= index);
    }

    /// Writes an image for engines.
    pub fn write_base(&self, meta: Meta, items: &[Bytes]) -> io::Result<Arc<Image>> {
        self.write("base", meta, items, &[])
    }

    /// Writes an image of a whole state, which takes the place of the oldest.
    pub fn write_whole(&self, meta: Meta, items: &[Bytes], changes: &[Bytes]) -> io::Result<()> {
        let image = self.write("image", meta, items, changes)?;
        let mut kept = lock(&self.kept);
        let same = kept.extract_if(.., |old| old.meta.at == image.meta.at);
        same.for_each(|old| drop(fs::remove_file(&old.path)));
        kept.insert(0, image);
        kept.truncate(KEPT_IMAGES);
        Ok(())
    }

    /// Removes the images of whole states, so that no process starts from them.
    pub fn forget(&self) {
        for image in std::mem::take(&mut *lock(&self.kept)) {
            remove(&image.path);
            drop(File::open(&self.folder).and_then(|folder| folder.sync_all()));
        }
    }

    /// Removes the files that nothing refers to. Returns whether any are left.
    pub fn sweep(&self) -> bool {
        lock(&self.past).retain(|(_, asked)| asked.elapsed() < PAST_TIME);
        let mut files = lock(&self.files);
        files.retain(|_, it| Arc::strong_count(&it.pin) > 1 || it.table.strong_count() > 0);
        let unused: Vec<_> = self.paths().filter(|path| !files.contains_key(path)).collect();
        let has_files = !files.is_empty();
        drop(files);
        unused.iter().for_each(|path| remove(path));
        has_files
    }

    /// Returns the file of an open table that is no longer what was written. This reads them all.
    pub fn damaged(&self) -> Option<PathBuf> {
        let open: Vec<_> = lock(&self.files).values().filter_map(|it| it.table.upgrade()).collect();
        self.damaged_among(&open)
    }

    /// The same for some tables.
    pub fn damaged_among<'a>(
        &self,
        tables: impl IntoIterator<Item = &'a Arc<Table>>,
    ) -> Option<PathBuf> {
        let number = tables.into_iter().find_map(|it| it.file().filter(|_| !it.is_intact()))?;
        Some(self.table_path(number))
    }

    fn write(
        &self,
        kind: &str,
        meta: Meta,
        items: &[Bytes],
        changes: &[Bytes],
    ) -> io::Result<Arc<Image>> {
        let path = self.folder.join(format!("{:016x}.{kind}", random()));
        let chunks =
            items.iter().map(|it| (STATE, &**it)).chain(changes.iter().map(|it| (CHANGES, &**it)));
        let bytes = snapshot::encode(&meta, chunks);
        // Before the file exists, or a sweep could remove it.
        let image = self.pin(path, meta, items)?;
        File::create_new(&image.path)?.write_all(&bytes).map(|()| image)
    }

    fn pin(&self, path: PathBuf, meta: Meta, items: &[Bytes]) -> io::Result<Arc<Image>> {
        let place =
            Restore::place_of(items.first().unwrap_or(&Bytes::new())).map_err(io::Error::other)?;
        let tables =
            items.iter().filter_map(|item| Some(self.table_path(Restore::table_of(item)?)));
        let mut files = lock(&self.files);
        let pins =
            tables.chain([path.clone()]).map(|it| Arc::clone(&files.entry(it).or_default().pin));
        Ok(Arc::new(Image { _pins: pins.collect(), path, meta, place }))
    }

    fn table(&self, number: u64) -> io::Result<Arc<Table>> {
        let path = self.table_path(number);
        if let Some(open) = lock(&self.files).get(&path).and_then(|it| it.table.upgrade()) {
            return Ok(open);
        }
        let table = Table::open(Some(number), map(&path)?).filter(Table::is_intact).map(Arc::new);
        let table =
            table.ok_or_else(|| io::Error::other(format!("{} is damaged", path.display())))?;
        lock(&self.files).entry(path).or_default().table = Arc::downgrade(&table);
        Ok(table)
    }

    fn table_path(&self, number: u64) -> PathBuf {
        self.folder.join(Table::file_name(number))
    }

    fn paths(&self) -> impl Iterator<Item = PathBuf> {
        fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path())
    }
}

/// Names a file, so that an old image cannot mistake a new table for one of its own.
fn random() -> u64 {
    RandomState::new().hash_one(())
}

fn map(path: &Path) -> io::Result<Bytes> {
    let file = File::open(path)?;
    // SAFETY: these files are written once, before they are mapped.
    unsafe { Mmap::map(&file) }.map(Bytes::from_owner)
}

fn remove(path: &Path) {
    if let Err(e) = fs::remove_file(path)
        && e.kind() != io::ErrorKind::NotFound
    {
        tracing::debug!("{} was not removed: {e}", path.display());
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
