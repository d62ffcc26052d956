//! Counts and times the calls of one export on this node, and remembers how they have failed.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use synod_api::clock::unix_micros;
use synod_api::histogram::Histogram;
use synod_api::{CallFailure, CallMinute, ExportCalls};

/// The upper bounds of the histogram's classes, in microseconds.
static BOUNDS: [u64; 15] = [
    250, 500, 1000, 2500, 5000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    2_500_000, 5_000_000, 10_000_000,
];
/// The minutes for which charts have the calls.
const MAX_MINUTES: u64 = 60;
const MINUTE_MICROS: u64 = 60_000_000;
/// The most kinds of failures with one outcome. So bad requests, which anybody can send, displace no error.
const MAX_KINDS: usize = 8;
/// How long one failure stands for all of its kind. Finding a place runs the call again.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// How a call has ended. `docs/operating/monitor.md` explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It has an answer.
    Ok,
    /// The goal has failed.
    NoAnswer,
    /// The program has said no on purpose.
    Refused,
    /// The request has not reached the program.
    Rejected,
    /// The program has thrown, or its engine has died.
    Error,
    /// The node could not serve it at that time.
    Unavailable,
    /// The caller has left.
    Cancelled,
}

/// The names of the outcomes, in their order.
const OUTCOMES: [&str; 7] =
    ["ok", "no_answer", "refused", "rejected", "error", "unavailable", "cancelled"];

/// How a call has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    /// As a typed call by HTTP.
    Route,
    /// As the delivery of a webhook.
    Webhook,
    /// As a client's goal.
    Goal,
    /// As the call of another agent.
    Agent,
    /// As a live goal.
    Live,
}

/// The names of the ways, in their order.
const WAYS: [&str; 5] = ["route", "webhook", "goal", "agent", "live"];

/// The figures of an export. They outlast a change of the program that keeps the export.
#[derive(Debug, Default)]
pub struct Meter {
    /// `name/arity`.
    pub predicate: String,
    /// The name without the arity.
    pub name: String,
    pub(crate) arity: usize,
    figures: Mutex<Figures>,
    /// The kind that has last occurred comes last.
    failures: Mutex<Vec<Failures>>,
}

#[derive(Debug)]
struct Figures {
    outcomes: [u64; OUTCOMES.len()],
    times: Histogram,
    minutes: VecDeque<CallMinute>,
}

impl Default for Figures {
    fn default() -> Self {
        Self {
            outcomes: Default::default(),
            times: Histogram::new(&BOUNDS),
            minutes: VecDeque::new(),
        }
    }
}

/// The failures of one kind.
#[derive(Debug)]
struct Failures {
    outcome: Outcome,
    /// What has gone wrong, without any values.
    outline: String,
    count: u64,
    time: u64,
    via: Via,
    sample: Sample,
    sampled: Option<Instant>,
}

/// What is known of one failure beyond its outline.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    /// The message with its values, if these may be shown.
    pub message: Option<String>,
    /// How many keys of subjects were destroyed before the call. After another one, the values may be of a forgotten user.
    pub destroyed: u64,
    /// The file and line at which it has failed.
    pub place: Option<String>,
    /// The id under which the agent's log has it.
    pub id: Option<String>,
}

impl Meter {
    pub(super) fn new(predicate: &str) -> Self {
        let (name, arity) = predicate.rsplit_once('/').unwrap_or_default();
        let (name, arity) = (name.to_owned(), arity.parse().unwrap_or(0));
        Self { predicate: predicate.to_owned(), name, arity, ..Self::default() }
    }

    fn count(&self, outcome: Outcome, took: Duration, now: u64) {
        let (figures, minute) = (&mut *self.figures.lock(), now / MINUTE_MICROS);
        figures.outcomes[outcome as usize] += 1;
        // Threads that race at the turn of a minute count for the later one. A clock that was set back begins anew.
        if figures.minutes.back().is_none_or(|it| !(minute..=minute + 1).contains(&it.minute)) {
            figures.minutes.retain(|it| it.minute < minute && is_recent(it, now));
            figures.minutes.push_back(CallMinute { minute, ..CallMinute::default() });
        }
        let Some(last) = figures.minutes.back_mut() else { return };
        last.calls += 1;
        last.errors += u64::from(outcome == Outcome::Error);
        // Requests that never reach the program would make it look fast.
        if outcome != Outcome::Rejected {
            figures.times.add(took, 1);
            last.slowest = last.slowest.max(took.as_secs_f64());
        }
    }

    /// Lists a failure. Returns whether its kind is due for a new sample.
    pub fn add_failure(&self, outcome: Outcome, outline: &str, via: Via) -> bool {
        let mut all = self.failures.lock();
        let known = all.iter().position(|it| it.outcome == outcome && it.outline == outline);
        let (count, sample, sampled) = known
            .map(|at| all.remove(at))
            .map(|it| (it.count, it.sample, it.sampled))
            .unwrap_or_default();
        let mut alike = (0..all.len()).rev().filter(|at| all[*at].outcome == outcome);
        if let Some(oldest) = alike.nth(MAX_KINDS - 1) {
            all.remove(oldest);
        }
        let fresh = sampled.filter(|it| it.elapsed() < SAMPLE_INTERVAL);
        let (outline, sampled) = (outline.to_owned(), fresh.or_else(|| Some(Instant::now())));
        all.push(Failures {
            outcome,
            outline,
            count: count + 1,
            time: unix_micros(),
            via,
            sample,
            sampled,
        });
        fresh.is_none()
    }

    /// Keeps a sample with the failures that have an outline.
    pub fn set_sample(&self, outline: &str, sample: Sample) {
        if let Some(kind) = self.failures.lock().iter_mut().rfind(|it| it.outline == outline) {
            kind.sample = sample;
        }
    }

    /// Has the next failure of each kind sampled, since the lines of the program have changed.
    pub(super) fn expire_samples(&self) {
        self.failures.lock().iter_mut().for_each(|it| it.sampled = None);
    }

    /// Returns the numbers of calls and of errors.
    pub(super) fn totals(&self) -> (u64, u64) {
        let outcomes = self.figures.lock().outcomes;
        (outcomes.iter().sum(), outcomes[Outcome::Error as usize])
    }

    /// Returns the figures as the API shows them. `now` is in microseconds since 1970.
    pub fn calls(&self, agent: &str, now: u64) -> ExportCalls {
        let figures = self.figures.lock();
        ExportCalls {
            agent: agent.to_owned(),
            export: self.predicate.clone(),
            outcomes: OUTCOMES.map(str::to_owned).into_iter().zip(figures.outcomes).collect(),
            timed: figures.times.count(),
            seconds: figures.times.seconds(),
            up_to: figures.times.up_to(),
            minutes: figures.minutes.iter().filter(|it| is_recent(it, now)).copied().collect(),
        }
    }

    /// `destroyed` is the present number of destroyed keys, or `None` if no values may be shown.
    pub fn failures(
        &self,
        agent: &str,
        node: &str,
        destroyed: Option<u64>,
        sees_inputs: bool,
    ) -> Vec<CallFailure> {
        let told = |it: &mut Failures| {
            if destroyed != Some(it.sample.destroyed) {
                it.sample.message = None;
            }
            let Sample { message, place, id, .. } = it.sample.clone();
            CallFailure {
                agent: agent.to_owned(),
                export: self.predicate.clone(),
                node: node.to_owned(),
                outcome: OUTCOMES[it.outcome as usize].to_owned(),
                count: it.count,
                time: it.time,
                via: WAYS[it.via as usize].to_owned(),
                // With an id it is also in the log.
                message: message
                    .filter(|_| sees_inputs || id.is_some())
                    .unwrap_or_else(|| it.outline.clone()),
                place,
                id,
                report: None,
            }
        };
        self.failures.lock().iter_mut().map(told).collect()
    }
}

fn is_recent(of: &CallMinute, now: u64) -> bool {
    (now / MINUTE_MICROS).checked_sub(of.minute).is_some_and(|age| age < MAX_MINUTES)
}

/// A call that is under way. It is counted once: when it ends, or when its caller has left.
#[derive(Debug)]
pub struct Call {
    /// A goal may combine exports.
    pub meters: Vec<Arc<Meter>>,
    /// How it has come.
    pub via: Via,
    /// As in [`Sample`].
    pub destroyed: u64,
    began: Instant,
    /// The time until the first answers. A caller may take long to ask for more, or never do so.
    first_answers: OnceLock<Duration>,
    has_ended: AtomicBool,
}

impl Call {
    /// Begins to measure a call. `destroyed` is as in [`Sample`].
    pub fn new(meters: Vec<Arc<Meter>>, via: Via, destroyed: u64, began: Instant) -> Self {
        let (first_answers, has_ended) = Default::default();
        Self { meters, via, destroyed, began, first_answers, has_ended }
    }

    /// Returns the time since it has begun.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Notes the time of its first answers.
    pub fn note_answers(&self) {
        self.first_answers.get_or_init(|| self.began.elapsed());
    }

    /// Counts it, unless it has ended before.
    pub fn end(&self, outcome: Outcome) {
        if !self.has_ended.swap(true, Ordering::Relaxed) {
            let took = self.first_answers.get().copied().unwrap_or_else(|| self.began.elapsed());
            self.meters.iter().for_each(|it| it.count(outcome, took, unix_micros()));
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.end(if self.first_answers.get().is_some() { Outcome::Ok } else { Outcome::Cancelled });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minutes_and_kinds_are_bounded_and_bad_requests_displace_no_error() {
        let meter = Meter::new("add/2");
        meter.add_failure(Outcome::Error, "thrown", Via::Route);
        for n in 0..100 {
            meter.count(Outcome::Ok, Duration::from_millis(1), n * MINUTE_MICROS);
            meter.count(Outcome::Rejected, Duration::ZERO, n * MINUTE_MICROS);
            meter.add_failure(Outcome::Rejected, &n.to_string(), Via::Route);
        }
        assert_eq!(meter.figures.lock().minutes.len(), 60);
        let calls = meter.calls("a", 129 * MINUTE_MICROS);
        assert_eq!((calls.minutes.len(), calls.timed, calls.outcomes["rejected"]), (30, 100, 100));
        assert_eq!(calls.up_to[1..4], [(0.0005, 0), (0.001, 100), (0.0025, 100)]);
        let failures = meter.failures("a", "n", None, true);
        assert_eq!((failures.len(), &*failures[0].message), (1 + MAX_KINDS, "thrown"));
    }
}
