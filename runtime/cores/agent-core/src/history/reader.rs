//! Applies the commands of a log, and finds the runs in each.

use super::run::{Run, notes_in, taken_by, timed};
use super::tally::Reason;
use super::waiting::{Slot, Waiting};
use super::{goals, parts};
use crate::letters::UNRECORDED;
use crate::partitions::Router;
use crate::selection::{Watches, trigger_of};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use synod_core::agenda::{result_in, time_in};
use synod_core::apply::{Change, Effect, Outcome, State};
use synod_core::command::{Command, Origin, split_name, whole_name};
use synod_core::kb::Position;
use synod_core::runs::{Input, RunNote, Work};
use synod_core::subject::{FORGOTTEN, KeyId, Opened, Subjects, find_keys, number_in};
use synod_engine_api::frame::Trigger;
use synod_term::shape;

/// The number of the first run that is passed over. No command has so many others.
const FIRST_PASSED: u32 = 1 << 30;

/// Reads what one agent has done.
#[derive(Debug)]
pub struct History {
    agent: String,
    /// The state after the last command.
    pub state: State,
    /// The subjects of the space, if their keys are at hand.
    pub subjects: Option<Arc<Subjects>>,
    /// What the program watches, if the reader follows that. Otherwise only recorded changes are triggers.
    pub watches: Option<Watches>,
    /// Whether datagrams are read as for SWI-Prolog.
    pub is_swi: bool,
    /// Events before this position are left out.
    pub(super) start: Position,
    /// The agent handles no further event before this position.
    pub(super) cursor: Position,
    pub(super) waiting: Waiting,
    last_event: Option<Position>,
    /// The keys that the log has destroyed so far, and at which index.
    destroyed: BTreeMap<KeyId, u64>,
}

/// A command, and the runs in it.
#[derive(Debug, Default)]
pub struct Commit {
    /// Its index.
    pub index: u64,
    /// The time of its runs.
    pub time: u64,
    /// The command, if it has taken effect at this index.
    pub command: Option<Command>,
    /// What it has changed, as far as that can be read.
    pub change: Option<Arc<Change>>,
    /// Whether it is of the agent's handlers.
    pub is_of_handlers: bool,
    /// In their order.
    pub runs: Vec<Run>,
    /// Events that the agent has not handled and never will, or for which there is no more room.
    pub passed: Vec<Run>,
    /// Whether more than [`History::MAX_WAITING_BYTES`] have waited.
    pub is_overfull: bool,
    /// Whether a trigger of its handlers is about a subject that was forgotten afterwards.
    pub has_forgotten: bool,
    /// Whether its handlers may have had events from before the first one that was read.
    pub has_earlier_events: bool,
}

/// What a command says of the agent's handlers.
struct Handled<'a> {
    partition: u32,
    version: u64,
    moved: Range<Position>,
    unpositioned: &'a [Bytes],
}

impl History {
    /// The most bytes of events that wait for the agent, which may have been stopped for long.
    pub const MAX_WAITING_BYTES: usize = 1 << 30;

    /// Begins after a state.
    pub fn new(agent: &str, mut state: State, subjects: Option<Arc<Subjects>>) -> Self {
        state.skip_changes(false);
        let mut waiting = Waiting::default();
        waiting.set_router(Router::of(&state, agent));
        // The cursor of a new log stands before its first command.
        let start = Position { index: if state.index() > 0 { state.index() + 1 } else { 0 }, n: 0 };
        Self {
            agent: agent.to_owned(),
            state,
            subjects,
            watches: None,
            is_swi: false,
            start,
            cursor: Position::default(),
            waiting,
            last_event: None,
            destroyed: BTreeMap::new(),
        }
    }

    /// Returns the agent's name.
    pub fn agent(&self) -> &str {
        &self.agent
    }

    /// Applies the next command; `stamp` is that of its batch.
    pub fn apply(&mut self, stamp: u64, bytes: &Bytes) -> Commit {
        let applied = self.state.apply_with_replacements(stamp, bytes);
        let parts = applied.change.as_ref().filter(|_| applied.is_break).map(parts::ends_in);
        let (index, time) = (applied.index, applied.time);
        let change = applied.change.map(|change| self.open(change));
        let mut commit = Commit { index, time, change, ..Commit::default() };
        // A command that was sent twice has the index of its first copy.
        let is_done = applied.outcome == Outcome::Committed(index);
        let command = is_done.then(|| Command::decode(bytes).ok()).flatten();
        if let Some(handled) = command.as_ref().and_then(|it| self.handled_by(it)) {
            self.add_handlers(&mut commit, &handled);
        } else if let Some(change) = &commit.change {
            commit.runs = match parts {
                Some(ends) => parts::runs_in(change, &ends),
                None => goals::runs_in(change, &self.agent),
            };
        }
        if self.subjects.as_ref().is_none_or(|it| it.keys.is_missing()) {
            let reasons = commit.runs.iter_mut().flat_map(|run| &mut run.carried);
            reasons.filter(|it| it.0 == Reason::Forgotten).for_each(|it| it.0 = Reason::Sealed);
        }
        commit.runs.retain_mut(|run| self.drop_forgotten(run));
        for at in commit.runs.iter_mut().filter_map(|run| run.trigger.position_mut()) {
            (at.committed_at, at.committed_level) = (time, self.state.level().0);
        }
        if matches!(command, Some(Command::Claim(_) | Command::Exchange(_))) {
            self.waiting.set_router(Router::of(&self.state, &self.agent));
        }
        // Until then the agent may still move its cursor back.
        if commit.is_of_handlers || applied.is_break && self.state.has_begun(&self.agent) {
            self.cursor = self.cursor.max(self.state.cursor_of(&self.agent).unwrap_or_default());
        }
        commit.is_overfull = self.waiting.bytes > Self::MAX_WAITING_BYTES;
        let passed = (FIRST_PASSED..).zip(self.waiting.pass(self.cursor, Self::MAX_WAITING_BYTES));
        let run = |(n, slot): (u32, Option<Slot>)| {
            Some(Run::new(n, trigger_in(&slot?, self.is_swi, None)?))
        };
        Commit { passed: passed.filter_map(run).collect(), command, ..commit }
    }

    fn handled_by<'a>(&self, command: &'a Command) -> Option<Handled<'a>> {
        let (name, version, moved, unpositioned) = match command {
            Command::Letter(it) => {
                let is_start = shape::predicate(&it.event) == Some(("start", 0));
                let own = if is_start { std::slice::from_ref(&it.event) } else { &[] };
                (&it.agent, self.state.index() - 1, it.from..it.to, own)
            }
            Command::Transact(it) => match &it.origin {
                Origin::Agent { name, from, to, record, .. } => {
                    (name, it.version, *from..*to, &record.triggers[..])
                }
                _ => return None,
            },
            _ => return None,
        };
        let partition = split_name(name).1;
        (whole_name(name) == self.agent).then_some(Handled {
            partition,
            version,
            moved,
            unpositioned,
        })
    }

    fn add_handlers(&mut self, commit: &mut Commit, handled: &Handled<'_>) {
        commit.is_of_handlers = true;
        commit.has_earlier_events = handled.moved.start < handled.moved.end.min(self.start);
        let change = commit.change.clone();
        let mut effects = change.iter().flat_map(|it| &it.effects);
        let noted_time = effects.find_map(|(_, effect)| match effect {
            Effect::Noted { note } => time_in(note),
            _ => None,
        });
        commit.time = noted_time.unwrap_or(commit.time);
        let notes: Vec<RunNote> =
            change.iter().flat_map(|it| notes_in(it)).map(|it| it.1).collect();
        let mut is_too_large = notes.iter().any(|it| it.input == Input::TooLarge);
        for (n, term) in (0..).zip(handled.unpositioned) {
            is_too_large |= shape::predicate(term) == Some((UNRECORDED, 0));
            let position = timed(commit.time, notes.iter().find(|it| it.work == Work::Nth(n)));
            let term = self.open_term(term).map(Vec::from);
            commit.has_forgotten |= term.is_none();
            commit
                .runs
                .extend(term.map(|term| Run::new(n, Trigger::PastHandler { position, term })));
        }
        self.add_positioned(commit, handled, &notes);
        // Then a watch has called the handlers.
        let has_no_cause =
            commit.runs.is_empty() && !commit.has_forgotten && handled.moved.end > self.start;
        let has_written = |it: &Arc<Change>| it.predicates().next().is_some();
        if let Some(change) = change.filter(|it| is_too_large || has_no_cause && has_written(it)) {
            let why = if is_too_large { Reason::TooLarge } else { Reason::Unrecorded };
            let reasons = vec![(why, Some("on/1".to_owned()))];
            commit.runs = vec![Run::of_writes(0, &change, 0..change.effects.len(), reasons)];
        }
    }

    /// Adds the runs of the triggers that the cursor has moved over.
    fn add_positioned(&mut self, commit: &mut Commit, handled: &Handled<'_>, notes: &[RunNote]) {
        let placed = |note: &RunNote| if let Work::At(at) = note.work { Some(at) } else { None };
        let notes: BTreeMap<_, _> = notes.iter().filter_map(|it| Some((placed(it)?, it))).collect();
        commit.has_forgotten |= notes.values().any(|it| it.input == Input::Forgotten);
        let watched = notes.iter().map(|(at, note)| {
            let term = if let Input::Recorded(term) = &note.input { Some(term) } else { None };
            let position = timed(commit.time, Some(note));
            let term = term.and_then(|it| it.encode().ok());
            (*at, term.map(|term| Trigger::PastHandler { position, term }))
        });
        let mut triggers: BTreeMap<Position, Option<Trigger>> = watched.collect();
        // The agent has passed over what was forgotten at its version.
        let was_gone =
            |key: &KeyId| self.destroyed.get(key).is_some_and(|at| *at <= handled.version);
        for (slot, is_own) in self.waiting.take(handled.partition, &handled.moved) {
            let is_lost = slot.lost.as_ref().is_some_and(|keys| !keys.iter().any(was_gone));
            commit.has_forgotten |= is_lost;
            let is_selected = match (slot.effect(), &self.watches) {
                (
                    Some(Effect::Asserted { predicate, .. } | Effect::Retracted { predicate, .. }),
                    Some(watches),
                ) => watches.includes(predicate, slot.change.is_by(&self.agent)),
                _ => true,
            };
            let trigger = triggers.entry(slot.at).or_default();
            if is_own && is_selected {
                *trigger = trigger_in(slot, self.is_swi, notes.get(&slot.at).copied());
            }
        }
        let numbered = (handled.unpositioned.len() as u32..).zip(triggers.into_values());
        commit.runs.extend(numbered.filter_map(|(n, trigger)| Some(Run::new(n, trigger?))));
    }

    /// Returns a change as it was written, and keeps its triggers until the agent comes to them.
    fn open(&mut self, mut change: Change) -> Arc<Change> {
        // The handler of an event that waits may begin a watch. That is rare, and gets little of the room.
        let may_be_watched = self.last_event >= Some(self.cursor)
            && self.waiting.bytes < Self::MAX_WAITING_BYTES / 16
            || change.effects.iter().any(|(_, effect)| effect.is_trigger());
        let (mut triggers, mut bytes) = (Vec::new(), 0);
        for (n, effect) in &change.effects {
            let at = Position { index: change.index, n: *n };
            let (term, is_trigger) = match effect {
                Effect::Emitted { event } => (event, true),
                Effect::Noted { note } => {
                    (note, result_in(note).is_some_and(|it| it.0 == self.agent))
                }
                Effect::Asserted { predicate, fact, .. }
                | Effect::Retracted { predicate, fact, .. } => {
                    if let Some(id) =
                        (&*predicate.name == FORGOTTEN).then(|| number_in(fact)).flatten()
                    {
                        self.destroyed.entry(KeyId(id)).or_insert(change.index);
                    }
                    let is_watched = |it: &Watches| may_be_watched || it.includes(predicate, false);
                    (fact, self.watches.as_ref().is_some_and(is_watched))
                }
            };
            bytes += term.len() + size_of::<Effect>();
            self.last_event = effect.is_trigger().then_some(at).or(self.last_event);
            triggers.extend((is_trigger && at >= self.start).then(|| (*n, term.clone())));
        }
        let lost = self.subjects.as_ref().map(|it| it.open_change(&mut change)).unwrap_or_default();
        let (change, last) = (Arc::new(change), triggers.last().map(|(n, _)| *n));
        for (n, stored) in triggers {
            let mut keys = lost.binary_search(&n).is_ok().then(BTreeSet::new);
            keys.iter_mut().for_each(|keys| find_keys(&stored, keys));
            self.waiting.push(&change, n, keys, if Some(n) == last { bytes } else { 0 });
        }
        change
    }

    /// Returns a term as it was written, unless it is about a forgotten subject.
    pub fn open_term(&self, term: &Bytes) -> Option<Bytes> {
        self.subjects.as_ref().map_or(Opened::Same, |it| it.open(term)).of(term)
    }

    /// Drops the retractions of forgotten facts, which nobody has added again. Returns whether the run still matters.
    fn drop_forgotten(&self, run: &mut Run) -> bool {
        let Trigger::PastWrites { writes, .. } = &mut run.trigger else { return true };
        if let Some(subjects) = &self.subjects {
            writes.retain(|it| subjects.open(&it.fact) != Opened::Forgotten);
        }
        !writes.is_empty() || run.carried.iter().any(|it| it.0 != Reason::Foreign)
    }
}

fn trigger_in(slot: &Slot, is_swi: bool, note: Option<&RunNote>) -> Option<Trigger> {
    let (mut trigger, _) = trigger_of(&slot.change, slot.at.n, slot.effect()?, is_swi);
    if let Some(position) = trigger.position_mut() {
        position.taken = taken_by(note);
    }
    Some(trigger)
}
