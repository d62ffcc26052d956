//! When facts move from memory into a table, and which tables are merged with them.
//!
//! A table is written while the facts go on changing, and [`Kb::adopt`] catches up. None of this changes what a knowledge
//! base contains, so each node decides for itself.

use super::predicate::FACT_OVERHEAD;
use super::sorting::Sorting;
use super::table::{self, Layer, MAX_FACTS, Table};
use super::{Fact, Indicator, Kb, Predicate};
use std::io::{self, Write};
use std::sync::Arc;

/// How much memory the facts outside of tables may take, in bytes. Each engine has a copy of them.
pub const LOOSE_BYTES: usize = 4 << 20;
/// A predicate with less than this part of the loose facts is not worth a file.
const MIN_SHARE: usize = 32;
/// The bytes of facts beyond which tables are not merged.
const MAX_BYTES: usize = 256 << 20;
/// So many tables may be no larger than a new one, without being merged into it. More mean fewer writes and slower look-ups.
const SPARE_TABLES: usize = 2;

/// A table that is to be written.
#[derive(Debug)]
pub struct Packing {
    predicate: Indicator,
    lineage: Arc<()>,
    index: u64,
    sortings: Vec<Sorting>,
    loose: Vec<(i64, Fact)>,
    layers: Vec<Layer>,
}

impl Packing {
    /// About how many bytes it writes.
    pub fn bytes(&self) -> usize {
        let loose = self.loose.iter().map(|(_, fact)| FACT_OVERHEAD + fact.bytes.len());
        loose.chain(self.layers.iter().map(|it| it.len * FACT_OVERHEAD + it.bytes())).sum()
    }

    /// Writes the table, for the file with this number.
    pub fn write(&self, file: u64, out: &mut dyn Write) -> io::Result<()> {
        let layers = self.layers.iter().cloned().chain([Layer::of(&self.loose)]).collect();
        table::merge(&self.predicate, layers, &self.sortings, (file, out))
    }
}

impl Kb {
    /// The tables that have facts.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.predicates.values().flat_map(|it| &it.layers).map(|layer| &layer.table)
    }

    /// About how many bytes the facts take in a snapshot.
    pub fn snapshot_bytes(&self) -> usize {
        const BESIDE_EACH: usize = 12;
        let of = |it: &Predicate| {
            let loose = it.loose_bytes - it.loose.len() * FACT_OVERHEAD;
            loose + it.layers.iter().map(Layer::bytes).sum::<usize>() + it.len() * BESIDE_EACH
        };
        self.predicates.values().map(of).sum()
    }

    /// Whether all tables are files with all declared indexes.
    pub fn is_shared(&self) -> bool {
        self.predicates.values().all(|it| it.layers.iter().all(|layer| it.is_shared(layer)))
    }

    /// The memory of those facts outside of tables that are worth one, if `limit` is the most that they may take.
    fn loose_bytes(&self, limit: usize) -> usize {
        self.predicates
            .values()
            .map(|it| it.loose_bytes)
            .filter(|it| *it >= limit / MIN_SHARE)
            .sum()
    }

    /// Returns the tables that are due at an index. What was retracted before `kept_from` is not to stay on the disk.
    pub fn packings(&self, index: u64, limit: usize, kept_from: u64) -> Vec<Packing> {
        let is_full = self.loose_bytes(limit) >= limit;
        let of = |it: &Predicate| {
            it.packing(index, is_full && it.loose_bytes >= (limit / MIN_SHARE).max(1), kept_from)
        };
        self.predicates.values().filter_map(of).collect()
    }

    /// Puts a table in the place of what it was written from, unless the predicate was replaced meanwhile.
    pub fn adopt(&mut self, packing: &Packing, table: Arc<Table>) {
        let known = self.predicates.get_mut(&packing.predicate);
        let Some(predicate) = known.filter(|it| Arc::ptr_eq(&it.lineage, &packing.lineage)) else {
            return;
        };
        let mut new = Layer::new(table, packing.index);
        let mut retract = |order| new.slot(order).into_iter().for_each(|slot| new.remove(slot));
        predicate.layers.retain(|now| {
            let then = packing.layers.iter().find(|it| Arc::ptr_eq(&it.table, &now.table));
            then.inspect(|then| then.lost_in(now).for_each(&mut retract)).is_none()
        });
        let mut loose = std::mem::take(&mut predicate.loose);
        let orders = packing.loose.iter().map(|(order, _)| *order);
        orders.filter(|order| loose.remove(order).is_none()).for_each(retract);
        predicate.set_loose(loose);
        predicate.add_layer(new);
    }
}

impl Predicate {
    fn sortings(&self) -> impl Iterator<Item = Sorting> {
        [1].iter().chain(self.declared()).flat_map(|key| Sorting::of(*key))
    }

    fn is_shared(&self, layer: &Layer) -> bool {
        layer.table.file().is_some() && self.sortings().all(|sorting| layer.shares(sorting))
    }

    fn packing(&self, index: u64, takes_loose: bool, kept_from: u64) -> Option<Packing> {
        let (mut due, mut others): (Vec<_>, Vec<_>) = self.layers.iter().partition(|it| {
            let is_expired = it.retracted() > 0 && it.written_at + 1 < kept_from;
            is_expired || it.retracted() > it.len || !self.is_shared(it)
        });
        if due.is_empty() && !takes_loose {
            return None;
        }
        let loose = self.loose.iter().take(if takes_loose { MAX_FACTS } else { 0 });
        let loose: Vec<_> = loose.map(|(order, fact)| (*order, fact.clone())).collect();
        let mut size = (loose.len(), loose.iter().map(|(_, fact)| fact.bytes.len()).sum());
        let fits = |size: &mut (usize, usize), layer: &Layer| {
            let sum = (size.0 + layer.len, size.1 + layer.bytes());
            (size.0 == 0 || sum.0 <= MAX_FACTS && sum.1 <= MAX_BYTES).then(|| *size = sum).is_some()
        };
        // Loose facts may never stop coming, so they wait for a table that has no room for them.
        if due.first().is_some_and(|first| !fits(&mut size.clone(), first)) {
            return self.packing(index, false, kept_from);
        }
        due.retain(|layer| fits(&mut size, layer));
        others.sort_by_key(|layer| layer.len);
        while others.get(SPARE_TABLES).is_some_and(|layer| layer.len <= 2 * size.0) {
            due.extend(others.drain(..=SPARE_TABLES).filter(|layer| fits(&mut size, layer)));
        }
        let (predicate, lineage) = (self.indicator.clone(), Arc::clone(&self.lineage));
        let (sortings, layers) = (self.sortings().collect(), due.into_iter().cloned().collect());
        Some(Packing { predicate, lineage, index, sortings, loose, layers })
    }
}
