//! The requests whose replies do not follow from the facts. Each is served from the run's [`Tape`] if an earlier run
//! has made it, and is carried out otherwise. A run that repeats a past one then says what its record lacks. The caller
//! looks here before it asks anybody, has each reply kept, and rewinds the tape before another run of the same handler
//! or goal.

mod calls;
mod chance;
mod outside;

use super::lists::Batch;
use super::program::Program;
use super::tape::{Key, Tape, Value};
use crate::engine::request::{Class, Request, Taped};
use crate::engine::run::RunState;
use crate::frame::{Effect, Start, Trigger};
use crate::terms::arguments::{arguments, chars, items, number};
use crate::terms::errors::Ball;
pub(super) use calls::AnswerSource;
pub(super) use chance::{Seeds, seed};
pub(super) use outside::outside_key;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use synod_term::Term;

/// The most calls of an activity's goal that are kept for its run after a conflict, however large their answers are.
pub(super) const MAX_ATTEMPT_CALLS: usize = 4096;
/// The most things that one run names as unrecorded.
const MAX_LACKS: usize = 16;
/// The key of `event_time/1`.
const EVENT_TIME: Key = Key::named("event_time");

/// What the running handler or goal takes from outside.
#[derive(Debug, Default)]
pub(super) struct Taking {
    tape: Tape,
    /// Whether the whole tape goes into the log.
    is_recorded: bool,
    /// Whether the run repeats a past one, and what it has then asked for beyond the record.
    is_repeated: bool,
    lacks: BTreeSet<String>,
    /// How many replies other agents and systems have given, and whether an agent is among them.
    calls: usize,
    has_called_agent: bool,
    /// The calls with further answers, by the numbers that the program knows.
    open: BTreeMap<u64, calls::OpenCall>,
    /// The goals of `once_outside/2` that run. A later run passes them over, so nothing that they take is kept.
    outside: Vec<outside::Running>,
    /// The goal of the next one, as it is before it runs.
    outside_goal: Option<Term>,
    /// Whether the machine's random numbers follow from a seed on the tape, or from the program's own.
    is_seeded: bool,
    /// The node's last reply for `as_of/2` in this run, and that in the run before. It names a file, so it is not for the tape.
    past_base: Option<PastBase>,
    earlier_past_base: Option<PastBase>,
}

/// An index, and the file with the state at that index.
type PastBase = (u64, Result<PathBuf, Ball>);

/// What decides whether a reply is put on the tape.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Keeping {
    /// Nothing is kept while the program loads.
    pub(super) is_loading: bool,
    /// The calls of an activity's transaction are kept even if the tape is full.
    pub(super) is_atomic_attempt: bool,
}

impl Taking {
    /// Begins the tape of the trigger whose handler is next.
    pub(super) fn begin(&mut self, start: &Start, program: &Program, batch: &Batch) {
        let trigger = batch.handled_trigger();
        let record = trigger.and_then(Trigger::position).map(|it| &it.taken);
        let record =
            record.filter(|it| !it.is_empty()).and_then(|it| Term::decode_spelled(it).ok());
        let is_repeated = batch.repeats_runs(start) || trigger.is_some_and(Trigger::is_past);
        *self = Self {
            tape: record.as_ref().map(Tape::of_record).unwrap_or_default(),
            is_recorded: program.records_all() && !is_repeated && !batch.has_secret_trigger(),
            is_repeated,
            ..Self::default()
        };
    }

    /// Prepares another run of the same handler or goal.
    pub(super) fn rewind(&mut self, are_calls_open: bool) {
        self.tape.rewind(are_calls_open);
        self.outside.clear();
        self.earlier_past_base = self.past_base.take();
        (self.calls, self.is_seeded) = (0, false);
    }

    /// Returns the reply that an earlier run has got, and that this one gets in place of a new one.
    pub(super) fn take_reply(&mut self, key: &Key) -> Option<Result<Term, Ball>> {
        let Value::Reply(reply) = self.tape.take(key)? else { return None };
        Some(reply)
    }

    /// Returns the file with the state at an index. The node may have to replay its log for that, so it is not asked again
    /// for the file that the run before has just got.
    pub(super) fn past_base(
        &mut self,
        index: u64,
        ask: impl FnOnce() -> Result<PathBuf, Ball>,
    ) -> Result<PathBuf, Ball> {
        let earlier = self.earlier_past_base.take_if(|it| it.0 == index).map(|it| it.1);
        // The node keeps only some of these files.
        let is_there = |it: &Result<PathBuf, Ball>| it.as_ref().map_or(true, |it| it.exists());
        let base = earlier.filter(is_there).unwrap_or_else(ask);
        self.past_base = Some((index, base.clone()));
        base
    }

    /// Notes that the run takes something for which there is no record.
    pub(super) fn lack(&mut self, what: impl FnOnce() -> String) {
        if self.is_repeated && self.lacks.len() < MAX_LACKS {
            self.lacks.insert(what());
        }
    }

    /// Precedes the reply to a call of other agents.
    pub(super) fn note_asked(&mut self, goals: impl FnOnce() -> Vec<Term>) {
        self.has_called_agent = true;
        if self.is_recorded && self.keeps() && !self.tape.is_full() {
            self.tape.note_asked(goals());
        }
    }

    /// Puts a reply on the tape. `is_call` if making its request again would repeat what another agent or system has done.
    pub(super) fn keep(
        &mut self,
        keeping: Keeping,
        key: Key,
        is_call: bool,
        value: impl FnOnce() -> Value,
    ) {
        self.calls += usize::from(is_call);
        let is_needed = is_call && keeping.is_atomic_attempt && self.calls <= MAX_ATTEMPT_CALLS;
        if self.keeps() && !keeping.is_loading {
            self.tape.keep(key, is_needed, value);
        }
    }

    /// Keeps the time that a goal or the handler of a change is told. The commit has a later one.
    pub(super) fn keep_event_time(&mut self, keeping: Keeping, time: u64) {
        if self.is_recorded && self.tape.first_taken(&EVENT_TIME).is_none() {
            self.keep(keeping, EVENT_TIME, false, || Value::Reply(Ok(Term::integer(time))));
        }
    }

    pub(super) fn take_id(&mut self) -> Option<u64> {
        self.tape.take_id()
    }

    pub(super) fn keep_id(&mut self, id: u64) {
        if self.keeps() {
            self.tape.keep_id(id);
        }
    }

    /// Drops the ids so far, which a committed transaction of the running goal has noted.
    pub(super) fn drop_ids(&mut self) {
        self.tape.drop_ids();
    }

    /// Tells the node what the handler that has just ended has taken beyond its record.
    pub(super) fn report_lacks(&mut self, run: &mut RunState) {
        let lacks = std::mem::take(&mut self.lacks);
        // Past the limit of effects, too: without them a rebuild would pass for exact.
        run.effects.extend(lacks.into_iter().map(|what| Effect::Unrecorded { what }));
    }

    /// Takes the names of what the run has asked for beyond its record.
    pub(super) fn take_lacks(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.lacks)
    }

    /// Whether a request would be served from the tape.
    pub(super) fn is_on_tape(&self, request: &Request<'_>) -> bool {
        let key = match request {
            Request::BeginOutside(key) => outside_key(key).ok(),
            _ => key_of(request, request.class()).or_else(|| self.key_of_call(request)),
        };
        key.is_some_and(|key| self.tape.peek(&key).is_some())
    }

    /// Returns the time that the past run was told, if its record has one.
    pub(super) fn past_event_time(&self) -> Option<u64> {
        let Value::Reply(Ok(time)) = self.tape.peek(&EVENT_TIME)? else { return None };
        number(time).ok()
    }

    pub(super) fn set_recorded(&mut self, is_recorded: bool) {
        self.is_recorded = is_recorded;
    }

    /// Notes that the run repeats a past one, although its trigger does not say so.
    pub(super) fn note_repeated(&mut self) {
        self.is_repeated = true;
    }

    pub(super) fn tape(&self) -> &Tape {
        &self.tape
    }

    pub(super) fn is_recorded(&self) -> bool {
        self.is_recorded
    }

    pub(super) fn is_repeated(&self) -> bool {
        self.is_repeated
    }

    pub(super) fn calls(&self) -> usize {
        self.calls
    }

    pub(super) fn has_called_agent(&self) -> bool {
        self.has_called_agent
    }

    /// Whether what the run takes now is of use to a later run.
    pub(super) fn keeps(&self) -> bool {
        self.outside.is_empty()
    }
}

/// Returns the key of a request of this class, if the tape has one reply for it.
pub(super) fn key_of(request: &Request<'_>, class: Class) -> Option<Key> {
    match class.taped() {
        Taped::Reply | Taped::Constant => {}
        Taped::Itself | Taped::Never => return None,
    }
    // Time limits do not count.
    let parts: Vec<&Term> = match request {
        // The machine has read the value itself.
        Request::Observed(what, _) => vec![what],
        Request::Http(url, options, _) => {
            // The error of a malformed request shows its options, and another run finds it again.
            synod_http::Request::read(url, options).ok()?;
            let is_sent = |it: &&Term| it.predicate() != Some(("timeout", 1));
            items(options).iter().filter(is_sent).chain([&**url]).collect()
        }
        Request::CallAll(calls, wanted, _) => items(calls).iter().chain([&**wanted]).collect(),
        _ => request.arguments(),
    };
    if parts.is_empty() {
        return Some(Key::named(request.name()));
    }
    let parts: Option<Vec<_>> = parts.into_iter().map(|it| it.encode().ok()).collect();
    Some(Key::hashed(request.name(), parts?))
}

/// Says what such a request asks for, without any data of the run.
pub(super) fn described(request: &Request<'_>) -> String {
    let subject = request.arguments().first().and_then(|it| it.predicate()).map(|it| it.0);
    match (request, subject) {
        (Request::Observed(..), Some("uuid" | "uuid_bytes")) => "random UUIDs".to_owned(),
        (Request::Observed(..), Some("seed")) => chance::RANDOM_NUMBERS.to_owned(),
        (Request::Observed(..), Some("statistics")) => "statistics/2".to_owned(),
        (Request::Time | Request::Observed(..), _) => "the clock".to_owned(),
        (Request::Node, _) => "this_node/1".to_owned(),
        (Request::Http(..), _) => "HTTP requests".to_owned(),
        (Request::CallAll(calls, ..), _) => {
            let agent = items(calls).first().and_then(|call| arguments(call).first());
            format!("calls to {}", agent.map(chars).unwrap_or_default())
        }
        (Request::Fate(_), _) => "outcome/2".to_owned(),
        (Request::CallerClaim(_), _) => "the caller's claims".to_owned(),
        _ => format!("the node's answer to {}", subject.unwrap_or(request.name())),
    }
}
