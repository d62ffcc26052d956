//! The predicates of dates. A local time that a zone skips is moved on by the length of the gap, and one that it repeats
//! is the first of the two, as in RFC 5545.

use crate::arguments::{self, SECOND, domain_error, micros, text, type_error};
use jiff::civil::DateTime;
use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Span, Timestamp, ZonedDateTime};
use synod_term::Term;

/// The format that stands for RFC 3339.
const ISO: &str = "iso";
/// The parts of which a time is made, from the largest.
const PARTS: [&str; 7] = ["year", "month", "day", "hour", "minute", "second", "microsecond"];

/// The time that a text names. `zone` counts only if the text has neither a zone nor an offset.
pub fn parse(date: &Term, format: &Term, zone: &Term) -> Result<Term, Term> {
    let (date, zone) = (text(date)?, arguments::zone(zone)?);
    let parsed = match text(format)? {
        ISO => parse_iso(date, &zone),
        format => parse_by(format, date, &zone),
    };
    parsed.map(seconds).map_err(|why| {
        Term::structure("syntax_error", [Term::structure("date", [Term::string(why.to_string())])])
    })
}

fn parse_iso(date: &str, zone: &TimeZone) -> Result<Timestamp, jiff::Error> {
    let pieces = Pieces::parse(date)?;
    match (pieces.time_zone_annotation(), pieces.offset()) {
        (Some(_), _) => Ok(date.parse::<ZonedDateTime>()?.timestamp()),
        (None, Some(_)) => date.parse(),
        (None, None) => zone.to_timestamp(date.parse()?),
    }
}

fn parse_by(format: &str, date: &str, zone: &TimeZone) -> Result<Timestamp, jiff::Error> {
    let pieces = BrokenDownTime::parse(format, date)?;
    match (pieces.iana_time_zone(), pieces.offset(), pieces.timestamp()) {
        (None, None, None) => zone.to_timestamp(pieces.to_datetime()?),
        _ => Ok(pieces.to_zoned_datetime()?.timestamp()),
    }
}

/// The text of a time in a zone.
pub fn format(time: &Term, format: &Term, zone: &Term) -> Result<Term, Term> {
    let local = local(time, zone)?;
    let offset = local.offset();
    Ok(Term::string(match text(format)? {
        // RFC 3339 has no offsets with seconds, as zones had them until 1972.
        ISO if offset.is_zero() || offset.seconds() % 60 != 0 => local.timestamp().to_string(),
        ISO => local.timestamp().display_with_offset(offset).to_string(),
        // A text without a directive, such as `YYYY-MM-DD`, would be its own result.
        directives => (strtime::format(directives, &local).ok())
            .filter(|_| directives.contains('%'))
            .ok_or_else(|| domain_error("date_format", format))?,
    }))
}

/// Adds an amount such as `days(2)`, or those of a list one after another.
pub fn add(time: &Term, amounts: &Term, zone: &Term) -> Result<Term, Term> {
    let mut local = local(time, zone)?;
    for amount in one_or_many(amounts) {
        let by = |span: Result<Span, _>| span.and_then(|span| local.checked_add(span));
        let sum = match named(amount) {
            Some(("years", n)) => by(Span::new().try_years(integer(n)?)),
            Some(("months", n)) => by(Span::new().try_months(integer(n)?)),
            Some(("weeks", n)) => by(Span::new().try_weeks(integer(n)?)),
            Some(("days", n)) => by(Span::new().try_days(integer(n)?)),
            Some(("hours", n)) => by(Span::new().try_hours(integer(n)?)),
            Some(("minutes", n)) => by(Span::new().try_minutes(integer(n)?)),
            Some(("seconds", n)) => local.checked_add(SignedDuration::from_micros(micros(n)?)),
            _ => return Err(domain_error("date_amount", amount)),
        };
        local = sum.map_err(|_| domain_error("date_within_year_9999", amount))?;
    }
    Ok(seconds(local.timestamp()))
}

/// A list such as `[year(_), weekday(_)]` with the values that a time has in a zone.
pub fn parts(time: &Term, zone: &Term, wanted: &Term) -> Result<Term, Term> {
    let local = local(time, zone)?;
    let part = |name: &str| {
        let value: i64 = match name {
            "year" => local.year().into(),
            "month" => local.month().into(),
            "day" => local.day().into(),
            "hour" => local.hour().into(),
            "minute" => local.minute().into(),
            "second" => local.second().into(),
            "microsecond" => (local.subsec_nanosecond() / 1000).into(),
            "weekday" => local.weekday().to_monday_one_offset().into(),
            "offset" => local.offset().seconds().into(),
            _ => return None,
        };
        Some(Term::structure(name, [value.into()]))
    };
    let asked = |term| named(term).and_then(|(name, _)| part(name)).ok_or_else(|| no_part(term));
    Ok(Term::list(match wanted {
        Term::Var(_) => PARTS.into_iter().filter_map(part).collect(),
        wanted => list(wanted)?.iter().map(asked).collect::<Result<_, _>>()?,
    }))
}

/// The time that has these parts in a zone. Those below the year are as small as possible unless they are given.
pub fn from_parts(zone: &Term, parts: &Term) -> Result<Term, Term> {
    let zone = arguments::zone(zone)?;
    let mut values = [None; PARTS.len()];
    for part in list(parts)? {
        let (name, value) = named(part).ok_or_else(|| no_part(part))?;
        let place = PARTS.iter().position(|known| *known == name).ok_or_else(|| no_part(part))?;
        if values[place].replace(integer(value)?).is_some() {
            return Err(domain_error("date", parts));
        }
    }
    let time = wall_clock(values).and_then(|wall| zone.to_timestamp(wall).ok());
    time.map(seconds).ok_or_else(|| domain_error("date", parts))
}

fn wall_clock(values: [Option<i64>; PARTS.len()]) -> Option<DateTime> {
    let [year, month, day, hour, minute, second, micros] = values;
    let or = |value: Option<i64>, least| i8::try_from(value.unwrap_or(least)).ok();
    let (year, month, day) = (year?.try_into().ok()?, or(month, 1)?, or(day, 1)?);
    let nanos = micros.unwrap_or(0).checked_mul(1000)?.try_into().ok()?;
    DateTime::new(year, month, day, or(hour, 0)?, or(minute, 0)?, or(second, 0)?, nanos).ok()
}

fn local(time: &Term, zone: &Term) -> Result<ZonedDateTime, Term> {
    Ok(arguments::time(time)?.to_zoned_datetime(arguments::zone(zone)?))
}

/// Always a float, so that times unify and sort with those of events.
fn seconds(time: Timestamp) -> Term {
    let micros = time.as_microsecond();
    // Beyond the year 2255 a float does not hold all microseconds, and whole seconds would be rounded.
    Term::Float(if micros % SECOND == 0 { time.as_second() as f64 } else { micros as f64 / 1e6 })
}

/// The variable in `yeer(_)` is not what is wrong with it.
fn no_part(term: &Term) -> Term {
    domain_error("date_part", &named(term).map_or(term.clone(), |(name, _)| Term::atom(name)))
}

fn named(term: &Term) -> Option<(&str, &Term)> {
    match term {
        Term::Compound(name, args) if args.len() == 1 => Some((name, &args[0])),
        _ => None,
    }
}

fn integer(term: &Term) -> Result<i64, Term> {
    match term {
        Term::Integer(n) => Ok(*n),
        Term::Big(_) => Err(domain_error("date_within_year_9999", term)),
        _ => Err(type_error("integer", term)),
    }
}

fn list(term: &Term) -> Result<&[Term], Term> {
    if let Term::List(items) = term { Ok(items) } else { Err(type_error("list", term)) }
}

fn one_or_many(term: &Term) -> &[Term] {
    list(term).unwrap_or(std::slice::from_ref(term))
}
