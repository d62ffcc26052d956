//! The rules that routine operations must keep, and how long a cluster may take to meet them again.

use crate::support::setting;
use crate::world::TIMEOUT;
use std::fmt::{self, Display};
use std::time::{Duration, Instant};

/// The interval between two checks. A check takes several requests, and the replicas need the processors.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug)]
pub(super) enum Rule {
    Once,
    NothingStranded,
    HonestCommands,
    ReadyServes,
    Derived,
    Repeatable,
    Datagrams,
}

impl Rule {
    pub(super) fn violated(self, how: impl Display) -> Violation {
        Violation { rule: self, how: how.to_string() }
    }

    /// Fails with the text of `how` unless the condition holds.
    pub(super) fn demand(self, holds: bool, how: impl FnOnce() -> String) -> Checked {
        if holds { Ok(()) } else { Err(self.violated(how())) }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Once => {
                "each acknowledged request has its effect once, with one key for each charge"
            }
            Self::NothingStranded => {
                "each open order has a deadline, and each result is handled or a dead letter"
            }
            Self::HonestCommands => {
                "a command that exits 0 did what it says, and one that refuses changed nothing"
            }
            Self::ReadyServes => {
                "all ready nodes are in one space, run the deployed version, and serve"
            }
            Self::Repeatable => "an unchanged program replays and rebuilds to the same facts",
            Self::Datagrams => {
                "each captured datagram is one event, or a count says that it is not"
            }
            Self::Derived => "the answers of tabled rules and live goals follow from the facts",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Violation {
    rule: Rule,
    how: String,
}

impl Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "violated: {}\n  {}", self.rule.text(), self.how)
    }
}

pub(super) type Checked<T = ()> = Result<T, Violation>;

/// Repeats a check until it passes. Returns its last violation if the cluster takes too long.
pub(super) fn eventually<T>(mut check: impl FnMut() -> Checked<T>) -> Checked<T> {
    let patience = Duration::from_secs(setting("OPERATOR_PATIENCE", TIMEOUT.as_secs()));
    let started = Instant::now();
    loop {
        match check() {
            Err(_) if started.elapsed() < patience => std::thread::sleep(CHECK_INTERVAL),
            result => return result,
        }
    }
}
