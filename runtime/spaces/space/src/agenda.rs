//! Tells those who carry out schedules and activities when their part of the agenda changes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use synod_core::agenda::{Summary, predicate};
use synod_core::apply::State;
use tokio::sync::watch;

/// A summary for each owner that has entries.
pub type Summaries = BTreeMap<String, Summary>;

#[derive(Debug, Default)]
pub(crate) struct Published {
    changes: AtomicU64,
    /// Whether the space has ever had an entry.
    pub(crate) is_used: AtomicBool,
    pub(crate) summaries: watch::Sender<Summaries>,
}

impl Published {
    /// Follows the state that was published last.
    pub(crate) fn follow(&self, state: &State) {
        if self.changes.load(Ordering::Relaxed) != state.agenda().changes() {
            self.replace(state);
        }
    }

    pub(crate) fn replace(&self, state: &State) {
        self.changes.store(state.agenda().changes(), Ordering::Relaxed);
        self.is_used.store(state.kb().predicate(&predicate()).is_some(), Ordering::Relaxed);
        self.summaries.send_replace(state.agenda().summaries());
    }
}
