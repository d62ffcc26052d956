//! The state of agents in a space: their holders, cursors and dead letters.

mod claims;
mod partitions;

use super::Outcome;
use crate::command::{Claim, Declaration, Layout, MAX_LETTERS, Mode};
use crate::kb::Position;
use bytes::Bytes;
use std::collections::BTreeMap;

/// The maximum number of agents in a space.
pub const MAX_AGENTS: usize = 4096;
/// The maximum total size of the events of an agent's letters, in bytes. The newest letter is always kept.
pub const MAX_LETTER_BYTES: usize = 4 << 20;
/// The maximum number of an agent's earlier layouts that still matter.
pub(super) const MAX_EARLIER_LAYOUTS: usize = 12;

/// An agent, or a partition of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agent {
    /// The node that holds it, if any.
    pub holder: Option<String>,
    /// The index of the last claim. Commands of an older epoch are refused.
    pub epoch: u64,
    /// The epoch that the last claim replaced.
    pub(super) claimed_after: u64,
    /// On how many nodes it runs.
    pub mode: Mode,
    /// The BLAKE3 hash of its program's text.
    pub program: [u8; 32],
    /// The predicates that it declares.
    pub declared: Vec<Declaration>,
    /// The first position of the log that it has not handled.
    pub cursor: Position,
    /// The number of its last command in this epoch, and the outcome.
    pub(super) last: Option<(u64, Outcome)>,
    /// Its dead letters, by the position of the event.
    pub letters: BTreeMap<Position, DeadLetter>,
    /// Its partitions.
    pub partitioning: Partitioning,
}

/// How an agent's events are divided. The default is that of an agent without partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partitioning {
    /// That of its program.
    pub layout: Layout,
    /// Whether its holder has claimed a partition for this program. Until then no other node may.
    pub is_open: bool,
    /// Earlier layouts, each with the last cursors of the main engine and of its partitions.
    pub earlier: Vec<(Layout, Vec<Position>)>,
}

impl Partitioning {
    /// Returns the position from which on nothing was handled under an earlier layout.
    pub fn horizon(&self) -> Position {
        self.earlier.iter().flat_map(|(_, cursors)| cursors).copied().max().unwrap_or_default()
    }
}

impl Agent {
    /// Returns the number for the next command of its epoch.
    pub fn next_seq(&self) -> u64 {
        self.last.as_ref().map_or(0, |(seq, _)| *seq).saturating_add(1)
    }

    /// Returns its epoch, if it has had no other.
    pub fn first_epoch(&self) -> Option<u64> {
        (self.claimed_after == 0).then_some(self.epoch)
    }

    /// Whether a node holds it in this epoch.
    pub(super) fn is_held_in(&self, epoch: u64) -> bool {
        self.epoch == epoch && self.holder.is_some()
    }

    /// Returns the outcome of its command with this number, if that is the last one in this epoch.
    pub fn outcome(&self, seq: u64) -> Option<&Outcome> {
        self.last.as_ref().filter(|(last, _)| *last == seq).map(|(_, outcome)| outcome)
    }

    /// Whether an earlier copy of this claim began the current epoch.
    pub(super) fn is_claimed_by(&self, claim: &Claim) -> bool {
        self.epoch > claim.after
            && self.claimed_after == claim.after
            && self.holder.as_deref() == Some(&claim.node)
            && self.program == claim.program
            && self.mode == claim.mode
            && self.declared == claim.declared
            && self.partitioning.layout == claim.layout
    }

    /// Whether a letter of this size displaces no other.
    pub(super) fn has_room_for_letter(&self, at: Position, len: usize) -> bool {
        let others = self.letters.iter().filter(|(other, _)| **other != at);
        let (count, bytes) =
            others.fold((0, len), |(n, sum), (_, it)| (n + 1, sum + it.event.len()));
        count == 0 || count < MAX_LETTERS && bytes <= MAX_LETTER_BYTES
    }

    /// Adds a letter, and removes the oldest ones beyond the limits.
    pub(super) fn add_letter(&mut self, position: Position, letter: DeadLetter) {
        self.letters.insert(position, letter);
        let mut bytes: usize = self.letters.values().map(|letter| letter.event.len()).sum();
        while self.letters.len() > 1
            && (self.letters.len() > MAX_LETTERS || bytes > MAX_LETTER_BYTES)
        {
            bytes -= self.letters.pop_first().map_or(0, |(_, letter)| letter.event.len());
        }
    }
}

/// An event that an agent could not handle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The argument of `on/1`, encoded.
    pub event: Bytes,
    /// Why the event could not be handled.
    pub reason: String,
    /// The index of the command that added the letter.
    pub index: u64,
    /// The time of the event, in microseconds since 1970. Spaces at the first level do not keep it.
    pub time: Option<u64>,
}
