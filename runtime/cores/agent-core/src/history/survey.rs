//! What a rebuild has to know of later commands while it repeats earlier ones. One pass over the log finds that.

use super::progress::Progress;
use std::collections::BTreeMap;
use synod_api::REBUILD_SUFFIX;
use synod_core::command::{Command, Origin, whole_name};
use synod_core::kb::Position;
use synod_term::shape;

/// Where the facts of a rebuild come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Source {
    /// It has none yet.
    Nothing,
    /// They were the agent's until an exchange with this epoch of the rebuild.
    Exchange(u64),
    #[default]
    Work,
}

/// The result of that pass.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The first and the last index that were read.
    first: Option<u64>,
    last: u64,
    /// Where the agent has begun, unless retention has removed that.
    pub(super) handled_from: Option<Position>,
    /// The index of its first `on(start)` then.
    pub(super) first_start: Option<u64>,
    /// For each letter that was retried with success, the index of that.
    pub(super) retried: BTreeMap<Position, u64>,
    /// The index of the last swap whose rebuild stored no progress. Such a rebuild has carried no writes over.
    pub(super) lossy_swap: u64,
    has_progress: bool,
    source: Source,
}

impl Survey {
    /// Takes the next command, which may have been refused.
    pub fn add(&mut self, agent: &str, index: u64, command: &Command) {
        (self.first, self.last) = (self.first.or(Some(index)), index);
        let is_rebuild = |name: &str| name.strip_suffix(REBUILD_SUFFIX) == Some(agent);
        match command {
            Command::Claim(it) if it.agent == agent && it.after == 0 => {
                self.handled_from.get_or_insert(Position { index, n: 0 });
            }
            Command::Rewind(it) if it.agent == agent => self.handled_from = Some(it.to),
            Command::Rewind(it) if is_rebuild(&it.agent) => self.source = Source::Nothing,
            Command::Exchange(it) if is_rebuild(&it.with.0) => {
                self.lossy_swap = if self.has_progress { self.lossy_swap } else { index };
                self.source = Source::Exchange(it.with.1);
            }
            Command::Letter(it) if it.agent == agent => self.note_trigger(index, &it.event),
            Command::Transact(it) => match &it.origin {
                // The number 0 moves the cursor of a new rebuild forward.
                Origin::Agent { name, seq, .. } if is_rebuild(name) => {
                    self.has_progress |= it.ops.last().is_some_and(|op| Progress::is_in(op, agent));
                    self.source = if *seq == 0 { Source::Nothing } else { Source::Work };
                }
                Origin::Agent { name, record, letter, .. } if whole_name(name) == agent => {
                    record.triggers.iter().for_each(|it| self.note_trigger(index, it));
                    if let Some(at) = letter {
                        self.retried.insert(*at, index);
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }

    fn note_trigger(&mut self, index: u64, trigger: &[u8]) {
        if self.handled_from.is_some() && shape::predicate(trigger) == Some(("start", 0)) {
            self.first_start.get_or_insert(index);
        }
    }

    /// Returns the epoch of the exchange from which the rebuild has its facts, if it has written nothing since.
    pub fn exchanged(&self) -> Option<u64> {
        if let Source::Exchange(epoch) = self.source { Some(epoch) } else { None }
    }

    /// Whether the rebuild has no facts yet.
    pub fn is_new(&self) -> bool {
        self.source == Source::Nothing
    }

    /// Returns where a rebuild with this cursor begins, if it has stored no progress.
    pub fn beginning(&self, start: Position) -> Progress {
        let is_whole = self.handled_from.is_some_and(|it| start.index <= it.index);
        let next = match self.first {
            // The agent has found the facts that were written before it began.
            Some(index) if self.is_new() && is_whole => Position { index, n: 0 },
            // The step with the number 0 is an `on(start)` of the rebuild's own.
            _ => Position { index: start.index, n: (!self.is_new()).into() },
        };
        Progress { begun: self.last, start, floor: start, next }
    }
}
