//! The signal that a node is to stop.

use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// Whether a node is to stop.
#[derive(Default)]
pub struct Stop {
    is_stopping: AtomicBool,
    requests: Notify,
}

impl Stop {
    /// Tells those who ask from here on. Those who wait already go on.
    pub(super) fn begin(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_begun(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    /// Makes [`Stop::requested`] resolve, so that the node is shut down.
    pub(crate) fn request(&self) {
        self.begin();
        self.requests.notify_waiters();
    }

    /// Resolves when the node is to stop.
    pub async fn requested(&self) {
        loop {
            let notified = self.requests.notified();
            if self.is_stopping.load(Ordering::Relaxed) {
                return;
            }
            notified.await;
        }
    }
}
