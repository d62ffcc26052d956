//! The facts that a goal has found by their first arguments, for when it asks again.
//!
//! What a goal sees changes only by its own writes, and its first look-up has noted the read.

use crate::store::{Cell, Store, Symbol};
use ahash::HashMap;
use bytes::Bytes;
use std::collections::VecDeque;

/// Most goals look up fewer facts, and would only pay for keeping them.
const UNKEPT_LOOKUPS: usize = 32;
/// The most keys that are kept of a predicate.
const MAX_KEYS: usize = 1 << 16;

/// A name and an arity.
type Predicate = (Symbol, u32);

#[derive(Debug, Hash, PartialEq, Eq)]
pub(super) enum Key {
    Integer(i64),
    Atom(Symbol),
    Text(Box<str>),
}

#[derive(Debug, Default)]
pub(super) struct Lookups {
    count: usize,
    found: HashMap<Predicate, HashMap<Key, VecDeque<Bytes>>>,
}

impl Lookups {
    /// Counts a look-up. Returns its key if it is to be kept: if the goal asks for all facts of one first argument.
    pub(super) fn key(&mut self, store: &Store, goal: Cell) -> Option<(Predicate, Key)> {
        self.count += 1;
        let Cell::Compound(at) = goal else { return None };
        let Cell::Functor(name, arity) = store.at(at) else { return None };
        let argument = |n: u32| store.value(store.at(at + n));
        let is_free = |n: u32| {
            matches!(argument(n), Cell::Variable(_)) && (2..n).all(|m| argument(m) != argument(n))
        };
        if self.count <= UNKEPT_LOOKUPS || !(2..=arity).all(is_free) {
            return None;
        }
        let key = match argument(1) {
            Cell::Integer(n) => Key::Integer(n),
            Cell::Atom(name) => Key::Atom(name),
            Cell::Text(text, from) => Key::Text(store.rest(text, from).into()),
            _ => return None,
        };
        Some(((name, arity), key))
    }

    pub(super) fn get(&self, (predicate, key): &(Predicate, Key)) -> Option<&VecDeque<Bytes>> {
        self.found.get(predicate)?.get(key)
    }

    pub(super) fn keep(&mut self, (predicate, key): (Predicate, Key), facts: &VecDeque<Bytes>) {
        let keys = self.found.entry(predicate).or_default();
        if keys.len() < MAX_KEYS {
            keys.insert(key, facts.clone());
        }
    }

    /// Forgets a predicate that the goal writes.
    pub(super) fn forget(&mut self, predicate: Predicate) {
        if !self.found.is_empty() {
            self.found.remove(&predicate);
        }
    }

    pub(super) fn clear(&mut self) {
        self.count = 0;
        self.found.clear();
    }
}
