//! The times of schedules.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use synod_calendar::When;
use synod_term::Term;
use synod_term::text::{Dialect, read};

const MINUTE: u64 = 60_000_000;

fn term(text: &str) -> Term {
    read(text, Dialect::Scryer).unwrap()
}

fn when(text: &str) -> When {
    When::read(&term(text)).unwrap()
}

fn at(text: &str) -> u64 {
    text.parse::<Timestamp>().unwrap().as_microsecond() as u64
}

#[test]
fn single_times_are_due_once() {
    let noon = at("2027-07-01T12:00Z");
    for (text, due) in [
        ("after(0)", 7),
        ("after(1.5)", 1_500_007),
        ("at(-5)", 7),
        ("at(1814443200.000001)", noon + 1),
        ("at(\"2027-07-01T14:00:00+02:00\")", noon),
        ("at('2027-07-01T14:00[Europe/Berlin]')", noon),
    ] {
        let when = when(text);
        assert_eq!((when.first(7), when.next(due, due), when.repeats()), (Some(due), None, false));
    }
}

#[test]
fn missed_occurrences_are_skipped_and_the_phase_stays() {
    let every = when("every(0.001)");
    assert_eq!(every.first(7), Some(1007));
    for (now, next) in [(0, 2007), (1007, 2007), (2006, 2007), (2007, 3007), (90_500, 91_007)] {
        assert_eq!(every.next(1007, now), Some(next));
    }
    let hourly = when("cron('@hourly')");
    assert_eq!(hourly.next(60 * MINUTE, 0), Some(120 * MINUTE));
    assert_eq!(hourly.next(60 * MINUTE, 600 * MINUTE - 1), Some(600 * MINUTE));
    assert_eq!((every.first(u64::MAX), hourly.first(u64::MAX)), (None, None));
}

#[test]
fn patterns_are_read_as_by_crontab() {
    for (pattern, now, due) in [
        ("0 9 * * mon-fri", "2027-01-01T09:00+01", "2027-01-04T09:00+01"),
        ("0 0 * * 7", "2027-01-01T00:00+01", "2027-01-03T00:00+01"),
        ("0 0 13 * 1", "2027-01-01T00:00+01", "2027-01-04T00:00+01"),
        ("0 0 */2 * 1", "2027-01-01T00:00+01", "2027-01-11T00:00+01"),
        ("0 0 29 feb *", "2027-01-01T00:00+01", "2028-02-29T00:00+01"),
        ("*/10 * * * * *", "2027-01-01T00:00:09.9Z", "2027-01-01T00:00:10Z"),
        ("30 2 * * *", "2027-03-28T01:00+01", "2027-03-28T03:00+02"),
        ("30 2 * * *", "2027-10-31T02:10+02", "2027-10-31T02:30+02"),
        ("30 2 * * *", "2027-10-31T02:10+01", "2027-11-01T02:30+01"),
        ("30 * * * *", "2027-10-31T02:30+02", "2027-10-31T02:30+01"),
    ] {
        let when = when(&format!("cron(\"{pattern}\", \"Europe/Berlin\")"));
        assert_eq!(when.first(at(now)), Some(at(due)), "{pattern} at {now}");
    }
}

/// The model looks at the clock once a minute, as cron(8) does.
#[test]
fn changes_of_the_clocks_agree_with_a_model() {
    let fixed = ["30 2 * * *", "0,15 0-3 * * *", "10-50/20 1,2,23 * * *", "30 23 * * 5,6"];
    let wild = ["0 * * * *", "*/20 * * * *", "15 */2 * * *", "*/30 2 * * *"];
    // Changes by half an hour, at midnight, before it, and by a whole day.
    for (name, from) in [
        ("Europe/Berlin", "2027-01"),
        ("Australia/Lord_Howe", "2027-01"),
        ("America/Santiago", "2025-01"),
        ("America/Nuuk", "2025-01"),
        ("Pacific/Apia", "2011-12"),
    ] {
        let zone = TimeZone::get(name).unwrap();
        let wall = |time: u64| zone.to_datetime(Timestamp::from_microsecond(time as i64).unwrap());
        for change in zone.following(format!("{from}-01T00:00Z").parse().unwrap()).take(2) {
            for pattern in fixed.iter().chain(&wild) {
                let when = when(&format!("cron('{pattern}', '{name}')"));
                let times: croner::Cron = pattern.parse().unwrap();
                let start = change.timestamp().as_microsecond() as u64 - 200 * MINUTE;
                let (mut reached, mut asked) = (wall(start), start);
                for now in (1..1800).map(|n| start + n * MINUTE) {
                    let mut is_due =
                        wild.contains(pattern) && times.is_time_matching(&wall(now)).unwrap();
                    while fixed.contains(pattern) && reached < wall(now) {
                        reached += 1.minute();
                        is_due |= times.is_time_matching(&reached).unwrap();
                    }
                    assert_eq!(when.first(now - 1) == Some(now), is_due, "{pattern} {name} {now}");
                    while is_due && asked < now {
                        assert_eq!(when.first(asked), Some(now), "{pattern} {name} {asked}");
                        asked += 5 * MINUTE;
                    }
                }
            }
        }
    }
}

#[test]
fn wrong_schedules_are_refused_by_name() {
    for (text, error) in [
        ("_", "instantiation_error"),
        ("after(_)", "instantiation_error"),
        ("daily", "schedule"),
        ("after(soon)", "number"),
        ("after(-1)", "not_less_than_zero"),
        ("after(1.0e300)", "year_9999"),
        ("at(1814443200000)", "year_9999"),
        ("at('2027-07-01T14:00')", "offset_or_zone"),
        ("at('2027-07-01T14:00+05:00[Europe/Berlin]')", "offset_or_zone"),
        ("every(0.0009)", "millisecond"),
        ("cron('')", "cron_pattern,"),
        ("cron('* * * *')", "cron_pattern,"),
        ("cron('60 * * * *')", "cron_pattern,"),
        ("cron('0 0 0 1 1 * 2020')", "cron_pattern,"),
        ("cron('0 0 30 2 *')", "that_occurs"),
        ("cron('0 0 * * *', 'Europe/Bern')", "time_zone"),
        ("cron('0 0 * * *', 'UTC+2')", "time_zone"),
        ("cron('0 0 * * *', 'Etc/Unknown')", "time_zone"),
    ] {
        let found = When::read(&term(text)).unwrap_err().to_string();
        assert!(found.contains(error), "{text}: {found}");
    }
}
