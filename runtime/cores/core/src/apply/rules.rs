//! The rules by which levels differ when a command is applied.
//!
//! A log is hash-chained, and replays, rebuilds and past states apply its commands again. So each command keeps the meaning
//! that it had at its level, also at the levels at which nothing is written any more.

use crate::level::Level;

impl Level {
    /// Whether a state has its level in its head. At the first it has the bytes, and so the digest, of releases without levels.
    pub(super) fn is_in_head(self) -> bool {
        self >= Self::SECOND
    }

    /// Whether only the proposer checks the expiry of a ticket, since the log's time may be ahead for good.
    pub(super) fn leaves_expiry_to_proposer(self) -> bool {
        self >= Self::SECOND
    }

    /// Whether a write needs the note that it was checked against the invariants.
    pub(super) fn guards_invariants(self) -> bool {
        self >= Self::SECOND
    }

    /// Whether a transaction from before a migration is refused.
    pub(super) fn guards_migrations(self) -> bool {
        self >= Self::SECOND
    }

    /// Whether a key of the agenda conflicts unless it is sealed as the declarations of subjects say.
    pub(super) fn guards_agenda_keys(self) -> bool {
        self >= Self::THIRD
    }

    /// Whether a rebuild may take the place of an agent whose partitions have ended, and have left only cursors.
    pub(super) fn swaps_over_ended_partitions(self) -> bool {
        self >= Self::THIRD
    }

    /// Whether a key of the agenda may have several entries: activities with other work, and schedules of other agents.
    pub(super) fn shares_agenda_keys(self) -> bool {
        self >= Self::FIFTH
    }

    /// Whether an agent keeps any number of dead letters.
    pub(super) fn keeps_all_letters(self) -> bool {
        self >= Self::FIFTH
    }

    /// Whether new work for a subject conflicts with forgetting it.
    pub(super) fn tracks_work_of_subjects(self) -> bool {
        self >= Self::FIFTH
    }
}
