//! Which files of the folder `tables` are in use, and whether they are still what was written.
//!
//! Damage to one file discards them all, since the state is then rebuilt from a snapshot and the log, and packed anew.

use super::verify::{FileFlaw, UnusableFile, open_table, paths, verify_file};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::SystemTime;
use synod_core::kb::{Alarm, Table};

/// Added to the name of a file while it is written, so that nobody takes it for a damaged one.
const PARTIAL: &str = "partial";

/// The length of a file and the time of its last change; none if it is missing.
type Stamp = Option<(u64, SystemTime)>;

/// The damage that was found since the space was opened.
#[derive(Clone, Debug, Default)]
pub struct TableDamage {
    /// How often a file was found damaged or missing.
    pub count: u64,
    /// The last such file, and what was wrong with it.
    pub last: Option<String>,
}

pub(super) struct Files {
    pub(super) folder: PathBuf,
    known: Mutex<Known>,
    /// Is called after damage was found.
    pub(super) alarm: OnceLock<Alarm>,
}

#[derive(Default)]
struct Known {
    files: BTreeMap<PathBuf, Use>,
    damage: TableDamage,
    /// Whether the state may still have tables that were discarded.
    needs_rebuild: bool,
}

/// What needs a file: images that have a clone of `pin`, and states that have it open.
#[derive(Default)]
struct Use {
    pin: Arc<()>,
    table: Weak<Table>,
    /// What the file was like when it was last verified. Unset before it is complete, and after it was removed.
    expected: Option<Stamp>,
}

impl Use {
    fn is_needed(&self) -> bool {
        Arc::strong_count(&self.pin) > 1 || self.table.strong_count() > 0
    }
}

impl Files {
    pub(super) fn new(folder: PathBuf) -> Self {
        Self { folder, known: Mutex::default(), alarm: OnceLock::new() }
    }

    /// Keeps a file from being swept.
    pub(super) fn pin(&self, path: &Path) -> Arc<()> {
        Arc::clone(&self.known.lock().files.entry(path.to_owned()).or_default().pin)
    }

    /// Notes that a pinned file should be there, and complete.
    pub(super) fn expect(&self, path: &Path) {
        let stamp = stamp(path);
        self.known.lock().files.entry(path.to_owned()).or_default().expected = Some(stamp);
    }

    pub(super) fn is_expected(&self, path: &Path) -> bool {
        self.known.lock().files.get(path).is_some_and(|it| it.expected.is_some())
    }

    /// Writes a pinned file.
    pub(super) fn write(
        &self,
        path: &Path,
        fill: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<()> {
        // The whole folder may have been deleted.
        if !self.folder.is_dir() {
            fs::create_dir(&self.folder)?;
        }
        let mut partial = path.as_os_str().to_owned();
        partial.push(format!(".{PARTIAL}"));
        fill(&mut File::create_new(&partial)?)?;
        fs::rename(partial, path)?;
        self.expect(path);
        Ok(())
    }

    /// Returns a pinned table. Verifies it unless it is open already.
    pub(super) fn table(self: &Arc<Self>, number: u64) -> Result<Arc<Table>, UnusableFile> {
        let path = self.folder.join(Table::file_name(number));
        if let Some(open) = self.known.lock().files.get(&path).and_then(|it| it.table.upgrade()) {
            return Ok(open);
        }
        let (files, damaged) = (Arc::downgrade(self), UnusableFile::new(&path, FileFlaw::Damaged));
        let alarm = Box::new(move || files.upgrade().iter().for_each(|it| it.report(&damaged)));
        let table = Arc::new(open_table(&path, number, alarm)?);
        self.known.lock().files.entry(path).or_default().table = Arc::downgrade(&table);
        Ok(table)
    }

    pub(super) fn remove(&self, path: &Path) {
        self.known.lock().files.get_mut(path).into_iter().for_each(|it| it.expected = None);
        remove_all(vec![path.to_owned()]);
    }

    /// Removes the files that nothing refers to. Returns whether any are left.
    pub(super) fn sweep(&self) -> bool {
        let mut known = self.known.lock();
        known.files.retain(|_, it| it.is_needed());
        let is_used = |path: &PathBuf| match path.extension().is_some_and(|it| it == PARTIAL) {
            true => known.files.contains_key(&path.with_extension("")),
            false => known.files.contains_key(path),
        };
        let unused = paths(&self.folder).filter(|path| !is_used(path)).collect();
        let has_files = !known.files.is_empty();
        drop(known);
        remove_all(unused);
        has_files
    }

    /// Verifies the files that are in use: all of them, or those whose length or time has changed.
    pub(super) fn verify(&self, is_thorough: bool) {
        let known = self.known.lock();
        let needed = known.files.iter().filter(|(_, it)| it.is_needed());
        let all: Vec<_> =
            needed.filter_map(|(path, it)| Some((path.clone(), it.expected?))).collect();
        drop(known);
        for (path, expected) in all {
            let found = stamp(&path);
            if !is_thorough && found.is_some() && found == expected {
                continue;
            }
            match verify_file(&path) {
                Err(unusable) => self.report(&unusable),
                Ok(_) => {
                    if let Some(it) = self.known.lock().files.get_mut(&path) {
                        it.expected = it.expected.and(Some(found));
                    }
                }
            }
        }
    }

    /// Discards all files if this one is damaged, unless it was given up already.
    pub(super) fn report(&self, file: &UnusableFile) {
        let mut known = self.known.lock();
        if !file.is_damage() || known.files.get(&file.path).is_none_or(|it| it.expected.is_none()) {
            return;
        }
        known.damage = TableDamage { count: known.damage.count + 1, last: Some(file.to_string()) };
        known.needs_rebuild = true;
        let all = known.files.iter_mut();
        let discarded = all.filter_map(|(path, it)| it.expected.take().map(|_| path.clone()));
        let discarded = discarded.collect();
        drop(known);
        tracing::error!("{file}: the tables of facts are rebuilt from the snapshot and the log");
        remove_all(discarded);
        self.alarm.get().iter().for_each(|alarm| alarm());
    }

    pub(super) fn damage(&self) -> TableDamage {
        self.known.lock().damage.clone()
    }

    pub(super) fn needs_rebuild(&self) -> bool {
        self.known.lock().needs_rebuild
    }

    pub(super) fn note_rebuild(&self) {
        self.known.lock().needs_rebuild = false;
    }
}

impl fmt::Debug for Files {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Files").field("folder", &self.folder).finish_non_exhaustive()
    }
}

fn stamp(path: &Path) -> Stamp {
    let meta = fs::metadata(path).ok()?;
    Some((meta.len(), meta.modified().ok()?))
}

/// Removes tables last, so that no image is left without them.
fn remove_all(mut paths: Vec<PathBuf>) {
    paths.sort_by_key(|path| path.extension().is_some_and(|it| it == "table"));
    for path in paths {
        if let Err(e) = fs::remove_file(&path)
            && e.kind() != io::ErrorKind::NotFound
        {
            tracing::debug!("{} was not removed: {e}", path.display());
        }
    }
}
