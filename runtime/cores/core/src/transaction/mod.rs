//! Transactions as a running goal sees them: a replica of the knowledge base that does not change, and the goal's own
//! writes on top of it.
//!
//! The goal runs once, in its caller's engine. Its reads and writes become a [`Draft`], which is proposed as one
//! command and validated by every replica alike (optimistic concurrency control, Kung and Robinson, TODS 6(2), 1981; by
//! stamps of keys, as in FoundationDB). Applying it does not run the goal again.
//!
//! **Logical update view** (ISO/IEC 13211-1, 7.5.4): a call sees the facts that existed when it was made, whatever is
//! written while it backtracks. The view has a clock that advances with each write. Each retraction has a time on that
//! clock, and a [`Cursor`] stores the time of its call. A fact that was added after the call is outside of the ends
//! that the predicate had then.
//!
//! Backtracking does not undo writes, as in ISO; only [`View::rollback`] does. Reads are recorded even then, because
//! they may have influenced the goal.

mod count;
mod cursor;
mod filter;
mod range_cursor;
mod reads;
#[cfg(test)]
mod tests;
mod writes;

pub use crate::command::{Draft, MAX_TRANSACTION_BYTES};
use crate::command::{Op, orders};
use crate::kb::index::ArgumentIndex;
use crate::kb::{End, Indicator, Kb, Predicate, Reads};
use bytes::Bytes;
pub use cursor::{Chunk, Cursor, Found};
pub use range_cursor::RangeCursor;
use reads::ReadSet;
pub use reads::{MAX_KEYS_READ, MAX_KEYS_READ_IN_ALL, Reading};
use std::collections::{BTreeMap, BTreeSet};
use writes::PredicateWrites;

/// The size of a write in addition to its fact or event: more than it takes in a command.
const OP_BYTES: usize = 8;
/// The size of a retraction, with its clause order and its predicate's number in a table. One that follows another
/// of its predicate takes less.
const RETRACTION_BYTES: usize = 16;
/// The size of a predicate in that table, in addition to its name.
const PREDICATE_BYTES: usize = 16;

/// Why a write was rejected. The view is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The transaction would exceed [`MAX_TRANSACTION_BYTES`].
    #[error("a transaction writes {MAX_TRANSACTION_BYTES} bytes at most; split it into several")]
    TooLarge,
    /// The term is neither an atom nor a compound.
    #[error("a fact is an atom or a compound")]
    NotCallable,
}

/// A running goal's view of the knowledge base.
#[derive(Clone, Debug, Default)]
pub struct View {
    version: u64,
    /// Advances with each write, and never goes back.
    clock: u64,
    writes: BTreeMap<Indicator, PredicateWrites>,
    /// The writes in order, for the draft and for rollbacks.
    steps: Vec<Step>,
    reads: ReadSet,
    /// For counts by an argument: the replica's facts that so many steps have retracted.
    removed: BTreeMap<(Indicator, u32), (usize, ArgumentIndex)>,
    bytes: usize,
}

#[derive(Clone, Debug)]
enum Step {
    Added(Indicator, End, i64),
    Removed(Indicator, i64),
    Emitted(Bytes),
    Noted(Bytes),
}

/// A fact that a view has added or retracted.
#[derive(Clone, Debug)]
pub struct Written {
    /// Its predicate.
    pub predicate: Indicator,
    /// The term, encoded.
    pub fact: Bytes,
    /// Whether it was added.
    pub is_added: bool,
}

/// A point to roll back to. The default is the beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Savepoint {
    steps: usize,
    bytes: usize,
}

impl Savepoint {
    /// The bytes that count towards [`MAX_TRANSACTION_BYTES`] up to here.
    pub fn bytes(self) -> usize {
        self.bytes
    }
}

impl View {
    /// The maximum number of facts that a cursor examines at once.
    const LOOKAHEAD: usize = 128;

    /// Creates a view of a replica at index `version`. All calls must use the same replica, which must not change
    /// meanwhile.
    pub fn new(version: u64) -> Self {
        Self { version, ..Self::default() }
    }

    /// Has it track so many keys of a predicate, if that is more than [`MAX_KEYS_READ`].
    pub fn track_keys(&mut self, count: usize) {
        self.reads.tracked = count;
    }

    /// The index of the state that the view reads.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Calls `goal`, an encoded atom or compound: records which keys that reads, and returns a cursor for
    /// [`View::next`] over the facts that it may match.
    pub fn open(&mut self, kb: &mut Kb, goal: &[u8]) -> Result<Cursor, WriteError> {
        let indicator = Indicator::of(goal).ok_or(WriteError::NotCallable)?;
        let plan = kb.prepare(&indicator, goal);
        let goal = Bytes::copy_from_slice(goal);
        self.reads.note(&indicator, plan.reads, &goal);
        let predicate = kb.predicate(&indicator);
        let (mut ends, mut skipped) = (predicate.map_or(Predicate::ENDS, Predicate::ends), None);
        if let Some(writes) = self.writes.get_mut(&indicator) {
            ends = writes.ends;
            writes.build_index(kb.keyed_as(&indicator), &plan);
            let predicate = predicate.filter(|_| !writes.removed_none());
            skipped = predicate.and_then(|predicate| writes.skip_removed(predicate, &plan));
        }
        Ok(Cursor::new(indicator, goal, plan, self.clock, ends, skipped))
    }

    /// Records the keys that a call of `goal` reads, for callers that already have the facts.
    pub fn note(&mut self, kb: &Kb, goal: &[u8]) {
        if let Some(indicator) = Indicator::of(goal) {
            let reads = kb.plan(&indicator, goal).reads;
            self.reads.note(&indicator, reads, &Bytes::copy_from_slice(goal));
        }
    }

    /// Records that `goal` was called, which reads `reads`.
    pub fn record_reads(&mut self, indicator: &Indicator, reads: Reads, goal: &Bytes) {
        self.reads.note(indicator, reads, goal);
    }

    /// Whether the predicate was written to, even if the writes were rolled back.
    pub fn has_written(&self, indicator: &Indicator) -> bool {
        self.writes.contains_key(indicator)
    }

    /// The clause orders of the next facts at the two ends of a predicate.
    pub fn ends(&self, kb: &Kb, indicator: &Indicator) -> (i64, i64) {
        let replicas = || kb.predicate(indicator).map_or(Predicate::ENDS, Predicate::ends);
        self.writes.get(indicator).map_or_else(replicas, |writes| writes.ends)
    }

    /// Whether the transaction itself has added the fact with this order.
    pub fn has_added(&self, indicator: &Indicator, order: i64) -> bool {
        self.writes.get(indicator).is_some_and(|writes| writes.own(order).is_some())
    }

    /// Returns the next facts of a call: at most `max_facts`, and at most `max_bytes` except for the first one.
    pub fn next(&self, kb: &Kb, cursor: &mut Cursor, max_facts: usize, max_bytes: usize) -> Chunk {
        cursor.next(kb, self, max_facts, max_bytes)
    }

    /// Adds a fact at one end of its predicate.
    pub fn assert(&mut self, kb: &Kb, end: End, fact: &[u8]) -> Result<(), WriteError> {
        let indicator = Indicator::of(fact).ok_or(WriteError::NotCallable)?;
        self.charge(OP_BYTES + fact.len())?;
        let writes = writes_to(&mut self.writes, kb, &indicator);
        let (below, above) = &mut writes.ends;
        let order = match end {
            End::First => {
                *below -= 1;
                *below + 1
            }
            End::Last => {
                *above += 1;
                *above - 1
            }
        };
        writes.add(order, Bytes::copy_from_slice(fact));
        self.clock += 1;
        self.steps.push(Step::Added(indicator, end, order));
        Ok(())
    }

    /// Retracts a fact that a cursor has found. Returns `false` if it is already gone.
    pub fn retract(
        &mut self,
        kb: &Kb,
        indicator: &Indicator,
        order: i64,
    ) -> Result<bool, WriteError> {
        let retracted_at = self.clock + 1;
        let known = self.writes.get(indicator);
        if known.is_none_or(|writes| writes.own(order).is_none()) {
            let is_there = kb.predicate(indicator).is_some_and(|p| p.contains(order));
            if !is_there || known.is_some_and(|writes| writes.is_removed(order)) {
                return Ok(false);
            }
            let is_first = known.is_none_or(PredicateWrites::removed_none);
            let table = if is_first { PREDICATE_BYTES + indicator.name.len() } else { 0 };
            self.charge(match (self.steps.last(), known) {
                (Some(Step::Removed(of, last)), Some(known))
                    if of == indicator && known.is_removed(*last) =>
                {
                    orders::step_bytes(*last, order)
                }
                _ => RETRACTION_BYTES + table,
            })?;
        }
        let writes = writes_to(&mut self.writes, kb, indicator);
        if !writes.retract_own(order, retracted_at) {
            writes.remove(order, retracted_at);
        }
        self.clock = retracted_at;
        self.steps.push(Step::Removed(indicator.clone(), order));
        Ok(true)
    }

    /// Whether the transaction has retracted the fact with this order.
    pub fn has_retracted(&self, indicator: &Indicator, order: i64) -> bool {
        self.writes.get(indicator).is_some_and(|writes| writes.has_retracted(order))
    }

    /// Emits an event into the log, if the transaction commits.
    pub fn emit(&mut self, event: &[u8]) -> Result<(), WriteError> {
        self.charge(OP_BYTES + event.len())?;
        self.steps.push(Step::Emitted(Bytes::copy_from_slice(event)));
        Ok(())
    }

    /// Writes a [note](Op::Note) into the log, if the transaction commits.
    pub fn add_note(&mut self, note: Bytes) -> Result<(), WriteError> {
        self.charge(OP_BYTES + note.len())?;
        self.steps.push(Step::Noted(note));
        Ok(())
    }

    /// Replaces each note that is a key of `notes`. Points after the first such note can no longer be rolled back to.
    ///
    /// # Errors
    /// If the transaction gets too large.
    pub fn replace_notes(&mut self, notes: &BTreeMap<Bytes, Bytes>) -> Result<(), WriteError> {
        for at in 0..self.steps.len() {
            if let Step::Noted(old) = &self.steps[at]
                && let Some(new) = notes.get(old)
            {
                self.charge(new.len().saturating_sub(old.len()))?;
                self.steps[at] = Step::Noted(new.clone());
            }
        }
        Ok(())
    }

    /// Whether a note of so many bytes fits into the transaction.
    pub fn has_room_for(&self, bytes: usize) -> bool {
        self.bytes + OP_BYTES + bytes <= MAX_TRANSACTION_BYTES
    }

    /// Writes a note even if the transaction is full. The caller bounds what goes beyond the limit.
    pub fn force_note(&mut self, note: Bytes) {
        self.bytes += OP_BYTES + note.len();
        self.steps.push(Step::Noted(note));
    }

    /// Whether a fact that the view had added before a point was retracted since.
    pub fn undoes_before(&self, point: Savepoint) -> bool {
        let mut added = BTreeSet::new();
        self.steps.iter().skip(point.steps).any(|step| match step {
            Step::Added(of, _, order) => {
                added.insert((*order, of));
                false
            }
            Step::Removed(of, order) => self.op(step).is_none() && !added.contains(&(*order, of)),
            Step::Emitted(_) | Step::Noted(_) => false,
        })
    }

    /// Returns the terms that were written or retracted since a point, also those whose writes cancel out.
    pub fn touched_since(&self, kb: &Kb, point: Savepoint) -> Vec<Bytes> {
        let mut own = BTreeMap::new();
        // From the end, where the last retraction of an own fact is.
        let terms = self.steps[point.steps..].iter().rev().filter_map(|step| match step {
            Step::Added(of, _, order) => self.writes.get(of)?.own(*order).cloned(),
            Step::Removed(of, order) => match self.writes.get(of)? {
                writes if writes.is_removed(*order) => Some(kb.predicate(of)?.fact(*order)?.bytes),
                writes => {
                    let left = own.entry(of).or_insert_with(|| writes.retracted_since(0).iter());
                    left.next_back().map(|it| it.fact.clone())
                }
            },
            Step::Emitted(term) | Step::Noted(term) => Some(term.clone()),
        });
        terms.collect()
    }

    /// Returns a point to which the writes can be rolled back.
    pub fn savepoint(&self) -> Savepoint {
        Savepoint { steps: self.steps.len(), bytes: self.bytes }
    }

    /// Returns the facts of some predicates that were retracted since a point, or were added and are still there.
    pub fn written_since(
        &self,
        kb: &Kb,
        since: Savepoint,
        of: &BTreeSet<Indicator>,
    ) -> Vec<Written> {
        // The retractions of own facts are kept in the order of their steps.
        let mut own = BTreeMap::new();
        let written = self.steps.iter().skip(since.steps).rev().filter_map(|step| {
            let (Step::Added(predicate, _, order) | Step::Removed(predicate, order)) = step else {
                return None;
            };
            let (writes, is_added) =
                (self.writes.get(of.get(predicate)?)?, matches!(step, Step::Added(..)));
            let fact = if is_added {
                writes.own(*order)?.clone()
            } else if writes.is_removed(*order) {
                kb.predicate(predicate)?.fact(*order)?.bytes
            } else {
                own.entry(predicate)
                    .or_insert_with(|| writes.retracted_since(0).iter())
                    .next_back()?
                    .fact
                    .clone()
            };
            Some(Written { predicate: predicate.clone(), fact, is_added })
        });
        let mut written: Vec<_> = written.collect();
        written.reverse();
        written
    }

    /// Undoes all writes since `to`, and restores the clause orders.
    pub fn rollback(&mut self, to: Savepoint) {
        while self.steps.len() > to.steps {
            match self.steps.pop() {
                Some(Step::Added(indicator, end, order)) => {
                    let Some(writes) = self.writes.get_mut(&indicator) else { continue };
                    writes.undo_add(order);
                    match end {
                        End::First => writes.ends.0 = order,
                        End::Last => writes.ends.1 = order,
                    }
                }
                Some(Step::Removed(indicator, order)) => {
                    let Some(writes) = self.writes.get_mut(&indicator) else { continue };
                    writes.undo_retract(order);
                }
                Some(Step::Emitted(_) | Step::Noted(_)) | None => {}
            }
        }
        self.removed.retain(|_, (steps, _)| *steps <= to.steps);
        self.bytes = to.bytes;
    }

    /// Whether there are no writes or events, apart from those that were rolled back.
    pub fn is_read_only(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns the reads and writes. Facts that were both added and retracted are left out.
    pub fn finish(&self) -> Draft {
        let mut ops: Vec<_> = self.steps.iter().filter_map(|step| self.op(step)).collect();
        let mut reads = self.reads.keys();
        for (range, _) in self.reads.ranges() {
            reads.push(range.key().0);
            ops.push(range.note());
        }
        reads.sort_unstable();
        reads.dedup();
        Draft { version: self.version, reads, ops }
    }

    /// Returns how many of the facts that [`View::finish`] adds are from each of some points on, up to the next.
    pub fn added_from<'a>(&'a self, points: &'a [Savepoint]) -> impl Iterator<Item = u32> + 'a {
        let is_kept = |step: &&Step| match step {
            Step::Added(of, _, order) => {
                self.writes.get(of).is_some_and(|it| it.own(*order).is_some())
            }
            _ => false,
        };
        let ends = points.iter().skip(1).map(|it| it.steps).chain([self.steps.len()]);
        points.iter().zip(ends).map(move |(from, end)| {
            self.steps.get(from.steps..end).unwrap_or_default().iter().filter(is_kept).count()
                as u32
        })
    }

    /// What was read of each predicate.
    pub fn readings(&self) -> Vec<Reading> {
        self.reads.by_predicate()
    }

    /// The same, and forgets it. The view cannot be committed afterwards.
    pub fn take_readings(&mut self) -> Vec<Reading> {
        std::mem::take(&mut self.reads).by_predicate()
    }

    /// Begins to note the keys of calls, for [`View::take_keys`].
    pub fn log_keys(&mut self) {
        self.reads.log = Some(Vec::new());
    }

    /// Returns the keys that were read since the last call, also those that had been read before, and the key of each
    /// predicate that they belong to. `None` if that is not known, or they are too many.
    pub fn take_keys(&mut self) -> Option<Vec<u64>> {
        let log = self.reads.log.as_mut()?;
        log.sort_unstable();
        log.dedup();
        Some(std::mem::take(log))
    }

    /// For each of these keys that was read, returns one of the calls that read it, encoded.
    pub fn calls_reading(&self, keys: &[u64]) -> Vec<Bytes> {
        self.reads.calls_reading(keys)
    }

    fn op(&self, step: &Step) -> Option<Op> {
        match step {
            Step::Added(indicator, end, order) => {
                let fact = self.writes.get(indicator)?.own(*order)?.clone();
                Some(Op::Assert { end: *end, fact })
            }
            Step::Removed(indicator, order) => {
                let is_own = !self.writes.get(indicator)?.is_removed(*order);
                (!is_own).then(|| Op::Retract { predicate: indicator.clone(), order: *order })
            }
            Step::Emitted(event) => Some(Op::Emit { event: event.clone() }),
            Step::Noted(note) => Some(Op::Note { note: note.clone() }),
        }
    }

    fn charge(&mut self, bytes: usize) -> Result<(), WriteError> {
        if self.bytes + bytes > MAX_TRANSACTION_BYTES {
            return Err(WriteError::TooLarge);
        }
        self.bytes += bytes;
        Ok(())
    }
}

fn writes_to<'a>(
    all: &'a mut BTreeMap<Indicator, PredicateWrites>,
    kb: &Kb,
    indicator: &Indicator,
) -> &'a mut PredicateWrites {
    all.entry(indicator.clone()).or_insert_with(|| {
        PredicateWrites::new(kb.predicate(indicator).map_or(Predicate::ENDS, Predicate::ends))
    })
}
