//! How much of a long list a command prints.

use synod_cli::{Failure, Global, say};

/// The part of a list that is wanted. A person gets the first items and a remark. A script would take these for all, so it gets
/// all or an error, unless it has asked for a page.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Page {
    /// So many, or else as many as the node chooses.
    First(Option<u64>),
    All,
}

impl Page {
    pub(crate) fn of(limit: Option<u64>, global: &Global) -> Self {
        if limit.is_some() || global.out().is_terminal() { Self::First(limit) } else { Self::All }
    }

    /// Returns the limit for a route that lists at most so many.
    pub(crate) fn limit(self, most: u64) -> Option<u64> {
        match self {
            Self::First(limit) => limit,
            Self::All => Some(most),
        }
    }

    /// Reports that a list is incomplete. `part` is as in `5 of 7 workflows`.
    pub(crate) fn tell_of_more(self, part: &str) -> Result<(), Failure> {
        let text = format!("these are {part}: give a pattern, or --limit");
        match self {
            Self::First(_) => {
                say(format_args!("synod: {text}"));
                Ok(())
            }
            Self::All => Err(Failure::error(text)),
        }
    }
}
