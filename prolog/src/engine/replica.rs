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
use synod_core::invariant;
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
    /// Further predicates: that of the invariants, and what these read.
    further: BTreeSet<Indicator>,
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
        Self {
            kb,
            version: 0,
            base,
            declared,
            further: [invariant::predicate()].into(),
            alias,
            sealed,
        }
    }

    /// Returns the version of the facts.
    pub(super) fn version(&self) -> u64 {
        self.version
    }

    /// Declares a predicate and its keys. Returns whether it is new, in which case the replica must be reloaded.
    pub(crate) fn declare(&mut self, indicator: Indicator, keys: Vec<u32>) -> bool {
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

    /// Returns all predicates whose changes it needs.
    pub(super) fn wanted(&self) -> Vec<Declaration> {
        let further = |of: &Indicator| Declaration {
            name: of.name.to_string(),
            arity: of.arity,
            keys: Vec::new(),
        };
        self.declarations().into_iter().chain(self.further.iter().map(further)).collect()
    }

    /// Notes predicates that invariants read. Returns the new ones, whose facts have to be added.
    pub(super) fn want(&mut self, all: impl Iterator<Item = Indicator>) -> BTreeSet<Indicator> {
        all.filter(|of| !self.declared.contains_key(of) && self.further.insert(of.clone()))
            .collect()
    }

    /// Adds the facts of further predicates, from a base of the replica's version.
    pub(super) fn add(
        &mut self,
        base: &Path,
        new: BTreeSet<Indicator>,
        keys: KeysOf<'_>,
    ) -> Result<(), Ball> {
        let (mut kb, _) = self.load(base, new.clone(), keys)?;
        for of in &new {
            *self.kb.define(of) = kb.define(of).clone();
        }
        new.intersection(&self.sealed).for_each(|of| self.kb.read_whole(of));
        Ok(())
    }

    /// Returns what differs after each change of the invariants.
    pub(super) fn invariants(&self) -> Option<(usize, (i64, i64))> {
        self.kb.predicate(&invariant::predicate()).map(|it| (it.len(), it.ends()))
    }

    /// Reads the base again, for the predicates that are declared now.
    pub(super) fn reload(&mut self, keys: KeysOf<'_>) -> Result<(), Ball> {
        (self.kb, self.version) = match &self.base {
            Some(path) => {
                self.load(path, self.predicates().chain(&self.further).cloned().collect(), keys)?
            }
            None => (Kb::new(), 0),
        };
        self.further.intersection(&self.sealed).for_each(|of| self.kb.read_whole(of));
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
        self.load(base, self.predicates().cloned().collect(), keys)
    }

    fn load(
        &self,
        path: &Path,
        declared: BTreeSet<Indicator>,
        keys: KeysOf<'_>,
    ) -> Result<(Kb, u64), Ball> {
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
