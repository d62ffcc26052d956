//! The state of agents in a space: their holders, cursors and dead letters. Each event is to be handled once, although
//! agents move between nodes and commands arrive twice. So a command of an agent is applied only in the current epoch, at the
//! current cursor and under a new number. The caller asks [`Agents::check`] before it applies such a command, and tells
//! [`Agents::settle`] the outcome.

mod claims;
mod partitions;
#[cfg(test)]
mod tests;

use super::outcome::{Outcome, Refusal};
use crate::command::{
    Claim, Declaration, Layout, LetterNote, MAX_LETTERS, Mode, Op, Rewind, partition_name,
    whole_name,
};
use crate::kb::Position;
use crate::level::Level;
use bytes::Bytes;
use std::collections::BTreeMap;

/// The maximum number of agents in a space.
pub const MAX_AGENTS: usize = 4096;
/// The maximum total size of the events of an agent's letters, in bytes, below the fifth level. The newest letter is always kept.
pub const MAX_LETTER_BYTES: usize = 4 << 20;
/// The maximum number of an agent's earlier layouts that still matter.
pub(super) const MAX_EARLIER_LAYOUTS: usize = 12;

/// The agents of a space, and their partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct Agents {
    by_name: BTreeMap<String, Agent>,
}

/// What each command of an agent states: its epoch, its number there, and how it moves the cursor.
#[derive(Clone, Copy)]
pub(super) struct CursorMove<'a> {
    pub(super) agent: &'a str,
    pub(super) epoch: u64,
    pub(super) seq: u64,
    pub(super) from: Position,
    pub(super) to: Position,
}

impl Agents {
    pub(super) fn by_name(&self) -> &BTreeMap<String, Agent> {
        &self.by_name
    }

    pub(super) fn get(&self, name: &str) -> Option<&Agent> {
        self.by_name.get(name)
    }

    pub(super) fn has_letter(&self, agent: &str, letter: Position) -> bool {
        self.get(agent).is_some_and(|agent| agent.letters.contains_key(&letter))
    }

    /// Checks the epoch, the number and the cursor of an agent's command. Returns the outcome if it is not to be
    /// applied, which may be the recorded one of an earlier copy.
    pub(super) fn check(&mut self, command: &CursorMove<'_>, index: u64) -> Option<Outcome> {
        let CursorMove { agent: name, epoch, seq, from, to } = *command;
        let may_skip = self.is_partitioned(name);
        let Some(agent) = self.by_name.get_mut(name).filter(|agent| agent.is_held_in(epoch)) else {
            return Some(Outcome::Refused(index, Refusal::StaleEpoch));
        };
        match &agent.last {
            Some((last, outcome)) if *last == seq => return Some(outcome.clone()),
            Some((last, _)) if *last > seq => {
                return Some(Outcome::Refused(index, Refusal::OutOfWindow));
            }
            _ => {}
        }
        // A cursor must not skip future commands.
        if (agent.cursor == from || may_skip && agent.cursor < from)
            && from <= to
            && to.index <= index
        {
            return None;
        }
        // Recorded, since the cursor may reach `from` later, and then a late copy must not commit.
        let outcome = Outcome::Refused(index, Refusal::StaleCursor);
        agent.last = Some((seq, outcome.clone()));
        Some(outcome)
    }

    /// Records the outcome of a command that has passed [`Self::check`]. If it is committed, the cursor moves, and the
    /// letter that it has `handled` is removed.
    pub(super) fn settle(
        &mut self,
        command: &CursorMove<'_>,
        handled: Option<Position>,
        outcome: &Outcome,
    ) {
        let Some(agent) = self.by_name.get_mut(command.agent) else { return };
        if let Outcome::Committed(_) = outcome {
            agent.cursor = command.to;
            handled.iter().for_each(|letter| drop(agent.letters.remove(letter)));
        }
        agent.last = Some((command.seq, outcome.clone()));
    }

    /// Adds the letter of a command that has passed [`Self::check`], and returns the command's outcome.
    pub(super) fn add_letter(
        &mut self,
        command: &CursorMove<'_>,
        mut letter: DeadLetter,
        level: Level,
    ) -> Outcome {
        let (CursorMove { agent: name, from, to, .. }, index) = (*command, letter.index);
        let position = match to.n.checked_sub(1) {
            // A trigger without a position gets that of the letter.
            _ if from >= to => Position { index, n: 0 },
            // The event is the last one before the new cursor. It need not be the first one after the old cursor.
            Some(n) => Position { n, ..to },
            None => from,
        };
        // Another partition may have taken the last room since the sender has looked.
        let fits = |it: &&mut Agent| {
            level.keeps_all_letters()
                || it.partitioning.layout.count == 0
                || it.has_room_for_letter(position, letter.event.len())
        };
        let Some(agent) = self.by_name.get_mut(whole_name(name)).filter(fits) else {
            return Outcome::Refused(index, Refusal::Conflict(Vec::new()));
        };
        // A copy, since a slice would keep the whole log record in memory.
        letter.event = Bytes::copy_from_slice(&letter.event);
        agent.letters.insert(position, letter);
        if !level.keeps_all_letters() {
            agent.drop_oldest_letters();
        }
        Outcome::Committed(index)
    }

    /// Adds the letters of an agent's transaction, which is committed at an index.
    pub(super) fn add_noted_letters(&mut self, name: &str, ops: &[Op], index: u64) {
        for (position, LetterNote { event, reason, time, .. }) in LetterNote::all_in(ops, index) {
            if let Some(agent) = self.by_name.get_mut(whole_name(name)) {
                agent.letters.insert(position, DeadLetter { event, reason, index, time });
            }
        }
    }

    pub(super) fn drop_letters(&mut self, name: &str, positions: &[Position]) {
        if let Some(agent) = self.by_name.get_mut(name) {
            positions.iter().for_each(|position| drop(agent.letters.remove(position)));
        }
    }

    /// Takes the cursor of an agent back, so that it handles its history.
    pub(super) fn rewind(&mut self, rewind: &Rewind, index: u64) -> Outcome {
        let Rewind { ref agent, epoch, seq, from, to } = *rewind;
        let command = CursorMove { agent, epoch, seq, from, to };
        // A cursor that does not move is checked as that of a transaction.
        if let Some(outcome) = self.check(&CursorMove { to: from, ..command }, index) {
            return outcome;
        }
        if to > from {
            return Outcome::Refused(index, Refusal::Malformed);
        }
        let outcome = Outcome::Committed(index);
        // Those of a new agent, which have not begun.
        for n in 1..self.parts_of(agent).count() as u32 {
            self.by_name.entry(partition_name(agent, n)).and_modify(|it| it.cursor = to);
        }
        self.settle(&command, None, &outcome);
        outcome
    }

    /// Adds an agent from a snapshot. Returns false if it already exists.
    pub(super) fn restore(&mut self, name: String, agent: Agent) -> bool {
        self.by_name.insert(name, agent).is_none()
    }

    /// Returns where the letters of an agent from a snapshot belong.
    pub(super) fn letters_to_restore(
        &mut self,
        name: &str,
    ) -> Option<&mut BTreeMap<Position, DeadLetter>> {
        Some(&mut self.by_name.get_mut(name)?.letters)
    }
}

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

    /// Returns a copy that lacks the letters, of which there may be very many.
    pub fn without_letters(&self) -> Self {
        Self {
            holder: self.holder.clone(),
            declared: self.declared.clone(),
            last: self.last.clone(),
            letters: BTreeMap::new(),
            partitioning: self.partitioning.clone(),
            ..*self
        }
    }

    /// Returns its epoch, if it has had no other.
    pub fn first_epoch(&self) -> Option<u64> {
        (self.claimed_after == 0).then_some(self.epoch)
    }

    /// Whether a node holds it in this epoch.
    fn is_held_in(&self, epoch: u64) -> bool {
        self.epoch == epoch && self.holder.is_some()
    }

    /// Returns the outcome of its command with this number, if that is the last one in this epoch.
    pub fn outcome(&self, seq: u64) -> Option<&Outcome> {
        self.last.as_ref().filter(|(last, _)| *last == seq).map(|(_, outcome)| outcome)
    }

    /// Whether an earlier copy of this claim began the current epoch.
    fn is_claimed_by(&self, claim: &Claim) -> bool {
        self.epoch > claim.after
            && self.claimed_after == claim.after
            && self.holder.as_deref() == Some(&claim.node)
            && self.program == claim.program
            && self.mode == claim.mode
            && self.declared == claim.declared
            && self.partitioning.layout == claim.layout
    }

    /// Whether a letter of this size displaces no other.
    fn has_room_for_letter(&self, at: Position, len: usize) -> bool {
        let others = self.letters.iter().filter(|(other, _)| **other != at);
        let (count, bytes) =
            others.fold((0, len), |(n, sum), (_, it)| (n + 1, sum + it.event.len()));
        count == 0 || count < MAX_LETTERS && bytes <= MAX_LETTER_BYTES
    }

    /// Removes the oldest letters beyond the limits of the first four levels.
    fn drop_oldest_letters(&mut self) {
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
