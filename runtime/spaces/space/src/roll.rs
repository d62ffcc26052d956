//! The roll of observers, for those who cannot wait for the state.

use parking_lot::Mutex;
use std::sync::Arc;
use synod_core::apply::State;
use synod_core::group::observer::Roll;
use synod_core::kb::catch_damage;
use synod_core::registry::Registry;

/// Changes whenever the settings or the membership do.
type Stamp = ((usize, i64), u64);

/// The roll in the applied state. It is updated before the feed, so it is never older than what can be read.
#[derive(Debug, Default)]
pub(super) struct PublishedRoll(Mutex<(Option<Stamp>, Arc<Roll>)>);

impl PublishedRoll {
    pub(super) fn get(&self) -> Arc<Roll> {
        Arc::clone(&self.0.lock().1)
    }

    /// Called after commands were applied.
    pub(super) fn follow(&self, state: &State) {
        let known = self.0.lock().0;
        if known.is_none() || known != catch_damage(|| stamp(state)).ok() {
            self.replace(state);
        }
    }

    /// Called with another state. While a damaged table hides the roll, nobody is admitted.
    pub(super) fn replace(&self, state: &State) {
        let read = catch_damage(|| (Some(stamp(state)), Arc::new(Roll::of(state))));
        *self.0.lock() = read.unwrap_or_default();
    }
}

fn stamp(state: &State) -> Stamp {
    (Registry::Settings.stamp(state.kb()), state.membership().changed_at())
}
