//! Warnings about lost data.
//!
//! After a crash, the log of a sole voter that has lost its end looks like one whose last write was not finished, and there
//! is no leader to say otherwise. But the command line remembers the last index that was acknowledged to it.

use super::Spaces;
use std::path::PathBuf;
use synod_api::DATA_LOSS;
use synod_space::Space;
use synod_store::files::LOST_END;
use synod_store::folder::{genesis_id, how_to_read, replace_file};

/// Compares the spaces with what the command line has seen. Call it before anything is written to them.
pub(crate) async fn note_lost_ends(spaces: &Spaces) {
    for (name, space) in spaces.all() {
        let seen = spaces.folder.last_indexes().get(&space.id());
        if !space.was_sole_voter() || seen <= space.feed().applied() {
            continue;
        }
        let Some(index) = space.read_index().await.filter(|index| *index < seen) else {
            continue;
        };
        let what = format!("index {seen} was acknowledged, and it was found to end at {index}");
        tracing::error!("{DATA_LOSS}the log of {name} has lost its end: {what}");
        let file = spaces.path_of(&name).join(LOST_END);
        let earlier = std::fs::read_to_string(&file).unwrap_or_default();
        match replace_file(&file, format!("{earlier}{what}\n").as_bytes()) {
            Ok(()) => spaces.folder.last_indexes().forget(&space.id()),
            Err(e) => tracing::warn!("{}: {e}", file.display()),
        }
    }
}

/// The warning, if a space has lost the end of its log.
pub(crate) fn lost_end(spaces: &Spaces, name: &str) -> Option<String> {
    let file = spaces.path_of(name).join(LOST_END);
    let what = std::fs::read_to_string(&file).ok()?;
    Some(format!(
        "{DATA_LOSS}the log of {name} has lost its end: {}. The space goes on without those writes. Check the disk, \
         and restore a backup or write them again. Remove {} to end this warning",
        what.trim_end().replace('\n', "; later "),
        file.display()
    ))
}

/// The warnings about lost data.
pub(crate) fn loss_warnings(spaces: &Spaces) -> Vec<String> {
    let lost = spaces.folder.left().with_lost_writes().into_iter().map(|folder| {
        format!(
            "{DATA_LOSS}{} has committed writes that its space has lost, as when a voter was started \
             from an old copy. Read them with {}. Remove that folder to end this warning",
            folder.display(),
            how_to_read(&folder)
        )
    });
    let unreadable = spaces.all().into_iter().filter_map(|(name, space)| {
        Some(format!(
            "{DATA_LOSS}the log of {name} cannot be read here, so members that lack it do not catch up while this \
             node leads: {}. If another voter has it, `synod space transfer NODE --space {name}`, and start this \
             node again, which then joins anew. If none has, save the facts while this node runs (`synod facts`)",
            space.why_unreadable()?
        ))
    });
    let forked = spaces.folder.with_other_history().into_iter().map(|name| {
        format!(
            "{DATA_LOSS}this node has committed writes of {name} that the leader lacks. If most voters say so, none \
             can join anew: choose one of the two histories (\"Two histories after a rollback\" in \
             docs/operating/recover.md)"
        )
    });
    let elsewhere = spaces.all().into_iter().filter_map(|(name, space)| {
        let nodes = Some(space.voters().others_with_lost_writes().join(", ")).filter(|it| !it.is_empty())?;
        Some(format!(
            "{DATA_LOSS}{name} has lost committed writes, as when a voter was started from an old copy. They are \
             kept on {nodes}: `synod status` there says how to read them, and how to end this warning"
        ))
    });
    lost.chain(forked).chain(elsewhere).chain(unreadable).collect()
}

/// Has the other members of a space warn for as long as this node keeps writes that it has lost.
pub(crate) fn report_lost_writes(spaces: &Spaces, space: &Space) {
    let is_its = |folder: &PathBuf| genesis_id(folder).is_ok_and(|id| id == space.id());
    space.voters().set_lost_writes(spaces.folder.left().with_lost_writes().iter().any(is_its));
}
