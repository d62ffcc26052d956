//! Commands that change the membership of a space.

use crate::order::{MAX_LEARNERS, MAX_VOTERS};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum length of a peer id, in bytes.
pub const MAX_PEER_BYTES: usize = 64;
/// The maximum number of tickets that one command may revoke.
pub const MAX_REVOKED: usize = 1024;

/// Admits a node to the space's group, with a new id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admit {
    /// The node's peer id, which the transport authenticates.
    pub peer: Bytes,
    /// The node's name.
    pub node: String,
    /// Distinguishes several admissions of the same node: one that has lost its disk is a new member.
    pub nonce: [u8; 16],
    /// The BLAKE3 hash of the secret of the ticket that it joins with; `None` for the founder.
    pub ticket: Option<[u8; 32]>,
    /// The index that the proposer had applied. The space forgets old removals, so an older copy of this command is
    /// refused: it could readmit a node that was removed.
    pub after: u64,
}

/// Admits nodes that know a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IssueTicket {
    /// The BLAKE3 hash of the secret.
    pub hash: [u8; 32],
    /// The expiry, in microseconds since 1970 (UTC), by the time of the log.
    pub until: u64,
    /// The number of nodes that may be admitted.
    pub uses: u32,
    /// Whether they never vote, and may not change the membership.
    pub is_restricted: bool,
}

/// The voters, the learners, and the members that were removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configure {
    /// All voters.
    pub voters: BTreeSet<u64>,
    /// All learners.
    pub learners: BTreeSet<u64>,
    /// The members that are removed.
    pub removed: BTreeSet<u64>,
    /// The node that has asked for it, as the leader knows it by its connection.
    pub by: Option<String>,
}

/// Recovery of the space by hand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recover {
    /// The new generation.
    pub generation: u64,
    /// The only remaining member.
    pub voter: u64,
    /// The name of its node.
    pub node: String,
    /// The members that are dropped, with the names of their nodes.
    pub dropped: BTreeMap<u64, String>,
    /// The text that the user confirmed.
    pub words: String,
}

/// The maximum number of members, including those that are admitted but not yet learners.
pub const MAX_ADMITTED: usize = MAX_VOTERS + MAX_LEARNERS;

/// Why a request of a restricted member is refused.
pub const RESTRICTED: &str = "this node has joined with a restricted ticket, and may not change members, tokens, deployments, modules, the log's time, the retention of all members or Synod's own facts: do it on a voter, or get the right: leave the space (`synod space leave`), and join it again with a ticket from `synod space ticket` on a voter; this node may then become a voter, and should stay up";

/// The functors of the notes that change the registries of tokens, of deployments and of settings.
pub const REGISTRIES: [&str; 3] = ["$synod_token", "$synod_deployed", SETTINGS_REGISTRY];
pub(super) const SETTINGS_REGISTRY: &str = "$synod_setting";
