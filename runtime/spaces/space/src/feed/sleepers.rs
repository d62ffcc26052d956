//! Readers of the feed that sleep through the changes that are not for them. Looking at a change here costs a small part of what
//! waking a task does.

use super::{FRESH_BYTES, Feed};
use synod_core::apply::Change;
use tokio::sync::oneshot;

/// After so many bytes of changes a sleeper is woken anyway, long before what it has not read leaves the feed.
const MAX_SLEPT_BYTES: usize = FRESH_BYTES / 4;

pub(super) struct Sleeper {
    is_wanted: Box<dyn Fn(&Change) -> bool + Send>,
    bytes: usize,
    /// Dropping it wakes the reader.
    wake: oneshot::Sender<()>,
}

impl std::fmt::Debug for Sleeper {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Sleeper")
    }
}

impl Feed {
    /// Returns what ends when there is a wanted change after an index, when much else was written, or when the feed begins anew.
    /// `is_wanted` runs on the thread that applies commands, and has to be quick.
    pub fn wanted_after(
        &self,
        index: u64,
        is_wanted: Box<dyn Fn(&Change) -> bool + Send>,
    ) -> oneshot::Receiver<()> {
        let (wake, woken) = oneshot::channel();
        // Locked first, so that each change is looked at here or by `wake_sleepers`.
        let mut all = self.sleepers.lock();
        all.retain(|it| !it.wake.is_closed());
        if self.any_after(index, &is_wanted) == Some(false) {
            all.push(Sleeper { is_wanted, bytes: 0, wake });
        }
        woken
    }

    /// Wakes those that want one of the newest changes, which are so many and so large.
    pub(super) fn wake_sleepers(&self, count: usize, bytes: usize) {
        let mut all = self.sleepers.lock();
        if all.is_empty() {
            return;
        }
        let buffer = self.read();
        let newest = buffer.changes.range(buffer.changes.len().saturating_sub(count)..);
        all.retain_mut(|it| {
            it.bytes += bytes;
            it.bytes < MAX_SLEPT_BYTES
                && !it.wake.is_closed()
                && !newest.clone().any(|published| (it.is_wanted)(&published.change))
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::feed::tests::change;
    use oneshot::error::TryRecvError::Empty;

    #[test]
    fn a_sleeper_wakes_for_its_change_for_many_others_and_for_a_new_beginning() {
        let feed = Feed::new(0);
        let sleep =
            |after, wanted| feed.wanted_after(after, Box::new(move |it| it.index == wanted));
        let (mut second, mut never) = (sleep(0, 2), sleep(0, 0));
        feed.push(1, [change(1, 8)]);
        assert_eq!(second.try_recv(), Err(Empty));
        feed.push(3, [change(2, 8), change(3, 8)]);
        assert_ne!(second.try_recv(), Err(Empty));
        assert_ne!(sleep(1, 2).try_recv(), Err(Empty), "it has come meanwhile");
        assert_eq!(never.try_recv(), Err(Empty));
        feed.push(4, [change(4, MAX_SLEPT_BYTES)]);
        assert_ne!(never.try_recv(), Err(Empty));
        let mut never = sleep(4, 0);
        feed.restart(9);
        assert_ne!(never.try_recv(), Err(Empty));
    }
}
