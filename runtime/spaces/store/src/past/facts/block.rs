//! Blocks of a log: which facts their commands may have changed.

use bytes::Bytes;
use std::collections::BTreeMap;
use synod_core::apply::{Chain, Outcome, State};
use synod_core::command::{Command, Op};
use synod_core::kb::key::{Key, Keyer, whole};
use synod_core::kb::{End, Indicator, Kb};
use synod_term::cbor::{Error, Reader, Writer};
use synod_term::shape;

/// The maximum number of commands in a block. To find a change, all commands of its block are read.
pub(super) const BLOCK: u32 = 256;
/// The size of the hash at the end of an encoded block.
const CHECK: usize = 8;
/// The key of a block with an exchange, which may change facts with any key.
const EXCHANGE: Key = Key(0);

/// What is known of some successive commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Block {
    /// The chain before the first command.
    pub(super) before: Chain,
    /// The chain after the last one.
    pub(super) after: [u8; 32],
    /// The number of commands.
    pub(super) count: u32,
    /// The entry of Raft's log with the first command, and the number of commands before it there.
    pub(super) entry: u64,
    pub(super) skip: u32,
    /// Parts of the keys of all facts that were changed, ascending.
    keys: Bytes,
    /// The transactions and exchanges that had no effect, by their places in the block, ascending.
    void: Bytes,
    /// The clause order that the block's first `asserta/1` and its first `assertz/1` gave, by predicate.
    orders: BTreeMap<(u64, bool), i64>,
}

/// The part of a key that is stored. Two keys of a block rarely share it, and then one is searched in vain.
fn part(key: Key) -> [u8; 4] {
    (key.0 as u32).to_be_bytes()
}

/// The place of a command in the block that begins after `before`.
fn place_in_block(before: &Chain, index: u64) -> [u8; 4] {
    u32::try_from(index.saturating_sub(before.index)).unwrap_or(u32::MAX).to_be_bytes()
}

/// The keys of which a changed fact has at least one if a goal matches it.
pub(super) fn keys_read(predicate: &Indicator, goal: &[u8]) -> Vec<Key> {
    let first = shape::argument(goal, 1);
    let keys = first.map(|argument| Keyer::new(predicate, 1).read(argument));
    let mut keys: Vec<Key> = keys.iter().flat_map(|keys| keys.iter()).collect();
    if keys.is_empty() {
        keys.push(whole(predicate));
    }
    keys.push(EXCHANGE);
    keys
}

impl Block {
    /// The index of the last command.
    pub(super) fn last(&self) -> u64 {
        self.before.index + u64::from(self.count)
    }

    /// Whether a fact with one of these keys may have been changed.
    pub(super) fn may_have(&self, keys: &[Key]) -> bool {
        let (parts, _) = self.keys.as_chunks::<4>();
        keys.iter().any(|key| parts.binary_search(&part(*key)).is_ok())
    }

    /// Whether the transaction or exchange at this index had no effect.
    pub(super) fn is_void(&self, index: u64) -> bool {
        let (places, _) = self.void.as_chunks::<4>();
        places.binary_search(&place_in_block(&self.before, index)).is_ok()
    }

    /// The clause order that the first fact that the block adds at an end of a predicate gets, if there is one.
    pub(super) fn order(&self, predicate: Key, end: End) -> Option<i64> {
        self.orders.get(&(predicate.0, end == End::Last)).copied()
    }

    /// Appends the block's encoding, with a hash of it.
    pub(super) fn write(&self, out: &mut Vec<u8>) {
        let mut w = Writer::new();
        let Self { before, after, count, entry, skip, keys, void, orders } = self;
        w.array(10).uint(before.index).uint(before.time).bytes(&before.hash).bytes(after);
        w.uint(u64::from(*count)).uint(*entry).uint(u64::from(*skip)).bytes(keys).bytes(void);
        w.array(orders.len());
        for ((predicate, is_last), order) in orders {
            w.array(3).uint(*predicate).bool(*is_last).int(*order);
        }
        let hash = blake3::hash(w.as_slice());
        w.bytes(&hash.as_bytes()[..CHECK]);
        out.extend_from_slice(w.as_slice());
    }

    /// Reads a block, whose bytes are part of `all`.
    pub(super) fn read(r: &mut Reader<'_>, all: &Bytes) -> Result<Self, Error> {
        let start = r.position();
        r.array_of(10)?;
        let before = Chain { index: r.uint()?, time: r.uint()?, hash: r.fixed()? };
        let (after, count, entry, skip) = (r.fixed()?, r.uint32()?, r.uint()?, r.uint32()?);
        let (keys, void) = (all.slice_ref(r.bytes()?), all.slice_ref(r.bytes()?));
        let mut orders = BTreeMap::new();
        for _ in 0..r.array()? {
            r.array_of(3)?;
            orders.insert((r.uint()?, r.bool()?), r.int()?);
        }
        let hash = blake3::hash(&all[start..r.position()]);
        if r.fixed::<CHECK>()? != hash.as_bytes()[..CHECK] {
            return Err(r.invalid("a block whose hash does not fit"));
        }
        Ok(Self { before, after, count, entry, skip, keys, void, orders })
    }
}

/// Applies commands and makes blocks of them.
#[derive(Debug)]
pub(super) struct Builder {
    state: State,
    /// The first command's place in Raft's log.
    begins: Option<(u64, u32)>,
    before: Chain,
    keys: Vec<[u8; 4]>,
    void: Vec<[u8; 4]>,
    orders: BTreeMap<(u64, bool), i64>,
    /// The keys of the predicates seen so far.
    keyers: BTreeMap<Indicator, (Key, Keyer)>,
}

impl Builder {
    /// Begins after this state.
    pub(super) fn new(mut state: State) -> Self {
        state.skip_changes(true);
        let before = state.place();
        let (begins, keys, void) = (None, Vec::new(), Vec::new());
        Self { state, begins, before, keys, void, orders: BTreeMap::new(), keyers: BTreeMap::new() }
    }

    /// Adds a command that is at this place in Raft's log. Returns the block that it completes.
    pub(super) fn add(&mut self, time: u64, bytes: &Bytes, at: (u64, u32)) -> Option<Block> {
        self.begins.get_or_insert(at);
        let mut place = self.state.place();
        place.follow(time, bytes);
        let command = Command::decode(bytes).ok();
        let known = self.keys.len();
        let mut orders = Vec::new();
        let writes = matches!(command, Some(Command::Transact(_) | Command::Exchange(_)));
        if let Some(Command::Transact(transaction)) = &command {
            transaction.ops.iter().for_each(|op| self.note(op, &mut orders));
        }
        let applied = self.state.apply_decoded(&place, command);
        if applied.is_break {
            self.keys.push(part(EXCHANGE));
        }
        if writes && applied.outcome != Outcome::Committed(place.index) {
            self.keys.truncate(known);
            self.void.push(place_in_block(&self.before, place.index));
        } else {
            for (end, order) in orders {
                self.orders.entry(end).or_insert(order);
            }
        }
        (place.index - self.before.index >= u64::from(BLOCK)).then(|| self.end()).flatten()
    }

    /// Notes the keys of the fact that an operation will change, and the order that it may get.
    fn note(&mut self, op: &Op, orders: &mut Vec<((u64, bool), i64)>) {
        let (predicate, fact) = match op {
            Op::Emit { .. } | Op::Note { .. } => return,
            Op::Assert { fact, .. } => match Indicator::of(fact) {
                Some(predicate) => (predicate, fact.clone()),
                None => return,
            },
            Op::Retract { predicate, order } => {
                let facts = self.state.kb().predicate(predicate);
                match facts.and_then(|facts| facts.fact(*order)) {
                    Some(fact) => (predicate.clone(), fact.bytes.clone()),
                    // The transaction will be refused.
                    None => return,
                }
            }
        };
        if !self.keyers.contains_key(&predicate) {
            let keys = (whole(&predicate), Keyer::new(&predicate, 1));
            self.keyers.insert(predicate.clone(), keys);
        }
        let Some((whole, keyer)) = self.keyers.get(&predicate) else { return };
        if let Op::Assert { end, .. } = op {
            let ends = self.state.kb().predicate(&predicate).map(|facts| facts.ends());
            let (below, above) = ends.unwrap_or_else(|| ends_of_new(&predicate));
            let is_last = *end == End::Last;
            orders.push(((whole.0, is_last), if is_last { above } else { below }));
        }
        self.keys.push(part(*whole));
        if let Some(argument) = shape::argument(&fact, 1) {
            self.keys.extend(keyer.written(argument).iter().map(part));
        }
    }

    /// Ends the current block. Returns it unless it is empty.
    pub(super) fn end(&mut self) -> Option<Block> {
        let after = self.state.place();
        let (entry, skip) = self.begins.take()?;
        self.keys.sort_unstable();
        self.keys.dedup();
        let before = std::mem::replace(&mut self.before, after);
        let block = Block {
            before,
            after: after.hash,
            count: u32::try_from(after.index - before.index).ok()?,
            entry,
            skip,
            keys: Bytes::copy_from_slice(self.keys.as_flattened()),
            void: Bytes::copy_from_slice(self.void.as_flattened()),
            orders: std::mem::take(&mut self.orders),
        };
        self.keys.clear();
        self.void.clear();
        Some(block)
    }
}

/// The clause orders that a new predicate gives to its first fact, at each end.
pub(super) fn ends_of_new(predicate: &Indicator) -> (i64, i64) {
    Kb::default().define(predicate).ends()
}
