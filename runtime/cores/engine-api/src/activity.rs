//! How an activity is attempted: what engines write into the agenda, and nodes read there.

use crate::frame::Position;
use crate::terms::arguments::{arguments, chars, number};
use crate::terms::errors::{self, Ball};
use std::time::Duration;
use synod_core::agenda::RETRY;
use synod_term::{Term, shape};

/// The most HTTP requests of one agent's activities at a time.
pub const MAX_REQUESTS: u64 = 4096;
/// The most goals. Each may take a side engine, and queries need some, too.
pub const MAX_GOALS: u64 = 32;
const SECOND: u64 = 1_000_000;
const FROM: &str = "$from";
const ATTEMPT: &str = "$attempt";
const ANSWER: &str = "$answer";
/// The timeout of an attempt, unless an option sets it.
const DEFAULT_TIMEOUT: u64 = 30 * SECOND;

/// The options of `start_activity/3`. Times are in microseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// How long an attempt may take.
    pub timeout: u64,
    /// How many attempts may follow the first.
    pub retries: u64,
    /// The first pause between attempts, and the longest.
    pub backoff: (u64, u64),
    /// How many activities of its queue may run with it, itself included.
    pub concurrency: u64,
    /// The least time between the starts of two attempts; 0 for no limit.
    pub interval: u64,
    /// The HTTP statuses that are retried, in place of the usual ones.
    pub retry_on: Option<Vec<u16>>,
    /// When a goal commits its writes.
    pub commit: Commit,
    /// Whether it replaces the other work under its key, and does not wait for that.
    pub replaces: bool,
    /// How often its run had used its key before. That tells their results apart.
    pub sibling: u64,
}

/// The option `commit/1`, with the numbers that are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    /// With its result, or not at all. Earlier releases have also stored 2 for it.
    Result = 0,
    /// Each by itself.
    Each = 1,
}

impl Commit {
    fn with_number(number: u64) -> Self {
        if number == Self::Each as u64 { Self::Each } else { Self::Result }
    }
}

impl Policy {
    /// The policy of a goal without options.
    pub const OF_GOAL: Self = Self {
        timeout: DEFAULT_TIMEOUT,
        retries: 10,
        backoff: (SECOND, 60 * SECOND),
        concurrency: 8,
        interval: 0,
        retry_on: None,
        commit: Commit::Result,
        replaces: false,
        sibling: 0,
    };

    /// Reads the options of `start_activity/3` for a goal.
    pub fn of_goal(options: &Term) -> Result<Self, Ball> {
        Self::OF_GOAL.with(options, MAX_GOALS, "retry_on")
    }

    /// Reads the options for an HTTP request, which may have a timeout of its own.
    pub fn of_request(options: &Term, timeout: Option<Duration>) -> Result<Self, Ball> {
        let timeout = timeout.and_then(|it| u64::try_from(it.as_micros()).ok());
        let timeout = timeout.unwrap_or(0).max(DEFAULT_TIMEOUT);
        Self { timeout, concurrency: 100, ..Self::OF_GOAL }.with(options, MAX_REQUESTS, "commit")
    }

    /// Applies options. `foreign` names the one that is for the other kind of work.
    fn with(mut self, options: &Term, most: u64, foreign: &str) -> Result<Self, Ball> {
        let Term::List(options) = options else {
            return Err(errors::domain("activity_options", options.clone()));
        };
        // The first of two counts, as is the custom.
        for option in options.iter().rev() {
            let set = self.set(option).filter(|()| option.predicate() != Some((foreign, 1)));
            set.ok_or_else(|| errors::domain("activity_option", option.clone()))?;
        }
        if self.concurrency > most {
            let domain = format!("concurrency_up_to_{most}");
            return Err(errors::domain(&domain, Term::integer(self.concurrency)));
        }
        Ok(self)
    }

    fn set(&mut self, option: &Term) -> Option<()> {
        let positive = |seconds| micros(seconds).filter(|it| *it > 0);
        match (option.predicate()?.0, arguments(option)) {
            ("timeout", [seconds]) => self.timeout = positive(seconds)?,
            ("retries", [Term::Atom(n)]) if &**n == "inf" => self.retries = u64::MAX,
            ("retries", [n]) => self.retries = number(n).ok()?,
            ("backoff", [first, max]) => {
                self.backoff =
                    Some((positive(first)?, positive(max)?)).filter(|it| it.0 <= it.1)?;
            }
            ("concurrency", [n]) => self.concurrency = number(n).ok().filter(|n| *n > 0)?,
            ("rate", [per_second]) => {
                self.interval = (SECOND * SECOND).div_ceil(positive(per_second)?);
            }
            ("retry_on", [list]) => self.retry_on = Some(statuses(list)?),
            ("commit", [Term::Atom(when)]) if matches!(&**when, "each" | "result") => {
                self.commit = if &**when == "each" { Commit::Each } else { Commit::Result };
            }
            ("replace", [Term::Atom(is)]) => self.replaces = is.parse().ok()?,
            _ => return None,
        }
        Some(())
    }

    /// Returns the rule of an entry. It has the short form of the second feature level if that can hold it.
    pub fn term(&self) -> Term {
        let Self { timeout, retries, backoff: (first, max), concurrency, interval, .. } = *self;
        let mut args = Vec::from([timeout, retries, first, max, concurrency].map(Term::integer));
        let shares_key = self.replaces || self.sibling > 0;
        if shares_key || interval > 0 || self.retry_on.is_some() || self.commit == Commit::Each {
            let list =
                |all: &Vec<u16>| Term::List(all.iter().copied().map(Term::integer).collect());
            let statuses = self.retry_on.as_ref().map_or(Term::atom("usual"), list);
            args.extend([Term::integer(interval), statuses, Term::Integer(self.commit as i64)]);
        }
        if shares_key {
            args.extend([self.replaces.into(), self.sibling].map(Term::integer));
        }
        Term::Compound(RETRY.into(), args)
    }

    /// Reads the rule of an entry.
    pub fn read(rule: &Term) -> Option<Self> {
        let at = |n: usize| number(arguments(rule).get(n)?).ok();
        Some(Self {
            timeout: at(0)?,
            retries: at(1)?,
            backoff: (at(2)?, at(3)?),
            concurrency: at(4)?,
            interval: at(5).unwrap_or(0),
            retry_on: arguments(rule).get(6).and_then(statuses),
            commit: Commit::with_number(at(7).unwrap_or(0)),
            replaces: at(8) == Some(1),
            sibling: at(9).unwrap_or(0),
        })
    }
}

/// Reads a list of HTTP statuses that are no success.
fn statuses(list: &Term) -> Option<Vec<u16>> {
    let Term::List(items) = list else { return None };
    let status =
        |it: &Term| u16::try_from(number(it).ok()?).ok().filter(|it| (300..600).contains(it));
    items.iter().map(status).collect()
}

/// Returns what tells the activities and schedules of one trigger from those of any other.
pub fn cause_of(at: &Position) -> Term {
    match at.origin {
        0 => Term::structure("at", [at.time, at.index, at.n.into()].map(Term::integer)),
        origin => Term::structure(FROM, [Term::integer(origin)]),
    }
}

/// Whether an encoded cause is an origin. The time of its trigger then differs if a restored space repeats that.
pub fn is_origin(cause: &[u8]) -> bool {
    shape::predicate(cause) == Some((FROM, 1))
}

/// Returns the goal that solves the work of an activity. `origin` is that of what the work
/// starts and broadcasts.
pub fn attempt_goal(work: Term, origin: u64, commit: Commit) -> Term {
    Term::structure(ATTEMPT, [work, Term::integer(origin), Term::Integer(commit as i64)])
}

/// Returns the arguments of [`attempt_goal`].
pub fn attempt_in(goal: &Term) -> Option<(&Term, u64, Commit)> {
    let (ATTEMPT, [work, origin, commit]) = (goal.predicate()?.0, arguments(goal)) else {
        return None;
    };
    Some((work, number(origin).ok()?, Commit::with_number(number(commit).ok()?)))
}

/// Returns the work in an encoded [`attempt_goal`].
pub fn work_in(goal: &[u8]) -> Option<&[u8]> {
    shape::argument(goal, 1).filter(|_| shape::predicate(goal) == Some((ATTEMPT, 3)))
}

/// Returns the note by which such a goal passes its answer to the node, which commits the result in its place.
pub fn answer_note(answer: Term) -> Term {
    Term::structure(ANSWER, [answer])
}

/// Returns the answer in such a note.
pub fn answer_in(note: &[u8]) -> Option<Term> {
    let answer = shape::argument(note, 1).filter(|_| shape::predicate(note) == Some((ANSWER, 1)));
    Term::decode_spelled(answer?).ok()
}

/// What has happened to an activity so far.
#[derive(Clone, Debug, PartialEq)]
pub struct Progress {
    /// The [`cause_of`] the trigger that has started it, which tells it from earlier ones with its key.
    pub cause: Term,
    /// How many attempts have failed.
    pub failed: u64,
    /// Why the last of them has.
    pub error: String,
}

impl Progress {
    /// Returns the progress of an entry.
    pub fn term(self) -> Term {
        Term::structure("tried", [self.cause, Term::integer(self.failed), Term::string(self.error)])
    }

    /// Reads the progress of an entry.
    pub fn read(progress: &Term) -> Option<Self> {
        let [cause, failed, error] = arguments(progress) else { return None };
        Some(Self { cause: cause.clone(), failed: number(failed).ok()?, error: chars(error) })
    }
}

/// Returns the URL and the options of work that is an HTTP request.
pub fn http_in(work: &Term) -> Option<(&Term, &Term)> {
    match (work.predicate()?.0, arguments(work)) {
        ("http", [url, options]) => Some((url, options)),
        _ => None,
    }
}

/// Reads a duration in seconds, of up to some 300 years.
pub fn micros(seconds: &Term) -> Option<u64> {
    let seconds = match seconds {
        Term::Integer(n) => *n as f64,
        Term::Float(n) => *n,
        _ => return None,
    };
    (0.0..=1e10).contains(&seconds).then(|| (seconds * 1e6).round() as u64)
}
