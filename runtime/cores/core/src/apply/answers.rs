//! The answers of the newest transactions, for clients that send one again.

use bytes::Bytes;
use std::collections::BTreeMap;

/// The maximum size of all kept answers, in bytes. A further one displaces the oldest.
pub const MAX_TOTAL_ANSWER_BYTES: usize = 8 << 20;
/// What an answer counts for in addition to its bytes.
const OVERHEAD: usize = 128;

/// The index at which a transaction was committed, its session, and its number there.
pub(super) type Place = (u64, u64, u64);

#[derive(Clone, Debug, Default)]
pub(super) struct Answers {
    by_place: BTreeMap<Place, Bytes>,
    bytes: usize,
}

impl Answers {
    /// Returns whether the place was free.
    pub(super) fn keep(&mut self, place: Place, answer: Bytes) -> bool {
        let was_free = !self.remove(place);
        self.bytes += OVERHEAD + answer.len();
        self.by_place.insert(place, answer);
        while self.bytes > MAX_TOTAL_ANSWER_BYTES
            && let Some(&oldest) = self.by_place.keys().next()
        {
            self.remove(oldest);
        }
        was_free
    }

    /// Returns whether there was an answer.
    pub(super) fn remove(&mut self, place: Place) -> bool {
        self.by_place.remove(&place).inspect(|old| self.bytes -= OVERHEAD + old.len()).is_some()
    }

    pub(super) fn get(&self, place: Place) -> Option<&Bytes> {
        self.by_place.get(&place)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&Place, &Bytes)> {
        self.by_place.iter()
    }
}
