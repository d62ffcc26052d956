//! Writing tables: of facts, or of what is left of other tables.

use super::blocks::{BlockWriter, Guard};
use super::columns::{Input, Numbers, Strings};
use super::{Index, Layer, MAGIC, Table};
use crate::kb::sorting::{Sorter, Sorting};
use crate::kb::{Fact, Indicator, Position};
use std::io::{self, BufWriter, Write};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

const BUFFER_BYTES: usize = 256 << 10;

impl Table {
    /// A table in memory without indexes, of at most [`super::MAX_FACTS`] facts in clause order.
    pub(super) fn of(facts: &[(i64, Fact)]) -> Self {
        let (mut bytes, all) = (Vec::new(), facts.iter());
        let (orders, ids) = (all.clone().map(|it| it.0), all.clone().map(|it| it.1.id));
        let written = begin(orders, ids, all.map(|it| &*it.1.bytes), 0, &mut bytes);
        bytes.shrink_to_fit();
        written
            .ok()
            .and_then(|()| Self::parse(None, bytes.into(), Guard::default()))
            .unwrap_or_default()
    }
}

impl Index {
    /// An index in memory.
    pub(super) fn of(table: &Table, sorter: &Sorter) -> Self {
        let (mut keys, mut entries) = (Vec::new(), Vec::new());
        for slot in 0..table.len() {
            let start = keys.len();
            if table.facts.get(slot, |fact| sorter.write(fact, &mut keys)).is_some() {
                entries.push((
                    prefix(&keys[start..]),
                    start,
                    (keys.len() - start) as u32,
                    slot as u32,
                ));
            }
        }
        let entry = |&(_, start, len, slot): &(u64, usize, u32, u32)| {
            (&keys[start..][..len as usize], slot)
        };
        entries.sort_unstable_by(|a, b| a.0.cmp(&b.0).then_with(|| entry(a).cmp(&entry(b))));
        let mut bytes = Vec::new();
        let written =
            write_index(sorter.sorting, entries.iter().map(entry), table.len(), &mut bytes);
        bytes.shrink_to_fit();
        let mut input = Input { rest: bytes.into(), guard: Guard::default() };
        written.ok().and_then(|()| Self::read(&mut input)).unwrap_or_default()
    }
}

/// The first bytes of a key, which decide most comparisons.
fn prefix(key: &[u8]) -> u64 {
    let padded = || std::array::from_fn(|n| key.get(n).copied().unwrap_or(0));
    u64::from_be_bytes(key.first_chunk().copied().unwrap_or_else(padded))
}

/// Writes the file with this number: one table with the facts that are left of some layers.
///
/// Sorting reads each entry many times, so the layers are checked as a whole instead, before and afterwards. If one is
/// damaged, the file gets no checksums, and cannot be opened.
pub(in crate::kb) fn merge(
    predicate: &Indicator,
    layers: Vec<Layer>,
    sortings: &[Sorting],
    (file, out): (u64, &mut dyn Write),
) -> io::Result<()> {
    let sources: Vec<_> = layers.iter().map(|layer| Arc::clone(&layer.table)).collect();
    let check = || sources.iter().for_each(|table| table.guard.check(&table.body));
    check();
    let mut out = BufWriter::with_capacity(BUFFER_BYTES, BlockWriter::new(file, out));
    let layers = layers.into_iter().map(Layer::unchecked).collect();
    // A sort may panic if its keys change meanwhile.
    let written =
        catch_unwind(AssertUnwindSafe(|| write_merged(predicate, layers, sortings, &mut out)));
    check();
    written.unwrap_or_else(|panic| resume_unwind(panic))?;
    out.into_inner().map_err(io::IntoInnerError::into_error)?.finish()
}

fn write_merged(
    predicate: &Indicator,
    mut layers: Vec<Layer>,
    sortings: &[Sorting],
    out: &mut impl Write,
) -> io::Result<()> {
    for layer in &mut layers {
        sortings.iter().for_each(|sorting| layer.prepare(predicate, *sorting));
    }
    let mut rows = Vec::new();
    for (n, layer) in (0u32..).zip(&layers) {
        rows.extend(layer.live.iter(0..layer.table.len(), false).map(|slot| (n, slot as u32)));
    }
    let table = |n: u32| &*layers[n as usize].table;
    let order = |&(n, slot): &(u32, u32)| table(n).order(slot as usize);
    // A stable sort merges the runs that it finds.
    rows.sort_by_key(order);
    let ids = rows.iter().map(|&(n, slot)| table(n).id(slot as usize));
    let facts = rows.iter().map(|&(n, slot)| table(n).facts.peek(slot as usize));
    begin(rows.iter().map(order), ids, facts, sortings.len(), out)?;

    let mut slots: Vec<_> = layers.iter().map(|layer| vec![0; layer.table.len()]).collect();
    (0u32..).zip(&rows).for_each(|(new, &(n, old))| slots[n as usize][old as usize] = new);
    let len = rows.len();
    drop(rows);
    for sorting in sortings {
        let indexes: Vec<_> = layers.iter().filter_map(|layer| layer.index(*sorting)).collect();
        let mut entries = Vec::new();
        for (n, (index, live)) in indexes.iter().enumerate() {
            let entry = |at| Some((n as u32, at as u32, *slots[n].get(index.slot(at))?));
            entries.extend(live.iter(0..index.slots.len, false).filter_map(entry));
        }
        let entry =
            |&(n, at, slot): &(u32, u32, u32)| (indexes[n as usize].0.keys.peek(at as usize), slot);
        entries.sort_by_key(entry);
        write_index(*sorting, entries.iter().map(entry), len, out)?;
    }
    Ok(())
}

fn begin<'f>(
    orders: impl Iterator<Item = i64> + Clone,
    ids: impl Iterator<Item = Position> + Clone,
    facts: impl Iterator<Item = &'f [u8]> + Clone,
    indexes: usize,
    out: &mut impl Write,
) -> io::Result<()> {
    out.write_all(MAGIC)?;
    out.write_all(&ids.clone().map(|id| id.index).max().unwrap_or(0).to_le_bytes())?;
    let orders = orders.map(|order| (order ^ i64::MIN).cast_unsigned());
    Numbers::write(orders.zip(0..).map(|(order, slot)| order.wrapping_sub(slot)), out)?;
    Numbers::write(ids.clone().map(|id| id.index), out)?;
    Numbers::write(ids.map(|id| id.n.into()), out)?;
    Strings::write(facts, out)?;
    out.write_all(&(indexes as u64).to_le_bytes())
}

fn write_index<'a>(
    sorting: Sorting,
    entries: impl ExactSizeIterator<Item = (&'a [u8], u32)> + Clone,
    facts: usize,
    out: &mut impl Write,
) -> io::Result<()> {
    out.write_all(&u64::from(sorting.number()).to_le_bytes())?;
    Strings::write(entries.clone().map(|(key, _)| key), out)?;
    Numbers::write(entries.clone().map(|(_, slot)| slot.into()), out)?;
    let mut places = vec![entries.len() as u32; facts];
    (0..).zip(entries).for_each(|(at, (_, slot))| places[slot as usize] = at);
    Numbers::write(places.iter().map(|at| (*at).into()), out)
}
