//! The engine's replica of the facts: a base file, which all engines map, and the changes since.

use super::alias::Alias;
use crate::frame::{Changes, Declaration, SealedFacts};
use crate::terms::errors::{self, Ball};
use bytes::Bytes;
use memmap2::Mmap;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use synod_core::apply::{Change, Effect, Restore};
use synod_core::kb::{Indicator, Kb};
use synod_core::snapshot::Snapshot;
use synod_core::subject::{Declared, KeyId, KeyRing, Subjects, find_keys};
use synod_term::Term;
use synod_term::cbor::Reader;

/// Returns the keys with these numbers.
pub(super) type KeysOf<'a> = &'a mut dyn FnMut(BTreeSet<KeyId>) -> Result<KeyRing, Ball>;

/// The facts of the predicates that the program declares, at one version.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(super) kb: Kb,
    version: u64,
    base: Option<PathBuf>,
    /// The declared predicates, with the arguments that are keys besides the first.
    declared: BTreeMap<Indicator, Vec<u32>>,
    pub(super) alias: Alias,
    /// The predicates that are sealed in the base, by their names in the space.
    sealed: BTreeSet<Indicator>,
}

impl Replica {
    /// Creates an empty replica. [`Replica::reload`] reads the base.
    pub(super) fn new(base: Option<PathBuf>, alias: Alias, sealed: Option<&SealedFacts>) -> Self {
        let sealed = sealed.iter().flat_map(|sealed| &sealed.predicates);
        let sealed = sealed.map(|of| Indicator::new(&of.name, of.arity)).collect();
        let (kb, declared) = (Kb::new(), BTreeMap::new());
        Self { kb, version: 0, base, declared, alias, sealed }
    }

    /// Returns the version of the facts.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// Declares a predicate and its keys. Returns whether it is new, in which case the replica must be reloaded.
    pub(super) fn declare(&mut self, indicator: Indicator, keys: Vec<u32>) -> bool {
        let keys = keys.into_iter().filter(|key| *key > 1);
        let Some(known) = self.declared.get_mut(&indicator) else {
            self.declared.insert(indicator, keys.collect());
            return true;
        };
        // The check pass declares predicates without their keys, so the facts may be there already.
        for key in keys {
            if !known.contains(&key) {
                known.push(key);
                self.kb.declare_key(&indicator, key);
            }
        }
        known.sort_unstable();
        false
    }

    /// Returns the declared predicates, by their names in the program.
    pub(crate) fn predicates(&self) -> impl Iterator<Item = &Indicator> {
        self.declared.keys()
    }

    /// Returns the declared predicates, by their names in the space.
    pub(super) fn declarations(&self) -> Vec<Declaration> {
        let declaration = |(indicator, keys): (&Indicator, &Vec<u32>)| Declaration {
            name: self.alias.stored(indicator).name.to_string(),
            arity: indicator.arity,
            keys: keys.clone(),
        };
        self.declared.iter().map(declaration).collect()
    }

    /// Reads the base again, for the predicates that are declared now.
    pub(super) fn reload(&mut self, keys: KeysOf<'_>) -> Result<(), Ball> {
        (self.kb, self.version) = match &self.base {
            Some(path) => self.load(path, keys)?,
            None => (Kb::new(), 0),
        };
        for (indicator, keys) in &self.declared {
            self.kb.define(indicator);
            for key in keys {
                self.kb.declare_key(indicator, *key);
            }
            if self.sealed.contains(&self.alias.stored(indicator)) {
                self.kb.read_whole(indicator);
            }
        }
        Ok(())
    }

    /// Applies changes. Calls `written` before each effect.
    pub(super) fn apply(
        &mut self,
        changes: &Changes,
        mut written: impl FnMut(&Effect, &Kb),
    ) -> Result<(), synod_term::cbor::Error> {
        let mut r = Reader::new(&changes.sequence);
        while !r.is_at_end() {
            let change = self.alias.change(Change::read(&mut r)?);
            if change.index > self.version {
                change.apply_to_with(&mut self.kb, &mut written);
            }
        }
        self.version = self.version.max(changes.to);
        Ok(())
    }

    /// Returns the facts of an older version from its base file.
    pub(super) fn load_past(&self, base: &Path, keys: KeysOf<'_>) -> Result<(Kb, u64), Ball> {
        self.load(base, keys)
    }

    fn load(&self, path: &Path, keys: KeysOf<'_>) -> Result<(Kb, u64), Ball> {
        let declared: BTreeSet<Indicator> = self.declared.keys().cloned().collect();
        let stored: BTreeSet<Indicator> =
            declared.iter().map(|known| self.alias.stored(known)).collect();
        let sealed: BTreeSet<Indicator> = stored.intersection(&self.sealed).cloned().collect();
        let mut subjects = None;
        if !sealed.is_empty() {
            let (kb, _) = load(path, sealed, None)?;
            let mut ids = BTreeSet::new();
            let facts = kb.predicates().flat_map(|(_, facts)| facts.facts_after(None));
            facts.for_each(|(_, fact)| find_keys(&fact.bytes, &mut ids));
            subjects = Some(Subjects { declared: Declared::default(), keys: keys(ids)? });
        }
        let (mut kb, version) = load(path, stored, subjects)?;
        self.alias.rename(&mut kb, &declared);
        Ok((kb, version))
    }
}

/// Reads a base, which is a snapshot of the space. The file is mapped, and facts are slices of it.
fn load(
    path: &Path,
    declared: BTreeSet<Indicator>,
    subjects: Option<Subjects>,
) -> Result<(Kb, u64), Ball> {
    let gone = |_| errors::existence("base", Term::string(path.to_string_lossy()));
    let file = File::open(path).map_err(gone)?;
    // SAFETY: the node writes a base once, renames it into place and never changes it.
    let map = unsafe { Mmap::map(&file) }.map_err(gone)?;
    let base = Bytes::from_owner(map);
    let damaged = |error: String| errors::system(format!("base {}: {error}", path.display()));
    let snapshot = Snapshot::open(base, path, None).map_err(|error| damaged(error.to_string()))?;
    let mut restore = Restore::replica(declared).opened_by(subjects);
    for chunk in snapshot.chunks() {
        restore.item(&chunk.items).map_err(|error| damaged(error.to_string()))?;
    }
    let state = restore.finish().map_err(|error| damaged(error.to_string()))?;
    let index = state.index();
    Ok((state.into_kb(), index))
}
