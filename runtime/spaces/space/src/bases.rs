//! The files with which engines begin.
//!
//! An engine reads a file with the state at some index, and then follows the feed, which has only the newest changes.
//! So [`Bases`] finds a file that is recent enough, or has one written. The caller keeps the [`Base`] while it is read.

use super::apply_thread::ApplyInput;
use super::feed::Feed;
use super::mailbox::Sender;
use super::scrub::Scrubber;
use super::sharing::{PackOrder, Sharing};
use std::path::PathBuf;
use std::sync::Arc;
use synod_store::images::Image;
use synod_store::snapshots::Snapshots;
use tokio::sync::oneshot;

/// The bytes of changes after a base that are worth a newer one.
const MAX_CHANGES_BYTES: usize = 1 << 20;

/// The file with which an engine begins.
#[derive(Debug)]
pub struct Base {
    /// Its path; none if the feed has all changes of the space.
    pub path: Option<PathBuf>,
    /// Keeps it from being removed.
    _image: Option<Arc<Image>>,
}

/// Provides the bases of a space.
pub struct Bases {
    feed: Arc<Feed>,
    sharing: Arc<Sharing>,
    snapshots: Arc<Snapshots>,
    scrubber: Arc<Scrubber>,
    apply: Sender<ApplyInput>,
}

impl Bases {
    pub(super) fn new(
        feed: Arc<Feed>,
        sharing: Arc<Sharing>,
        snapshots: Arc<Snapshots>,
        scrubber: Arc<Scrubber>,
        apply: Sender<ApplyInput>,
    ) -> Self {
        Self { feed, sharing, snapshots, scrubber, apply }
    }

    /// Returns a base after which the feed has all changes: an image if there are tables, else a snapshot.
    pub async fn newest(&self) -> Result<Base, String> {
        self.wait_for_indexes().await;
        let feed = &self.feed;
        let is_recent = |it: &Arc<Image>| {
            feed.changes_after(it.meta.index, MAX_CHANGES_BYTES).is_some_and(|it| !it.more)
        };
        let mut image = feed.image_from(feed.base()).filter(is_recent);
        if image.is_none() {
            let (reply, written) = oneshot::channel();
            drop(self.sharing.orders.send(PackOrder::Base(reply)));
            image = written.await.ok().flatten().or_else(|| feed.image_from(feed.base()));
        }
        let path = match &image {
            Some(image) => Some(image.path.clone()),
            None => self.base_snapshot().await?,
        };
        Ok(Base { path, _image: image })
    }

    /// Waits until the tables have the indexes of all declared keys, or cannot be written.
    pub async fn wait_for_indexes(&self) {
        if *self.sharing.is_pending.borrow() {
            drop(self.sharing.is_pending.subscribe().wait_for(|is_pending| !is_pending).await);
        }
    }

    /// Returns a snapshot after which the feed has all changes. Takes a new one if the newest is too old for that.
    /// `None` if the feed has all changes of the space, and there is no snapshot.
    pub(crate) async fn base_snapshot(&self) -> Result<Option<PathBuf>, String> {
        self.scrubber.verify_snapshot().await?;
        if self.feed.base() == 0 {
            return Ok(self.snapshots.newest().map(|snapshot| snapshot.path.clone()));
        }
        let closed = || "the space is being closed".to_owned();
        let mut newest = self.snapshots.follow();
        let mut failed = self.snapshots.subscribe_errors();
        loop {
            let found = newest.borrow_and_update().clone();
            let at_least = self.feed.base();
            if let Some(snapshot) = found.filter(|snapshot| snapshot.index >= at_least) {
                return Ok(Some(snapshot.path.clone()));
            }
            self.apply.send(ApplyInput::Snapshot { at_least }).map_err(|_| closed())?;
            tokio::select! {
                changed = newest.changed() => changed.map_err(|_| closed())?,
                _ = failed.changed() => return Err(failed.borrow().clone()),
            }
        }
    }
}
