//! The engine's replica of the facts: a base file, which all engines map, and the changes since.

use super::alias::{Alias, network_members};
use super::base::Base;
use crate::frame::{Changes, Declaration, SealedFacts};
use crate::terms::errors::Ball;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use synod_core::apply::{Change, Effect};
use synod_core::invariant;
use synod_core::kb::{Indicator, Kb};
use synod_core::subject::{Declared, KeyId, KeyRing, Subjects, find_keys};
use synod_term::cbor::Reader;

/// Returns the keys with these numbers.
pub(super) type KeysOf<'a> = &'a mut dyn FnMut(BTreeSet<KeyId>) -> Result<KeyRing, Ball>;

/// The facts of the predicates that the program declares, at one version.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(super) kb: Kb,
    version: u64,
    /// The path of the first base, until it is opened.
    unopened: Option<PathBuf>,
    base: Option<Base>,
    /// The declared predicates, with the arguments that are keys besides the first.
    declared: BTreeMap<Indicator, Vec<u32>>,
    /// Further predicates: that of the invariants, what these read, and the members of private networks.
    further: BTreeSet<Indicator>,
    pub(super) alias: Alias,
    /// The predicates that are sealed in the base, by their names in the space.
    sealed: BTreeSet<Indicator>,
    /// Which arguments of facts and events name subjects.
    pub(super) subjects: Declared,
}

impl Replica {
    /// Creates an empty replica. [`Replica::reload`] reads the base.
    pub(super) fn new(base: Option<PathBuf>, alias: Alias, sealed: Option<&SealedFacts>) -> Self {
        let all = sealed.iter().flat_map(|it| it.predicates.iter().zip(it.arguments.clone()));
        let subjects: Declared =
            all.map(|(of, named)| (Indicator::new(&of.name, of.arity), named)).collect();
        let sealed = subjects.all().map(|(of, _)| of.clone()).collect();
        let (kb, declared) = (Kb::replica(), BTreeMap::new());
        Self {
            kb,
            version: 0,
            unopened: base,
            base: None,
            declared,
            further: [invariant::predicate(), network_members()].into(),
            alias,
            sealed,
            subjects,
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
        let (mut kb, _) = self.load(&Base::open(base, self.base.as_ref())?, new.clone(), keys)?;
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
        if let Some(path) = &self.unopened {
            (self.base, self.unopened) = (Some(Base::open(path, None)?), None);
        }
        let all = self.predicates().chain(&self.further).cloned().collect();
        (self.kb, self.version) = match &self.base {
            Some(base) => self.load(base, all, keys)?,
            None => {
                // The keys of a predicate must not change when the first base comes.
                let mut kb = Kb::replica();
                self.alias.rename(&mut kb, &all);
                (kb, 0)
            }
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

    /// Whether the program declares this key.
    pub(super) fn has_key(&self, predicate: &Indicator, key: u32) -> bool {
        self.declared.get(predicate).is_some_and(|keys| keys.contains(&key))
    }

    /// Whether it reads a predicate as the space stores it. Of others it has a copy of its own.
    fn shares(&self, predicate: &Indicator) -> bool {
        !self.sealed.contains(&self.alias.stored(predicate))
    }

    /// Takes the shared predicates from a newer base, and returns those whose facts differ there. [`Self::apply`] has to follow.
    pub(super) fn rebase(&mut self, path: &Path) -> Result<Vec<Indicator>, Ball> {
        let base = Base::open(path, self.base.as_ref())?;
        let shared: BTreeSet<_> =
            self.predicates().chain(&self.further).filter(|of| self.shares(of)).cloned().collect();
        let stored = shared.iter().map(|known| self.alias.stored(known)).collect();
        let (mut kb, mut changed) = (base.read(stored, None)?, Vec::new());
        self.alias.rename(&mut kb, &shared);
        for of in shared {
            let old = self.kb.define(&of);
            for key in old.declared() {
                kb.declare_key(&of, *key);
            }
            let new = kb.define(&of);
            new.inherit(old);
            changed.extend(((old.len(), old.ends()) != (new.len(), new.ends())).then_some(of));
            std::mem::swap(old, new);
        }
        (self.base, self.unopened) = (Some(base), None);
        Ok(changed)
    }

    /// Applies changes. Calls `written` before each effect.
    pub(super) fn apply(
        &mut self,
        changes: &Changes,
        mut written: impl FnMut(&Effect, &Kb),
    ) -> Result<(), synod_term::cbor::Error> {
        let mut r = Reader::new(&changes.sequence);
        while !r.is_at_end() {
            let mut change = self.alias.change(Change::read(&mut r)?);
            if self.base.as_ref().is_some_and(|base| change.index <= base.index()) {
                change.effects.retain(|(_, effect)| {
                    matches!(effect, Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. } if !self.shares(predicate))
                });
            }
            if change.index > self.version {
                change.apply_to_with(&mut self.kb, &mut written);
            }
        }
        self.version = self.version.max(changes.to);
        Ok(())
    }

    /// Returns the facts of an older version from its base file.
    pub(super) fn load_past(&self, base: &Path, keys: KeysOf<'_>) -> Result<(Kb, u64), Ball> {
        self.load(
            &Base::open(base, self.base.as_ref())?,
            self.predicates().cloned().chain([network_members()]).collect(),
            keys,
        )
    }

    fn load(
        &self,
        base: &Base,
        declared: BTreeSet<Indicator>,
        keys: KeysOf<'_>,
    ) -> Result<(Kb, u64), Ball> {
        let stored: BTreeSet<Indicator> =
            declared.iter().map(|known| self.alias.stored(known)).collect();
        let sealed: BTreeSet<Indicator> = stored.intersection(&self.sealed).cloned().collect();
        let mut kb = base.read(stored, None)?;
        if !sealed.is_empty() {
            let mut ids = BTreeSet::new();
            let facts =
                sealed.iter().filter_map(|of| kb.predicate(of)).flat_map(|it| it.facts_after(None));
            facts.for_each(|(_, fact)| find_keys(&fact.bytes, &mut ids));
            let subjects = Subjects { declared: Declared::default(), keys: keys(ids)? };
            let mut opened = base.read(sealed.clone(), Some(subjects))?;
            sealed.iter().for_each(|of| std::mem::swap(kb.define(of), opened.define(of)));
        }
        self.alias.rename(&mut kb, &declared);
        Ok((kb, base.index()))
    }
}
