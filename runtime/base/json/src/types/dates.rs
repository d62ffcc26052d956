//! The values of `date` and `time`: a day is its text, and a time is a float of seconds since 1970, as the date predicates
//! have it.

use jiff::Timestamp;
use jiff::civil::Date;
use std::ops::Range;

/// The years 0 to 9998. RFC 3339 has four digits for a year, and an offset may lead into the next one.
const SECONDS: Range<f64> = -62_167_219_200.0..253_370_764_800.0;

pub(super) const HOW_DATE: &str = "write a day such as \"2027-01-31\"";
pub(super) const HOW_TIME: &str = "write a time with its offset, such as \"2027-01-31T09:00:00Z\"";

/// Whether a text is a day in the one form that sorts and compares as days do.
pub(super) fn is_date(text: &str) -> bool {
    text.len() == "2027-01-31".len() && text.parse::<Date>().is_ok_and(|it| it.to_string() == text)
}

pub(super) fn is_time(seconds: f64) -> bool {
    SECONDS.contains(&seconds)
}

pub(super) fn read_time(text: &str) -> Option<f64> {
    let time: Timestamp = text.parse().ok()?;
    let (whole, micros) = (time.as_second(), time.as_microsecond());
    // Beyond the year 2255 a float does not hold all microseconds, and whole seconds would be rounded.
    let seconds = if micros % 1_000_000 == 0 { whole as f64 } else { micros as f64 / 1e6 };
    is_time(seconds).then_some(seconds)
}

pub(super) fn write_time(seconds: f64) -> Option<String> {
    let whole = Some(seconds).filter(|it| is_time(*it))?.floor();
    let micros = whole as i64 * 1_000_000 + ((seconds - whole) * 1e6).round() as i64;
    Some(Timestamp::from_microsecond(micros).ok()?.to_string())
}
