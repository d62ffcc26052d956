//! A bounded map of what was heard or sent lately.

use std::collections::BTreeMap;

/// Keeps at least the last `N` keys that were inserted, and at most twice as many.
#[derive(Debug)]
pub struct Recent<K, V, const N: usize> {
    new: BTreeMap<K, V>,
    old: BTreeMap<K, V>,
}

impl<K, V, const N: usize> Default for Recent<K, V, N> {
    fn default() -> Self {
        Self { new: BTreeMap::new(), old: BTreeMap::new() }
    }
}

impl<K: Ord, V: Clone, const N: usize> Recent<K, V, N> {
    /// Sets the value of a key, and makes the key the newest.
    pub fn insert(&mut self, key: K, value: V) {
        if self.new.len() >= N {
            self.old = std::mem::take(&mut self.new);
        }
        self.new.insert(key, value);
    }

    /// The value of a key, unless the key is forgotten.
    pub fn get(&self, key: &K) -> Option<V> {
        self.new.get(key).or_else(|| self.old.get(key)).cloned()
    }

    /// Whether nothing was ever inserted.
    pub fn is_empty(&self) -> bool {
        self.new.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_keys_are_kept_and_old_ones_forgotten() {
        let mut recent = Recent::<i32, i32, 4>::default();
        for n in 0..50 {
            recent.insert(n, -n);
            assert!((0.max(n - 3)..=n).all(|key| recent.get(&key) == Some(-key)));
            assert_eq!(recent.get(&(n - 8)), None);
        }
    }
}
