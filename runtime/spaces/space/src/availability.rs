//! Whether a space can be read and written on this node. This is decided nowhere else.
//!
//! This node's own state can be read as long as it is a state of the space, however old. Writes, and reads that must
//! see all acknowledged writes, also need members that accept messages of this node.

use synod_api::{Code, ErrorBody};

/// What a read has to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reading {
    /// This node's own state, as it is.
    Own,
    /// All writes that were acknowledged by any node.
    Newest,
}

/// Why a space refuses a request on this node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The node is an observer of the space.
    #[error("{}", super::OBSERVER_ERROR)]
    Observed,
    /// The node was removed from the space, at this index or earlier.
    #[error(
        "this node is no longer a member of the space: it was removed at index {0} or earlier. Its state up to there \
         can be read (`synod facts --local`). `synod space leave NAME` puts that aside, and with a new ticket the node \
         can join again"
    )]
    Removed(u64),
    /// The space was recovered without this node, and is in this generation now.
    #[error(
        "this space was recovered at generation {0}, without this node, and lacks the writes that had not reached \
         the recovered node. To give those up, leave it (synod space leave) and join again by a new ticket. To keep \
         them, have the nodes of the recovered side leave, and start those of this side again"
    )]
    Superseded(u64),
    /// The log has lost entries that this node had acknowledged.
    #[error("{0}")]
    Shortened(String),
    /// The space's folder is a copy, and another node is the member.
    #[error(
        "{0}: it can be read, but not written. `synod space leave NAME` puts it aside, and with a ticket this node can \
         join the space"
    )]
    Restored(String),
    /// The state was wrong and is being rebuilt.
    #[error("{0}")]
    Rebuilding(String),
    /// The disk is nearly full.
    #[error("{0}")]
    DiskFull(String),
    /// This node does not have the keys of the space's subjects yet.
    #[error("{0}")]
    NoKeys(String),
    /// The command needs a feature level that not all members support.
    #[error("{0}")]
    Level(String),
    /// This member may not change the membership.
    #[error("{}", synod_core::command::RESTRICTED)]
    Restricted,
    /// The node is a replica, and most listed replicas are not known to be members of this space.
    #[error("{0}")]
    Unconfirmed(String),
}

impl Unavailable {
    /// The error code of the control API.
    pub fn code(&self) -> Code {
        match self {
            Self::Observed => Code::Observer,
            Self::Removed(_) | Self::Restored(_) => Code::Removed,
            Self::Superseded(_) => Code::Recovered,
            Self::Shortened(_) => Code::Damaged,
            Self::Rebuilding(_) => Code::Rebuilding,
            Self::DiskFull(_) => Code::Full,
            Self::Level(_) | Self::Restricted => Code::Refused,
            Self::Unconfirmed(_) => Code::Busy,
            // They come from another member.
            Self::NoKeys(_) => Code::NoQuorum,
        }
    }

    /// The error for the control API.
    pub fn body(&self) -> ErrorBody {
        synod_api::error(self.code(), self.to_string())
    }
}

/// Everything that restricts the use of a space on this node.
#[derive(Clone, Debug, Default)]
pub struct Restrictions {
    /// Whether the node is an observer.
    pub observed: bool,
    /// The index at which the node was removed, or a later one.
    pub removed: Option<u64>,
    /// The generation in which the space continues without this node.
    pub superseded_by: Option<u64>,
    /// Which node is the member instead, if the space's folder is a copy.
    pub restored: Option<String>,
    /// How it is known that the log has lost acknowledged entries.
    pub shortened: Option<String>,
    /// Why the state is being rebuilt.
    pub rebuilding: Option<String>,
    /// Why nothing can be written to the disk.
    pub full: Option<String>,
    /// Why the node's cluster may have another space than this one.
    pub unconfirmed: Option<String>,
}

impl Restrictions {
    /// Whether this node can never vote again under the Raft id of its log.
    pub(super) fn has_lost_identity(&self) -> bool {
        self.restored.is_some() || self.shortened.is_some()
    }

    /// Whether commands may be proposed.
    pub(super) fn check_writes(self) -> Result<(), Unavailable> {
        self.clone().check_requests()?;
        let rebuilding = self.rebuilding.map(Unavailable::Rebuilding);
        let full = || self.full.map(Unavailable::DiskFull);
        let unconfirmed = || self.unconfirmed.map(Unavailable::Unconfirmed);
        rebuilding.or_else(full).or_else(unconfirmed).map_or(Ok(()), Err)
    }

    /// Whether the state may be read.
    pub(super) fn check_reads(self, reading: Reading) -> Result<(), Unavailable> {
        let rebuilding = self.rebuilding.clone().map(Unavailable::Rebuilding);
        let unconfirmed = self.unconfirmed.clone().map(Unavailable::Unconfirmed);
        let excluded = || self.excluded().or(unconfirmed).filter(|_| reading == Reading::Newest);
        rebuilding.or_else(excluded).map_or(Ok(()), Err)
    }

    /// Whether requests may be sent to the leader. They need neither the state nor the disk of this node.
    pub(super) fn check_requests(self) -> Result<(), Unavailable> {
        let observed = self.observed.then_some(Unavailable::Observed);
        observed.or(self.excluded()).map_or(Ok(()), Err)
    }

    /// Why the members of the space do not accept this node as one of them.
    fn excluded(self) -> Option<Unavailable> {
        // A node that joins again is removed under its old id. So a removal comes after the reasons for joining again.
        let restored = self.restored.map(Unavailable::Restored);
        let shortened = restored.or_else(|| self.shortened.map(Unavailable::Shortened));
        let removed = shortened.or_else(|| self.removed.map(Unavailable::Removed));
        removed.or_else(|| self.superseded_by.map(Unavailable::Superseded))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn some(why: &str) -> Option<String> {
        Some(why.to_owned())
    }

    #[test]
    fn each_reason_stops_what_it_makes_wrong_and_nothing_else() {
        let shortened = Restrictions { shortened: some("short"), ..Restrictions::default() };
        let rebuilding = Restrictions { rebuilding: some("wrong"), ..Restrictions::default() };
        let full = Restrictions { full: some("full"), ..Restrictions::default() };
        let (own, newest) = (Reading::Own, Reading::Newest);
        let reasons = [
            (Restrictions { removed: Some(7), ..Restrictions::default() }, "removed", "-nwa"),
            (
                Restrictions { restored: some("copied"), ..Restrictions::default() },
                "removed",
                "-nwa",
            ),
            (
                Restrictions { superseded_by: Some(2), ..Restrictions::default() },
                "recovered",
                "-nwa",
            ),
            (shortened, "damaged", "-nwa"),
            (rebuilding, "rebuilding", "onw-"),
            (full, "full", "--w-"),
            (
                Restrictions { unconfirmed: some("apart"), ..Restrictions::default() },
                "busy",
                "-nw-",
            ),
            (Restrictions { observed: true, ..Restrictions::default() }, "observer", "--wa"),
        ];
        for (restrictions, code, expected) in reasons {
            let results = [
                ('o', restrictions.clone().check_reads(own)),
                ('n', restrictions.clone().check_reads(newest)),
                ('w', restrictions.clone().check_writes()),
                ('a', restrictions.check_requests()),
            ];
            let refused: String =
                results.iter().map(|(c, result)| if result.is_err() { *c } else { '-' }).collect();
            assert_eq!(refused, expected, "{code}");
            for why in results.into_iter().filter_map(|(_, result)| result.err()) {
                assert_eq!(why.code().as_str(), code);
            }
        }
        let fine = Restrictions::default();
        assert_eq!((fine.clone().check_writes(), fine.clone().check_requests()), (Ok(()), Ok(())));
        assert_eq!((fine.clone().check_reads(own), fine.check_reads(newest)), (Ok(()), Ok(())));
    }

    #[test]
    fn of_several_reasons_the_one_is_said_that_lasts() {
        let all = Restrictions {
            observed: false,
            removed: Some(7),
            superseded_by: Some(2),
            restored: None,
            shortened: some("short"),
            rebuilding: some("wrong"),
            full: some("full"),
            unconfirmed: some("apart"),
        };
        assert_eq!(all.clone().check_writes(), Err(Unavailable::Shortened("short".to_owned())));
        let after = Restrictions { shortened: None, ..all };
        assert_eq!(after.clone().check_writes(), Err(Unavailable::Removed(7)));
        let after = Restrictions { removed: None, ..after };
        assert_eq!(after.clone().check_writes(), Err(Unavailable::Superseded(2)));
        let after = Restrictions { superseded_by: None, ..after };
        assert_eq!(after.check_writes(), Err(Unavailable::Rebuilding("wrong".to_owned())));
    }
}
