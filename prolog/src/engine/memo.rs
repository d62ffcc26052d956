//! What a transaction has asked of each workflow, and which keys of activities it has used. A rollback forgets it with the writes.

use std::collections::BTreeMap;
use synod_term::Term;

/// Terms by encoded keys.
#[derive(Debug, Default)]
pub(super) struct Memo {
    by_key: BTreeMap<Vec<u8>, Vec<Term>>,
    /// The key of each term, in order.
    keys: Vec<Vec<u8>>,
}

impl Memo {
    pub(super) fn add(&mut self, key: Vec<u8>, term: Term) {
        self.by_key.entry(key.clone()).or_default().push(term);
        self.keys.push(key);
    }

    pub(super) fn get(&self, key: &[u8]) -> &[Term] {
        self.by_key.get(key).map_or(&[], Vec::as_slice)
    }

    pub(super) fn mark(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn roll_back(&mut self, mark: usize) {
        for key in self.keys.drain(mark.min(self.keys.len())..) {
            self.by_key.get_mut(&key).map(Vec::pop);
        }
    }
}
