//! How many triggers of the log are a batch.
//!
//! Where commits are slow, a batch grows until the wait for its commit is a small part of its time.

use super::item::USUAL_BATCH;
use std::time::Duration;
use synod_core::time::Time;

/// How often a batch doubles at most.
const MAX_DOUBLINGS: u32 = 4;
/// A batch grows until it takes so many times as long as a commit, and shrinks at twice that.
const COMMITS_PER_BATCH: u32 = 4;

#[derive(Debug, Default)]
pub(crate) struct Window {
    doublings: u32,
    /// When the running batch was taken, and whether it is full.
    taken: Option<(Time, bool)>,
    /// The batches that stay small, since an engine has died in one of their triggers.
    cautious: u32,
}

impl Window {
    pub(super) fn len(&self) -> usize {
        USUAL_BATCH << self.doublings
    }

    pub(crate) fn begin(&mut self, now: Time, len: usize) {
        self.taken = (len > 0).then(|| (now, len == self.len()));
    }

    /// Ends a batch. `commit` is how long one takes, if that is slow.
    pub(crate) fn end(&mut self, now: Time, commit: Option<Duration>) {
        let Some((since, is_full)) = self.taken.take() else { return };
        self.cautious = self.cautious.saturating_sub(1);
        self.doublings = match commit
            .filter(|_| self.cautious == 0)
            .map(|it| it * COMMITS_PER_BATCH)
        {
            None => 0,
            Some(aim) if is_full && now.since(since) < aim => MAX_DOUBLINGS.min(self.doublings + 1),
            Some(aim) => self.doublings.saturating_sub(u32::from(now.since(since) > 2 * aim)),
        };
    }

    pub(super) fn narrow(&mut self) {
        *self = Self { cautious: 1 << MAX_DOUBLINGS, ..Self::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the length after some batches whose handlers take `micros` each.
    fn after(window: &mut Window, batches: u32, micros: u64, commit: Option<Duration>) -> usize {
        for _ in 0..batches {
            let (start, len) = (Time::default(), window.len());
            window.begin(start, len);
            window.end(
                start + commit.unwrap_or_default() + Duration::from_micros(micros * len as u64),
                commit,
            );
        }
        window.len()
    }

    #[test]
    fn batches_grow_only_while_commits_take_most_of_their_time() {
        let (window, slow) = (&mut Window::default(), Some(Duration::from_millis(40)));
        assert_eq!(after(window, 9, 10, None), 256);
        assert_eq!(after(window, 9, 200, slow), 1024);
        assert_eq!(after(window, 9, 10, slow), 4096);
        assert_eq!(after(window, 9, 1000, slow), 256);
        window.narrow();
        assert_eq!([15, 1].map(|batches| after(window, batches, 10, slow)), [256, 512]);
    }
}
