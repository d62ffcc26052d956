//! Earlier states and changes of a space, for engines and readers that begin before the feed.

use super::feed::Changes;
use super::sharing::PastTables;
use super::{History, Inner, Space};
use std::path::PathBuf;
use std::sync::Arc;
use synod_store::folder::is_from_copy;
use synod_store::past::{Past, PastError, despite_damage};
use synod_store::snapshots::folders;

impl Space {
    /// The space's history, up to the last command that was applied.
    pub async fn past(&self) -> Result<Past, PastError> {
        // Before the reader, which then contains all commands up to there, and they are committed.
        let applied = self.inner.feed.applied();
        let reader = self.log_server().reader().await.ok_or(PastError::Closed)?;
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

    /// Whether another history of the space may have had commands at the indexes that come next: it was restored or recovered.
    pub fn may_reuse_indexes(&self) -> bool {
        self.inner.shared.membership().generation() > 0
            || is_from_copy(self.inner.shared.disk().root())
    }

    /// The folders with the states that engines read: those of [`Space::bases`] and of [`Space::write_state_at`].
    pub fn state_folders(&self) -> [String; 3] {
        let root = self.inner.shared.disk().root();
        folders().map(|folder| root.join(folder).to_string_lossy().into_owned())
    }
}
