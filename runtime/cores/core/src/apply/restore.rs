//! Restoring a space's state from the items of a snapshot.

use super::agenda::AgendaKeeper;
use super::fact_store::FactStore;
use super::items::{self, kind};
use super::key_versions::{KeyVersions, MAX_KEY_VERSIONS};
use super::{Chain, Corrections, State};
use crate::kb::key::Keyer;
use crate::kb::table::Layer;
use crate::kb::{BULK_FACTS, Fact, Indicator, Kb, MAX_ORDER, Position, SetDigest, Table};
use crate::level::{Level, TooNew};
use crate::subject::{Opened, Subjects};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use synod_term::cbor::{Error, Reader};
use synod_term::shape;

/// The reason why a state cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// An item is malformed.
    #[error("a snapshot's item cannot be read: {0}")]
    Item(#[from] Error),
    /// It is intact, and of a newer Synod.
    #[error(transparent)]
    TooNew(#[from] TooNew),
    /// An item refers to a predicate that the snapshot does not list.
    #[error("a snapshot's item names a predicate that it does not list")]
    Predicate,
    /// The first or the last item is missing.
    #[error("a snapshot lacks its {0}")]
    Missing(&'static str),
    /// The state does not have the digest at the end of the snapshot.
    #[error("the restored state does not have the digest of the snapshot")]
    Digest,
}

/// Open tables, by the numbers of their files.
pub type Tables = BTreeMap<u64, Arc<Table>>;

/// Restores a state, item by item.
#[derive(Debug)]
pub struct Restore {
    /// All but the facts, which it gets at the end.
    state: State,
    kb: Kb,
    /// The kind of the last item.
    kind: Option<u64>,
    /// The listed predicates with their facts.
    predicates: Vec<(Indicator, Vec<(i64, Fact)>)>,
    floor: u64,
    dropped: u64,
    key_versions: Vec<(u64, u64)>,
    /// The predicates to restore, for a replica. `None` for the whole state.
    wanted: Option<BTreeSet<Indicator>>,
    /// Opens the facts that are sealed, for a replica.
    subjects: Option<Subjects>,
    /// Those of an image, and the digest of all its facts.
    tables: Option<Tables>,
    facts_digest: Option<SetDigest>,
    digest: [u8; 32],
}

impl Default for Restore {
    fn default() -> Self {
        Self {
            state: State::default(),
            kb: Kb::unindexed(),
            kind: None,
            predicates: Vec::new(),
            floor: 0,
            dropped: 0,
            key_versions: Vec::new(),
            wanted: None,
            subjects: None,
            tables: None,
            facts_digest: None,
            digest: [0; 32],
        }
    }
}

impl Restore {
    /// Restores the whole state.
    pub fn whole() -> Self {
        Self::default()
    }

    /// Restores only the facts of these predicates, for an engine's replica.
    pub fn replica(wanted: BTreeSet<Indicator>) -> Self {
        Self { kb: Kb::replica(), wanted: Some(wanted), ..Self::default() }
    }

    /// Opens sealed facts, and leaves out those of forgotten subjects.
    #[must_use]
    pub fn opened_by(self, subjects: Option<Subjects>) -> Self {
        Self { subjects, ..self }
    }

    /// Accepts an image with these tables.
    #[must_use]
    pub fn with_tables(self, tables: Tables) -> Self {
        Self { tables: Some(tables), ..self }
    }

    /// Returns the number of the table's file that an item of an image names.
    pub fn table_of(item: &[u8]) -> Option<u64> {
        let mut r = Reader::new(item);
        (r.array_of(4).is_ok() && r.uint() == Ok(kind::TABLE)).then(|| r.uint().ok())?
    }

    fn table(&mut self, r: &mut Reader<'_>) -> Result<(), RestoreError> {
        let (file, place) = (r.uint()?, r.uint32()? as usize);
        let (indicator, facts) = self.predicates.get_mut(place).ok_or(RestoreError::Predicate)?;
        if self.wanted.as_ref().is_some_and(|wanted| !wanted.contains(indicator)) {
            return Ok(r.item().map(drop)?);
        }
        let table = self.tables.as_ref().and_then(|tables| tables.get(&file));
        let layer = Layer::read(r, Arc::clone(table.ok_or(RestoreError::Missing("table"))?))?;
        let Some(subjects) = &self.subjects else {
            self.kb.define(indicator).add_layer(layer);
            return Ok(());
        };
        for (order, slot) in
            std::iter::successors(layer.first_from(0), |it| layer.first_from(it.1 + 1))
        {
            let Fact { id, bytes } = layer.fact(slot);
            facts.extend(subjects.open(&bytes).of(&bytes).map(|bytes| (order, Fact { id, bytes })));
            if facts.len() >= BULK_FACTS {
                self.kb.insert_all(indicator, std::mem::take(facts));
            }
        }
        Ok(())
    }

    /// Reads the next item. Its facts remain slices of it.
    pub fn item(&mut self, item: &Bytes) -> Result<(), RestoreError> {
        let mut r = Reader::new(item);
        let Some(entries) = r.array()?.checked_sub(1) else {
            return Err(r.invalid("an item without a kind").into());
        };
        let kind = r.uint()?;
        match (self.kind, kind) {
            (None, kind::HEAD) => {}
            (None, _) => return Err(RestoreError::Missing("head")),
            // The kinds must be in order, with only one head and one end.
            (Some(last), kind) if kind::place(last) < kind::place(kind) => {}
            (Some(last), kind) if last == kind && !matches!(kind, kind::HEAD | kind::END) => {}
            _ => return Err(r.invalid("an item out of order").into()),
        }
        self.kind = Some(kind);
        let is_replica = self.wanted.is_some();
        match kind {
            kind::HEAD => self.head(entries, &mut r)?,
            kind::PREDICATES => {
                for _ in 0..entries {
                    let indicator = self.predicate(&mut r)?;
                    self.predicates.push((indicator, Vec::new()));
                }
            }
            kind::KEY_VERSIONS if !is_replica => {
                if self.key_versions.len() + entries > MAX_KEY_VERSIONS {
                    return Err(r.invalid("too many key versions").into());
                }
                for _ in 0..entries {
                    r.array_of(2)?;
                    self.key_versions.push((r.uint()?, r.uint()?));
                }
            }
            kind::FACTS => return self.facts(entries, r, item),
            kind::TABLE if entries == 3 => self.table(&mut r)?,
            kind::FACTS_DIGEST if entries == 1 && self.tables.is_some() => {
                self.facts_digest = Some(SetDigest::from_bytes(r.fixed()?));
            }
            kind::END if entries == 1 => self.digest = r.fixed()?,
            // An engine's replica does not need these.
            kind::SESSIONS..=kind::KEY_VERSIONS | kind::RESERVATIONS | kind::ANSWERS
                if is_replica =>
            {
                return Ok(());
            }
            _ => items::read(&mut self.state, kind, entries, &mut r, item)?,
        }
        Ok(r.end()?)
    }

    /// Returns the chain at the index of a snapshot, from its first item.
    pub fn place_of(first: &Bytes) -> Result<Chain, RestoreError> {
        let mut restore = Self::default();
        restore.item(first)?;
        Ok(restore.state.place())
    }

    fn head(&mut self, entries: usize, r: &mut Reader<'_>) -> Result<(), RestoreError> {
        if entries != 10 {
            let level = Level(r.uint32()?).supported()?;
            if entries != 13 || !level.is_in_head() {
                return Err(r.invalid("a head of another length").into());
            }
            self.state.membership.restore_level(level, r.uint()?, Corrections::read(r)?);
        }
        self.state.place = Chain { index: r.uint()?, time: r.uint()?, hash: r.fixed()? };
        (self.floor, self.dropped) = (r.uint()?, r.uint()?);
        Ok(self.state.membership.read_head(r)?)
    }

    /// Reads an entry of [`kind::PREDICATES`], and defines the predicate with its ends and declared keys.
    fn predicate(&mut self, r: &mut Reader<'_>) -> Result<Indicator, Error> {
        r.array_of(5)?;
        let indicator = Indicator::new(r.text()?, r.uint32()?);
        let (below, above) = (r.int()?, r.int()?);
        if !(-MAX_ORDER..0).contains(&below) || !(0..MAX_ORDER).contains(&above) {
            return Err(r.invalid("ends that no predicate can have"));
        }
        if self.kb.predicate(&indicator).is_some() || self.kb.is_full_for(&indicator) {
            return Err(r.invalid("a predicate that is there already, or one too many"));
        }
        self.kb.set_ends(&indicator, (below, above));
        for _ in 0..r.array()? {
            r.array_of(2)?;
            let (argument, since) = (r.uint32()?, r.uint()?);
            if since > self.state.index() || !self.kb.declare_key(&indicator, argument) {
                return Err(r.invalid("a declared key that the predicate cannot have"));
            }
            self.state.conflicts.declare(Keyer::new(&indicator, argument).declared(), since);
        }
        Ok(indicator)
    }

    fn facts(
        &mut self,
        entries: usize,
        mut r: Reader<'_>,
        item: &Bytes,
    ) -> Result<(), RestoreError> {
        let place = usize::try_from(r.uint()?).map_err(|_| RestoreError::Predicate)?;
        let (indicator, facts) = self.predicates.get_mut(place).ok_or(RestoreError::Predicate)?;
        if self.wanted.as_ref().is_some_and(|wanted| !wanted.contains(indicator)) {
            return Ok(());
        }
        let ends = self.kb.predicate(indicator).map(|predicate| predicate.ends());
        let (below, above) = ends.ok_or(RestoreError::Predicate)?;
        for _ in 1..entries {
            r.array_of(4)?;
            let order = r.int()?;
            let id = Position { index: r.uint()?, n: r.uint32()? };
            if order <= below || order >= above {
                return Err(r.invalid("a fact outside of its predicate's ends").into());
            }
            let from = r.position();
            let belongs = shape::predicate(r.item()?).is_some_and(|(name, arity)| {
                name == &*indicator.name && arity == indicator.arity as usize
            });
            if !belongs {
                return Err(r.invalid("a fact of another predicate").into());
            }
            let mut bytes = item.slice(from..r.position());
            match self.subjects.as_ref().map_or(Opened::Same, |subjects| subjects.open(&bytes)) {
                Opened::Same => {}
                Opened::As(opened) => bytes = opened,
                Opened::Forgotten => continue,
            }
            facts.push((order, Fact { id, bytes }));
        }
        if facts.len() >= BULK_FACTS {
            self.kb.insert_all(indicator, std::mem::take(facts));
        }
        Ok(r.end()?)
    }

    /// Returns the state. Checks its digest, except for a replica.
    pub fn finish(self) -> Result<State, RestoreError> {
        match self.kind {
            None => return Err(RestoreError::Missing("head")),
            Some(kind::END) => {}
            Some(_) => return Err(RestoreError::Missing("end")),
        }
        let (mut state, mut kb) = (self.state, self.kb);
        for (indicator, facts) in self.predicates {
            let len = facts.len() + kb.define(&indicator).len();
            kb.insert_all(&indicator, facts);
            if kb.predicate(&indicator).is_none_or(|predicate| predicate.len() != len) {
                // Two facts have the same clause order.
                return Err(RestoreError::Digest);
            }
        }
        self.facts_digest.into_iter().for_each(|digest| kb.set_digest(digest));
        state.agenda = AgendaKeeper::of(&kb);
        state.facts = FactStore::new(kb);
        state.conflicts.restore(KeyVersions::restore(self.floor, self.dropped, self.key_versions));
        if self.wanted.is_none() && state.digest() != self.digest {
            return Err(RestoreError::Digest);
        }
        Ok(state)
    }
}
