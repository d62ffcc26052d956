//! The requests whose replies do not follow from the facts. Each is served from the run's [`Tape`] if an earlier run has made
//! it, and is carried out otherwise. A run that repeats a past one then says what its record lacks.

mod calls;
mod chance;
mod outside;

use super::tape::{Key, Tape, Value};
use super::{Host, Reply};
use crate::engine::run::Phase;
use crate::frame::{Effect, Trigger};
use crate::terms::arguments::{arguments, chars, items};
use crate::terms::errors::{self, Ball};
pub(super) use chance::seed;
use std::collections::{BTreeMap, BTreeSet};
use synod_term::Term;

/// The most calls of an activity's goal that are kept for its run after a conflict, however large their answers are.
pub(super) const MAX_ATTEMPT_CALLS: usize = 4096;
/// The most things that one run names as unrecorded.
const MAX_LACKS: usize = 16;
/// The requests without a key that take something from outside, or act there.
const TAKES: [&str; 11] = [
    "call",
    "call_more",
    "http",
    "udp_request",
    "outside",
    "addresses",
    "new_id",
    "seed",
    "next_seed",
    "own_seed",
    "halt",
];
/// The key of `event_time/1`.
pub(super) const EVENT_TIME: Key = Key::named("event_time");

/// What the running handler or goal takes from outside.
#[derive(Debug, Default)]
pub(super) struct Taking {
    pub(super) tape: Tape,
    /// Whether the whole tape goes into the log.
    pub(super) is_recorded: bool,
    /// Whether the run repeats a past one, and what it has then asked for beyond the record.
    pub(super) is_repeated: bool,
    pub(super) lacks: BTreeSet<String>,
    /// How many replies other agents and systems have given, and whether an agent is among them.
    pub(super) calls: usize,
    pub(super) has_called_agent: bool,
    /// The calls with further answers, by the numbers that the program knows.
    open: BTreeMap<u64, calls::OpenCall>,
    /// The goals of `once_outside/2` that run. A later run passes them over, so nothing that they take is kept.
    outside: Vec<outside::Running>,
    /// The goal of the next one, as it is before it runs.
    outside_goal: Option<Term>,
    /// Whether the machine's random numbers follow from a seed on the tape, or from the program's own.
    is_seeded: bool,
}

impl Taking {
    /// Prepares another run of the same handler or goal.
    pub(super) fn rewind(&mut self, are_calls_open: bool) {
        self.tape.rewind(are_calls_open);
        self.outside.clear();
        (self.calls, self.is_seeded) = (0, false);
    }

    /// Notes that the run takes something for which there is no record.
    pub(super) fn lack(&mut self, what: impl FnOnce() -> String) {
        if self.is_repeated && self.lacks.len() < MAX_LACKS {
            self.lacks.insert(what());
        }
    }

    /// Whether what the run takes now is of use to a later run.
    pub(super) fn keeps(&self) -> bool {
        self.outside.is_empty()
    }
}

/// Returns the key of a request that has one reply.
fn key_of(name: &str, args: &[Term]) -> Option<Key> {
    let parts: Vec<&Term> = match (name, args) {
        ("time", []) => return Some(Key::named("time")),
        ("node", []) => return Some(Key::named("node")),
        // The machine has read the value itself.
        ("observed", [what, _]) => vec![what],
        // The error of a malformed request shows its options, and another run finds it again.
        ("http", [url, options, ..]) if synod_http::Request::read(url, options).is_ok() => {
            let is_sent = |it: &&Term| it.predicate() != Some(("timeout", 1));
            items(options).iter().filter(is_sent).chain([url]).collect()
        }
        ("call_all", [calls, wanted, _]) => items(calls).iter().chain([wanted]).collect(),
        ("about", [what]) if matches!(what.predicate()?.0, "old_facts" | "new_facts") => {
            return None;
        }
        ("about" | "fate" | "capability" | "caller_claim", _) => args.iter().collect(),
        _ => return None,
    };
    let parts: Option<Vec<_>> = parts.into_iter().map(|it| it.encode().ok()).collect();
    Some(Key::hashed(name, parts?))
}

/// Says what such a request asks for, without any data of the run.
fn described(name: &str, args: &[Term]) -> String {
    let first = args.first().unwrap_or(const { &Term::EMPTY });
    match (name, first.predicate().map_or("", |it| it.0)) {
        ("observed", "uuid" | "uuid_bytes") => "random UUIDs".to_owned(),
        ("observed", "seed") => chance::RANDOM_NUMBERS.to_owned(),
        ("observed", "statistics") => "statistics/2".to_owned(),
        ("time" | "observed", _) => "the clock".to_owned(),
        ("node", _) => "this_node/1".to_owned(),
        ("http", _) => "HTTP requests".to_owned(),
        ("call_all", _) => {
            let agent = items(first).first().and_then(|call| arguments(call).first());
            format!("calls to {}", agent.map(chars).unwrap_or_default())
        }
        ("fate", _) => "outcome/2".to_owned(),
        ("caller_claim", _) => "the caller's claims".to_owned(),
        (_, question) => format!("the node's answer to {question}"),
    }
}

impl Host {
    /// Begins the tape of the trigger whose handler is next.
    pub(super) fn begin_taking(&mut self) {
        let trigger = self.batch.handled_trigger();
        let record = trigger.and_then(Trigger::position).map(|it| &it.taken);
        let record =
            record.filter(|it| !it.is_empty()).and_then(|it| Term::decode_spelled(it).ok());
        let is_repeated = self.repeats_runs() || trigger.is_some_and(Trigger::is_past);
        self.taking = Taking {
            tape: record.as_ref().map(Tape::of_record).unwrap_or_default(),
            is_recorded: self.loading.records_all && !is_repeated,
            is_repeated,
            ..Taking::default()
        };
    }

    /// Whether this is the engine of a replay or a rebuild.
    pub(super) fn repeats_runs(&self) -> bool {
        self.batch.is_fixed || self.start.alias.is_some()
    }

    /// Tells the node what the handler that has just ended has taken beyond its record.
    pub(super) fn report_lacks(&mut self) {
        let lacks = std::mem::take(&mut self.taking.lacks);
        // Past the limit of effects, too: without them a rebuild would pass for exact.
        self.run.effects.extend(lacks.into_iter().map(|what| Effect::Unrecorded { what }));
    }

    /// Whether a request would be served from the tape.
    pub(super) fn is_on_tape(&self, name: &str, args: &[Term]) -> bool {
        let key = match (name, args) {
            ("outside", [key]) => outside::key_of(key).ok(),
            _ => key_of(name, args).or_else(|| self.key_of_call(name, args)),
        };
        key.is_some_and(|key| self.taking.tape.peek(&key).is_some())
    }

    /// Does the work of [`Host::request`].
    pub(super) fn carry_out(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        self.check_unstored(name, args)?;
        if self.is_searching() && (TAKES.contains(&name) || key_of(name, args).is_some()) {
            return Err(errors::permission("call", "outside", Term::atom("search")));
        }
        // A handler never has claims.
        let is_known = name == "caller_claim" && !self.has_claims();
        let Some(key) = key_of(name, args).filter(|_| !is_known) else {
            return self.carry_out_now(name, args);
        };
        let is_constant = matches!(name, "node" | "caller_claim");
        if is_constant && let Some(Value::Reply(reply)) = self.taking.tape.first_taken(&key) {
            return reply.clone().map(Reply::Term);
        }
        let reply = match self.taking.tape.take(&key) {
            Some(Value::Reply(reply)) => reply,
            _ => {
                self.taking.lack(|| described(name, args));
                match self.carry_out_now(name, args) {
                    Ok(Reply::Term(term)) => Ok(term),
                    Ok(other) => return Ok(other),
                    Err(ball) => Err(ball),
                }
            }
        };
        let is_call = matches!(name, "http" | "call_all");
        if let ("call_all", [calls, ..]) = (name, &*args) {
            self.taking.has_called_agent = true;
            self.note_asked(|| {
                items(calls).iter().filter_map(|it| it.parts().nth(1).cloned()).collect()
            });
        }
        self.keep_taken(key, is_call, || Value::Reply(reply.clone()));
        reply.map(Reply::Term)
    }

    /// Precedes the reply to a call of other agents.
    fn note_asked(&mut self, goals: impl FnOnce() -> Vec<Term>) {
        if self.taking.is_recorded && self.taking.keeps() && !self.taking.tape.is_full() {
            self.taking.tape.note_asked(goals());
        }
    }

    /// Puts a reply on the tape. `is_call` if making its request again would repeat what another agent or system has done.
    fn keep_taken(&mut self, key: Key, is_call: bool, value: impl FnOnce() -> Value) {
        self.taking.calls += usize::from(is_call);
        let is_needed =
            is_call && self.is_atomic_attempt() && self.taking.calls <= MAX_ATTEMPT_CALLS;
        if self.taking.keeps() && self.run.phase != Phase::Loading {
            self.taking.tape.keep(key, is_needed, value);
        }
    }

    /// Keeps the time that a goal or the handler of a change is told. The commit has a later one.
    pub(super) fn keep_event_time(&mut self, time: u64) {
        if self.taking.is_recorded && self.taking.tape.first_taken(&EVENT_TIME).is_none() {
            self.keep_taken(EVENT_TIME, false, || Value::Reply(Ok(Term::integer(time))));
        }
    }
}
