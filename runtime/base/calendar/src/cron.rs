//! Patterns of crontab in a time zone.
//!
//! croner finds the next reading of the wall clock. Which instant that is around a change of the clocks is decided here,
//! by the rule of cron(8): croner's own depends on how a pattern is spelled, and drops a time whose gap ends on another day.

use crate::arguments::{domain_error, text};
use croner::parser::{CronParser, Year};
use jiff::Timestamp;
use jiff::civil::date;
use jiff::tz::{AmbiguousOffset, TimeZone};
use synod_term::Term;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cron {
    times: croner::Cron,
    zone: TimeZone,
}

/// Says what a valid pattern of six fields means. Other texts get no warning.
pub fn six_fields_warning(pattern: &str) -> Option<String> {
    let fields: Vec<_> = pattern.split_whitespace().collect();
    let [second, minute, hour, day, month, weekday] = fields[..] else { return None };
    Cron::read(&Term::string(pattern), TimeZone::UTC).ok()?;
    let units = [("second", second), ("minute", minute), ("hour", hour)];
    let [second, minute, hour] = units.map(|(unit, field)| match field.strip_prefix("*/") {
        Some(step) => format!("every {step} {unit}s"),
        None if field == "*" => format!("every {unit}"),
        None => format!("{unit} {field}"),
    });
    Some(format!(
        "the cron pattern {pattern:?} has six fields, so the first is the second: it fires at {second} of {minute} of \
         {hour} (day {day}, month {month}, weekday {weekday}); a crontab line has five fields, and begins with the minute"
    ))
}

impl Cron {
    pub(crate) fn read(pattern: &Term, zone: TimeZone) -> Result<Self, Term> {
        let text = text(pattern)?;
        // In crontab one of the two fields of days suffices, unless one begins with a star, as `*/2` does.
        let mut days = text.split_whitespace().rev().step_by(2).take(2);
        let needs_both = days.any(|field| field.starts_with('*'));
        let parser = CronParser::builder().year(Year::Disallowed).dom_and_dow(needs_both).build();
        let times = parser.parse(text).map_err(|_| domain_error("cron_pattern", pattern))?;
        // Every kind of year occurs within 28, so the search can begin shortly before the year in which croner gives up.
        let late = date(croner::YEAR_UPPER_LIMIT as i16 - 30, 1, 1).at(0, 0, 0, 0);
        match times.find_next_occurrence(&late, true) {
            Ok(_) => Ok(Self { times, zone }),
            Err(_) => Err(domain_error("cron_pattern_that_occurs", pattern)),
        }
    }

    /// The first occurrence after this second since 1970.
    pub(crate) fn after(&self, second: i64) -> Option<Timestamp> {
        let pattern = &self.times.pattern;
        if pattern.hours.from_wildcard || pattern.minutes.from_wildcard {
            self.shown_from(Timestamp::from_second(second + 1).ok()?)
        } else {
            self.reached_after(Timestamp::from_second(second).ok()?)
        }
    }

    /// When the clock next shows a matching time.
    fn shown_from(&self, mut from: Timestamp) -> Option<Timestamp> {
        loop {
            let offset = self.zone.to_offset(from);
            let wall = self.times.find_next_occurrence(&offset.to_datetime(from), true).ok()?;
            let found = offset.to_timestamp(wall).ok()?;
            match self.change_after(from) {
                Some(change) if change <= found => from = change,
                _ => return Some(found),
            }
        }
    }

    /// When the clock next reaches or skips a matching time that it has not shown before.
    fn reached_after(&self, start: Timestamp) -> Option<Timestamp> {
        let mut wall = self.zone.to_datetime(start);
        loop {
            wall = self.times.find_next_occurrence(&wall, false).ok()?;
            let instants = self.zone.to_ambiguous_timestamp(wall);
            let is_skipped = matches!(instants.offset(), AmbiguousOffset::Gap { .. });
            let earlier = instants.earlier().ok()?;
            let found = if is_skipped { self.change_after(earlier)? } else { earlier };
            if found > start {
                return Some(found);
            }
        }
    }

    fn change_after(&self, time: Timestamp) -> Option<Timestamp> {
        self.zone.following(time).next().map(|change| change.timestamp())
    }
}
