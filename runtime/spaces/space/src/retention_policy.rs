//! The retention that is in force for a space on this node, for the threads that act on it.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use synod_core::apply::State;
use synod_core::retention::{self, Settings};
use synod_store::snapshots::SNAPSHOT_BYTES;

#[derive(Debug, Default)]
pub(super) struct Policy {
    settings: Mutex<Settings>,
    /// Whether the retention in force has changed since [`Policy::take_change`].
    has_changed: AtomicBool,
    /// The bytes that could be written at the last look at the disk, before writes are refused.
    room: AtomicU64,
}

impl Policy {
    pub(super) fn settings(&self) -> Settings {
        *self.settings.lock()
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Settings)) {
        let mut settings = self.settings.lock();
        let before = settings.in_force();
        change(&mut settings);
        if settings.in_force() != before {
            self.has_changed.store(true, Ordering::Relaxed);
        }
    }

    /// Takes the space's setting from its state.
    pub(super) fn follow(&self, state: &State) {
        let of_space = retention::of_space(state);
        self.change(|it| it.space = of_space);
    }

    pub(super) fn take_change(&self) -> bool {
        self.has_changed.swap(false, Ordering::Relaxed)
    }

    pub(super) fn set_room(&self, bytes: u64) {
        self.room.store(bytes, Ordering::Relaxed);
    }

    /// The bytes of commands after which a snapshot of a size is taken.
    pub(super) fn snapshot_distance(&self, snapshot_size: u64) -> u64 {
        let usual = self.settings().in_force().snapshot_bytes(SNAPSHOT_BYTES);
        retention::snapshot_distance(usual, snapshot_size, self.room.load(Ordering::Relaxed))
    }
}
