//! The version of each key, which is the index at which it was last written. Transactions are validated by them.
//!
//! Key versions are part of the space's state. Only the newest [`MAX_KEY_VERSIONS`] are kept. Removing one raises the
//! *floor* to its index, and each replica refuses a transaction that read below the floor as too old.
//!
//! There are too many to hash all of them for each digest of the state. So entries are numbered from the first one ever
//! written, and each block of [`BLOCK`] numbers is hashed once, when it is full. A digest covers the hashes of the
//! blocks, and the remaining entries before and after them.

use crate::kb::key::{Key, KeyHash};
use std::collections::{HashMap, HashSet, VecDeque};

/// The maximum number of key versions.
pub const MAX_KEY_VERSIONS: usize = 1 << 19;
/// The number of entries that are hashed together.
const BLOCK: u64 = 1024;
/// The maximum number of entries of one index that are searched without a set.
const MAX_LINEAR_SEARCH: usize = 16;
/// For so many keys that set keeps its room.
const MAX_KEPT_ROOM: usize = 1 << 14;

/// The versions of the most recently written keys.
#[derive(Clone, Debug)]
pub(super) struct KeyVersions {
    /// The versions by key. It must not be iterated over, since its order differs between replicas. It covers the first
    /// `mapped` entries of the queue, and is only updated for lookups, which many logs never need.
    last: HashMap<u64, u64, KeyHash>,
    /// Each written index and key, in order. Outdated entries of a key remain.
    queue: VecDeque<(u64, u64)>,
    mapped: usize,
    /// The number of entries with the newest index.
    newest_len: usize,
    /// Their keys, once they are many. Unlike the map, this stays in the processor's cache.
    newest: HashSet<u64, KeyHash>,
    /// The number of entries that were removed from the front of the queue.
    dropped: u64,
    /// The hashes of the complete blocks in the queue, in order.
    blocks: VecDeque<blake3::Hash>,
    floor: u64,
    /// The maximum length of the queue. Always [`MAX_KEY_VERSIONS`], except in tests.
    max_len: usize,
}

impl Default for KeyVersions {
    fn default() -> Self {
        Self::with_max_len(MAX_KEY_VERSIONS)
    }
}

impl KeyVersions {
    pub(super) fn with_max_len(max_len: usize) -> Self {
        Self {
            last: HashMap::default(),
            queue: VecDeque::new(),
            mapped: 0,
            newest_len: 0,
            newest: HashSet::default(),
            dropped: 0,
            blocks: VecDeque::new(),
            floor: 0,
            max_len,
        }
    }

    /// Sets the version of a key to `index`. Indexes must not decrease from call to call.
    pub(super) fn raise(&mut self, key: Key, index: u64) {
        if self.is_raised(key.0, index) {
            return;
        }
        self.push(index, key.0);
        while self.queue.len() > self.max_len {
            let Some((old, key)) = self.queue.pop_front() else { break };
            if self.dropped.is_multiple_of(BLOCK) {
                self.blocks.pop_front();
            }
            self.dropped += 1;
            if self.mapped > 0 {
                self.mapped -= 1;
                if self.last.get(&key) == Some(&old) {
                    self.last.remove(&key);
                }
            }
            if old == index {
                self.newest.remove(&key);
            }
            self.floor = self.floor.max(old);
        }
    }

    /// Whether the version of a key is already `index`. If not, the caller has to make it so.
    fn is_raised(&mut self, key: u64, index: u64) -> bool {
        if self.queue.back().is_none_or(|&(newest, _)| newest != index) {
            return false;
        }
        let mut raised = self.queue.iter().rev().take(self.newest_len).map(|&(_, key)| key);
        if self.newest_len <= MAX_LINEAR_SEARCH {
            return raised.any(|it| it == key);
        }
        if self.newest.is_empty() {
            self.newest.extend(raised);
        }
        !self.newest.insert(key)
    }

    /// Adds the new entries of the queue to the map.
    fn update_map(&mut self) {
        for &(index, key) in self.queue.range(self.mapped..) {
            self.last.insert(key, index);
        }
        self.mapped = self.queue.len();
    }

    fn push(&mut self, index: u64, key: u64) {
        let is_newest = self.queue.back().is_some_and(|&(newest, _)| newest == index);
        if !is_newest && !self.newest.is_empty() {
            self.newest.clear();
            self.newest.shrink_to(MAX_KEPT_ROOM);
        }
        self.newest_len = if is_newest { self.newest_len + 1 } else { 1 };
        self.queue.push_back((index, key));
        let len = self.queue.len();
        let is_full = (self.dropped + len as u64).is_multiple_of(BLOCK);
        if let (true, Some(start)) = (is_full, len.checked_sub(BLOCK as usize)) {
            self.blocks.push_back(hash(self.queue.range(start..)));
        }
    }

    /// Has all keys count as written at `index`.
    pub(super) fn raise_all(&mut self, index: u64) {
        self.floor = index;
    }

    /// The highest index of an entry that was removed, or at which all keys were raised.
    pub(super) fn floor(&self) -> u64 {
        self.floor
    }

    /// The number of entries that were removed.
    pub(super) fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Whether a key was written after `version`, which must not be below the floor.
    pub(super) fn is_newer(&mut self, key: u64, version: u64) -> bool {
        if self.mapped < self.queue.len() {
            self.update_map();
        }
        self.last.get(&key).is_some_and(|&index| index > version)
    }

    /// Returns all entries, oldest first, for a snapshot.
    pub(super) fn entries(&self) -> VecDeque<(u64, u64)> {
        self.queue.clone()
    }

    /// Adds all entries to a digest.
    pub(super) fn hash_into(&self, hasher: &mut blake3::Hasher) {
        let len = self.queue.len();
        // The start of the first block, and the end of the last one.
        let first = (self.dropped.next_multiple_of(BLOCK) - self.dropped) as usize;
        let first = if self.blocks.is_empty() { len } else { first };
        let last = first + self.blocks.len() * BLOCK as usize;
        hasher.update(&(len as u64).to_le_bytes());
        hasher.update(hash(self.queue.range(..first)).as_bytes());
        for block in &self.blocks {
            hasher.update(block.as_bytes());
        }
        hasher.update(hash(self.queue.range(last..)).as_bytes());
    }

    /// Restores the entries of a snapshot.
    pub(super) fn restore(floor: u64, dropped: u64, entries: Vec<(u64, u64)>) -> Self {
        let mut versions = Self { floor, dropped, ..Self::default() };
        for (index, key) in entries {
            versions.push(index, key);
        }
        versions
    }
}

fn hash<'a>(entries: impl Iterator<Item = &'a (u64, u64)>) -> blake3::Hash {
    let mut bytes = Vec::with_capacity(16 * BLOCK as usize);
    for (index, key) in entries {
        bytes.extend_from_slice(&index.to_le_bytes());
        bytes.extend_from_slice(&key.to_le_bytes());
    }
    blake3::hash(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(versions: &KeyVersions) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        versions.hash_into(&mut hasher);
        hasher.finalize()
    }

    #[test]
    fn a_key_is_newer_only_than_versions_before_its_last_write() {
        let mut versions = KeyVersions::default();
        versions.raise(Key(7), 3);
        versions.raise(Key(7), 5);
        assert!(versions.is_newer(7, 4));
        assert!(!versions.is_newer(7, 5));
        assert!(!versions.is_newer(8, 0));
    }

    #[test]
    fn dropping_the_oldest_raises_the_floor_and_keeps_a_key_written_again() {
        for max_len in [4, 1000, MAX_KEY_VERSIONS] {
            let mut versions = KeyVersions::with_max_len(max_len);
            versions.raise(Key(0), 1);
            versions.raise(Key(1), 2);
            versions.raise(Key(0), 3);
            for n in 0..max_len as u64 - 2 {
                versions.raise(Key(100 + n), 4 + n);
            }
            assert_eq!(versions.floor(), 1);
            assert!(versions.is_newer(0, 2));
            versions.raise(Key(99), u64::MAX);
            assert_eq!(versions.floor(), 2);
            assert!(!versions.is_newer(1, 1), "its version was removed, which the floor covers");
        }
    }

    #[test]
    fn what_is_restored_goes_on_alike_wherever_the_blocks_lie() {
        for (max_len, count) in [(7, 20), (3000, 100), (3000, 2048), (3000, 9999), (5000, 20_000)] {
            let mut versions = KeyVersions::with_max_len(max_len);
            (0..count).for_each(|n| versions.raise(Key(n % 4001), n + 1));
            let entries: Vec<_> = versions.entries().into();
            let mut restored = KeyVersions::restore(versions.floor(), versions.dropped(), entries);
            restored.max_len = max_len;
            for n in count..count + 3000 {
                if n % 100 == 0 {
                    assert_eq!(restored.entries(), versions.entries());
                    assert_eq!(digest(&restored), digest(&versions), "{max_len}, {count}, {n}");
                }
                assert_eq!(restored.is_newer(n % 4001, n - 9), versions.is_newer(n % 4001, n - 9));
                restored.raise(Key(n % 4001), n + 1);
                versions.raise(Key(n % 4001), n + 1);
            }
        }
    }

    #[test]
    fn a_key_is_raised_once_an_index_however_many_are_and_whoever_asks() {
        for asks in [false, true] {
            let mut versions = KeyVersions::with_max_len(3000);
            for index in 1..200 {
                for key in (0..index % 40).chain(0..index % 40) {
                    versions.raise(Key(key), index);
                    assert!(!asks || versions.is_newer(key, index - 1));
                }
            }
            let mut entries: Vec<_> = versions.entries().into();
            let len = entries.len();
            entries.dedup();
            entries.sort_unstable();
            entries.dedup();
            assert_eq!(entries.len(), len);
            for key in 0..39 {
                let last = (1..200).rev().find(|index| key < index % 40).unwrap();
                assert!(versions.is_newer(key, last - 1) && !versions.is_newer(key, last), "{key}");
            }
        }
    }

    #[test]
    fn a_digest_tells_any_two_apart() {
        let filled = |count: u64, odd: u64| {
            let mut versions = KeyVersions::with_max_len(2500);
            (0..count)
                .for_each(|n| versions.raise(Key(if n == odd { u64::MAX } else { n }), n + 1));
            digest(&versions)
        };
        // They differ before the first block, in a block, after the last block, or in length.
        let all = [(5000, 0), (5000, 2510), (5000, 3500), (5000, 4999), (5001, 0), (1, 1), (0, 0)];
        for (n, a) in all.iter().enumerate() {
            for b in &all[..n] {
                assert_ne!(filled(a.0, a.1), filled(b.0, b.1), "{a:?} {b:?}");
            }
        }
    }
}
