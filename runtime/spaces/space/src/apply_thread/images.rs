//! Images of the state: bases for engines, and whole ones for the next start and for readers of the past.

use super::{ApplyDriver, Replica};
use bytes::Bytes;
use std::io;
use std::sync::Arc;
use synod_core::apply::State;
use synod_core::order::{Members, Position};
use synod_store::images::Image;

impl Replica {
    /// Writes a base. No engine can be past it when it appears in the feed, since nothing is applied meanwhile.
    pub(super) fn publish_base(&self) -> io::Result<Option<Arc<Image>>> {
        let Self { applier, driver, .. } = self;
        let Some(items) = applier.state().image(false).filter(|_| !applier.is_wrong()) else {
            return Ok(None);
        };
        let meta = driver.snapshots.meta(applier.state(), applier.through(), applier.members());
        let base = driver.snapshots.images().write_base(meta, &items)?;
        driver.feed.set_image(Arc::clone(&base));
        Ok(Some(base))
    }

    pub(super) fn write_image(&mut self, changes: &[Bytes]) {
        let Self { applier, driver, .. } = self;
        if !applier.is_wrong() {
            driver.write_image(applier.state(), applier.through(), applier.members(), changes);
        }
    }

    /// Writes the image for the next start. Agents then find in the feed what is after their cursors.
    pub(super) fn write_last_image(&mut self) {
        if self.applier.state().kb().tables().next().is_some() {
            self.write_image(&self.driver.feed.saved(self.driver.shared.first_index()));
        }
    }
}

impl ApplyDriver {
    pub(super) fn write_image(
        &mut self,
        state: &State,
        at: Position,
        members: &Members,
        changes: &[Bytes],
    ) {
        self.since_image = 0;
        let images = self.snapshots.images();
        if state.kb().tables().next().is_none() {
            // A snapshot of so few facts is as quick to read.
            images.forget();
        } else if let Some(items) = state.image(true)
            && let Err(e) =
                images.write_whole(self.snapshots.meta(state, at, members), &items, changes)
        {
            tracing::warn!("the next start takes longer, since no image was written: {e}");
        }
    }
}
