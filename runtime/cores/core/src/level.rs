//! Feature levels: which commands a space's log may hold.
//!
//! A replica that skipped a command it does not know would diverge. So each command belongs to a level, a space's level
//! rises by a command of its log once all members support the next one, and a build stops where it meets a higher one.

use std::fmt;

/// A feature level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Level(pub u32);

impl Level {
    /// The level of every log at its beginning, and the only one of releases up to 0.2.
    pub const FIRST: Self = Self(1);
    /// `docs/reference/formats.md` lists what it adds.
    pub const SECOND: Self = Self(2);
    /// Changes how activities end and are retried; `docs/reference/formats.md` has the list.
    pub const THIRD: Self = Self(3);
    /// Adds compressed transactions, the second version of workflows, and datagrams with a site or of IPv6.
    pub const FOURTH: Self = Self(4);
    /// Adds private terms; `docs/reference/formats.md` has the list.
    pub const FIFTH: Self = Self(5);
    /// The lowest level at which this build writes anything but changes of the members: that of the last release.
    pub const WRITABLE: Self = Self::FOURTH;
    /// The highest level that this build supports.
    pub const SUPPORTED: Self = Self::FIFTH;

    /// Fails if this build does not support the level.
    pub fn supported(self) -> Result<Self, TooNew> {
        if self <= Self::SUPPORTED { Ok(self) } else { Err(TooNew(self)) }
    }

    /// The version of a data folder that may hold this level, where `first` holds the first. Older releases refuse the
    /// folder by that, even before one of its logs has risen.
    pub const fn folder_version(self, first: u32) -> u32 {
        first.saturating_add(self.0.saturating_sub(1))
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A level that this build does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the space has feature level {}, and this Synod supports up to {}: use a newer Synod", .0, Level::SUPPORTED)]
pub struct TooNew(pub Level);
