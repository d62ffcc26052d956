//! A member of a space, as two state machines without I/O.
//!
//! The [`Sequencer`] receives proposals and frames, and drives Raft: it has entries written to disk, sends the messages
//! that wait for that, and passes on what is committed. The [`Applier`] applies that to the state, ends the member's
//! proposals, and compares the state with those of the voters. Both do I/O through a driver. In a node, each runs in a
//! thread; in the simulator, a seed decides on the order of events.

mod applier;
mod clock;
mod resume;
mod sequencer;

pub use applier::{Applier, ApplierDriver, ApplierEvent, ApplierInput, MarkSchedule, ReplicaId};
pub use clock::Clock;
pub use resume::{Resumed, resume};
pub use sequencer::{Delivery, Event, Input, Sequencer, SequencerDriver, Start, Step};

use crate::log;
use crate::order::{Entry, EntryKind, HardState, Position};

/// Converts an entry of Raft to one of the log.
pub fn to_log(entry: Entry) -> log::Entry {
    let kind = u8::try_from(entry.kind.number()).unwrap_or(u8::MAX);
    log::Entry { term: entry.term, index: entry.index, kind, data: entry.data }
}

/// Converts an entry of the log to one of Raft.
pub fn from_log(entry: log::Entry) -> Entry {
    let kind = EntryKind::from_number(u64::from(entry.kind)).unwrap_or(EntryKind::Normal);
    Entry { term: entry.term, index: entry.index, kind, data: entry.data }
}

/// Converts Raft's hard state to that of the log.
pub fn state_to_log(state: HardState) -> log::HardState {
    log::HardState { term: state.term, vote: state.vote, commit: state.commit }
}

/// Converts a position in the log to one of Raft.
pub fn position(at: log::Position) -> Position {
    Position { index: at.index, term: at.term }
}
