//! Damaged tables of facts, as the users of a space meet them. The apply thread rebuilds the state.

use super::Space;
use std::sync::Arc;
use std::time::Duration;

/// How often those who wait for the rebuild look whether it has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Space {
    /// How often a table or an image was found damaged or missing since the space was opened.
    pub fn damaged_tables(&self) -> u64 {
        self.inner.snapshots.images().damage().count
    }

    /// Verifies all tables and images, because an engine has failed on one. If one is damaged, waits until the state is
    /// rebuilt.
    pub async fn verify_tables(&self) {
        let images = Arc::clone(self.inner.snapshots.images());
        drop(tokio::task::spawn_blocking(move || images.verify_all()).await);
        self.wait_for_rebuild().await;
    }

    /// Waits until the state has no damaged tables, or the space is closed. It always pauses once, so that a caller who
    /// tries again does not spin.
    pub(super) async fn wait_for_rebuild(&self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            // In this order, since the apply thread sets the second before it clears the first.
            let is_due = self.inner.snapshots.images().needs_rebuild()
                || self.inner.shared.restrictions().rebuilding.is_some();
            if !is_due || self.is_closed() {
                return;
            }
        }
    }
}
