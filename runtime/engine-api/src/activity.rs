//! How an activity is attempted: what engines write into the agenda, and nodes read there.

use crate::terms::arguments::{arguments, chars, number};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// The most HTTP requests of one agent's activities at a time.
pub const MAX_REQUESTS: u64 = 4096;
/// The most goals. Each takes a side engine, and queries need some, too.
pub const MAX_GOALS: u64 = 32;
const SECOND: u64 = 1_000_000;

/// The options of `start_activity/3`. Times are in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// How long an attempt may take.
    pub timeout: u64,
    /// How many attempts may follow the first.
    pub retries: u64,
    /// The first pause between attempts, and the longest.
    pub backoff: (u64, u64),
    /// How many activities of its queue may run with it, itself included.
    pub concurrency: u64,
}

impl Policy {
    /// Reads the options of `start_activity/3`.
    pub fn of_options(options: &Term, is_http: bool) -> Result<Self, Ball> {
        let (concurrency, most) = if is_http { (100, MAX_REQUESTS) } else { (8, MAX_GOALS) };
        let backoff = (SECOND, 60 * SECOND);
        let mut policy = Self { timeout: 30 * SECOND, retries: 10, backoff, concurrency };
        let Term::List(options) = options else {
            return Err(errors::domain("activity_options", options.clone()));
        };
        // The first of two counts, as is the custom.
        for option in options.iter().rev() {
            policy.set(option).ok_or_else(|| errors::domain("activity_option", option.clone()))?;
        }
        if policy.concurrency > most {
            let domain = format!("concurrency_up_to_{most}");
            return Err(errors::domain(&domain, Term::integer(policy.concurrency)));
        }
        Ok(policy)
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
            _ => return None,
        }
        Some(())
    }

    /// Returns the rule of an entry.
    pub fn term(self) -> Term {
        let Self { timeout, retries, backoff: (first, max), concurrency } = self;
        Term::structure("retry", [timeout, retries, first, max, concurrency].map(Term::integer))
    }

    /// Reads the rule of an entry.
    pub fn read(rule: &Term) -> Option<Self> {
        let at = |n: usize| number(arguments(rule).get(n)?).ok();
        let backoff = (at(2)?, at(3)?);
        Some(Self { timeout: at(0)?, retries: at(1)?, backoff, concurrency: at(4)? })
    }
}

/// What has happened to an activity so far.
#[derive(Clone, Debug, PartialEq)]
pub struct Progress {
    /// The time and the position of the trigger that has started it, which tell it from earlier ones with its key.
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
