//! The keys of a live goal that were written since it last began to be solved.

/// With more keys than these, all count as written.
const MAX_KEYS: usize = 64;

/// Each key with the index of its first write. `None` if anything may have changed, as for a goal that is new.
#[derive(Default)]
pub(super) struct Written(Option<Vec<(u64, u64)>>);

impl Written {
    pub(super) const NOTHING: Self = Self(Some(Vec::new()));

    /// Notes a write. Returns whether that is news.
    pub(super) fn add(&mut self, key: u64, index: u64) -> bool {
        let Some(all) = self.0.as_mut().filter(|all| all.iter().all(|it| it.0 != key)) else {
            return false;
        };
        all.push((key, index));
        self.0.take_if(|all| all.len() > MAX_KEYS);
        true
    }

    /// Returns the keys that were written up to an index, sorted.
    pub(super) fn through(&self, index: u64) -> Option<Vec<u64>> {
        let keys = self.0.as_ref()?.iter().filter(|it| it.1 <= index);
        let mut keys: Vec<_> = keys.map(|it| it.0).collect();
        keys.sort_unstable();
        Some(keys)
    }
}
