//! Spaces that this node has and cannot open. The node serves the others, and requests for these fail with the reason.

use super::Node;
use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, SpaceInfo, error};
use synod_core::log::OpenError;
use synod_core::log::disk::Disk;
use synod_space::{OpenSpaceError, Space, Unavailable};
use synod_store::FsDisk;
use synod_store::folder::FolderError;

/// The role of a closed space in lists of spaces.
pub const CLOSED: &str = "closed";
/// The role of a closed space that the node is rejoining.
pub const JOINING: &str = "joining";

/// A closed space.
#[derive(Clone, Debug)]
pub(super) struct Closed {
    /// The space's id, if it can be read.
    pub(super) id: Option<[u8; 32]>,
    /// What is wrong, and what to do.
    pub(super) why: String,
    /// Whether the node is rejoining the space, which opens it again.
    pub(super) is_rejoining: bool,
}

/// The closed spaces by name.
pub(super) type ClosedSpaces = std::sync::Mutex<BTreeMap<String, Closed>>;

/// Whether the files of one space are at fault. Other errors, such as a newer format, keep the node from starting.
pub(super) fn is_damage(why: &OpenSpaceError) -> bool {
    use OpenSpaceError::{Disk, Log, Order, Retention, SubjectKeys, Voters};
    why.is_data_loss()
        || why.is_of_other_space()
        || matches!(why, Disk(_) | Log(OpenError::Disk(_)) | Order(_))
        || matches!(why, Retention { .. } | Voters { .. } | SubjectKeys(_))
}

impl Node {
    fn closed_spaces(&self) -> MutexGuard<'_, BTreeMap<String, Closed>> {
        self.0.closed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that a space is closed, or a new reason.
    pub(super) fn close_space(&self, name: &str, closed: Closed) {
        self.closed_spaces().insert(name.to_owned(), closed);
    }

    /// Closes a space because a file that describes it is gone or damaged.
    pub(super) fn close_unreadable(&self, name: &str, id: Option<[u8; 32]>, e: &FolderError) {
        let why = format!(
            "{e}. Put the file back and start the node again; or `synod space leave {name}`, which keeps its \
             folder aside, and join again by a new ticket"
        );
        tracing::error!("the space {name} is closed: {why}");
        self.close_space(name, Closed { id, why, is_rejoining: false });
    }

    /// Closes a space whose damage no other member makes up for.
    pub(super) fn close_damaged(&self, name: &str, id: [u8; 32], e: &OpenSpaceError) {
        let why = format!(
            "{e}. Fix that and start the node again; or `synod space leave {name}`, which keeps its folder aside"
        );
        tracing::error!("the space {name} is closed: {why}");
        self.close_space(name, Closed { id: Some(id), why, is_rejoining: false });
    }

    /// Records that a space is no longer closed. Returns whether it was.
    pub(super) fn mark_open(&self, name: &str) -> bool {
        self.closed_spaces().remove(name).is_some()
    }

    pub(super) fn closed(&self) -> BTreeMap<String, Closed> {
        self.closed_spaces().clone()
    }

    pub(super) fn is_closed(&self, name: &str) -> bool {
        self.closed_spaces().contains_key(name)
    }

    /// Whether the node is rejoining a space, after which its agents resume.
    pub fn is_rejoining(&self, name: &str) -> bool {
        let is_rejoining = self.closed_spaces().get(name).is_some_and(|closed| closed.is_rejoining);
        // A running space stays open until the other members have admitted this node.
        let has_lost_data =
            |space: &Space| matches!(space.check_requests(), Err(Unavailable::Shortened(_)));
        is_rejoining || self.spaces().get(name).is_some_and(has_lost_data)
    }

    /// Fails if a closed space has this id.
    pub(super) fn check_not_closed(&self, id: [u8; 32]) -> Result<(), ErrorBody> {
        match self.closed().into_iter().find(|(_, closed)| closed.id == Some(id)) {
            Some((name, closed)) => Err(closed.error(&name)),
            None => Ok(()),
        }
    }

    /// Returns the closed spaces for lists of spaces.
    pub(super) fn closed_infos(&self) -> Vec<SpaceInfo> {
        let open = self.spaces();
        let closed = self.closed().into_iter().filter(|(name, _)| !open.contains_key(name));
        let free = || FsDisk::new(self.0.folder.root()).free_space().unwrap_or(0);
        closed.map(|(name, closed)| closed.info(name, free(), self.0.min_free)).collect()
    }
}

impl Closed {
    /// Returns the error for requests about the space.
    pub(super) fn error(&self, name: &str) -> ErrorBody {
        error(Code::Damaged, format!("the space {name} is closed on this node: {}", self.why))
    }

    fn info(self, name: String, free_bytes: u64, min_free_bytes: u64) -> SpaceInfo {
        SpaceInfo {
            name,
            id: self.id.map(|id| hex(&id)).unwrap_or_default(),
            role: if self.is_rejoining { JOINING } else { CLOSED }.to_owned(),
            term: 0,
            leader: None,
            voters: 0,
            voters_reachable: 0,
            index: 0,
            facts: 0,
            log_bytes: 0,
            first: 0,
            retain: "-".to_owned(),
            free_bytes,
            min_free_bytes,
            ahead_s: None,
            lacks_keys: false,
            commands_per_s: 0.0,
            proposals: 0,
            max_proposals: 0,
            proposal_bytes: 0,
            max_proposal_bytes: 0,
            damaged_snapshots: 0,
            refused: 0,
            near: Vec::new(),
            read_only: Some(format!("it is closed: {}", self.why)),
            observed: None,
            followers: Default::default(),
            writes: Default::default(),
        }
    }
}
