//! Retention: how much of a space's history a node keeps, and where its log may be cut.
//!
//! A log is cut at a snapshot; older snapshots are removed with it. Two snapshots and the log after them are always
//! kept, because one of them may turn out to be damaged. A snapshot of the last state that voters agreed on is kept as
//! well, so that a replica that turns out to be wrong can be rebuilt from it.
//!
//! A member that needs entries that were cut receives a snapshot, and an agent that has not handled them receives a gap
//! event.

use crate::apply::State;
use crate::registry::Registry;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The number of snapshots that are always kept.
const KEPT_SNAPSHOTS: usize = 2;
/// The smallest distance between two snapshots, in bytes of commands.
const MIN_SNAPSHOT_BYTES: u64 = 256 << 10;
/// The smallest retention by size: less would not hold a snapshot.
pub const MIN_BYTES: u64 = 1 << 20;
/// The smallest retention by age.
pub const MIN_AGE: Duration = Duration::from_secs(60);
/// The number of snapshots per retention period. The log exceeds the retention by a few of these parts at most.
const SNAPSHOTS_PER_RETENTION: u32 = 4;
/// The key of a space's retention in [`Registry::Settings`].
pub const SETTING_KEY: &str = "retain";
/// How users write that a setting is to be removed.
const NO_SETTING: &str = "default";
/// The size below which a segment of the log is not closed early.
const MIN_SEGMENT_BYTES: u64 = 4 << 20;
/// A segment is closed early when it is this part of the log.
const SEGMENTS_PER_LOG: u64 = 8;

const UNITS: [(&str, u64); 5] =
    [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10), ("B", 1)];
const TIMES: [(&str, u64); 5] = [("w", 604_800), ("d", 86_400), ("h", 3_600), ("m", 60), ("s", 1)];

/// How much of the history is kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Retention {
    /// Everything.
    #[default]
    Everything,
    /// At least this many bytes of log, the newest.
    Bytes(u64),
    /// At least the commands that are younger than this.
    Age(Duration),
}

/// What users have said about the retention of a space on one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// The node's own setting for this space.
    pub own: Option<Retention>,
    /// The setting in the space's log, for all members.
    pub space: Option<Retention>,
    /// The flag with which the node was started, for all its spaces.
    pub flag: Option<Retention>,
}

impl Settings {
    /// Returns the retention that applies. The flag is last, so that a command takes effect without a restart.
    pub fn in_force(self) -> Retention {
        self.own.or(self.space).or(self.flag).unwrap_or_default()
    }
}

/// A retention as the value of a setting, or none to remove the setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting(pub Option<Retention>);

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(retention) => write!(f, "{retention}"),
            None => f.write_str(NO_SETTING),
        }
    }
}

impl FromStr for Setting {
    type Err = RetentionError;

    fn from_str(text: &str) -> Result<Self, RetentionError> {
        (text != NO_SETTING).then(|| text.parse()).transpose().map(Self)
    }
}

/// Returns the retention that a space has for all its members. One that this build cannot read deletes nothing.
pub fn of_space(state: &State) -> Option<Retention> {
    // Below that level, any client could have written the fact.
    if state.level() < Registry::Settings.level() {
        return None;
    }
    Some(Registry::Settings.entry(state.kb(), SETTING_KEY)?.text.parse().unwrap_or_default())
}

/// Returns the bytes of commands after which a snapshot of `size` bytes is taken, if `room` bytes can still be written.
///
/// Snapshots are at least as far apart as they are large, so that they write no more than the log does. They come closer
/// as the disk fills: a retention that is set on a full disk can cut the log only at the snapshots that exist.
pub fn snapshot_distance(usual: u64, size: u64, room: u64) -> u64 {
    let is_affordable = room >= MIN_BYTES.max(size.saturating_mul(2));
    size.max(if is_affordable { usual.min(room) } else { usual })
}

/// Whether the last segment of a log is to be closed before it is full. Only whole segments can be deleted, so a log that
/// is one segment could not be shortened.
pub fn is_segment_due(segment_bytes: u64, log_bytes: u64) -> bool {
    segment_bytes >= MIN_SEGMENT_BYTES.max(log_bytes / SEGMENTS_PER_LOG)
}

/// A snapshot on disk, as input for the decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeptSnapshot {
    /// The index of the state.
    pub index: u64,
    /// The last entry of Raft's log that the state includes.
    pub raft_index: u64,
    /// The time of its state, in microseconds since 1970 (UTC).
    pub time: u64,
}

/// Why a text is not a retention.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RetentionError {
    /// It is neither a size nor an age.
    #[error("`{0}` is neither `everything`, nor a size like 64MiB, nor an age like 30d")]
    Invalid(String),
    /// It is below the minimum.
    #[error("{0} is too little to keep: at least 1MiB, or 60s")]
    TooLittle(String),
}

impl Retention {
    /// Returns the snapshot at which the log may be cut: all commands after it are kept, and none up to it. `None` if
    /// everything has to be kept.
    ///
    /// `now` is in microseconds since 1970 (UTC). `snapshots` are ordered from newest to oldest. `agreed` is the last
    /// index at which most voters have confirmed this state. `bytes_after` returns the size of the log after an entry.
    pub fn cut(
        self,
        now: u64,
        snapshots: &[KeptSnapshot],
        agreed: u64,
        bytes_after: impl Fn(u64) -> u64,
    ) -> Option<KeptSnapshot> {
        let is_enough = |kept: &&KeptSnapshot| match self {
            Self::Everything => false,
            Self::Bytes(bytes) => bytes_after(kept.raft_index) >= bytes,
            Self::Age(age) => now.saturating_sub(kept.time) >= micros(age),
        };
        let is_right = |kept: &&KeptSnapshot| kept.index <= agreed;
        snapshots.iter().skip(KEPT_SNAPSHOTS - 1).filter(is_right).find(is_enough).copied()
    }

    /// Returns the number of bytes of commands after which a snapshot is taken, `usual` unless the retention needs more
    /// frequent ones.
    pub fn snapshot_bytes(self, usual: u64) -> u64 {
        match self {
            Self::Bytes(bytes) => {
                (bytes / u64::from(SNAPSHOTS_PER_RETENTION)).clamp(MIN_SNAPSHOT_BYTES, usual)
            }
            Self::Everything | Self::Age(_) => usual,
        }
    }

    /// Whether a snapshot is due by age, although few commands have been applied since the last one. Without it, a
    /// quiet space would keep its history for ever. `last` is the time of the newest snapshot, `newest` that of the
    /// state.
    pub fn is_snapshot_due(self, now: u64, last: Option<u64>, newest: u64) -> bool {
        let Self::Age(age) = self else { return false };
        let part = micros(age / SNAPSHOTS_PER_RETENTION);
        match last {
            // The log's time was corrected.
            Some(last) if newest < last => true,
            // Two snapshots are always kept, so an old state needs a second one before the log can be cut.
            Some(last) => newest > last && now.saturating_sub(last) >= part,
            None => newest > 0 && now.saturating_sub(newest) >= part,
        }
    }
}

fn micros(age: Duration) -> u64 {
    u64::try_from(age.as_micros()).unwrap_or(u64::MAX)
}

impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (n, units) = match *self {
            Self::Everything => return f.write_str("everything"),
            Self::Bytes(bytes) => (bytes, UNITS),
            Self::Age(age) => (age.as_secs(), TIMES),
        };
        let unit = units.iter().find(|(_, unit)| n % unit == 0 && n > 0);
        let (name, unit) = unit.copied().unwrap_or((units[4].0, 1));
        write!(f, "{}{name}", n / unit)
    }
}

impl FromStr for Retention {
    type Err = RetentionError;

    fn from_str(text: &str) -> Result<Self, RetentionError> {
        let invalid = || RetentionError::Invalid(text.to_owned());
        if text == "everything" {
            return Ok(Self::Everything);
        }
        let digits = text.len() - text.trim_start_matches(|c: char| c.is_ascii_digit()).len();
        let (number, unit) = text.split_at(digits);
        let number: u64 = number.parse().map_err(|_| invalid())?;
        let of = |units: &[(&str, u64)]| {
            let found = units.iter().find(|(name, _)| *name == unit);
            found.and_then(|(_, unit)| number.checked_mul(*unit))
        };
        let (kept, least) = match (of(&UNITS), of(&TIMES)) {
            (Some(bytes), _) => (Self::Bytes(bytes), bytes >= MIN_BYTES),
            (None, Some(seconds)) => {
                let age = Duration::from_secs(seconds);
                (Self::Age(age), age >= MIN_AGE)
            }
            (None, None) => return Err(invalid()),
        };
        if least { Ok(kept) } else { Err(RetentionError::TooLittle(text.to_owned())) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const MINUTE: u64 = 60_000_000;

    /// Snapshots from newest to oldest, one a minute, with 10 bytes of log between them.
    fn snapshots(n: u64) -> Vec<KeptSnapshot> {
        let kept = |n| KeptSnapshot { index: 100 * n, raft_index: 10 * n, time: n * MINUTE };
        (1..=n).rev().map(kept).collect()
    }

    fn cut(retention: Retention, n: u64) -> Option<u64> {
        let last = 10 * n;
        let kept = retention.cut(n * MINUTE, &snapshots(n), u64::MAX, |raft| last - raft);
        kept.map(|kept| kept.index)
    }

    #[test]
    fn a_state_that_was_agreed_on_stays_with_the_log_behind_it() {
        let cut = |agreed| Retention::Bytes(0).cut(0, &snapshots(9), agreed, |_| 1);
        assert_eq!(cut(900).map(|kept| kept.index), Some(800), "the newest two stay");
        assert_eq!(cut(799).map(|kept| kept.index), Some(700));
        assert_eq!(cut(700).map(|kept| kept.index), Some(700));
        assert_eq!(cut(99), None);
    }

    #[test]
    fn what_is_to_be_kept_lies_behind_the_cut_and_no_snapshot_more() {
        assert_eq!(cut(Retention::Everything, 9), None);
        assert_eq!(cut(Retention::Bytes(30), 9), Some(600));
        assert_eq!(cut(Retention::Bytes(31), 9), Some(500));
        assert_eq!(cut(Retention::Bytes(1000), 9), None);
        assert_eq!(cut(Retention::Age(Duration::from_secs(3 * 60)), 9), Some(600));
        assert_eq!(cut(Retention::Age(Duration::from_secs(3 * 60 + 1)), 9), Some(500));
    }

    #[test]
    fn the_newest_two_snapshots_stay() {
        assert_eq!(cut(Retention::Bytes(0), 9), Some(800));
        assert_eq!(cut(Retention::Age(Duration::ZERO), 2), Some(100));
        assert_eq!(cut(Retention::Bytes(0), 1), None);
        assert_eq!(cut(Retention::Bytes(0), 0), None);
    }

    #[test]
    fn a_quiet_space_forgets_by_age_too() {
        let age = Retention::Age(Duration::from_secs(4 * 60));
        assert!(!age.is_snapshot_due(5 * MINUTE, Some(5 * MINUTE), 5 * MINUTE), "nothing came");
        assert!(!age.is_snapshot_due(5 * MINUTE, Some(5 * MINUTE - 1), 5 * MINUTE));
        assert!(age.is_snapshot_due(5 * MINUTE, Some(4 * MINUTE), 5 * MINUTE));
        assert!(age.is_snapshot_due(5 * MINUTE, None, 4 * MINUTE));
        assert!(!age.is_snapshot_due(5 * MINUTE, None, 0), "an empty space has no past");
        assert!(!Retention::Bytes(1).is_snapshot_due(5 * MINUTE, None, 1));
    }

    #[test]
    fn the_less_is_kept_the_smaller_are_the_parts() {
        let usual = 64 << 20;
        assert_eq!(Retention::Everything.snapshot_bytes(usual), usual);
        assert_eq!(Retention::Bytes(u64::MAX).snapshot_bytes(usual), usual);
        assert_eq!(Retention::Bytes(16 << 20).snapshot_bytes(usual), 4 << 20);
        assert_eq!(Retention::Bytes(1 << 20).snapshot_bytes(usual), 256 << 10);
    }

    #[test]
    fn the_own_setting_comes_before_that_of_the_space_and_the_flag_last() {
        let [own, space, flag] = [1, 2, 3].map(|n| Some(Retention::Bytes(n)));
        let in_force = |own, space, flag| Some(Settings { own, space, flag }.in_force());
        assert_eq!(in_force(own, space, flag), own);
        assert_eq!(in_force(None, space, flag), space);
        assert_eq!(in_force(None, None, flag), flag);
        let all = Some(Retention::Everything);
        assert_eq!([in_force(None, None, None), in_force(None, all, flag)], [all, all]);
        assert_eq!("default".parse(), Ok(Setting(None)));
    }

    #[test]
    fn snapshots_come_closer_on_a_filling_disk_if_they_fit() {
        let distance = |size: u64, room: u64| snapshot_distance(32 << 20, size << 20, room << 20);
        let found =
            [(1, 1000), (50, 1000), (1, 8), (5, 8), (0, 0)].map(|(s, r)| distance(s, r) >> 20);
        assert_eq!(found, [32, 50, 8, 32, 32]);
    }

    #[test]
    fn people_write_sizes_and_ages() {
        let read = |text: &str| text.parse::<Retention>();
        let age = |seconds| Ok(Retention::Age(Duration::from_secs(seconds)));
        assert_eq!(read("everything"), Ok(Retention::Everything));
        assert_eq!(read("64MiB"), Ok(Retention::Bytes(64 << 20)));
        assert_eq!(read("2097153B"), Ok(Retention::Bytes((2 << 20) + 1)));
        assert_eq!(read("30d"), age(30 * 86_400));
        assert_eq!(read("90m"), age(5_400));
        for text in ["1023KiB", "59s", "0d"] {
            assert_eq!(read(text), Err(RetentionError::TooLittle(text.to_owned())), "{text}");
        }
        for text in
            ["", "64", "MiB", "64MB", "-1d", "1.5d", "99999999999999TiB", "9 d", "Everything"]
        {
            assert_eq!(read(text), Err(RetentionError::Invalid(text.to_owned())), "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_again(n in any::<u64>(), is_age in any::<bool>()) {
            let kept = match is_age {
                true => Retention::Age(Duration::from_secs(n.max(60))),
                false => Retention::Bytes(n.max(MIN_BYTES)),
            };
            prop_assert_eq!(kept.to_string().parse(), Ok(kept));
        }

        #[test]
        fn any_text_is_read_without_a_panic(text in ".{0,12}") {
            drop(text.parse::<Retention>());
        }
    }
}
