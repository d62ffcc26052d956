//! What a replica begins with: a snapshot, or an image with its tables.
//!
//! The files are mapped, and facts are verified copies of their parts. An engine that finds damage ends at once, so no goal
//! can catch that as an error or go on without a fact. The node then rebuilds the files, and starts another engine.

use super::exit;
use crate::terms::errors::{self, Ball};
use bytes::Bytes;
use memmap2::Mmap;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use synod_core::apply::{Restore, Tables};
use synod_core::kb::{Indicator, Kb, Table};
use synod_core::snapshot::Snapshot;
use synod_core::subject::Subjects;
use synod_term::Term;

/// An open base. The node may remove its files.
#[derive(Debug)]
pub(super) struct Base {
    path: PathBuf,
    snapshot: Snapshot,
    tables: Tables,
}

impl Base {
    /// Opens a base. It shares the tables that an older one has, too.
    pub(super) fn open(path: &Path, older: Option<&Self>) -> Result<Self, Ball> {
        let snapshot = match Snapshot::open(map(path)?, path, None) {
            Err(e) if is_rebuilt_by_node(path) => end_for(path, e),
            opened => opened.map_err(|e| damaged(path, e))?,
        };
        let mut tables = Tables::new();
        for number in items(&snapshot, path).filter_map(|item| Restore::table_of(&item)) {
            let file = path.with_file_name(Table::file_name(number));
            let table = match older.and_then(|older| older.tables.get(&number)) {
                Some(table) => Arc::clone(table),
                None => open_table(number, file)?.into(),
            };
            tables.insert(number, table);
        }
        Ok(Self { path: path.to_owned(), snapshot, tables })
    }

    pub(super) fn index(&self) -> u64 {
        self.snapshot.meta.index
    }

    /// Returns the facts of some predicates. With subjects, they are an opened copy.
    pub(super) fn read(
        &self,
        wanted: BTreeSet<Indicator>,
        subjects: Option<Subjects>,
    ) -> Result<Kb, Ball> {
        let mut restore =
            Restore::replica(wanted).opened_by(subjects).with_tables(self.tables.clone());
        let read = items(&self.snapshot, &self.path).try_for_each(|item| restore.item(&item));
        Ok(read.and_then(|()| restore.finish()).map_err(|e| damaged(&self.path, e))?.into_kb())
    }
}

fn items(snapshot: &Snapshot, path: &Path) -> impl Iterator<Item = Bytes> {
    snapshot.copies().map(move |item| item.unwrap_or_else(|flaw| end_for(path, flaw)))
}

fn open_table(number: u64, path: PathBuf) -> Result<Table, Ball> {
    let (bytes, file) = (map(&path)?, path.clone());
    let alarm = Box::new(move || end_for(&file, "a checksum does not match"));
    Ok(Table::open(number, bytes, alarm).unwrap_or_else(|e| end_for(&path, format!("it {e}"))))
}

fn is_rebuilt_by_node(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "base" || it == "table")
}

fn end_for(path: &Path, why: impl std::fmt::Display) -> ! {
    exit::fail(exit::DAMAGED, &format!("cannot read the facts in {}: {why}", path.display()))
}

fn map(path: &Path) -> Result<Bytes, Ball> {
    let gone = |_| errors::existence("base", Term::string(path.to_string_lossy()));
    // The sandbox refuses a folder that was deleted and made anew after the engine had started.
    let is_lost = |kind| matches!(kind, ErrorKind::NotFound | ErrorKind::PermissionDenied);
    let file = match File::open(path) {
        Err(e) if is_lost(e.kind()) && is_rebuilt_by_node(path) => end_for(path, e),
        opened => opened.map_err(gone)?,
    };
    // A truncated file raises this signal, by which the node recognises the case. SWI-Prolog would catch it.
    // SAFETY: takes numbers only.
    unsafe { libc::signal(libc::SIGBUS, libc::SIG_DFL) };
    // SAFETY: the node never changes these files. If something else does, readers have bounds checks and checksums.
    unsafe { Mmap::map(&file) }.map(Bytes::from_owner).map_err(gone)
}

fn damaged(path: &Path, why: impl std::fmt::Display) -> Ball {
    errors::system(format!("base {}: {why}", path.display()))
}
