//! What a transaction has read of an ordered key: the note `$range(Name, Arity, Sorting, Low, High, Version, Count)`, with
//! the bounds in base64.
//!
//! The range is unchanged if it still has so many facts and none is newer. So the state needs no record of where was written.

use super::Op;
use crate::kb::key::{self, Key};
use crate::kb::{Indicator, Range, Sorting};
use data_encoding::BASE64_NOPAD;
use synod_term::{Term, shape};

const RANGE: &str = "$range";

/// A range that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeRead {
    /// The predicate.
    pub predicate: Indicator,
    /// The range.
    pub range: Range,
    /// The index of the state.
    pub version: u64,
    /// How many facts it had.
    pub count: usize,
}

impl RangeRead {
    /// Whether a note is one.
    pub fn is_one(note: &[u8]) -> bool {
        shape::predicate(note) == Some((RANGE, 7))
    }

    /// Those of a transaction.
    pub fn all_in(ops: &[Op]) -> impl Iterator<Item = Self> {
        ops.iter().filter_map(|op| match op {
            Op::Note { note } if Self::is_one(note) => Self::decode(note),
            _ => None,
        })
    }

    /// What stands for it among the keys that were read. Only a conflict writes it.
    pub(crate) fn key(&self) -> Key {
        key::key_of_hash(blake3::hash(&self.encode()))
    }

    /// A key that each write into the range has, for reservations.
    pub fn covering_key(&self) -> Key {
        match (self.range.sorting, self.range.low.first_chunk()) {
            (Sorting::Grouped(_), Some(first)) => Key(u64::from_be_bytes(*first)),
            _ => key::whole(&self.predicate),
        }
    }

    /// More than it takes in a command.
    pub(crate) fn bytes(&self) -> usize {
        64 + self.predicate.name.len() + (self.range.low.len() + self.range.high.len()) * 4 / 3
    }

    pub(crate) fn note(&self) -> Op {
        Op::Note { note: self.encode().into() }
    }

    fn encode(&self) -> Vec<u8> {
        let Self { predicate, range, version, count } = self;
        let [low, high] = [&range.low, &range.high].map(|it| Term::atom(BASE64_NOPAD.encode(it)));
        let numbers =
            [predicate.arity.into(), range.sorting.number().into(), *version, *count as u64];
        let [arity, sorting, version, count] = numbers.map(|n| Term::Integer(n.cast_signed()));
        let args = [Term::atom(&*predicate.name), arity, sorting, low, high, version, count];
        Term::structure(RANGE, args).encode().unwrap_or_default()
    }

    fn decode(note: &[u8]) -> Option<Self> {
        use Term::{Atom, Integer};
        let Term::Compound(_, args) = Term::decode(note).ok()? else { return None };
        let [
            name,
            Integer(arity),
            Integer(sorting),
            Atom(low),
            Atom(high),
            Integer(version),
            Integer(count),
        ] = &args[..]
        else {
            return None;
        };
        let [low, high] = [low, high].map(|it| BASE64_NOPAD.decode(it.as_bytes()).ok());
        Some(Self {
            predicate: Indicator::new(name.predicate()?.0, *arity as u32),
            range: Range { sorting: Sorting::numbered(*sorting as u32), low: low?, high: high? },
            version: *version as u64,
            count: *count as usize,
        })
    }
}
