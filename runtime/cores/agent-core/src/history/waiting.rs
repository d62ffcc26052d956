//! The triggers in the log that an agent has not handled yet.

use crate::partitions::Router;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use synod_core::apply::{Change, Effect};
use synod_core::kb::Position;
use synod_core::subject::KeyId;

/// An effect that may be a trigger.
#[derive(Debug)]
pub(super) struct Slot {
    pub(super) at: Position,
    pub(super) change: Arc<Change>,
    /// The keys that it needs, if a part of it is about a forgotten subject.
    pub(super) lost: Option<BTreeSet<KeyId>>,
    /// Its partition, once that is computed.
    route: Option<Option<u32>>,
    is_handled: bool,
    bytes: usize,
}

impl Slot {
    /// Returns the effect, unless nothing of it can be read.
    pub(super) fn effect(&self) -> Option<&Effect> {
        let place = self.change.effects.binary_search_by_key(&self.at.n, |(n, _)| *n).ok()?;
        Some(&self.change.effects[place].1)
    }
}

/// Slots in the order of the log. One that a partition has handled stays until all have passed it, so that the numbers of
/// the others do not depend on where reading began.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    slots: VecDeque<Slot>,
    pub(super) bytes: usize,
    router: Router,
}

impl Waiting {
    pub(super) fn set_router(&mut self, router: Router) {
        if !self.router.routes_as(&router.of) {
            self.slots.iter_mut().for_each(|slot| slot.route = None);
            self.router = router;
        }
    }

    /// Adds an effect of a change, which keeps so many bytes in memory.
    pub(super) fn push(
        &mut self,
        change: &Arc<Change>,
        n: u32,
        lost: Option<BTreeSet<KeyId>>,
        bytes: usize,
    ) {
        let (at, change) = (Position { index: change.index, n }, Arc::clone(change));
        let bytes = bytes + size_of::<Slot>();
        self.bytes += bytes;
        self.slots.push_back(Slot { at, change, lost, route: None, is_handled: false, bytes });
    }

    pub(super) fn first(&self) -> Option<Position> {
        self.slots.front().map(|slot| slot.at)
    }

    /// Returns the slots that the cursor of a partition has moved over, and whether that partition has handled each.
    pub(super) fn take(&mut self, partition: u32, moved: &Range<Position>) -> Vec<(&Slot, bool)> {
        let first = self.slots.partition_point(|slot| slot.at < moved.start);
        let passed = self.slots.range_mut(first..).take_while(|slot| slot.at < moved.end);
        let router = &self.router;
        let decided = passed.map(|slot| {
            // Nobody can tell the partition of a forgotten event.
            let Some(effect) = slot.effect() else { return (&*slot, true) };
            let route = slot.route.unwrap_or_else(|| router.route(&slot.change, slot.at.n, effect));
            let is_own = !slot.is_handled && route == Some(partition);
            (slot.route, slot.is_handled) = (Some(route), slot.is_handled || is_own);
            (&*slot, is_own)
        });
        decided.collect()
    }

    /// Removes the slots before a position, and the oldest beyond a size. Those that were handled are returned as `None`.
    pub(super) fn pass(&mut self, to: Position, max_bytes: usize) -> Vec<Option<Slot>> {
        let mut passed = Vec::new();
        while let Some(slot) = self.slots.pop_front_if(|it| it.at < to || self.bytes > max_bytes) {
            self.bytes -= slot.bytes;
            passed.push((!slot.is_handled).then_some(slot));
        }
        passed
    }
}
