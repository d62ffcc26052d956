//! Conversion of times between RFC 3339 and microseconds since 1970 (UTC).

use jiff::SignedDuration;
use jiff::civil::{DateTime, Time};
use std::time::{Duration, SystemTime};

const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
/// Where the digits of a date and a time stand. The library also reads the other forms of ISO 8601.
const SHAPE: &[u8] = b"0000-00-00T00:00:00";

/// The calendar repeats every 400 years, which have this many microseconds.
const CYCLE: u64 = 146_097 * 86_400_000_000;

/// Formats a time: `2025-01-31T09:30:00.000123Z`. A year after 9999 has a sign, as in ISO 8601: `+10000-01-01T…`.
pub fn format(micros: u64) -> String {
    // The library's calendar ends with the year 9999.
    let time = civil(micros % CYCLE).unwrap_or(EPOCH);
    let year = u64::from(time.year().unsigned_abs()) + micros / CYCLE * 400;
    let sign = if year > 9999 { "+" } else { "" };
    format!("{sign}{year}-{:02}-{:02}T{:.6}Z", time.month(), time.day(), time.time())
}

/// Returns the present time, by this host's clock.
pub fn now() -> String {
    let since = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    format(u64::try_from(since.as_micros()).unwrap_or(u64::MAX))
}

/// Parses a time (RFC 3339, section 5.6). Digits beyond microseconds are ignored, a leap second becomes the first second
/// of the next minute, and times before 1970 become 1970.
pub fn parse(text: &str) -> Option<u64> {
    let (whole, rest) = text.split_at_checked(SHAPE.len())?;
    if !whole.bytes().zip(SHAPE).all(|(byte, shape)| byte.is_ascii_digit() == (*shape == b'0')) {
        return None;
    }
    let (fraction, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-', '−'])?);
    let digits = fraction.strip_prefix('.').or(fraction.is_empty().then_some("0"))?;
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let since = whole.parse::<DateTime>().ok()?.duration_since(EPOCH)
        + SignedDuration::from_micros(format!("{digits:0<6.6}").parse().ok()?)
        + SignedDuration::from_secs(whole.ends_with(":60").into())
        - offset(zone)?;
    Some(u64::try_from(since.as_micros()).unwrap_or(0))
}

/// Parses `Z`, `+01:00` and the like.
fn offset(zone: &str) -> Option<SignedDuration> {
    if zone.eq_ignore_ascii_case("z") {
        return Some(SignedDuration::ZERO);
    }
    let amount = zone.strip_prefix(['+', '-', '−']).filter(|amount| amount.len() == 5)?;
    let amount = Time::strptime("%H:%M", amount).ok()?.duration_since(Time::MIN);
    Some(if zone.starts_with('+') { amount } else { -amount })
}

pub(crate) fn civil(micros: u64) -> Option<DateTime> {
    EPOCH.checked_add(Duration::from_micros(micros)).ok()
}

/// Times before 1970 become 1970.
pub(crate) fn micros(time: DateTime) -> u64 {
    u64::try_from(time.duration_since(EPOCH).as_micros()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn times_are_dates() {
        assert_eq!(format(0), "1970-01-01T00:00:00.000000Z");
        assert_eq!(format(951_827_696_789_000), "2000-02-29T12:34:56.789000Z");
        assert_eq!(format(4_107_542_399_999_999), "2100-02-28T23:59:59.999999Z");
        assert_eq!(format(4_107_542_400_000_000), "2100-03-01T00:00:00.000000Z");
        assert_eq!(format(253_402_300_799_999_999), "9999-12-31T23:59:59.999999Z");
        assert_eq!(format(253_402_300_800_000_000), "+10000-01-01T00:00:00.000000Z");
        assert_eq!(format(u64::MAX), "+586524-01-19T08:01:49.551615Z");
    }

    #[test]
    fn dates_are_times() {
        for (text, micros) in [
            ("1970-01-01T00:00:00Z", 0),
            ("2000-02-29T12:34:56.789Z", 951_827_696_789_000),
            ("2000-02-29 13:34:56.7890009+01:00", 951_827_696_789_000),
            ("2000-02-29t07:04:56.789-05:30", 951_827_696_789_000),
            ("2000-02-29T12:34:56.789000999999Z", 951_827_696_789_000),
            ("1998-12-31T23:59:60z", 915_148_800_000_000),
            ("1960-01-01T00:00:00Z", 0),
        ] {
            assert_eq!(parse(text), Some(micros), "{text}");
        }
        for text in [
            "",
            "17",
            "2000-02-29",
            "2000-02-29T12:34Z",
            "2000-02-29T12:34:56",
            "2001-02-29T00:00:00Z",
            "2000-13-01T00:00:00Z",
            "2000-00-01T00:00:00Z",
            "2000-01-01T24:00:00Z",
            "2000-01-01T00:00:00.Z",
            "2000-01-01T00:00:00Zulu",
            "2000-01-01T00:00:00+1:00",
            "2000-01-01T00:00:00+25:00",
            "2000-01-0é",
            "+000-01-01T00:00:00Z",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn what_is_written_is_read(micros in 0u64..253_402_300_800_000_000) {
            prop_assert_eq!(parse(&format(micros)), Some(micros));
        }

        #[test]
        fn any_text_is_a_time_or_not(text in "\\PC{0,40}") {
            prop_assert!(parse(&text).is_none_or(|micros| micros < 1 << 58));
        }
    }
}
