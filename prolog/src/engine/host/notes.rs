//! Writes the [`RunNote`] of each goal that has written, and of each handler that has something to record. A rebuild
//! runs them again from these notes. A record that is too large is cut down in steps, so that it never fails a run. The
//! caller has a goal named before it runs, and adds each note to the facts itself, once it knows that the run stays in
//! the command.

use super::lists::Batch;
use super::program::Program;
use super::taking::Taking;
use super::{Host, Reply, role};
use crate::engine::exports::Exports;
use crate::engine::facts::Facts;
use crate::engine::run::{Mark, Phase};
use crate::frame::{Start, Trigger};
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

    fn decode(bytes: &[u8]) -> Option<Self> {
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
    pub(super) fn admit(&mut self, note: &Note) -> bool {
        let run = note.kinds;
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

/// What the note of the running goal will say of it, and the note that its fork has made.
#[derive(Debug, Default)]
pub(super) struct GoalNote {
    work: Option<(Work, Input)>,
    note_of_fork: Option<Note>,
    /// The predicate of the program that the goal is a call of.
    called: Option<Indicator>,
}

impl GoalNote {
    /// Takes the principal functor of the running goal. Replies whether the whole goal is needed, for its note or for its secrets.
    pub(super) fn name_goal(
        &mut self,
        access: &Exports,
        program: &Program,
        taking: &mut Taking,
        is_transactional: bool,
        name: &str,
        arity: u32,
    ) -> Reply {
        let is_own = access.is_of_program(name, arity);
        let is_call = is_transactional && is_own;
        let input = match is_call && program.records_all() {
            false => Input::Absent,
            true if access.has_secret(name, arity) => Input::Secret,
            // Until the goal arrives, which it does not if it is no term that can be stored.
            true => Input::TooLarge,
        };
        taking.set_recorded(input == Input::TooLarge);
        let of = Indicator::new(&name[..name.floor_char_boundary(MAX_NAME_BYTES)], arity);
        self.called = is_own.then(|| of.clone());
        self.work = Some((if is_call { Work::Call(of) } else { Work::Goal(of) }, input));
        (taking.is_recorded() || access.has_any_secret()).into()
    }

    pub(super) fn called(&self) -> Option<(&str, usize)> {
        self.called.as_ref().map(|it| (&*it.name, it.arity as usize))
    }

    /// Takes the whole goal, for a run that is recorded.
    pub(super) fn record_input(&mut self, goal: &Term) {
        if let Some((_, input)) = &mut self.work {
            *input = Input::Recorded(renumber_variables(goal.clone(), INPUT_VARIABLES));
        }
    }

    /// Returns what a note says of the goal. A call has one note, and a query one for each of its transactions.
    fn next_work(&mut self, is_transactional: bool) -> Option<(Work, Input)> {
        self.work.take_if(|_| is_transactional).or_else(|| self.work.clone())
    }

    pub(super) fn keep_of_fork(&mut self, bytes: &[u8]) {
        self.note_of_fork = Note::decode(bytes);
    }
}

/// What a note is made of.
pub(super) struct NoteWriter<'a> {
    start: &'a Start,
    facts: &'a Facts,
    taking: &'a Taking,
    batch: &'a Batch,
    phase: Phase,
    is_acted: bool,
}

impl<'a> NoteWriter<'a> {
    pub(super) fn of(host: &'a Host) -> Self {
        let Host { start, facts, taking, batch, run, goals, .. } = host;
        Self { start, facts, taking, batch, phase: run.phase, is_acted: goals.asker.is_acted() }
    }

    /// Returns the note of the handler that has just ended. `writes` is where its writes begin, unless they are to be undone.
    fn handler_note(&self, writes: Option<Savepoint>, is_first: bool) -> Option<Note> {
        let (trigger, tape) = (self.batch.handled_trigger()?, self.taking.tape());
        let is_change = self.taking.is_recorded() && matches!(trigger, Trigger::Changed { .. });
        let has_record = if self.taking.is_recorded() { !tape.is_empty() } else { tape.has_ids() };
        let is_due =
            has_record || is_change && writes.is_some_and(|it| it != self.facts.savepoint());
        if !is_due || self.taking.is_repeated() || self.phase != Phase::Handler {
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
        // The instances of an agent have one program.
        let agent = role::agent(self.start).split('@').next().unwrap_or_default();
        let note = |input, taken| {
            let (agent, work, caller) = (agent.to_owned(), work.clone(), caller.clone());
            let mut note = RunNote {
                agent,
                work,
                is_entangled,
                caller,
                is_acted: self.is_acted,
                input,
                taken: Term::list(taken),
            };
            self.facts.replica.subjects.list_in(&mut note, || self.touched(writes));
            Note::of(note)
        };
        let fits = |it: &Note| {
            !is_first || it.bytes.len() <= MAX_EXCESS_BYTES || has_room_for(self.facts, it)
        };
        let tape = self.taking.tape();
        let taken = match input {
            Input::Secret | Input::TooLarge => Some(Vec::new()),
            _ if self.taking.is_recorded() => tape.record(),
            _ => Some(tape.record_of_ids()),
        };
        let whole = taken.and_then(|taken| note(input, taken)).filter(fits);
        whole
            .or_else(|| note(Input::TooLarge, tape.record_of_ids()).filter(fits))
            .or_else(|| note(Input::TooLarge, Vec::new()))
    }

    /// Returns the note of the running handler, and whether the handler has to begin the next list to have room for it.
    pub(super) fn draft_note(&self, mark: Option<Mark>, has_failed: bool) -> (Option<Note>, bool) {
        let writes = mark.filter(|_| !has_failed).map(|it| it.savepoint);
        let is_first = self.batch.is_first();
        let note = self.handler_note(writes, is_first);
        let lacks_room = !is_first && note.as_ref().is_some_and(|it| !has_room_for(self.facts, it));
        (note, lacks_room)
    }
}

/// Returns the note of the running goal, if that has written since a point.
pub(super) fn goal_note(host: &mut Host, since: Savepoint) -> Option<Note> {
    if host.facts.savepoint() == since
        || host.batch.repeats_runs(&host.start)
        || host.run.recorded.is_some()
    {
        return None;
    }
    let (work, input) = host.goals.note.next_work(host.group.is_transactional())?;
    let (caller, is_first) =
        (host.goals.asker.who_calls(&host.run, &host.batch), since == Savepoint::default());
    NoteWriter::of(host).note_of(
        (work, input),
        caller.unwrap_or(Term::EMPTY),
        Some(since),
        is_first,
    )
}

/// Writes the note of the member that has just ended. Returns false if the member has to wait for the next group.
pub(super) fn note_member(host: &mut Host, mark: Mark) -> bool {
    let note = host.goals.note.note_of_fork.take().or_else(|| goal_note(host, mark.savepoint));
    let Some(note) = note else { return true };
    let fits = (mark.savepoint == Savepoint::default() || has_room_for(&host.facts, &note))
        && host.group.admit(&note);
    if fits {
        host.facts.add_run_note(note.bytes);
    }
    fits
}

fn has_room_for(facts: &Facts, note: &Note) -> bool {
    facts.view().has_room_for(note.bytes.len())
}
