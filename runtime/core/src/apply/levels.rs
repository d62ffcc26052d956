//! The feature level of a state, and the corrections of its time. Both are published with the membership.

use super::{Corrections, Membership, Outcome, Refusal, State};
use crate::level::Level;

impl Membership {
    /// The space's feature level.
    pub fn level(&self) -> Level {
        self.level
    }

    /// Where the time of the log was set back.
    pub fn corrections(&self) -> &Corrections {
        &self.corrections
    }
}

impl State {
    /// The space's feature level.
    pub fn level(&self) -> Level {
        self.membership.level
    }

    pub(super) fn raise(&mut self, level: Level, last_id: u64) -> Outcome {
        let membership = &mut self.membership;
        if level > membership.level {
            if last_id != membership.last_id() || level.supported().is_err() {
                return self.refused(Refusal::Malformed);
            }
            membership.level = level;
            (membership.raised_at, membership.changed) = (self.index, self.index);
        }
        Outcome::Committed(membership.raised_at)
    }

    pub(super) fn correct_time(&mut self) -> Outcome {
        self.membership.corrections.add(self.index, self.time);
        self.membership.changed = self.index;
        Outcome::Committed(self.index)
    }
}
