//! Whether a space wants spellings, for those who cannot wait for its state.

use std::sync::atomic::{AtomicBool, Ordering};
use synod_core::apply::State;
use synod_core::spellings::are_wanted;

#[derive(Debug, Default)]
pub(super) struct Wanted(AtomicBool);

impl Wanted {
    pub(super) fn follow(&self, state: &State) {
        self.0.store(are_wanted(state.kb()), Ordering::Release);
    }

    pub(super) fn get(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}
