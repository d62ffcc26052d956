//! The knowledge base: the facts of a space, in canonical bytes.
//!
//! A **predicate** has a name and an arity, but no module. Its facts are ordered by their *clause order*, a number: two
//! counters per predicate give `asserta/1` the next lower and `assertz/1` the next higher one. A number is never used
//! again, so it identifies the fact for ever. The **id** of a fact is the position (index, n) of the write that created
//! it.
//!
//! New facts are *loose*: they are in ordered maps. Many of them are packed into a [`Table`], which processes share. There are
//! no older versions. A replica changes only between goals; [`crate::transaction`] provides the view of a running goal.

mod digest;
mod exchange;
pub(crate) mod index;
pub mod key;
mod matching;
mod packing;
mod predicate;
mod ranges;
mod sharing;
mod sort_key;
pub(crate) mod sorting;
pub(crate) mod table;
mod unify;

use bytes::Bytes;
pub use digest::SetDigest;
use key::Key;
pub use matching::Pattern;
pub use packing::{LOOSE_BYTES, Packing};
pub use predicate::{FACT_OVERHEAD, Plan, Predicate, Reads};
pub use sorting::{ORDERED, Range, Sorting};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use synod_term::shape;
use table::Layer;
pub use table::{Alarm, DamagedTable, Table, TableError, catch_damage};

/// The maximum number of predicates, each of which takes memory on every replica.
pub const MAX_PREDICATES: usize = 65_536;
/// The maximum number of additional key arguments that a predicate may declare.
pub const MAX_KEYS: usize = 8;
/// The maximum absolute value of a clause order that is read from a snapshot or a change. It leaves room for further
/// writes.
pub const MAX_ORDER: i64 = 1 << 62;

/// So many facts that come at once are kept as a table in memory.
pub(crate) const BULK_FACTS: usize = 1 << 18;

/// A predicate's name and arity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Indicator {
    /// The name.
    pub name: Arc<str>,
    /// The number of arguments.
    pub arity: u32,
}

impl Indicator {
    /// `name/arity`.
    pub fn new(name: &str, arity: u32) -> Self {
        Self { name: name.into(), arity }
    }

    /// Whether it can have this among its declared keys.
    pub(crate) fn may_declare(&self, key: u32) -> bool {
        (2..=self.arity).contains(&key) || key > ORDERED && key - ORDERED <= self.arity
    }

    /// The predicate of the encoded term `fact`, if that is an atom or a compound.
    pub fn of(fact: &[u8]) -> Option<Self> {
        let (name, arity) = shape::predicate(fact)?;
        Some(Self { name: name.into(), arity: u32::try_from(arity).ok()? })
    }
}

impl fmt::Display for Indicator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.name, self.arity)
    }
}

/// The position of a write or an event: the index of its command, and its number in the command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// Index of the command, counted from 1.
    pub index: u64,
    /// The number of the operation in the command, counted from 0.
    pub n: u32,
}

impl std::str::FromStr for Position {
    type Err = ParsePositionError;

    /// Parses `INDEX.N`, the form in which a position is displayed.
    fn from_str(text: &str) -> Result<Self, ParsePositionError> {
        let number = |text: &str| text.bytes().all(|b| b.is_ascii_digit()).then_some(());
        let parsed = text.split_once('.').and_then(|(index, n)| {
            number(index).and(number(n))?;
            Some(Self { index: index.parse().ok()?, n: n.parse().ok()? })
        });
        parsed.ok_or(ParsePositionError)
    }
}

/// The text is not a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a position is INDEX.N, as in 12.0")]
pub struct ParsePositionError;

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.index, self.n)
    }
}

/// An argument of an encoded term, counted from 1.
pub(crate) fn argument_of(term: &[u8], argument: u32) -> Option<&[u8]> {
    shape::argument(term, usize::try_from(argument).ok()?)
}

/// The end of a predicate's clause order at which a fact is added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Before all others: `asserta/1`.
    First,
    /// After all others: `assertz/1`.
    Last,
}

/// One fact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fact {
    /// The position of the write that created it.
    pub id: Position,
    /// The term, encoded.
    pub bytes: Bytes,
}

/// All facts of a space.
#[derive(Clone, Debug, Default)]
pub struct Kb {
    predicates: BTreeMap<Indicator, Predicate>,
    digest: SetDigest,
    /// Whether no indexes are kept, so that facts are found by scans.
    is_unindexed: bool,
    /// Whether the digest is only computed on request.
    is_undigested: bool,
}

impl Kb {
    /// Creates an empty knowledge base.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty knowledge base for an engine, which needs no digest.
    pub fn replica() -> Self {
        Self { is_undigested: true, ..Self::default() }
    }

    /// Creates an empty knowledge base without indexes, for a state that is not read from. The keys that calls read do
    /// not change, but facts are found by scans.
    pub(crate) fn unindexed() -> Self {
        Self { is_unindexed: true, ..Self::default() }
    }

    /// With `leaves`, the digest is no longer updated, but computed from all facts on request.
    pub(crate) fn defer_digest(&mut self, leaves: bool) {
        self.digest = self.digest();
        self.is_undigested = leaves;
    }

    /// Returns a predicate if it was ever written to or declared.
    pub fn predicate(&self, indicator: &Indicator) -> Option<&Predicate> {
        self.predicates.get(indicator)
    }

    /// All predicates, by name and arity.
    pub fn predicates(&self) -> impl ExactSizeIterator<Item = (&Indicator, &Predicate)> {
        self.predicates.iter()
    }

    /// Returns how to find the facts that may match `goal`, a call of `indicator`.
    pub fn plan(&self, indicator: &Indicator, goal: &[u8]) -> Plan {
        match self.predicates.get(indicator) {
            Some(predicate) => predicate.plan(goal),
            None => Predicate::new(indicator, false).plan(goal),
        }
    }

    /// The number of facts.
    pub fn len(&self) -> usize {
        self.predicates.values().map(Predicate::len).sum()
    }

    /// Whether there are no facts.
    pub fn is_empty(&self) -> bool {
        self.predicates.values().all(Predicate::is_empty)
    }

    /// Whether adding this predicate would exceed [`MAX_PREDICATES`].
    pub fn is_full_for(&self, indicator: &Indicator) -> bool {
        self.predicates.len() >= MAX_PREDICATES && !self.predicates.contains_key(indicator)
    }

    /// Returns the predicate, and creates it if necessary.
    pub fn define(&mut self, indicator: &Indicator) -> &mut Predicate {
        let new = || Predicate::new(indicator, self.is_unindexed);
        self.predicates.entry(indicator.clone()).or_insert_with(new)
    }

    /// Declares an additional key argument of a predicate. Returns whether it is new; it is ignored if it exceeds
    /// [`MAX_KEYS`] or the arity.
    pub fn declare_key(&mut self, indicator: &Indicator, argument: u32) -> bool {
        let predicate = self.define(indicator);
        let fits = indicator.may_declare(argument);
        fits && predicate.declared().len() < MAX_KEYS && predicate.declare(argument)
    }

    /// Has each call of a predicate read it whole. For a replica whose facts are not those that the space stores, so that
    /// their keys differ.
    pub fn read_whole(&mut self, indicator: &Indicator) {
        self.define(indicator).read_whole();
    }

    /// Adds a fact at an end of its predicate and returns its clause order.
    pub fn assert(&mut self, indicator: &Indicator, end: End, fact: Fact) -> i64 {
        self.assert_with_keys(indicator, end, fact, |_| {})
    }

    /// Like [`Kb::assert`], and calls `raise` with each key that is written.
    pub(crate) fn assert_with_keys(
        &mut self,
        indicator: &Indicator,
        end: End,
        fact: Fact,
        raise: impl FnMut(Key),
    ) -> i64 {
        let is_digested = !self.is_undigested;
        let predicate = self.define(indicator);
        let order = match end {
            End::First => {
                predicate.below -= 1;
                predicate.below + 1
            }
            End::Last => {
                predicate.above += 1;
                predicate.above - 1
            }
        };
        let hash = is_digested.then(|| fact_hash(predicate.whole, order, &fact));
        predicate.insert(order, fact, raise);
        hash.into_iter().for_each(|hash| self.digest.add(hash));
        order
    }

    /// Adds a fact with a known clause order, from a snapshot or another replica.
    pub fn place(&mut self, indicator: &Indicator, order: i64, fact: Fact) {
        let is_digested = !self.is_undigested;
        let predicate = self.define(indicator);
        predicate.reach(order, order);
        let hash = is_digested.then(|| fact_hash(predicate.whole, order, &fact));
        predicate.insert(order, fact, |_| {});
        hash.into_iter().for_each(|hash| self.digest.add(hash));
    }

    /// Adds many facts of one predicate, in any order. This is faster than one by one.
    pub fn insert_all(&mut self, indicator: &Indicator, mut facts: Vec<(i64, Fact)>) {
        facts.sort_unstable_by_key(|&(order, _)| order);
        if !self.is_undigested {
            let whole = key::whole(indicator);
            for (order, fact) in &facts {
                self.digest.add(fact_hash(whole, *order, fact));
            }
        }
        facts.dedup_by_key(|(order, _)| *order);
        let predicate = self.define(indicator);
        if let (Some((first, _)), Some((last, _))) = (facts.first(), facts.last()) {
            predicate.reach(*first, *last);
        }
        if facts.len() >= BULK_FACTS {
            facts.chunks(table::MAX_FACTS).for_each(|some| predicate.add_layer(Layer::of(some)));
        } else if predicate.loose.is_empty() {
            predicate.set_loose(facts.into_iter().collect());
        } else {
            facts.into_iter().for_each(|(order, fact)| predicate.insert(order, fact, |_| {}));
        }
    }

    /// Sets the digest of facts that were not added one by one.
    pub(crate) fn set_digest(&mut self, digest: SetDigest) {
        self.digest = digest;
    }

    /// Sets the counters of a predicate, which may be further apart than its facts.
    pub fn set_ends(&mut self, indicator: &Indicator, (below, above): (i64, i64)) {
        let predicate = self.define(indicator);
        predicate.below = predicate.below.min(below);
        predicate.above = predicate.above.max(above);
    }

    /// Removes a fact by its clause order.
    pub fn retract(&mut self, indicator: &Indicator, order: i64) -> Option<Fact> {
        self.retract_with_keys(indicator, order, None::<fn(Key)>)
    }

    /// Like [`Kb::retract`], and calls `raise` with each key that is written.
    pub(crate) fn retract_with_keys(
        &mut self,
        indicator: &Indicator,
        order: i64,
        raise: Option<impl FnMut(Key)>,
    ) -> Option<Fact> {
        let predicate = self.predicates.get_mut(indicator)?;
        let fact = predicate.remove(order, raise)?;
        if !self.is_undigested {
            self.digest.remove(fact_hash(predicate.whole, order, &fact));
        }
        Some(fact)
    }

    /// Like [`Kb::plan`], for a call that is made. It builds the indexes that the plan needs, and one for an argument that
    /// often leads to scans.
    pub fn prepare(&mut self, indicator: &Indicator, goal: &[u8]) -> Plan {
        match self.predicates.get_mut(indicator) {
            Some(predicate) => predicate.prepare(goal),
            None => self.plan(indicator, goal),
        }
    }

    pub(crate) fn predicate_mut(&mut self, indicator: &Indicator) -> Option<&mut Predicate> {
        self.predicates.get_mut(indicator)
    }

    /// Builds the indexes of a predicate in a knowledge base without indexes.
    pub(crate) fn index(&mut self, indicator: &Indicator) {
        if let Some(predicate) = self.predicates.get_mut(indicator) {
            predicate.build_indexes();
        }
    }

    /// The digest of all facts with their predicates, clause orders and ids.
    pub fn digest(&self) -> SetDigest {
        if !self.is_undigested {
            return self.digest;
        }
        let mut digest = SetDigest::default();
        for predicate in self.predicates.values() {
            for (order, fact) in predicate.facts_after(None) {
                digest.add(fact_hash(predicate.whole, order, &fact));
            }
        }
        digest
    }
}

/// The hash of a fact in the digest. The predicate's key represents its name and arity, which the fact's bytes also
/// contain.
fn fact_hash(whole: Key, order: i64, fact: &Fact) -> blake3::Hash {
    const FIXED: usize = 8 + 8 + 8 + 4;
    let mut fixed = [0u8; FIXED];
    fixed[..8].copy_from_slice(&whole.0.to_le_bytes());
    fixed[8..16].copy_from_slice(&order.to_le_bytes());
    fixed[16..24].copy_from_slice(&fact.id.index.to_le_bytes());
    fixed[24..].copy_from_slice(&fact.id.n.to_le_bytes());
    let mut block = [0u8; 128];
    let len = FIXED + fact.bytes.len();
    if len <= block.len() {
        block[..FIXED].copy_from_slice(&fixed);
        block[FIXED..len].copy_from_slice(&fact.bytes);
        return blake3::hash(&block[..len]);
    }
    blake3::Hasher::new().update(&fixed).update(&fact.bytes).finalize()
}

#[cfg(test)]
mod tests;
