//! The queue of reservations as this node has applied it, and when each was last heard of. That is measured by this
//! node's monotonic clock, so no clock of another node matters.

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use synod_core::apply::{Queued, State};
use synod_core::command::Wanted;
use tokio::sync::Notify;

#[derive(Debug, Default)]
pub(super) struct Queue {
    entries: Mutex<Vec<(Queued, Instant)>>,
    pub(super) changed: Notify,
}

impl Queue {
    pub(super) fn follow(&self, state: &State) {
        let (mut entries, new) = (self.entries.lock(), state.reservations());
        if entries.iter().map(|(it, _)| it.renewed).eq(new.iter().map(|it| it.renewed)) {
            return;
        }
        let heard = |queued: &Queued| {
            let known = entries.iter().find(|(it, _)| it.renewed == queued.renewed);
            (queued.clone(), known.map_or_else(Instant::now, |(_, heard)| *heard))
        };
        *entries = new.iter().map(heard).collect();
        self.changed.notify_waiters();
    }

    /// Returns the reservations before `own`, or all, that exclude what is wanted.
    pub(super) fn ahead(&self, own: Option<u64>, wanted: &Wanted) -> Vec<(Queued, Instant)> {
        let entries = self.entries.lock();
        let older = entries.iter().take_while(|(it, _)| Some(it.reservation.id) != own);
        older.filter(|(it, _)| it.reservation.wanted.excludes(wanted)).cloned().collect()
    }

    /// Whether a reservation before `own`, or any, is for reading keys.
    pub(super) fn has_reader_before(&self, own: Option<u64>) -> bool {
        let entries = self.entries.lock();
        let mut older = entries.iter().take_while(|(it, _)| Some(it.reservation.id) != own);
        older.any(|(it, _)| !it.reservation.wanted.reads.is_empty())
    }

    pub(super) fn reads(&self) -> BTreeSet<u64> {
        self.entries
            .lock()
            .iter()
            .flat_map(|(it, _)| &it.reservation.wanted.reads)
            .copied()
            .collect()
    }

    pub(super) fn has(&self, id: u64) -> bool {
        self.entries.lock().iter().any(|(it, _)| it.reservation.id == id)
    }

    /// Lets the silence of all locks begin anew.
    pub(super) fn excuse_locks(&self) {
        let mut entries = self.entries.lock();
        let locks = entries.iter_mut().filter(|(it, _)| it.reservation.wanted.lock.is_some());
        locks.for_each(|(_, heard)| *heard = Instant::now());
    }

    /// Returns those that were silent for so long, and lets their silence begin anew.
    pub(super) fn take_silent(&self, silence: Duration) -> Vec<Queued> {
        let mut entries = self.entries.lock();
        let silent = entries.iter_mut().filter(|(_, heard)| heard.elapsed() >= silence);
        let take = |(queued, heard): &mut (Queued, Instant)| {
            *heard = Instant::now();
            queued.clone()
        };
        silent.map(take).collect()
    }
}
