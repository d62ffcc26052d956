//! Measures handlers and goals for the node, which says with [`Arrival`]s that it wants that. The runs that are committed
//! together go into one frame. The caller marks the beginning and the end of each run, and has the frame sent after the commit.

use crate::engine::facts::Facts;
use crate::engine::run::{Commits, RunState};
use crate::engine::scans::{self, Count};
use crate::frame::{Arrival, Cost, FromEngine, Scan, Spent, Timed, Trigger};
use std::fmt::Write;
use std::time::{Duration, SystemTime};
use synod_core::agenda::workflow_in;
use synod_core::causes;
use synod_core::transaction::Savepoint;
use synod_term::shape;

/// Calls are worth a key if they look at so many facts, and at so many for each one that matches.
const MIN_SCANNED: u64 = 100;
const MIN_WASTE: u64 = 10;
/// The most names in one frame, since anybody may make up the names of events.
const MAX_NAMES: usize = 64;
const MAX_NAME_BYTES: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Costs {
    is_wanted: bool,
    /// Those of the running batch or group.
    arrivals: Vec<Arrival>,
    /// When the running run began, and how long commits had taken by then.
    began: Option<(u64, Duration)>,
    /// When a conflict has last ended the runs. The time before that is counted already.
    repeated_at: u64,
    /// The name of the running run. It is kept for its room.
    name: String,
    costs: Vec<(Cost, Vec<Count>)>,
}

/// A run that has ended.
pub(super) struct Ended {
    /// Its place in the batch or the group.
    pub(super) place: usize,
    /// The time of its trigger in the log.
    pub(super) logged: Option<u64>,
    /// How long it has waited for its caller to want more answers.
    pub(super) paused: Duration,
    pub(super) has_failed: bool,
}

fn now() -> u64 {
    micros(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

fn micros(time: Duration) -> u64 {
    time.as_micros() as u64
}

impl Costs {
    pub(super) fn receive(&mut self, arrivals: Vec<Arrival>) {
        (self.is_wanted, self.arrivals) = (true, arrivals);
    }

    pub(super) fn begin_run(&mut self, run: &RunState) {
        self.began = self.is_wanted.then(|| (now(), run.commits.time));
        self.name.clear();
        self.restart_run();
    }

    /// Forgets the facts that were looked at, as when the machine takes over from the evaluator.
    pub(super) fn restart_run(&self) {
        scans::drain(drop);
    }

    /// Names the running goal by the predicate of the program that it calls.
    pub(super) fn name_goal(&mut self, (name, arity): (&str, usize)) {
        self.add_to_name(Some((name, arity)));
    }

    /// Names the running handler by the kind of its trigger.
    pub(super) fn name_handler(&mut self, trigger: &Trigger) {
        let about = trigger.properties().about;
        // Only the functor of a compound is no value.
        let (kind, about) = match about.and_then(workflow_in) {
            Some([_, key, _]) => ("workflow", shape::functor(key).filter(|it| it.1 > 0)),
            None if matches!(trigger, Trigger::Activity { .. }) => {
                ("activity", about.and_then(shape::functor).filter(|it| it.1 > 0))
            }
            None if trigger.heard().is_some() => ("datagram", about.and_then(shape::predicate)),
            None if matches!(trigger, Trigger::Recorded { .. }) => ("letter", None),
            None => (trigger.variant(), about.and_then(shape::predicate)),
        };
        self.name.push_str(kind);
        self.name.make_ascii_lowercase();
        self.name.extend(about.map(|_| ' '));
        self.add_to_name(about);
    }

    fn add_to_name(&mut self, functor: Option<(&str, usize)>) {
        if let Some((name, arity)) = functor {
            let name = &name[..name.floor_char_boundary(MAX_NAME_BYTES)];
            _ = write!(self.name, "{name}/{arity}");
        }
    }

    /// Gives what a run has written since a point to its span, if it has one.
    pub(super) fn note_span(&self, facts: &mut Facts, place: usize, since: Savepoint) {
        let arrival = self.arrivals.get(place).filter(|it| !it.trace.is_empty());
        if let Some(arrival) = arrival.filter(|_| facts.savepoint() != since) {
            // The writes of a command that is full matter more than their trace.
            drop(facts.note(&causes::trace_note(&arrival.trace)));
        }
    }

    pub(super) fn end_run(&mut self, run: &RunState, ended: &Ended) {
        let Some((began, committed)) = self.began.take() else { return };
        let waited = run.commits.time.saturating_sub(committed) + ended.paused;
        let engine = now().saturating_sub(began).saturating_sub(micros(waited));
        let arrival = self.arrivals.get(ended.place);
        let since =
            ended.logged.or(arrival.map(|it| it.since)).filter(|it| (1..began).contains(it));
        let since = since.unwrap_or(began);
        let name = match self.name.as_str() {
            name if name.is_empty() || self.costs.len() >= MAX_NAMES => "other",
            name => name,
        };
        let at = self.costs.iter().position(|it| it.0.name == name).unwrap_or_else(|| {
            self.costs.push((Cost { name: name.to_owned(), ..Cost::default() }, Vec::new()));
            self.costs.len() - 1
        });
        let (cost, counts) = &mut self.costs[at];
        cost.runs += 1;
        cost.queue += began.saturating_sub(since.max(self.repeated_at));
        cost.engine += engine;
        scans::drain(|it| scans::add(counts, &it.predicate, it.given, it.sums));
        let is_traced = arrival.is_some_and(|it| !it.trace.is_empty());
        if !is_traced && cost.timed.last().is_some_and(|it| it.engine >= engine) {
            return;
        }
        cost.timed.pop_if(|it| it.arrival.trace.is_empty());
        let arrival = Arrival { since, ..arrival.cloned().unwrap_or_default() };
        cost.timed.push(Timed { arrival, began, engine, has_failed: ended.has_failed });
    }

    /// Returns the frame about the runs that have ended, if there are any. `is_repeated` if they will run again.
    pub(super) fn take_frame(
        &mut self,
        facts: &Facts,
        run: &mut RunState,
        are_handlers: bool,
        is_repeated: bool,
    ) -> Option<FromEngine> {
        let Commits { time, conflicts, keys } = std::mem::take(&mut run.commits);
        if self.costs.is_empty() {
            return None;
        }
        let ended = now();
        self.repeated_at = if is_repeated { ended } else { 0 };
        let with_scans = |(cost, counts): (Cost, Vec<Count>)| Cost {
            scans: counts.iter().map(|it| scan(facts, it)).collect(),
            ..cost
        };
        let costs = self.costs.drain(..).map(with_scans).collect();
        let spent = Spent {
            are_handlers,
            costs,
            commit: micros(time),
            ended,
            conflicts,
            keys,
            is_repeated,
        };
        Some(FromEngine::Spent { spent })
    }
}

fn scan(facts: &Facts, &Count { ref predicate, given, sums }: &Count) -> Scan {
    let scans::Sums { scanned, matched, lacks_key } = sums;
    let name = |n: usize| {
        let mut all = facts.invariants.relations.iter();
        let relation =
            all.find(|it| it.name() == &*predicate.name && it.arity() == predicate.arity as usize);
        relation.map_or_else(|| (n + 1).to_string(), |it| it.record.columns[n].name.clone())
    };
    let is_wasteful = lacks_key || scanned >= MIN_SCANNED && scanned >= MIN_WASTE * matched;
    // The first argument is a key already.
    let by = (1..u32::BITS as usize).filter(|n| is_wasteful && given >> n & 1 == 1).map(name);
    Scan { predicate: predicate.to_string(), scanned, matched, by: by.collect() }
}
