//! What a token lets its holder do.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// The role of a token. Each may do what those before it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Role {
    /// Facts, the log, and how the node is.
    Read,
    /// Goals that change nothing, by what programs export.
    Ask,
    /// Events, transactions, messages and letters.
    Write,
    /// Everything, as the node's own user.
    Admin,
}

impl Role {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Ask => "ask",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }
}
