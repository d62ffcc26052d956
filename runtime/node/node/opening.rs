//! Opening a space on this node, whether it is created, joined, observed or restored.

use super::{LOCAL, Node};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use synod_core::command::MAX_NAME_BYTES;
use synod_space::{LocalMember, MarkSchedule, NoLinks, OpenSpace, Space};
use synod_store::folder::{FolderError, is_in_space_names, random};
use tokio::task::spawn_blocking;

/// How long a node that has joined waits for the first entries of the log.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn open_blocking(open: OpenSpace) -> Result<Space, ErrorBody> {
    let name = open.name.clone();
    let opened = spawn_blocking(move || open.open()).await;
    let opened = opened.map_err(|e| error(Code::Disk, e.to_string()))?;
    opened.map_err(|why| error(Code::Disk, format!("the space {name} cannot be opened: {why}")))
}

pub(super) fn check_name(name: &str) -> Result<(), ErrorBody> {
    if name.is_empty() || name.len() > MAX_NAME_BYTES || !name.chars().all(is_in_space_names) {
        let text = format!("{name:?} is no name for a space: give it letters, digits, _ and -");
        return Err(error(Code::Name, text));
    }
    if name == LOCAL {
        return Err(error(
            Code::Name,
            "local is the space that every node has for itself: choose another name",
        ));
    }
    Ok(())
}

pub(super) fn disk_error(e: &FolderError) -> ErrorBody {
    error(Code::Disk, e.to_string())
}

impl Node {
    /// Returns the options for a space that exchanges nothing with other nodes.
    pub(super) fn unlinked_options(
        &self,
        name: &str,
        me: LocalMember,
    ) -> Result<OpenSpace, FolderError> {
        let (folder, id) = self.0.folder.space(name)?;
        Ok(OpenSpace {
            name: name.to_owned(),
            id,
            folder,
            min_free: self.0.min_free,
            busy_poll: self.0.busy_poll,
            node: self.0.folder.name.clone(),
            seed: random()?,
            me,
            observes: None,
            mark_schedule: MarkSchedule::never(),
            links: Arc::new(NoLinks),
        })
    }
}
