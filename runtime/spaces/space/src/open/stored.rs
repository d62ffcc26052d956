//! The state with which a space is opened: that of its newest image, or else of its newest snapshot.

use super::FOUNDER;
use bytes::Bytes;
use std::path::PathBuf;
use synod_core::apply::State;
use synod_core::log::Log;
use synod_core::order::{Members, Position, SnapshotMeta};
use synod_core::snapshot::Meta;
use synod_store::FsDisk;
use synod_store::snapshots::{SnapshotError, Snapshots, decode_members};

pub(crate) struct Stored {
    pub(crate) state: State,
    /// The last entry in the state.
    pub(crate) through: SnapshotMeta,
    /// The end of the feed then, if the state is that of an image.
    pub(crate) changes: Option<Vec<Bytes>>,
    /// The newest snapshot, its file and the time of its state.
    pub(crate) snapshot: Option<(SnapshotMeta, PathBuf, u64)>,
}

impl Stored {
    pub(crate) fn read(snapshots: &Snapshots, space: [u8; 32]) -> Result<Self, SnapshotError> {
        snapshots.images().find(space);
        Self::of_image(snapshots).map_or_else(|| Self::of_snapshot(snapshots, space), Ok)
    }

    pub(crate) fn of_snapshot(
        snapshots: &Snapshots,
        space: [u8; 32],
    ) -> Result<Self, SnapshotError> {
        snapshots.images().forget();
        snapshots.images().note_rebuild();
        let Some(loaded) = snapshots.load_newest()? else {
            let through = place(Position::default(), None);
            return Ok(Self { state: State::new(space), through, changes: None, snapshot: None });
        };
        let through = place(loaded.at, loaded.members);
        let snapshot = Some((through.clone(), loaded.path, loaded.state.time()));
        Ok(Self { state: loaded.state, through, changes: None, snapshot })
    }

    fn of_image(snapshots: &Snapshots) -> Option<Self> {
        let image = snapshots.images().newest(|_| true)?;
        let snapshot =
            snapshots.verify_newest().ok()?.map(|(meta, path, time)| (place_of(&meta), path, time));
        if snapshot.as_ref().is_some_and(|(meta, ..)| meta.position.index > image.meta.at.index) {
            return None;
        }
        let loaded = snapshots.images().load(&image);
        let (state, changes) =
            loaded.inspect_err(|e| tracing::warn!("the tables of facts are rebuilt: {e}")).ok()?;
        Some(Self { state, through: place_of(&image.meta), changes: Some(changes), snapshot })
    }

    /// The last entry in the newest snapshot.
    pub(crate) fn snapshot_end(&self) -> Position {
        self.snapshot.as_ref().map(|(meta, ..)| meta.position).unwrap_or_default()
    }

    /// Whether the log leads from the snapshot to the state. A leader may have applied more than it had written.
    pub(crate) fn is_in(&self, log: &Log<FsDisk>) -> bool {
        let Position { index, term } = self.through.position;
        self.through.position == self.snapshot_end()
            || log
                .terms(index.saturating_sub(1))
                .first()
                .is_some_and(|it| (it.index, it.term) == (index, term))
    }
}

fn place_of(meta: &Meta) -> SnapshotMeta {
    place(Position { index: meta.at.index, term: meta.at.term }, decode_members(&meta.members))
}

fn place(position: Position, members: Option<Members>) -> SnapshotMeta {
    SnapshotMeta { position, members: members.unwrap_or_else(|| Members::of_voters([FOUNDER])) }
}
