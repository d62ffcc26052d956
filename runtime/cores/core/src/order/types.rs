//! The inputs and outputs of [`Order`](super::Order). They do not depend on the `raft` crate.

use super::members::{MemberChange, Members};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;
use synod_term::cbor;

/// The part of Raft's state that must survive a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HardState {
    /// The highest known term.
    pub term: u64,
    /// The member that this one voted for in that term, or 0.
    pub vote: u64,
    /// The last index that is known to be committed. An old value on disk does no harm.
    pub commit: u64,
}

/// A log position. It identifies the content of the log up to there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// Raft's index.
    pub index: u64,
    /// The term of the entry at that index.
    pub term: u64,
}

/// An entry of the log, as written to disk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The term of the leader that appended it.
    pub term: u64,
    /// Its index, counted from 1.
    pub index: u64,
    /// The type of its data.
    pub kind: EntryKind,
    /// The proposed data. Empty for the entry that each new leader appends.
    pub data: Bytes,
}

/// The type of an entry's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// A proposal, which is opaque to Raft.
    Normal,
    /// A change of the members.
    ConfChange,
}

impl EntryKind {
    /// Its number on disk and in messages.
    pub fn number(self) -> u64 {
        match self {
            Self::Normal => 0,
            Self::ConfChange => 1,
        }
    }

    /// The kind with this number.
    pub fn from_number(number: u64) -> Option<Self> {
        match number {
            0 => Some(Self::Normal),
            1 => Some(Self::ConfChange),
            _ => None,
        }
    }
}

/// The metadata of a snapshot, which is all that Raft needs. The driver keeps the content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotMeta {
    /// The last entry that it contains.
    pub position: Position,
    /// The members as of that entry.
    pub members: Members,
}

/// An event for [`Order::handle`](super::Order::handle).
#[derive(Clone, Debug)]
pub enum Input {
    /// Whether this member declines leadership: it steps down and does not campaign, but still votes and follows. For a
    /// member whose log is correct but whose applied state is not.
    DeclineLeadership(bool),
    /// The longest recent round trip to each connected member. Long ones extend the election timeout.
    RoundTrips(BTreeMap<u64, Duration>),
    /// Campaign now, if this member may.
    Campaign,
    /// Add, promote, demote or remove members. The replies are those to a proposal. A leader that is removed steps down
    /// when the entry commits; a transfer before that saves an election. A removed member must keep running until the
    /// others know of its removal. Otherwise the last of two voters could wait for the other for ever.
    ChangeMembers {
        /// The number of the request, which its replies repeat.
        request_id: u64,
        /// The changes. More than one require a joint configuration.
        changes: Vec<MemberChange>,
        /// Opaque data, which is returned when the entry commits.
        context: Bytes,
    },
    /// The log before `first_index` is about to be removed from disk, and `snapshot` replaces it.
    Compacted {
        /// The newest snapshot, which must be on disk.
        snapshot: SnapshotMeta,
        /// The first index that remains.
        first_index: u64,
    },
    /// All entries up to this index have been applied, in memory at least.
    Applied {
        /// Raft's index.
        raft_index: u64,
    },
    /// The reply to [`Output::Fetch`], which is required. Without entries if they could not be read.
    Fetched {
        /// The `first` of the request.
        first: u64,
        /// Contiguous entries from `first` on.
        entries: Vec<Entry>,
    },
    /// A follower waits for the next proposals, so the leader informs it of their commit at once.
    AnnounceNextCommit {
        /// The follower.
        to: u64,
    },
    /// A message from a peer.
    Message {
        /// The sender, as authenticated by the transport.
        from: u64,
        /// The message.
        bytes: Bytes,
    },
    /// Step down, and do not campaign or vote until the process ends: the disk has lost acknowledged data, and possibly
    /// a vote.
    StopVoting,
    /// All writes up to this one are on disk.
    Persisted {
        /// The number of the [`Persist`].
        number: u64,
    },
    /// Append data to the log.
    Propose {
        /// The number of the request, which its replies repeat.
        request_id: u64,
        /// The data.
        data: Bytes,
    },
    /// Find an index that is not before any write acknowledged so far.
    ReadIndex {
        /// The number of the request, which its reply repeats.
        request_id: u64,
    },
    /// The result of sending a snapshot that came with [`Output::Send`]. It is required.
    SnapshotSent {
        /// The receiver.
        to: u64,
        /// Whether it arrived.
        ok: bool,
    },
    /// The time that `poll_timeout` returned has come.
    Timeout,
    /// Transfer the leadership to this voter, if this member leads.
    Transfer {
        /// The new leader.
        to: u64,
    },
    /// A message to this peer was lost.
    Unreachable {
        /// The peer.
        to: u64,
    },
}

/// An action for the driver, or a report. Outputs must be processed in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// The proposal is in the log of this leader. Until this process ends, it is committed if and only if an entry with
    /// this index and this term is.
    Appended {
        /// The number of the request.
        request_id: u64,
        /// The term.
        term: u64,
        /// Raft's index.
        index: u64,
    },
    /// All entries up to `through` are committed.
    Commit {
        /// The newly committed entries that have data, in order.
        entries: Vec<Committed>,
        /// The last committed entry, which may be an empty one of a new leader.
        through: Position,
    },
    /// The request is rejected and has had no effect.
    Dropped {
        /// The number of the request.
        request_id: u64,
        /// The reason.
        why: RequestError,
    },
    /// Read entries from disk and reply with [`Input::Fetched`].
    Fetch {
        /// The first index.
        first: u64,
        /// The last index. The reply may have fewer entries.
        last: u64,
        /// The maximum size of the reply in bytes. It may always have one entry.
        max_bytes: u64,
    },
    /// Write to disk.
    Persist(Persist),
    /// The reply to [`Input::ReadIndex`]: the read may use the state at this index or later.
    ReadReady {
        /// The number of the request.
        request_id: u64,
        /// Raft's index.
        index: u64,
    },
    /// A message was rejected.
    Refused {
        /// The sender.
        from: u64,
        /// The reason.
        why: MessageError,
    },
    /// The role of this member, the term or the leader has changed.
    Role {
        /// The role.
        role: Role,
        /// The term.
        term: u64,
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// Send a message to a peer.
    Send {
        /// The receiver.
        to: u64,
        /// The message.
        message: Bytes,
        /// Send it only when the [`Persist`] with this number is on disk.
        after: Option<u64>,
        /// Send the file of this snapshot before the message, and report the result as [`Input::SnapshotSent`].
        snapshot: Option<SnapshotMeta>,
        /// Whether the message is short and must not wait behind entries: heartbeats, votes and replies. The others
        /// must be sent in order.
        urgent: bool,
    },
    /// A member needs a snapshot, but there is no suitable one. Take one and report it as [`Input::Compacted`].
    /// Repeated while the snapshot is needed.
    SnapshotWanted {
        /// The index that the snapshot must reach.
        index: u64,
    },
}

/// A write to disk. Writes must become durable in the order of their numbers. A crash may leave any part of one: the
/// hard state, some of the first entries, or both.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Persist {
    /// Its number, counted from 1.
    pub number: u64,
    /// A snapshot from a leader, which replaces the state and the log of this member. Such a write contains nothing
    /// else, and must be atomic.
    pub snapshot: Option<SnapshotMeta>,
    /// The hard state, if it changed. Its `commit` covers only entries of earlier writes.
    pub hard_state: Option<HardState>,
    /// Entries to append. They replace all entries from the first one's index on.
    pub entries: Vec<Entry>,
}

/// A committed entry, which never changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// Raft's index.
    pub index: u64,
    /// Its term.
    pub term: u64,
    /// The proposed data, or the context of a membership change.
    pub data: Bytes,
    /// The members after a membership change. An impossible change has no effect, on any node.
    pub members: Option<Members>,
}

/// The reason for rejecting a proposal, a membership change or a read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The limit of uncommitted entries, unapplied entries or waiting reads is reached. The request may be repeated.
    #[error("too much is under way")]
    Busy,
    /// There is no data.
    #[error("the proposal is empty")]
    Empty,
    /// The membership change is impossible, or another one is in progress.
    #[error("members: {0}")]
    Members(String),
    /// Only the leader appends to the log.
    #[error("this node does not lead")]
    NotLeader {
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// The data exceeds [`super::MAX_ENTRY_BYTES`].
    #[error("the proposal is too large")]
    TooLarge,
    /// The leadership is being transferred.
    #[error("the leadership is being handed over")]
    Transferring,
}

/// The reason for rejecting a message.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MessageError {
    /// It refers to entries beyond the end of this log: either this log lost them, or the sender is faulty.
    #[error("it refers to entry {theirs}, and this log ends at entry {ours}")]
    BeyondLog {
        /// The index in the message.
        theirs: u64,
        /// The last index of this log.
        ours: u64,
    },
    /// It contradicts a committed entry of this log: one of the two members has lost acknowledged data.
    #[error("it contradicts entry {index}, which is committed here")]
    Diverged {
        /// The index of the entry.
        index: u64,
    },
    /// It is a leader's, although nobody else can lead: this log lacks the entries that made others voters.
    #[error("it is from a leader, and this node is the only voter")]
    SecondLeader,
    /// It requests a vote, but this member may not vote: see [`Input::StopVoting`].
    #[error("it requests a vote, and this node does not vote")]
    CannotVote,
    /// It names a sender other than the authenticated one.
    #[error("it claims to be from {claimed}")]
    Forged {
        /// The sender that it names.
        claimed: u64,
    },
    /// It cannot be decoded.
    #[error("{0}")]
    Malformed(#[from] cbor::Error),
    /// It is for another member.
    #[error("it is for {to}")]
    Misdirected {
        /// That member.
        to: u64,
    },
    /// It belongs to another generation of the group.
    #[error("it is of generation {0}")]
    OtherGeneration(u64),
    /// It belongs to another group.
    #[error("it is of another group")]
    OtherGroup,
    /// A limit of unapplied entries or waiting reads is reached.
    #[error("too many entries or reads are waiting")]
    Overloaded,
    /// The sender is not a member.
    #[error("its sender is not a member")]
    NotMember,
    /// It exceeds [`super::MAX_MESSAGE_BYTES`].
    #[error("{0} bytes are too many")]
    TooLong(usize),
    /// It is not valid in the current state of this member.
    #[error("it is not valid at this time")]
    Unexpected,
}

/// The role of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It campaigns, or asks for pre-votes.
    Candidate,
    /// It follows a leader, or waits for one.
    Follower,
    /// It leads.
    Leader,
}

/// The replication progress of a member, as known to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The member.
    pub id: u64,
    /// The last index up to which its log matches the leader's.
    pub matched: u64,
    /// Whether it was heard from within the last election timeout.
    pub active: bool,
}
