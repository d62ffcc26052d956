//! What a replica begins with: a snapshot, or an image with its tables. The files are mapped, and facts are slices of them.

use crate::terms::errors::{self, Ball};
use bytes::Bytes;
use memmap2::Mmap;
use std::collections::BTreeSet;
use std::fs::File;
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
        let snapshot = Snapshot::open(map(path)?, path, None).map_err(|e| damaged(path, e))?;
        let mut tables = Tables::new();
        for number in snapshot.chunks().iter().filter_map(|it| Restore::table_of(&it.items)) {
            let file = path.with_file_name(Table::file_name(number));
            let table = match older.and_then(|older| older.tables.get(&number)) {
                Some(table) => Arc::clone(table),
                None => Table::open(Some(number), map(&file)?)
                    .ok_or_else(|| damaged(&file, "it is no table"))?
                    .into(),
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
        let read = self.snapshot.chunks().iter().try_for_each(|chunk| restore.item(&chunk.items));
        Ok(read.and_then(|()| restore.finish()).map_err(|e| damaged(&self.path, e))?.into_kb())
    }
}

fn map(path: &Path) -> Result<Bytes, Ball> {
    let gone = |_| errors::existence("base", Term::string(path.to_string_lossy()));
    let file = File::open(path).map_err(gone)?;
    // SAFETY: the node writes these files once, before it names them.
    unsafe { Mmap::map(&file) }.map(Bytes::from_owner).map_err(gone)
}

fn damaged(path: &Path, why: impl std::fmt::Display) -> Ball {
    errors::system(format!("base {}: {why}", path.display()))
}
