//! The warning that the log of a sole voter has lost its end.
//!
//! After a crash such a log looks like one whose last write was not finished, and there is no leader to say otherwise.
//! But the command line remembers the last index that was acknowledged to it.

use super::Node;
use std::path::PathBuf;
use synod_api::DATA_LOSS;
use synod_store::files::LOST_END;
use synod_store::folder::replace_file;

impl Node {
    /// Compares the spaces with what the command line has seen. Call it before anything is written to them.
    pub(super) async fn note_lost_ends(&self) {
        for (name, space) in self.spaces() {
            let seen = self.0.folder.last_index(&space.id());
            if !space.was_sole_voter() || seen <= space.feed().applied() {
                continue;
            }
            let Some(index) = space.read_index().await.filter(|index| *index < seen) else {
                continue;
            };
            let what = format!("index {seen} was acknowledged, and it was found to end at {index}");
            tracing::error!("{DATA_LOSS}the log of {name} has lost its end: {what}");
            let file = self.lost_end_file(&name);
            let earlier = std::fs::read_to_string(&file).unwrap_or_default();
            match replace_file(&file, format!("{earlier}{what}\n").as_bytes()) {
                Ok(()) => self.0.folder.forget_last_index(&space.id()),
                Err(e) => tracing::warn!("{}: {e}", file.display()),
            }
        }
    }

    /// The warning, if a space has lost the end of its log.
    pub(super) fn lost_end(&self, name: &str) -> Option<String> {
        let file = self.lost_end_file(name);
        let what = std::fs::read_to_string(&file).ok()?;
        Some(format!(
            "{DATA_LOSS}the log of {name} has lost its end: {}. The space goes on without those writes. Check the disk, \
             and restore a backup or write them again. Remove {} to end this warning",
            what.trim_end().replace('\n', "; later "),
            file.display()
        ))
    }

    fn lost_end_file(&self, name: &str) -> PathBuf {
        self.0.folder.root().join("spaces").join(name).join(LOST_END)
    }
}
