//! When a disk will be full, from samples of its free space and of the size of the node's logs.
//!
//! The samples are summed up in periods of several lengths, from seconds to a day. Growth counts only if it is steady:
//! the rate is the second lowest of the last four changes between periods, so neither a burst nor a single clean-up
//! decides. A period is represented by its emptiest moment, which hides temporary files. Short periods notice a quick
//! filling early, and long ones see through nights and batch jobs.

use crate::time::Time;
use std::collections::VecDeque;
use std::time::Duration;

/// The lengths of periods, in seconds. Five of them are a minute, ten minutes, an hour, six hours, and five days.
const PERIODS: [u64; 5] = [12, 120, 720, 4_320, 86_400];
/// The number of periods from which a rate is computed.
const WINDOW: usize = 5;
/// The number of periods that are kept, and over which a rate is trusted to continue.
const REACH: usize = 12 * WINDOW;
/// No warning comes earlier than this.
const MAX_NOTICE: Duration = Duration::from_secs(14 * 86_400);
/// From periods of this length on, steady writes of other programs count. They fill the disk as surely as the node's.
const OTHERS_COUNT_FROM: u64 = 720;
/// How much more than its logs a node is taken to write, as snapshots and tables.
const MAX_AMPLIFICATION: f64 = 4.0;

/// A measurement of the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sample {
    /// When it was taken.
    pub at: Time,
    /// The free space, in bytes.
    pub free: u64,
    /// The size of the node's logs, in bytes.
    pub logs: u64,
}

/// When writes will be refused if the present growth continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Forecast {
    /// The time until then.
    pub left: Duration,
    /// Whether the growth has lasted long enough, compared to that time, to warn of it.
    pub is_alarming: bool,
}

/// The recent history of a disk. Its size is bounded.
#[derive(Clone, Debug, Default)]
pub struct Growth {
    /// For each length, the periods from oldest to newest. The last one is not over.
    periods: [VecDeque<Period>; PERIODS.len()],
    newest: Option<Sample>,
}

#[derive(Clone, Copy, Debug)]
struct Period {
    begin: Time,
    most_free: u64,
    least_logs: u64,
    most_logs: u64,
}

impl Growth {
    /// Adds a sample that is newer than all before it.
    pub fn add(&mut self, sample: Sample) {
        let Sample { at, free, logs } = *self.newest.insert(sample);
        for (periods, seconds) in self.periods.iter_mut().zip(PERIODS) {
            match periods.back_mut().filter(|it| at.since(it.begin).as_secs() < seconds) {
                Some(open) => {
                    open.most_free = open.most_free.max(free);
                    open.least_logs = open.least_logs.min(logs);
                    open.most_logs = open.most_logs.max(logs);
                }
                None => periods.push_back(Period {
                    begin: at,
                    most_free: free,
                    least_logs: logs,
                    most_logs: logs,
                }),
            }
            if periods.len() > REACH {
                periods.pop_front();
            }
        }
    }

    /// Returns when less than `min_free` bytes will be free: the earliest alarming time, or else that of the longest
    /// steady growth. `None` without such growth, or if the disk is that full already.
    pub fn forecast(&self, min_free: u64) -> Option<Forecast> {
        let now = self.newest?;
        let room = now.free.checked_sub(min_free)?;
        let all = self.periods.iter().zip(PERIODS).filter_map(|(periods, seconds)| {
            let left =
                Duration::try_from_secs_f64(room as f64 / rate(periods, seconds, now)?).ok()?;
            let notice = Duration::from_secs(seconds * REACH as u64).min(MAX_NOTICE);
            Some(Forecast { left, is_alarming: left <= notice })
        });
        let all: Vec<Forecast> = all.collect();
        all.iter().filter(|it| it.is_alarming).min_by_key(|it| it.left).or(all.last()).copied()
    }
}

/// Returns the bytes per second by which the disk fills, if it does so steadily in periods of this length.
fn rate(periods: &VecDeque<Period>, seconds: u64, now: Sample) -> Option<f64> {
    let over: Vec<Period> = periods.iter().take(periods.len().checked_sub(1)?).copied().collect();
    let window = &over[over.len().checked_sub(WINDOW)?..];
    // Under retention, logs grow and are cut in turn. Up to their earlier size, that is no trend.
    let (newest, earlier) = over.split_last()?;
    let is_largest = earlier.iter().all(|it| it.most_logs < newest.most_logs);
    // Whoever has undone the growth, as the warning advises, must not be warned for two more periods.
    let (has_grown, has_filled) = (now.logs >= newest.least_logs, now.free < window[0].most_free);
    let own = if is_largest && has_grown { steady(window, |it| it.least_logs as f64) } else { 0.0 };
    let all = if has_filled { steady(window, |it| -(it.most_free as f64)) } else { 0.0 };
    let counted = if seconds >= OTHERS_COUNT_FROM { all } else { all.min(own * MAX_AMPLIFICATION) };
    Some(counted.max(own)).filter(|rate| *rate > 0.0)
}

/// Returns the second lowest increase of a value per second, between neighbouring periods.
fn steady(window: &[Period], value: impl Fn(&Period) -> f64) -> f64 {
    let increase = |two: &[Period]| {
        (value(&two[1]) - value(&two[0])) / two[1].begin.since(two[0].begin).as_secs_f64()
    };
    let mut rates: Vec<f64> = window.windows(2).map(increase).collect();
    rates.sort_by(f64::total_cmp);
    rates.get(1).copied().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1_000_000;
    const HOUR: u64 = 3_600;
    const DAY: u64 = 24 * HOUR;

    /// Samples a disk until `end` or until it is full. `used` returns the bytes of logs and of other files at a second.
    /// Returns the second and the forecast of the first alarm.
    fn first_alarm(size: u64, end: u64, used: impl Fn(u64) -> (u64, u64)) -> Option<(u64, u64)> {
        let mut growth = Growth::default();
        for second in (0..end).step_by(if end > DAY { 120 } else { 4 }) {
            let (logs, others) = used(second);
            let free = size.checked_sub(logs + others)?;
            growth.add(Sample { at: Time::from_millis(second * 1_000), free, logs });
            if let Some(forecast) = growth.forecast(0).filter(|it| it.is_alarming) {
                return Some((second, forecast.left.as_secs()));
            }
        }
        None
    }

    #[test]
    fn steady_growth_is_announced_early_and_exactly() {
        for (lasts, notice) in [(600, 500), (4 * HOUR, 3 * HOUR), (5 * DAY, 2 * DAY)] {
            let (at, left) = first_alarm(lasts * MB, lasts, |s| (s * MB, 0)).unwrap();
            assert!(left >= notice, "{lasts}: {at}");
            assert!((at + left).abs_diff(lasts) <= 1, "{lasts}: {at} + {left}");
        }
    }

    #[test]
    fn growth_in_office_hours_and_that_of_other_programs_is_announced() {
        let worked = |s: u64| s / DAY * 8 * HOUR + (s % DAY).min(8 * HOUR);
        let (at, _) = first_alarm(160 * HOUR * MB, 20 * DAY, |s| (worked(s) * MB, 0)).unwrap();
        assert!(at < 7 * DAY, "{at}");
        let (at, _) = first_alarm(10 * HOUR * MB, DAY, |s| (0, s * MB)).unwrap();
        assert_eq!(at, HOUR);
    }

    #[test]
    fn what_does_not_last_raises_no_alarm() {
        type Usage = fn(u64) -> (u64, u64);
        let cases: [(&str, u64, Usage); 5] = [
            ("the first minute", 59, |s| (s * 15 * MB, 0)),
            ("a burst", DAY, |s| (s.saturating_sub(100).min(20) * 45 * MB, 0)),
            ("a build beside the node", DAY, |s| (s * 100, s.min(900) * MB)),
            ("temporary files", DAY, |s| (0, s % 600 * MB)),
            ("retention", DAY, |s| (500 * MB + (s + 299) % 300 * MB, 0)),
        ];
        for (case, end, used) in cases {
            assert_eq!(first_alarm(1_000 * MB, end, used), None, "{case}");
        }
    }

    #[test]
    fn a_large_disk_has_no_alarm_and_a_full_or_emptied_one_no_forecast() {
        let mut growth = Growth::default();
        for second in 0..=60 {
            let (at, logs) = (Time::from_millis(second * 1_000), second * MB);
            growth.add(Sample { at, free: 10_060 * MB - logs, logs });
        }
        let left = Duration::from_secs(10_000);
        assert_eq!(growth.forecast(0), Some(Forecast { left, is_alarming: false }));
        assert_eq!(growth.forecast(10_001 * MB), None);
        growth.add(Sample { at: Time::from_millis(61_000), free: 10_060 * MB, logs: 0 });
        assert_eq!(growth.forecast(0), None, "the growth was undone");
    }
}
