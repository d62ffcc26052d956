//! The newest changes of a space, in memory, for those that follow them: engines for their replicas, agents for their
//! events.

mod events;
mod saved;
mod sleepers;

use super::watched::Watched;
use events::EarlierEvents;
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use sleepers::Sleeper;
use std::collections::VecDeque;
use std::sync::Arc;
use synod_core::apply::{Applied, Change, Effect};
use synod_store::images::Image;
use tokio::sync::watch;

/// The maximum size of the changes in the feed, in bytes. Readers that need older ones read the log. Agents and engines
/// that keep up need a fraction of it.
const MAX_BYTES: usize = 16 << 20;
/// How far behind a reader may be, so that the largest change does not push out what it lacks.
const FRESH_BYTES: usize = MAX_BYTES / 8 * 3;
/// The memory that a change takes beside its facts and events, in bytes.
const CHANGE_OVERHEAD: usize = 128;

/// The newest changes of a space.
#[derive(Debug)]
pub struct Feed {
    buffer: RwLock<Buffer>,
    applied: watch::Sender<u64>,
    watched: Arc<Watched>,
    sleepers: Mutex<Vec<Sleeper>>,
}

#[derive(Debug)]
struct Buffer {
    /// All changes after this index are in the buffer.
    base: u64,
    changes: VecDeque<Published>,
    bytes: usize,
    /// How many of the changes are older than the newest [`FRESH_BYTES`], and their size.
    aged: (usize, usize),
    /// The index at which it last began anew.
    restarted: u64,
    /// The newest base for engines since then.
    image: Option<Arc<Image>>,
    earlier: EarlierEvents,
}

impl Buffer {
    fn new(index: u64, restarted: u64) -> Self {
        let (changes, earlier) = (VecDeque::new(), EarlierEvents::after(index));
        Self { base: index, changes, bytes: 0, aged: (0, 0), restarted, image: None, earlier }
    }
}

/// A change in the feed.
#[derive(Clone, Debug)]
pub struct Published {
    /// As it could be read when it was applied.
    pub(super) change: Arc<Change>,
    /// As the log has it, if that is sealed, and how many keys had been destroyed when it was opened.
    pub(super) sealed: Option<(Arc<Change>, u64)>,
    /// What it counts for. It is needed again when the change has long left the processor's caches.
    size: usize,
}

impl From<Change> for Published {
    fn from(change: Change) -> Self {
        Self::new(Arc::new(change), None)
    }
}

impl Published {
    pub(super) fn new(change: Arc<Change>, sealed: Option<(Arc<Change>, u64)>) -> Self {
        let bytes = size(&change) + sealed.as_ref().map_or(0, |(sealed, _)| size(sealed));
        // One large retraction must not push itself out before anybody has read it.
        Self { change, sealed, size: bytes.min(MAX_BYTES / 2 + 2 * CHANGE_OVERHEAD) }
    }
}

/// Consecutive changes.
#[derive(Clone, Debug)]
pub struct Changes<T = Arc<Change>> {
    /// In order.
    pub changes: Vec<T>,
    /// The index of the space after them.
    pub to: u64,
    /// Whether later changes are available already.
    pub more: bool,
}

impl Feed {
    /// Creates the feed of a space at this index.
    pub fn new(index: u64) -> Self {
        let (applied, watched) = (watch::Sender::new(index), Arc::default());
        Self {
            buffer: RwLock::new(Buffer::new(index, 0)),
            applied,
            watched,
            sleepers: Mutex::default(),
        }
    }

    /// The predicates that are watched.
    pub fn watched(&self) -> &Arc<Watched> {
        &self.watched
    }

    /// Adds the changes of commands as `read` returns them, and begins anew after one that changes cannot describe. `index`
    /// is that of the last command.
    pub fn push_applied<'a>(
        &self,
        index: u64,
        applied: impl IntoIterator<Item = &'a mut Applied>,
        read: impl Fn(Change) -> Published,
    ) {
        let mut changes = Vec::new();
        for applied in applied {
            if applied.is_break {
                let mut buffer = self.write();
                let old =
                    std::mem::replace(&mut *buffer, Buffer::new(applied.index, applied.index));
                buffer.earlier = old.earlier;
                old.changes
                    .into_iter()
                    .chain(changes.drain(..))
                    .for_each(|it| buffer.earlier.add(it));
                drop(buffer);
                self.applied.send_replace(applied.index);
                self.sleepers.lock().clear();
            }
            changes.extend(applied.change.take().map(&read));
        }
        self.push(index, changes);
    }

    /// Adds the changes of the commands up to `index`.
    pub fn push(&self, index: u64, changes: impl IntoIterator<Item = Published>) {
        let mut buffer = self.write();
        let (mut count, mut bytes) = (0, 0);
        for change in changes {
            (count, bytes) = (count + 1, bytes + change.size);
            buffer.changes.push_back(change);
        }
        buffer.bytes += bytes;
        while buffer.bytes - buffer.aged.1 > FRESH_BYTES {
            let (count, bytes) = buffer.aged;
            buffer.aged = (count + 1, bytes + buffer.changes[count].size);
        }
        while buffer.bytes > MAX_BYTES {
            let Some(oldest) = buffer.changes.pop_front() else { break };
            buffer.bytes -= oldest.size;
            buffer.aged = (buffer.aged.0 - 1, buffer.aged.1 - oldest.size);
            buffer.base = oldest.change.index;
            buffer.earlier.add(oldest);
        }
        drop(buffer);
        self.applied.send_replace(index);
        self.wake_sleepers(count, bytes);
    }

    /// Continues at another index, without the changes up to there.
    pub fn restart(&self, index: u64) {
        *self.write() = Buffer::new(index, index);
        self.applied.send_replace(index);
        self.sleepers.lock().clear();
    }

    /// Returns the changes after `index`: as many as fit into `max_bytes`, but at least one. `None` if some of them are
    /// no longer in the feed. They may say something of subjects that were forgotten since: what is told to programs
    /// and clients comes from [`SpaceSubjects::changes_after`](super::SpaceSubjects::changes_after).
    pub fn changes_after(&self, index: u64, max_bytes: usize) -> Option<Changes> {
        self.map_after(index, max_bytes, |published| Arc::clone(&published.change))
    }

    /// As [`Self::changes_after`], with what `take` returns for each. The feed is locked meanwhile.
    pub(super) fn map_after<T>(
        &self,
        index: u64,
        max_bytes: usize,
        take: impl Fn(&Published) -> T,
    ) -> Option<Changes<T>> {
        // Read before the lock is taken, so that the buffer contains all changes up to there.
        let applied = *self.applied.borrow();
        let buffer = self.read();
        if index < buffer.base {
            return None;
        }
        let start = buffer.changes.partition_point(|published| published.change.index <= index);
        let (mut changes, mut bytes, mut to) = (Vec::new(), 0, index);
        for published in buffer.changes.range(start..) {
            bytes += size(&published.change);
            if bytes > max_bytes && !changes.is_empty() {
                return Some(Changes { changes, to, more: true });
            }
            to = published.change.index;
            changes.push(take(published));
        }
        Some(Changes { changes, to: applied.max(to), more: false })
    }

    /// Whether a change after `index` is a wanted one. `None` if some of them are no longer in the feed.
    pub fn any_after(&self, index: u64, is_wanted: impl Fn(&Change) -> bool) -> Option<bool> {
        let buffer = self.read();
        let start = buffer.changes.partition_point(|published| published.change.index <= index);
        let mut after = buffer.changes.range(start..);
        (index >= buffer.base).then(|| after.any(|published| is_wanted(&published.change)))
    }

    /// Whether a reader at `index` should catch up, because the changes after it may leave the feed soon.
    pub fn is_ageing(&self, index: u64) -> bool {
        let buffer = self.read();
        buffer.aged.0.checked_sub(1).is_some_and(|last| index < buffer.changes[last].change.index)
    }

    pub(super) fn set_image(&self, image: Arc<Image>) {
        self.write().image = Some(image);
    }

    /// The newest base, if an engine at `index` can go on from it.
    pub fn image_from(&self, index: u64) -> Option<Arc<Image>> {
        let buffer = self.read();
        let is_usable = |at: u64| (buffer.restarted..=at).contains(&index) && at >= buffer.base;
        buffer.image.as_ref().filter(|image| is_usable(image.meta.index)).cloned()
    }

    /// The index after which all changes are in the feed.
    pub fn base(&self) -> u64 {
        self.read().base
    }

    /// Follows the index of the last command applied.
    pub fn follow(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// The index of the last command applied.
    pub fn applied(&self) -> u64 {
        *self.applied.borrow()
    }

    fn read(&self) -> RwLockReadGuard<'_, Buffer> {
        self.buffer.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Buffer> {
        self.buffer.write()
    }
}

fn size(change: &Change) -> usize {
    let effects: usize = change
        .effects
        .iter()
        .map(|(_, effect)| match effect {
            Effect::Asserted { fact: bytes, .. }
            | Effect::Retracted { fact: bytes, .. }
            | Effect::Emitted { event: bytes }
            | Effect::Noted { note: bytes } => CHANGE_OVERHEAD + bytes.len(),
        })
        .sum();
    CHANGE_OVERHEAD + effects
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use synod_core::apply::Outcome;

    pub(super) fn change(index: u64, bytes: usize) -> Published {
        let event = Effect::Emitted { event: Bytes::from(vec![0; bytes]) };
        Change { index, by: String::new(), is_by_agent: false, effects: vec![(0, event)], time: 0 }
            .into()
    }

    #[test]
    fn what_lies_behind_an_index_comes_in_order_and_leads_to_the_last_command() {
        let feed = Feed::new(10);
        feed.push(13, [change(11, 8), change(13, 8)]);
        feed.push(15, []);
        let all = feed.changes_after(10, usize::MAX).unwrap();
        assert_eq!(all.changes.iter().map(|c| c.index).collect::<Vec<_>>(), [11, 13]);
        assert_eq!((all.to, all.more), (15, false));
        let later = feed.changes_after(11, usize::MAX).unwrap();
        assert_eq!(later.changes.len(), 1);
        let none = feed.changes_after(15, usize::MAX).unwrap();
        assert_eq!((none.changes.len(), none.to), (0, 15));
        let has_eleventh = |index| feed.any_after(index, |change| change.index == 11);
        assert_eq!([9, 10, 11].map(has_eleventh), [None, Some(true), Some(false)]);
    }

    #[test]
    fn readers_from_before_a_break_begin_anew() {
        let applied = |index, is_break: bool| Applied {
            index,
            time: 0,
            outcome: Outcome::Committed(index),
            change: (!is_break).then(|| Arc::unwrap_or_clone(change(index, 8).change)),
            is_break,
        };
        let feed = Feed::new(0);
        feed.push_applied(
            4,
            &mut [applied(1, false), applied(2, false), applied(3, true), applied(4, false)],
            Published::from,
        );
        assert!(feed.changes_after(2, usize::MAX).is_none());
        let later = feed.changes_after(3, usize::MAX).unwrap();
        assert_eq!((later.changes.len(), later.to), (1, 4));
    }

    #[test]
    fn a_bound_in_bytes_is_kept_but_for_the_first() {
        let feed = Feed::new(0);
        feed.push(3, [change(1, 1000), change(2, 1000), change(3, 1000)]);
        let some = feed.changes_after(0, 1).unwrap();
        assert_eq!((some.changes.len(), some.to, some.more), (1, 1, true));
    }

    #[test]
    fn an_index_ages_when_what_is_kept_has_moved_on() {
        let feed = Feed::new(0);
        feed.push(2, [change(1, 8), change(2, 8)]);
        assert!(!feed.is_ageing(0), "there is room for long");
        feed.push(3, [change(3, MAX_BYTES / 2)]);
        feed.push(9, [change(9, 8)]);
        assert_eq!([0, 2, 3].map(|index| feed.is_ageing(index)), [true, true, false]);
        feed.push(10, [change(10, 9 * MAX_BYTES)]);
        assert_eq!(feed.changes_after(3, usize::MAX).unwrap().changes.len(), 2);
    }

    #[test]
    fn what_is_no_longer_kept_is_said_to_be_missing() {
        let feed = Feed::new(0);
        for index in 1..=3 {
            feed.push(index, [change(index, MAX_BYTES / 2)]);
        }
        assert!(feed.changes_after(0, 1).is_none());
        assert_eq!(feed.base(), 2);
        assert_eq!(feed.changes_after(2, 1).unwrap().to, 3);
    }
}
