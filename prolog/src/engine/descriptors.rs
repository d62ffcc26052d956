//! The engine's file descriptors. When the machine closes a socket, it ends the connection but keeps the descriptor, so
//! an engine that opens connections runs out of them.

use rustix::io::{Errno, fcntl_dupfd_cloexec};
use rustix::process::{Resource, getrlimit};
use std::os::fd::AsRawFd;

/// Fewer free descriptors than this count as none: resolving a name, for example, takes some for a moment.
const RESERVE: u64 = 8;
/// A goal that lacks descriptors does not run again as a handler does, so earlier ones may keep only a few.
const MAX_KEPT_BY_GOALS: u64 = 32;

/// How many descriptors were open before the first event or goal.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Descriptors {
    at_first: Option<u64>,
}

/// How many descriptors are left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Left {
    Enough,
    /// Events have used more than half. This many are open.
    Half(u64),
    Nothing,
}

impl Descriptors {
    /// Notes what is open before the first event.
    pub(super) fn begin(&mut self) {
        if self.at_first.is_none() {
            self.at_first = Some(open().unwrap_or(0));
        }
    }

    /// Returns how many are open, if goals have kept so many that the next one is to have a new engine.
    pub(super) fn kept_by_goals(self) -> Option<u64> {
        let open = open().unwrap_or(u64::MAX);
        (open.saturating_sub(self.at_first?) > MAX_KEPT_BY_GOALS).then_some(open)
    }

    /// Returns what events have left.
    pub(super) fn left(self) -> Left {
        let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        left(self.at_first.unwrap_or(0), open(), limit)
    }
}

/// Whether so few are free that a connection may have failed for lack of one.
pub(super) fn are_used_up() -> bool {
    Descriptors::default().left() == Left::Nothing
}

fn left(at_first: u64, open: Option<u64>, limit: u64) -> Left {
    match open {
        Some(open) if limit.saturating_sub(open) >= RESERVE => {
            let is_half = open.saturating_sub(at_first) > limit.saturating_sub(at_first) / 2;
            if is_half { Left::Half(open) } else { Left::Enough }
        }
        _ => Left::Nothing,
    }
}

/// Returns the lowest free descriptor, which is the number of open ones if none is ever closed; none at the limit.
fn open() -> Option<u64> {
    match fcntl_dupfd_cloexec(rustix::stdio::stdin(), 0) {
        Ok(free) => u64::try_from(free.as_raw_fd()).ok(),
        Err(Errno::MFILE) => None,
        // Standard input is always open, so another error is no lack of descriptors.
        Err(_) => Some(0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_events_have_taken_counts() {
        assert_eq!(left(16, Some(16), 256), Left::Enough);
        assert_eq!(left(16, Some(136), 256), Left::Enough);
        assert_eq!(left(16, Some(137), 256), Left::Half(137));
        assert_eq!(left(200, Some(201), 256), Left::Enough);
        assert_eq!(left(16, Some(249), 256), Left::Nothing);
        assert_eq!(left(16, None, 256), Left::Nothing);
    }
}
