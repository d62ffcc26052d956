//! The times of a schedule.

use crate::arguments::{SECOND, domain_error, micros, time, zone};
use crate::cron::Cron;
use jiff::tz::TimeZone;
use synod_term::Term;

/// The shortest period of `every/1`, in microseconds.
const MIN_PERIOD: u64 = 1000;

/// When a schedule is due. All times are microseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct When(Rule);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Rule {
    After(u64),
    At(u64),
    Every(u64),
    Cron(Box<Cron>),
}

impl When {
    /// Reads `after(Seconds)`, `at(Time)`, `every(Seconds)`, `cron(Pattern, Zone)`, or `cron(Pattern)` for UTC.
    pub fn read(term: &Term) -> Result<Self, Term> {
        let at_least = |least, domain, seconds| {
            let micros = u64::try_from(micros(seconds)?).ok();
            micros.filter(|micros| *micros >= least).ok_or_else(|| domain_error(domain, seconds))
        };
        let Term::Compound(name, args) = term else { return Err(domain_error("schedule", term)) };
        Ok(Self(match (&**name, args.as_slice()) {
            ("after", [seconds]) => Rule::After(at_least(0, "not_less_than_zero", seconds)?),
            ("at", [at]) => Rule::At(u64::try_from(time(at)?.as_microsecond()).unwrap_or(0)),
            ("every", [seconds]) => {
                Rule::Every(at_least(MIN_PERIOD, "at_least_a_millisecond", seconds)?)
            }
            ("cron", [pattern]) => Rule::Cron(Cron::read(pattern, TimeZone::UTC)?.into()),
            ("cron", [pattern, name]) => Rule::Cron(Cron::read(pattern, zone(name)?)?.into()),
            _ => return Err(domain_error("schedule", term)),
        }))
    }

    /// Whether it is due more than once.
    pub fn repeats(&self) -> bool {
        matches!(self.0, Rule::Every(_) | Rule::Cron(_))
    }

    /// When a schedule that is made at `now` is first due. A time in the past is due at `now`.
    pub fn first(&self, now: u64) -> Option<u64> {
        match self.0 {
            Rule::After(delay) => now.checked_add(delay),
            Rule::At(time) => Some(time.max(now)),
            Rule::Every(_) | Rule::Cron(_) => self.next(now, now),
        }
    }

    /// The first occurrence after both `now` and the occurrence `due`, so that missed ones become one event.
    pub fn next(&self, due: u64, now: u64) -> Option<u64> {
        let after = due.max(now);
        match &self.0 {
            Rule::After(_) | Rule::At(_) => None,
            Rule::Every(period) => after.checked_add(period - (after - due) % period),
            Rule::Cron(cron) => {
                cron.after(i64::try_from(after).ok()? / SECOND)?.as_microsecond().try_into().ok()
            }
        }
    }
}
