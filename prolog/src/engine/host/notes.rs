//! Writes the [`RunNote`] of each goal that has written, and of each handler that has something to record.

use super::{Host, Reply};
use crate::engine::run::{Mark, Phase};
use crate::frame::Trigger;
use crate::terms::arguments::renumber_variables;
use bytes::Bytes;
use synod_core::kb::{Indicator, Position};
use synod_core::runs::{Input, RunNote, Work};
use synod_core::transaction::Savepoint;
use synod_term::{MAX_TERM_BYTES, Term};

/// The most bytes of a note. Sealed, it still has to be a term.
const MAX_NOTE_BYTES: usize = 512 << 10;
/// The most bytes of a note that goes beyond the limit of a transaction, into the room that a command has beside it.
const MAX_EXCESS_BYTES: usize = 4 << 10;
/// The most bytes of a goal's name in its note.
const MAX_NAME_BYTES: usize = 255;
/// Added to the numbers of an input's variables, so that they differ from those of the answers on the tape.
const INPUT_VARIABLES: u32 = MAX_TERM_BYTES as u32 / 2;

/// An encoded note.
#[derive(Debug)]
pub(super) struct Note {
    pub(super) bytes: Bytes,
    kinds: Kinds,
}

impl Note {
    fn of(note: RunNote) -> Option<Self> {
        let is_recorded = matches!(note.input, Input::Recorded(_));
        let kinds =
            Kinds { recorded: is_recorded, unrecorded: !is_recorded, entangled: note.is_entangled };
        let bytes = note.note().encode().ok().filter(|it| it.len() <= MAX_NOTE_BYTES)?.into();
        Some(Self { bytes, kinds })
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        Self::of(RunNote::decode(bytes)?)
    }
}

/// Which kinds of runs a command has.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Kinds {
    recorded: bool,
    unrecorded: bool,
    entangled: bool,
}

impl Kinds {
    /// Adds a run, unless a rebuild would then have to run some calls again and carry the writes of others over, without a
    /// way to tell whose writes are whose.
    fn admit(&mut self, run: Self) -> bool {
        let recorded = self.recorded || run.recorded;
        let unrecorded = self.unrecorded || run.unrecorded;
        let entangled = self.entangled || run.entangled;
        let is_divisible = !(recorded && unrecorded && entangled);
        if is_divisible {
            *self = Self { recorded, unrecorded, entangled };
        }
        is_divisible
    }
}

impl Host {
    /// Takes the principal functor of the running goal. Replies whether the whole goal is needed, for its note or for its secrets.
    pub(super) fn name_goal(&mut self, name: &str, arity: u32) -> Reply {
        let access = &self.loading.access;
        let is_call = self.group.is_transactional && access.is_of_program(name, arity);
        let input = match is_call && self.loading.records_all {
            false => Input::Absent,
            true if access.has_secret(name, arity) => Input::Secret,
            // Until the goal arrives, which it does not if it is no term that can be stored.
            true => Input::TooLarge,
        };
        self.taking.is_recorded = input == Input::TooLarge;
        let of = Indicator::new(&name[..name.floor_char_boundary(MAX_NAME_BYTES)], arity);
        self.goals.work = Some((if is_call { Work::Call(of) } else { Work::Goal(of) }, input));
        (self.taking.is_recorded || access.has_any_secret()).into()
    }

    /// Takes the running goal, before it has bound anything.
    pub(super) fn take_goal(&mut self, goal: &Term) {
        let (name, arity) = goal.predicate().unwrap_or(("call", 1));
        self.name_goal(name, arity as u32);
        self.take_secrets(goal);
        if let (Some((_, input)), true) = (&mut self.goals.work, self.taking.is_recorded) {
            *input = Input::Recorded(renumber_variables(goal.clone(), INPUT_VARIABLES));
        }
    }

    /// Returns the note of the running goal, if that has written since a point.
    pub(super) fn goal_note(&mut self, since: Savepoint) -> Option<Note> {
        if self.facts.savepoint() == since || self.repeats_runs() || self.run.recorded.is_some() {
            return None;
        }
        // A call has one note, and a query one for each of its transactions.
        let work = self.goals.work.take_if(|_| self.group.is_transactional);
        let (work, input) = work.or_else(|| self.goals.work.clone())?;
        let (caller, is_first) = (self.who_calls(), since == Savepoint::default());
        self.note_of((work, input), caller.unwrap_or(Term::EMPTY), Some(since), is_first)
    }

    /// Writes the note of the member that has just ended. Returns false if the member has to wait for the next group.
    pub(super) fn note_member(&mut self, mark: Mark) -> bool {
        let note = self.goals.note_of_fork.take().or_else(|| self.goal_note(mark.savepoint));
        let Some(note) = note else { return true };
        let fits = (mark.savepoint == Savepoint::default() || self.has_room_for(&note))
            && self.group.kinds.admit(note.kinds);
        if fits {
            self.facts.add_run_note(note.bytes);
        }
        fits
    }

    /// Returns the note of the handler that has just ended. `writes` is where its writes begin, unless they are to be undone.
    pub(super) fn handler_note(&self, writes: Option<Savepoint>, is_first: bool) -> Option<Note> {
        let (trigger, tape) = (self.batch.handled_trigger()?, &self.taking.tape);
        let is_change = self.taking.is_recorded && matches!(trigger, Trigger::Changed { .. });
        let has_record = if self.taking.is_recorded { !tape.is_empty() } else { tape.has_ids() };
        let is_due =
            has_record || is_change && writes.is_some_and(|it| it != self.facts.savepoint());
        if !is_due || self.taking.is_repeated || self.run.phase != Phase::Handler {
            return None;
        }
        let work = match trigger.has_position() {
            true => trigger.position().map(|at| Work::At(Position { index: at.index, n: at.n }))?,
            false => Work::Nth(self.batch.ended_without_position()),
        };
        // The log has the change, but not who has watched it.
        let change = is_change.then(|| trigger.value().decode()).flatten();
        let change = change.map(|it| Input::Recorded(renumber_variables(it, INPUT_VARIABLES)));
        self.note_of((work, change.unwrap_or(Input::Absent)), Term::EMPTY, writes, is_first)
    }

    pub(super) fn has_room_for(&self, note: &Note) -> bool {
        self.facts.view().has_room_for(note.bytes.len())
    }

    /// Returns the trigger of the run and what it has written, whose subjects seal its record.
    fn touched(&self, writes: Option<Savepoint>) -> Vec<Bytes> {
        let written = writes.map(|it| self.facts.view().touched_since(&self.facts.replica.kb, it));
        let trigger = self.batch.handled_trigger().and_then(crate::trigger_term);
        written.into_iter().flatten().chain(trigger.map(Bytes::from)).collect()
    }

    /// Only the first run of a command goes without its record for lack of room: any other can begin the next command.
    fn note_of(
        &self,
        (work, input): (Work, Input),
        caller: Term,
        writes: Option<Savepoint>,
        is_first: bool,
    ) -> Option<Note> {
        let is_entangled =
            !is_first && writes.is_some_and(|it| self.facts.view().undoes_before(it));
        let is_acted = self.goals.acted.is_some();
        // The instances of an agent have one program.
        let agent = self.agent().split('@').next().unwrap_or_default();
        let note = |input, taken| {
            let (agent, work, caller) = (agent.to_owned(), work.clone(), caller.clone());
            let mut note = RunNote {
                agent,
                work,
                is_entangled,
                caller,
                is_acted,
                input,
                taken: Term::list(taken),
            };
            self.facts.replica.subjects.list_in(&mut note, || self.touched(writes));
            Note::of(note)
        };
        let fits =
            |it: &Note| !is_first || it.bytes.len() <= MAX_EXCESS_BYTES || self.has_room_for(it);
        let tape = &self.taking.tape;
        let taken = match input {
            Input::Secret | Input::TooLarge => Some(Vec::new()),
            _ if self.taking.is_recorded => tape.record(),
            _ => Some(tape.record_of_ids()),
        };
        let whole = taken.and_then(|taken| note(input, taken)).filter(fits);
        whole
            .or_else(|| note(Input::TooLarge, tape.record_of_ids()).filter(fits))
            .or_else(|| note(Input::TooLarge, Vec::new()))
    }
}
