//! Times, zones and texts as terms.

use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use synod_term::Term;

/// In microseconds.
pub(crate) const SECOND: i64 = 1_000_000;

fn error(class: &str, expected: &str, found: &Term) -> Term {
    match found.is_ground() {
        true => Term::structure(class, [Term::atom(expected), found.clone()]),
        false => Term::atom("instantiation_error"),
    }
}

pub(crate) fn type_error(expected: &str, found: &Term) -> Term {
    error("type_error", expected, found)
}

pub(crate) fn domain_error(expected: &str, found: &Term) -> Term {
    error("domain_error", expected, found)
}

/// The text of a string or an atom.
pub(crate) fn text(term: &Term) -> Result<&str, Term> {
    match term {
        Term::Atom(text) | Term::String(text) => Ok(text),
        Term::List(items) if items.is_empty() => Ok(""),
        _ => Err(type_error("text", term)),
    }
}

/// A number of seconds as microseconds, within the range of dates.
pub(crate) fn micros(seconds: &Term) -> Result<i64, Term> {
    let micros = match seconds {
        Term::Integer(n) => n.checked_mul(SECOND),
        // The product of the whole float would be rounded twice.
        Term::Float(x) => (*x as i64)
            .checked_mul(SECOND)
            .and_then(|whole| whole.checked_add((x.fract() * 1e6).round() as i64)),
        Term::Rational(r) => i64::try_from(r.numerator() * SECOND / r.denominator()).ok(),
        Term::Big(_) => None,
        _ => return Err(type_error("number", seconds)),
    };
    micros
        .filter(|micros| Timestamp::from_microsecond(*micros).is_ok())
        .ok_or_else(|| domain_error("seconds_within_year_9999", seconds))
}

/// Seconds since 1970, or a text of RFC 3339 with an offset or with a zone in brackets.
pub(crate) fn time(term: &Term) -> Result<Timestamp, Term> {
    let time = match text(term) {
        // A `Timestamp` would ignore the zone, even one that contradicts the offset.
        Ok(text) if text.contains('[') => text.parse().map(|at: ZonedDateTime| at.timestamp()),
        Ok(text) => text.parse(),
        Err(_) => Timestamp::from_microsecond(micros(term)?),
    };
    time.map_err(|_| domain_error("date_with_offset_or_zone", term))
}

/// A name of the IANA database, or an offset such as `+02:00`.
pub(crate) fn zone(term: &Term) -> Result<TimeZone, Term> {
    let name = text(term)?;
    // The parser also takes POSIX rules, in which `UTC+2` is two hours behind UTC.
    let zone = match name.starts_with(['+', '-']) {
        true => DateTimeParser::new().parse_time_zone(name),
        false => TimeZone::get(name),
    };
    zone.ok().filter(|zone| !zone.is_unknown()).ok_or_else(|| domain_error("time_zone", term))
}
