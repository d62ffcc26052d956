//! Spaces that this node has and cannot open. The node serves the others, and requests for these fail with the reason.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use synod_api::hex::hex;
use synod_api::{Code, ErrorBody, SpaceInfo, error};
use synod_core::log::OpenError;
use synod_space::OpenSpaceError;

/// The role of a closed space in lists of spaces.
pub const CLOSED: &str = "closed";
/// The role of a closed space that the node is rejoining.
pub const JOINING: &str = "joining";

/// A closed space.
#[derive(Clone, Debug)]
pub(crate) struct Closed {
    /// The space's id, if it can be read.
    pub(crate) id: Option<[u8; 32]>,
    /// What is wrong, and what to do.
    pub(crate) why: String,
    /// Whether the node is rejoining the space, which opens it again.
    pub(crate) is_rejoining: bool,
}

/// Whether the files of one space are at fault. Other errors, such as a newer format, keep the node from starting.
pub(crate) fn is_damage(why: &OpenSpaceError) -> bool {
    use OpenSpaceError::{Disk, Log, Order, Retention, SubjectKeys, Voters};
    why.is_data_loss()
        || why.is_of_other_space()
        || matches!(why, Disk(_) | Log(OpenError::Disk(_)) | Order(_))
        || matches!(why, Retention { .. } | Voters { .. } | SubjectKeys(_))
}

/// The closed spaces by name.
#[derive(Default)]
pub(crate) struct ClosedSpaces(Mutex<BTreeMap<String, Closed>>);

impl ClosedSpaces {
    /// Records that a space is closed, or a new reason.
    pub(crate) fn insert(&self, name: &str, closed: Closed) {
        self.0.lock().insert(name.to_owned(), closed);
    }

    /// Records that a space is closed until a person does something about it.
    pub(crate) fn insert_for_good(&self, name: &str, id: Option<[u8; 32]>, why: &str) {
        self.insert(name, Closed { id, why: why.to_owned(), is_rejoining: false });
    }

    /// The same, with a line in the node's log.
    pub(crate) fn report(&self, name: &str, id: Option<[u8; 32]>, why: &str) {
        tracing::error!("the space {name} is closed: {why}");
        self.insert_for_good(name, id, why);
    }

    /// Records that a space is no longer closed. Returns whether it was.
    pub(crate) fn remove(&self, name: &str) -> bool {
        self.0.lock().remove(name).is_some()
    }

    pub(crate) fn all(&self) -> BTreeMap<String, Closed> {
        self.0.lock().clone()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.0.lock().contains_key(name)
    }

    /// Fails if a closed space has this id.
    pub(crate) fn check_lacks(&self, id: [u8; 32]) -> Result<(), ErrorBody> {
        match self.all().into_iter().find(|(_, closed)| closed.id == Some(id)) {
            Some((name, closed)) => Err(closed.error(&name)),
            None => Ok(()),
        }
    }
}

impl Closed {
    /// Returns the error for requests about the space.
    pub(crate) fn error(&self, name: &str) -> ErrorBody {
        error(Code::Damaged, format!("the space {name} is closed on this node: {}", self.why))
    }

    pub(crate) fn info(self, name: String, free_bytes: u64, min_free_bytes: u64) -> SpaceInfo {
        SpaceInfo {
            name,
            id: self.id.map(|id| hex(&id)).unwrap_or_default(),
            role: if self.is_rejoining { JOINING } else { CLOSED }.to_owned(),
            retain: "-".to_owned(),
            free_bytes,
            min_free_bytes,
            read_only: Some(format!("it is closed: {}", self.why)),
            ..SpaceInfo::default()
        }
    }
}
