//! Commands: the contents of a space's log. Each applied command has an index.
//!
//! The payload of a log entry is a [`Batch`]: the leader's time stamp and commands, whose bytes are hashed into the
//! chain. `commands.cddl` describes both.

mod batch;
mod checkpoint;
pub(crate) mod codec;
mod compression;
mod draft;
mod history;
pub(crate) mod invariants;
mod layout;
mod letter_note;
mod levels;
mod membership;
mod on_commit;
pub(crate) mod orders;
mod range_read;
mod reservation;
mod transaction_codec;
/// The maximum number of letters that one command drops. Below the fifth level it is also that of an agent, and a further one
/// replaces the oldest.
pub const MAX_LETTERS: usize = 1024;

#[cfg(test)]
mod tests;

use crate::kb::{End, Indicator, Position};
use crate::level::Level;
pub use batch::{Batch, MAX_TAGS, Tag};
use bytes::Bytes;
pub use checkpoint::{Checkpoint, MAX_SIGNATURE_BYTES, Mark, Signature};
pub use codec::MAX_COMMAND_BYTES;
pub use draft::{Draft, MAX_TRANSACTION_BYTES};
pub use history::{Exchange, Rewind};
pub use layout::{Layout, MAX_PARTITIONS, MAX_RULE_BYTES, partition_name, split_name, whole_name};
pub use letter_note::LetterNote;
pub use membership::{
    Admit, Configure, IssueTicket, MAX_ADMITTED, MAX_PEER_BYTES, MAX_REVOKED, REGISTRIES,
    RESTRICTED, Recover,
};
pub use on_commit::{KeptAnswer, MAX_ANSWER_BYTES, OnCommit};
pub use range_read::RangeRead;
pub use reservation::{MAX_RESERVED_KEYS, Reservation, Wanted};

/// The maximum length of the name of an agent, a node, a session or a module, in bytes.
pub const MAX_NAME_BYTES: usize = 255;
/// The maximum length of the reason in a letter, in bytes. The sender truncates longer ones.
pub const MAX_REASON_BYTES: usize = 4096;
/// The maximum length of a module's text, in bytes.
pub const MAX_MODULE_BYTES: usize = 1 << 20;
/// The maximum number of terms in each list of a [`Record`].
pub const MAX_RECORD_TERMS: usize = 4096;
/// The maximum size of the terms in a [`Record`], in bytes. The sender replaces the rest by `unrecorded`.
pub const MAX_RECORD_BYTES: usize = 512 << 10;
/// The maximum number of predicates that an agent may declare.
pub const MAX_DECLARATIONS: usize = 4096;

/// The maximum number of clients whose transactions are committed as one.
pub const MAX_TOGETHER: usize = 1024;

/// A command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Opens a client session, whose number is the index of this command.
    OpenSession {
        /// The name of the client, for people and for `From` in events.
        label: String,
        /// Identifies the request, so that a repeated one opens only one session.
        nonce: [u8; 16],
    },
    /// Applies a transaction if nothing that it read has changed.
    Transact(Transaction),
    /// Adds a reservation to the end of the queue, or renews it in its place.
    Reserve(Reservation),
    /// Ends a reservation.
    Unreserve {
        /// The reservation.
        id: u64,
        /// It stays if it was renewed after this index.
        seen: u64,
    },
    /// Makes a node the holder of an agent, in a new epoch that is named by the index of this command.
    Claim(Claim),
    /// Skips an event that an agent cannot handle, and stores it as a dead letter, if a [`LetterNote`] cannot.
    Letter(Letter),
    /// Ends the epoch of an agent, which then does not run until it is claimed again.
    Release {
        /// The agent.
        agent: String,
        /// The epoch that ends.
        epoch: u64,
    },
    /// Removes letters of an agent.
    DropLetters {
        /// The agent.
        agent: String,
        /// The positions of their events.
        positions: Vec<Position>,
    },
    /// Publishes a module in the space.
    PublishModule {
        /// The module's name.
        name: String,
        /// Its Prolog text.
        text: String,
        /// The index at which the module was last published, or 0. The command is refused if the module was published
        /// since, so that a late copy does not overwrite a newer text.
        after: u64,
    },
    /// Admits a node to the space's group, with a new id.
    Admit(Admit),
    /// Admits nodes that know a secret.
    IssueTicket(IssueTicket),
    /// Revokes tickets.
    RevokeTickets {
        /// The hashes of their secrets; all tickets if empty.
        hashes: Vec<[u8; 32]>,
        /// Only tickets that were issued up to this index are revoked, so that a late copy of this command revokes no
        /// newer ones.
        after: u64,
    },
    /// Sets the voters and the learners. It accompanies the corresponding change of Raft's configuration.
    Configure(Configure),
    /// Records that the space was recovered by hand, after most of its voters were lost.
    Recover(Recover),
    /// What most voters agree that the log leads to.
    Checkpoint(Checkpoint),
    /// Moves an agent's cursor back.
    Rewind(Rewind),
    /// Exchanges two agents with their facts.
    Exchange(Exchange),
    /// Raises the space's feature level.
    Raise {
        /// The new level.
        level: Level,
        /// The last id of a member when all supported that level. The command is refused if a node was admitted since.
        last_id: u64,
    },
    /// Sets the time of the log to that of the command's batch, even if that is earlier.
    CorrectTime,
}

impl Command {
    /// Whether these bytes may be a command that ends a reservation: a cheap test.
    pub fn may_end_reservation(command: &[u8]) -> bool {
        let [head, kind, ..] = *command else { return false };
        matches!((head, u64::from(kind)), (0x88, codec::TRANSACT) | (0x83, codec::UNRESERVE))
    }

    /// Whether these bytes are a command of clients' everyday work, which takes a time in proportion to its size. Others may
    /// index a whole predicate, exchange its facts, or begin a repair.
    pub fn is_routine(command: &[u8]) -> bool {
        use codec::{OPEN_SESSION, RESERVE, TRANSACT, UNRESERVE};
        use compression::COMPRESSED;
        matches!(command, [0x80..=0x97, kind, ..]
            if matches!(u64::from(*kind), OPEN_SESSION | TRANSACT | RESERVE | UNRESERVE | COMPRESSED))
    }

    /// Whether these bytes may be a command that changes the membership: a cheap test.
    pub fn may_change_members(command: &[u8]) -> bool {
        use codec::{ADMIT, RAISE, RECOVER};
        matches!(command, [0x82..=0x86, kind, ..] if matches!(u64::from(*kind), ADMIT..=RECOVER | RAISE))
    }

    /// Whether these bytes are [`Command::CorrectTime`].
    #[inline]
    pub fn corrects_time(command: &[u8]) -> bool {
        matches!(command, [0x81, kind] if u64::from(*kind) == codec::CORRECT_TIME)
    }
}

/// The effects of a transaction, and what they depend on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The origin, which also ensures that the transaction happens once.
    pub origin: Origin,
    /// The index of the state that it read.
    pub version: u64,
    /// The keys that it read, strictly ascending.
    pub reads: Vec<u64>,
    /// Its writes and events, in order. The position in this list is `n` of a [`Position`].
    pub ops: Vec<Op>,
    /// What else happens if it commits.
    pub on_commit: OnCommit,
    /// Whether its encoding is compressed, which needs the fourth level.
    pub is_compressed: bool,
}

impl Transaction {
    /// Returns a transaction that does nothing beside its writes.
    pub fn new(origin: Origin, version: u64, reads: Vec<u64>, ops: Vec<Op>) -> Self {
        Self { origin, version, reads, ops, on_commit: OnCommit::NONE, is_compressed: false }
    }
}

/// The origin of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A client.
    Session {
        /// The session.
        id: u64,
        /// The client's number for the transaction, counted from 1.
        seq: u64,
        /// The client no longer needs the outcomes up to this number.
        acked: u64,
    },
    /// Several clients, whose transactions were run one after the other and are committed as one: at least two, in
    /// ascending order, and each once.
    Sessions(Vec<ClientNumber>),
    /// An agent.
    Agent {
        /// The agent's name.
        name: String,
        /// The epoch of its holder.
        epoch: u64,
        /// The holder's number for the transaction, counted from 1 in each epoch.
        seq: u64,
        /// The expected cursor. With partitions it may be a later position: that of the first trigger.
        from: Position,
        /// The new cursor; equal to `from` if the transaction handles no event with a position.
        to: Position,
        /// Information for replaying the log that it would otherwise not contain.
        record: Record,
        /// The letter that the transaction handles, and removes from the agent's state. If it no longer exists, the
        /// transaction has no effect.
        letter: Option<Position>,
    },
}

impl Origin {
    /// Returns the session, or the first of several. They all have the same label.
    pub fn session(&self) -> Option<u64> {
        match self {
            Self::Session { id, .. } => Some(*id),
            Self::Sessions(numbers) => numbers.first().map(|number| number.id),
            Self::Agent { .. } => None,
        }
    }
}

/// A client's number for a transaction, as in [`Origin::Session`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientNumber {
    /// The session.
    pub id: u64,
    /// The client's number for the transaction, counted from 1.
    pub seq: u64,
    /// The client no longer needs the outcomes up to this number.
    pub acked: u64,
}

/// What an agent's transaction handled and sent, for replaying the log. It does not influence the state. The events
/// that were handled are those from `from` to `to`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// The handled triggers without a position, in order: arguments of `on/1`, encoded.
    pub triggers: Vec<Bytes>,
    /// The published and sent terms, in order, if the program requests this: `publish(Topic, Term)` and `send(Agent,
    /// Term)`, encoded.
    pub sent: Vec<Bytes>,
}

/// One effect of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Op {
    /// Adds a fact.
    Assert {
        /// The end of the predicate at which it is added.
        end: End,
        /// The term, encoded.
        fact: Bytes,
    },
    /// Retracts a fact. If it no longer exists, the transaction conflicts.
    Retract {
        /// The fact's predicate.
        predicate: Indicator,
        /// Its clause order, which no other fact of the predicate will ever have.
        order: i64,
    },
    /// Emits an event.
    Emit {
        /// The term, encoded.
        event: Bytes,
    },
    /// Says something to Synod itself, such as a change of the [agenda](crate::agenda). A note is sealed like an event, but
    /// programs and clients can neither write it nor listen to it.
    Note {
        /// A compound whose name begins with `$`, encoded.
        note: Bytes,
    },
}

impl Op {
    /// The name and the arity of the predicate that it writes.
    pub fn written(&self) -> Option<(&str, u32)> {
        match self {
            Self::Assert { fact, .. } => {
                synod_term::shape::predicate(fact).map(|(name, n)| (name, n as u32))
            }
            Self::Retract { predicate, .. } => Some((&predicate.name, predicate.arity)),
            Self::Emit { .. } | Self::Note { .. } => None,
        }
    }
}

/// On how many nodes an agent runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// On one node of the space; others are standbys.
    One,
    /// On every node; each instance is an agent of its own.
    Each,
}

/// A node's claim to run an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The agent's name.
    pub agent: String,
    /// The node's name.
    pub node: String,
    /// The BLAKE3 hash of the program's text.
    pub program: [u8; 32],
    /// On how many nodes the agent runs.
    pub mode: Mode,
    /// The epoch that the claim replaces, or 0 for a new agent. The claim is refused if another epoch is current.
    pub after: u64,
    /// The predicates that the program declares replicated.
    pub declared: Vec<Declaration>,
    /// Its partitions. The claim of one of them has neither these nor declarations.
    pub layout: Layout,
}

/// A predicate that a program declares replicated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Declaration {
    /// The predicate.
    pub predicate: Indicator,
    /// Additional key arguments, counted from 1.
    pub keys: Vec<u32>,
}

/// An event that an agent could not handle: a dead letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Letter {
    /// The agent's name.
    pub agent: String,
    /// The epoch of its holder.
    pub epoch: u64,
    /// The holder's number, in the same sequence as its transactions.
    pub seq: u64,
    /// The expected cursor, which is at the event.
    pub from: Position,
    /// The new cursor, which is after the event.
    pub to: Position,
    /// The argument of `on/1`, encoded.
    pub event: Bytes,
    /// Why the event could not be handled.
    pub reason: String,
    /// The time of the event, in microseconds since 1970. Spaces at the first level do not keep it.
    pub time: Option<u64>,
}
