//! Whether an earlier attempt of a request may still run at its server.

use super::Activity;
use std::collections::BTreeSet;

/// The most activities that are remembered. One that is forgotten is in doubt, which only costs time.
const MAX_REMEMBERED: usize = 65_536;

/// The activities that wait for a retry, and all of whose attempts this holder has seen answered.
#[derive(Debug, Default)]
pub struct Answered(BTreeSet<u128>);

impl Answered {
    /// Precedes an attempt. `is_inherited` says that an earlier holder of the agent may have made one.
    pub fn may_run(&mut self, activity: &Activity, is_inherited: bool) -> bool {
        let is_answered = self.0.remove(&activity.id());
        is_inherited || activity.has_failed() && !is_answered
    }

    /// Follows an attempt that is to be repeated, with what [`Self::may_run`] has said before it.
    pub fn note(&mut self, activity: &Activity, may_run: bool, status: Option<u16>) {
        // A gateway's 502 or 504 says that the server behind it has not answered.
        if !may_run && !matches!(status, None | Some(502 | 504)) {
            if self.0.len() >= MAX_REMEMBERED {
                self.0.pop_first();
            }
            self.0.insert(activity.id());
        }
    }
}
