//! Times as people write them. What has no zone is in UTC, as all times that Synod shows.

use crate::rfc3339;
use jiff::SignedDuration;
use jiff::civil::{Date, DateTime, Time};

/// Examples of the forms, for error messages.
pub const EXAMPLES: &str = "2025-01-31T09:30:00Z, 2025-01-31, 09:30, 2h ago or yesterday (UTC)";

const DATE_TIMES: [&str; 4] =
    ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%d %H:%M:%S%.f", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M"];
const TIMES: [&str; 2] = ["%H:%M:%S%.f", "%H:%M"];

/// Parses a time. `now` and the result are microseconds since 1970. A time of day without a date is the last such time.
pub fn parse(text: &str, now: u64) -> Option<u64> {
    let text = text.trim();
    // In the query of a URL, `+` stands for a space.
    let exact = rfc3339::parse(text).or_else(|| {
        let (before, zone) = text.rsplit_once(' ')?;
        rfc3339::parse(&format!("{before}+{zone}"))
    });
    if exact.is_some() {
        return exact;
    }
    let now = rfc3339::civil(now)?;
    let lower = text.to_lowercase();
    let found = match &*lower {
        "now" => now,
        "today" => now.start_of_day(),
        "yesterday" => now.yesterday().ok()?.start_of_day(),
        _ => ago(&lower, now)
            .or_else(|| Date::strptime("%Y-%m-%d", text).ok().map(DateTime::from))
            .or_else(|| DATE_TIMES.iter().find_map(|format| DateTime::strptime(format, text).ok()))
            .or_else(|| {
                let time = TIMES.iter().find_map(|format| Time::strptime(format, text).ok())?;
                let today = now.date().to_datetime(time);
                if today <= now { Some(today) } else { today.yesterday().ok() }
            })?,
    };
    Some(rfc3339::micros(found))
}

/// Parses `2h ago`, `90 minutes ago` and the like.
fn ago(text: &str, now: DateTime) -> Option<DateTime> {
    let amount = text.strip_suffix("ago")?.trim();
    let digits = amount.find(|c: char| !c.is_ascii_digit())?;
    let number: i64 = amount[..digits].parse().ok()?;
    let seconds = match amount[digits..].trim() {
        "s" | "sec" | "second" | "seconds" => 1,
        "m" | "min" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => 3_600,
        "d" | "day" | "days" => 86_400,
        "w" | "week" | "weeks" => 7 * 86_400,
        _ => return None,
    };
    Some(now.saturating_sub(SignedDuration::from_secs(number.checked_mul(seconds)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        let now = rfc3339::parse("2026-03-01T12:00:00.5Z").unwrap();
        for (text, wanted) in [
            ("2026-02-28T09:30:00Z", "2026-02-28T09:30:00Z"),
            ("2026-02-28T09:30:00+01:00", "2026-02-28T08:30:00Z"),
            ("2026-02-28T09:30:00 01:00", "2026-02-28T08:30:00Z"),
            ("2026-02-28T09:30", "2026-02-28T09:30:00Z"),
            ("2026-02-28 09:30:15.25", "2026-02-28T09:30:15.25Z"),
            ("2026-02-28", "2026-02-28T00:00:00Z"),
            ("2026-2-8 9:05", "2026-02-08T09:05:00Z"),
            ("9:30", "2026-03-01T09:30:00Z"),
            ("10:30", "2026-03-01T10:30:00Z"),
            ("12:30", "2026-02-28T12:30:00Z"),
            ("2h ago", "2026-03-01T10:00:00.5Z"),
            (" 90 Minutes ago", "2026-03-01T10:30:00.5Z"),
            ("3d ago", "2026-02-26T12:00:00.5Z"),
            ("yesterday", "2026-02-28T00:00:00Z"),
            ("today", "2026-03-01T00:00:00Z"),
            ("now", "2026-03-01T12:00:00.5Z"),
            ("999999d ago", "1970-01-01T00:00:00Z"),
        ] {
            assert_eq!(parse(text, now), rfc3339::parse(wanted), "{text}");
        }
        for text in ["", "17", "ago", "h ago", "2 ago", "2026-02-30", "25:00", "tomorrow", "2x ago"]
        {
            assert_eq!(parse(text, now), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_text_is_a_time_or_not(text in "\\PC{0,20}( ago)?", now: u64) {
            parse(&text, now);
        }
    }
}
