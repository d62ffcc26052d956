//! Earlier states and changes of a space, for engines and readers that begin before the feed.

use super::apply_thread::ApplyInput;
use super::feed::Changes;
use super::sharing::{PackOrder, PastTables};
use super::{History, Inner, Space};
use std::path::PathBuf;
use std::sync::Arc;
use synod_store::images::Image;
use synod_store::past::{Past, PastError, despite_damage};
use synod_store::snapshots::folders;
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

impl Space {
    /// Returns a base after which the feed has all changes: an image if there are tables, else a snapshot.
    pub async fn base(&self) -> Result<Base, String> {
        self.wait_for_indexes().await;
        let feed = &self.inner.feed;
        let is_recent = |it: &Arc<Image>| {
            feed.changes_after(it.meta.index, MAX_CHANGES_BYTES).is_some_and(|it| !it.more)
        };
        let mut image = feed.image_from(feed.base()).filter(is_recent);
        if image.is_none() {
            let (reply, written) = oneshot::channel();
            drop(self.inner.sharing.orders.send(PackOrder::Base(reply)));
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
        if *self.inner.sharing.is_pending.borrow() {
            drop(
                self.inner.sharing.is_pending.subscribe().wait_for(|is_pending| !is_pending).await,
            );
        }
    }

    /// Returns a snapshot after which the feed has all changes. Takes a new one if the newest is too old for that.
    /// `None` if the feed has all changes of the space, and there is no snapshot.
    pub(crate) async fn base_snapshot(&self) -> Result<Option<PathBuf>, String> {
        self.verify_snapshot().await?;
        if self.inner.feed.base() == 0 {
            return Ok(self.inner.snapshots.newest().map(|snapshot| snapshot.path.clone()));
        }
        let closed = || "the space is being closed".to_owned();
        let mut newest = self.inner.snapshots.follow();
        let mut failed = self.inner.snapshots.subscribe_errors();
        loop {
            let found = newest.borrow_and_update().clone();
            let at_least = self.inner.feed.base();
            if let Some(snapshot) = found.filter(|snapshot| snapshot.index >= at_least) {
                return Ok(Some(snapshot.path.clone()));
            }
            self.inner.apply.send(ApplyInput::Snapshot { at_least }).map_err(|_| closed())?;
            tokio::select! {
                changed = newest.changed() => changed.map_err(|_| closed())?,
                _ = failed.changed() => return Err(failed.borrow().clone()),
            }
        }
    }

    /// The space's history, up to the last command that was applied.
    pub async fn past(&self) -> Result<Past, PastError> {
        // Before the reader, which then contains all commands up to there, and they are committed.
        let applied = self.inner.feed.applied();
        let reader = self.reader().await.ok_or(PastError::Closed)?;
        if self.inner.subjects.is_stale() {
            // Readers of the past take the subjects from the file.
            let subjects = Arc::clone(&self.inner.subjects);
            drop(tokio::task::spawn_blocking(move || subjects.flush_or_log()).await);
        }
        let Inner { name, id, snapshots, .. } = &*self.inner;
        let corrections = self.inner.shared.membership().corrections().clone();
        let tables = Arc::new(PastTables {
            images: Arc::clone(snapshots.images()),
            sharing: Arc::clone(&self.inner.sharing),
            min_free: self.inner.shared.min_free(),
        });
        Ok(Past::of_space(name, *id, Arc::clone(snapshots), reader, applied, corrections, tables))
    }

    /// Returns the changes between an index and the feed without their facts, if they are still in memory and in the log.
    /// `begun` is as for [`SpaceSubjects::changes_after`](super::SpaceSubjects::changes_after).
    pub fn earlier_events(&self, after: u64, begun: u64) -> Option<Changes> {
        let Inner { feed, shared, subjects, .. } = &*self.inner;
        let found = feed.earlier_events(after).filter(|_| after + 1 >= shared.first_index())?;
        Some(subjects.readable(found, begun))
    }

    /// Returns the changes after an index, for readers that need older ones than the feed has.
    pub async fn history(&self, after: u64) -> Result<History, PastError> {
        let past = self.past().await?;
        let subjects = Arc::clone(&self.inner.subjects);
        tokio::task::spawn_blocking(move || History::open(&past, subjects, after))
            .await
            .map_err(|_| PastError::Closed)?
    }

    /// Writes a file with the state as of an index, for a replica. This can take long, because it replays the log from
    /// the last snapshot before that index.
    pub async fn write_state_at(&self, index: u64) -> Result<PathBuf, PastError> {
        let last = self.inner.feed.applied();
        if index > last {
            return Err(PastError::Ahead { asked: index, last });
        }
        let past = self.past().await?;
        tokio::task::spawn_blocking(move || despite_damage(|| past.write_base(index)))
            .await
            .map_err(|_| PastError::Closed)?
    }

    /// The folders with the states that engines read: those of [`Space::base`] and of [`Space::write_state_at`].
    pub fn state_folders(&self) -> [String; 3] {
        let root = self.inner.shared.disk().root();
        folders().map(|folder| root.join(folder).to_string_lossy().into_owned())
    }
}
