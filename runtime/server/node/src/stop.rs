//! The signal that a node is to stop.

use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// Whether a node is to stop.
#[derive(Default)]
pub struct Stop {
    is_stopping: AtomicBool,
    beginnings: Notify,
    requests: Notify,
}

impl Stop {
    /// Tells those who ask from here on. Those who wait in [`Stop::requested`] already go on.
    pub(super) fn begin(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.beginnings.notify_waiters();
    }

    /// Whether the node has begun to stop.
    pub fn has_begun(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    /// Resolves as soon as the node begins to stop, while it can still answer.
    pub async fn begun(&self) {
        let notified = self.beginnings.notified();
        if !self.has_begun() {
            notified.await;
        }
    }

    /// Makes [`Stop::requested`] resolve, so that the node is shut down.
    pub fn request(&self) {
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
