//! The facts that a space has already, as an import compares them with its rows.

use crate::staging::{Row, blocking};
use bytes::Bytes;
use std::collections::{BTreeMap, HashMap};
use synod_api::ErrorBody;
use synod_api::stopping;
use synod_core::kb::Indicator;
use synod_space::Space;
use synod_term::spelling::normal;

/// Stands for a fact or a key, whatever its size.
pub(super) type Print = [u8; 16];

pub(super) fn print(bytes: &[u8]) -> Print {
    let hash = blake3::hash(bytes);
    std::array::from_fn(|n| hash.as_bytes()[n])
}

/// Folds the facts that a predicate has at one moment, as programs see them, each with its clause order.
pub(super) async fn fold<T: Default + Send + 'static>(
    space: &Space,
    of: &Indicator,
    add: fn(&mut T, i64, Bytes),
) -> Result<T, ErrorBody> {
    space.subjects().check_readable([of]).map_err(|why| why.body())?;
    let predicate = of.clone();
    let facts = space.read_state(move |state| state.kb().predicate(&predicate).cloned());
    let (facts, space) = (facts.await.ok_or_else(stopping)?, space.clone());
    blocking(move || {
        let mut all = T::default();
        for (order, fact) in facts.iter().flat_map(|it| it.facts_after(None)) {
            if let Some(opened) = space.subjects().open_term(&fact.bytes).of(&fact.bytes) {
                add(&mut all, order, opened);
            }
        }
        all
    })
    .await
}

/// Facts, each as often as it was added.
#[derive(Default)]
pub(super) struct Bag(HashMap<Print, u32>);

impl Bag {
    pub(super) fn add(&mut self, fact: &[u8]) {
        *self.0.entry(print(&normal(fact))).or_default() += 1;
    }

    /// Removes one copy of a fact. Returns whether there was one.
    pub(super) fn take(&mut self, fact: &[u8]) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let count = self.0.get_mut(&print(&normal(fact))).filter(|count| **count > 0);
        count.map(|count| *count -= 1).is_some()
    }
}

/// The facts from before an import that no row has matched yet. A row that a file has twice needs two of them.
pub(super) struct Present {
    space: Space,
    unmatched: BTreeMap<Indicator, Bag>,
}

impl Present {
    pub(super) fn new(space: &Space) -> Self {
        Self { space: space.clone(), unmatched: BTreeMap::new() }
    }

    /// Finds out which of the next rows the space has.
    pub(super) async fn mark(&mut self, rows: &mut [Row]) -> Result<(), ErrorBody> {
        for rows in rows.chunk_by_mut(|a, b| a.predicate == b.predicate) {
            let of = rows[0].predicate.clone();
            let mut bag = match self.unmatched.remove(&of) {
                Some(bag) => bag,
                None => fold(&self.space, &of, |bag: &mut Bag, _, fact| bag.add(&fact)).await?,
            };
            rows.iter_mut().for_each(|row| row.is_present = bag.take(&row.fact));
            self.unmatched.insert(of, bag);
        }
        Ok(())
    }

    /// Returns how many facts of a predicate are in no row.
    pub(super) fn others(&self, of: &Indicator) -> usize {
        self.unmatched.get(of).map_or(0, |bag| bag.0.values().map(|n| *n as usize).sum())
    }
}
