//! What an engine says of one run: which items of its batch it has handled, which of them have failed, and what they would write
//! and do. The engine names items by their numbers, which are cut to the batch, and ignored if they are of another one. From
//! them follow the new cursor, the record for the log, dead letters, and the lines about failures. The caller passes the
//! same batch to every method.

use super::outbox::Outbox;
use super::rebuilding::{Rebuilding, failure_line, repeated_commits};
use crate::action::{Action, Failure, Note};
use crate::failures::Failures;
use crate::history::{Progress, Tally, event_of};
use crate::input::View;
use crate::letters::{NewLetter, PROGRAM_CHANGED, recorded, storable};
use crate::reports::Endings;
use crate::tenure::Program;
use crate::triggers::{Batch, Item};
use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;
use synod_api::json::text_of;
use synod_core::agenda::workflow_about;
use synod_core::command::{Draft, MAX_RECORD_BYTES, MAX_RECORD_TERMS, Op, Record};
use synod_core::kb::Position;
use synod_engine_api::frame::{Effect, Failed, Level, Run, Trigger};
use synod_engine_api::trigger_term;

/// Bytes of a trigger's text in a log line, at most.
const MAX_TEXT_BYTES: usize = 200;
/// The most bytes of the letters in one transaction. Sealed, each still has to be a term.
const MAX_LETTER_NOTE_BYTES: usize = 512 << 10;

/// A run on its way into the log.
#[derive(Default)]
pub(super) struct Proposal {
    /// Its number and draft, if the engine waits for the outcome.
    draft: Option<(u64, Arc<Draft>)>,
    /// The items of the batch that it has handled; those that have failed, and those without a clause.
    items: Range<usize>,
    failed: Vec<Failed>,
    skipped: Vec<u32>,
    effects: Vec<Effect>,
    letter: Option<NewLetter>,
}

impl Proposal {
    /// `current` is the number of the batch.
    pub(super) fn new(run: Run, effects: Vec<Effect>, current: u64, batch: &Batch) -> Self {
        let mut new = Self { effects, ..Self::default() };
        if let Run::Batch { batch: number, first, done, failed, skipped } = run
            && number == current
        {
            let within = |n: u32| batch.items.len().min(n as usize);
            new.items = within(first)..within(first.saturating_add(done));
            (new.failed, new.skipped) = (failed, skipped);
        }
        new
    }

    pub(super) fn set_draft(&mut self, number: u64, draft: Arc<Draft>) {
        self.draft = Some((number, draft));
    }

    pub(super) fn draft(&self) -> Option<&Arc<Draft>> {
        self.draft.as_ref().map(|(_, draft)| draft)
    }

    /// The number under which the engine waits for the outcome, if it does.
    pub(super) fn number(&self) -> Option<u64> {
        self.draft.as_ref().map(|(number, _)| *number)
    }

    pub(super) fn effects(&self) -> &[Effect] {
        &self.effects
    }

    pub(super) fn into_effects(self) -> Vec<Effect> {
        self.effects
    }

    pub(super) fn letter_mut(&mut self) -> Option<&mut NewLetter> {
        self.letter.as_mut()
    }

    pub(super) fn has_items(&self) -> bool {
        !self.items.is_empty()
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.has_items() && self.failed.is_empty()
    }

    /// Returns what a client is told that waits for its handler.
    pub(super) fn result(&self) -> Result<(), String> {
        let why = |it: &Failed| Err(format!("the handler did not succeed: {}", it.text));
        self.failed.first().map_or(Ok(()), why)
    }

    pub(super) fn items<'a>(&self, batch: &'a Batch) -> &'a [Item] {
        batch.items.get(self.items.clone()).unwrap_or_default()
    }

    /// Returns the position after its last trigger that has one.
    pub(super) fn cursor(&self, batch: &Batch) -> Option<Position> {
        self.items(batch).iter().rev().find_map(|it| it.cursor(self.letter.is_some()))
    }

    pub(super) fn endings<'a>(&'a self, batch: &'a Batch) -> Endings<'a> {
        let (first, items) = (self.items.start as u32, self.items(batch));
        Endings { first, items, failed: &self.failed, skipped: &self.skipped }
    }

    /// See [`Rebuilding::after_steps`]. Handlers that fail are counted as those of any agent.
    pub(super) fn after_steps(
        &self,
        batch: &Batch,
        rebuilding: &Rebuilding,
        unrepeated: &Tally,
    ) -> Option<(Progress, Tally)> {
        let has_failed = |n: usize, item: &Item| {
            !item.is_for_handler()
                && self.failed.iter().any(|it| it.item as usize == self.items.start + n)
        };
        let ops = self.draft().map_or(&[][..], |draft| &draft.ops);
        rebuilding.after_steps(unrepeated, self.items(batch), has_failed, ops, &self.effects)
    }

    /// Returns what the log has to record of a run beside its writes.
    pub(super) fn record(&self, view: &impl View, batch: &Batch, program: &Program) -> Record {
        let (mut record, mut room) = (Record::default(), MAX_RECORD_BYTES);
        let mut fit = |term: Option<Vec<u8>>| {
            let mut term = recorded(term, room);
            if !view.keeps_spellings() {
                synod_term::spelling::normalize(&mut term);
            }
            room = room.saturating_sub(term.len());
            term
        };
        let is_of_note = |it: &&Item| it.position.is_none() && it.trigger != Trigger::Engine;
        let of_note = self.items(batch).iter().filter(is_of_note);
        record.triggers.extend(of_note.map(|item| fit(trigger_term(&item.trigger))));
        record.triggers.extend(repeated_commits(self.items(batch)));
        if program.records {
            let sent = self.effects.iter().filter_map(Effect::sent_term).take(MAX_RECORD_TERMS);
            record.sent.extend(sent.map(fit));
        }
        record
    }

    /// Returns the letters that the engine has asked for, as notes. `None` if a transaction cannot hold them.
    pub(super) fn letter_notes(&self, view: &impl View, batch: &Batch) -> Option<Vec<Op>> {
        let (mut notes, mut bytes) = (Vec::new(), 0);
        for (item, mut letter) in self.letters(view, batch) {
            if !view.keeps_spellings() {
                synod_term::spelling::normalize(&mut letter.event);
            }
            let at = event_of(&item.trigger).or(item.position.map(|it| it.0));
            let note = letter.note(at).filter(|_| view.has_fifth_level())?;
            bytes += note.len();
            notes.push(Op::Note { note });
        }
        (bytes <= MAX_LETTER_NOTE_BYTES).then_some(notes)
    }

    /// Makes the run a letter. Returns false if it has several items.
    pub(super) fn find_letter(&mut self, view: &impl View, batch: &Batch) -> bool {
        let only = self.letters(view, batch).next().filter(|_| self.items.len() == 1);
        self.letter = only.map(|it| it.1);
        self.letter.is_some()
    }

    fn letters<'a>(
        &'a self,
        view: &'a impl View,
        batch: &'a Batch,
    ) -> impl Iterator<Item = (&'a Item, NewLetter)> {
        self.failed.iter().filter(|it| it.is_letter).filter_map(|failure| {
            let why = match self.skipped.binary_search(&failure.item) {
                Ok(_) => PROGRAM_CHANGED,
                Err(_) => "the handler did not succeed",
            };
            let item = batch.items.get(failure.item as usize)?;
            let place = failure.place.as_ref().map(|it| storable(it, view.subjects().is_some()));
            Some((item, NewLetter::of(&item.trigger, format!("{why}: {}", failure.text), place)?))
        })
    }

    /// Returns the items that are done with. A letter may yet be retried.
    pub(super) fn without_letters<'a>(&self, batch: &'a Batch) -> Cow<'a, [Item]> {
        if !self.failed.iter().any(|it| it.is_letter) {
            return self.items(batch).into();
        }
        let endings = self.endings(batch);
        let others = (endings.first..).zip(endings.items).filter(|(n, _)| !endings.is_letter(*n));
        others.map(|(_, item)| item.clone()).collect()
    }

    /// Marks its items as handled, and counts those that have failed.
    pub(super) fn mark_done(&self, batch: &mut Batch, failures: &mut Failures) {
        batch.done = batch.done.max(self.items.end);
        let (first, done) = (self.items.start as u32, self.items.len() as u32);
        failures.note(&batch.items, done, first, &self.failed, &self.skipped);
    }

    /// Reports how many items are handled, with a line for each failure.
    pub(super) fn report_handled<C>(&self, view: &impl View, batch: &Batch, out: &mut Outbox<C>) {
        let failed =
            self.failed.iter().filter_map(|it| Some((it, batch.items.get(it.item as usize)?)));
        let (of_handlers, others): (Vec<_>, Vec<_>) = failed.partition(|it| it.1.is_for_handler());
        let (failures, lines): (Vec<Failure>, Vec<Note>) =
            of_handlers.into_iter().map(|it| report(view, it)).unzip();
        out.note(Note::Handled(self.items.len() as u64, failures));
        out.extend(lines.into_iter().map(Action::Note));
        if let count @ 1.. = self.letters(view, batch).count() {
            let events =
                if count == 1 { "an event".to_owned() } else { format!("each of {count} events") };
            out.log(Level::Warning, format!("{events} became a dead letter"));
            out.note(Note::Letter);
        }
        for (failed, item) in others {
            // The error of a call may tell of any subject.
            let is_plain =
                matches!(item.trigger, Trigger::PastWrites { .. }) || view.subjects().is_none();
            out.note(failure_line(item, is_plain.then_some(&failed.text)));
        }
    }
}

/// Returns what is counted of a handler that has not succeeded, and what is logged.
fn report(view: &impl View, (failed, item): (&Failed, &Item)) -> (Failure, Note) {
    let mut of =
        trigger_term(&item.trigger).map_or_else(String::new, |term| match workflow_about(&term) {
            Some([_, key, _]) => format!("a step of the workflow {}", text_of(key)),
            None => text_of(&term),
        });
    if of.len() > MAX_TEXT_BYTES {
        of.truncate(of.floor_char_boundary(MAX_TEXT_BYTES));
        of.push('…');
    }
    let missed = match item.trigger {
        Trigger::Gap { from, to } => to.saturating_sub(from) + 1,
        _ => 0,
    };
    let skipped =
        event_of(&item.trigger).or(item.position.map(|it| it.0)).filter(|_| !failed.is_letter);
    let mut line = format!("the handler of {of} did not succeed: {}", failed.text);
    line.extend(
        failed.place.iter().map(|it| format!(" at {}", storable(it, view.subjects().is_some()))),
    );
    // A clause whose guard does not hold fails, and that is a decision of the program.
    let level =
        if failed.text == "failed" && !failed.is_letter { Level::Info } else { Level::Error };
    // The text is the ball as a written term.
    let is_error = failed.text.starts_with("error(");
    (Failure { skipped, is_error, missed }, Note::Log(level, line))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(index: u64) -> Position {
        Position { index, n: 0 }
    }

    #[test]
    fn a_run_has_only_items_of_the_present_batch() {
        let event = |n| Item::positioned(Trigger::Gap { from: n, to: n }, at(n), at(n + 1));
        let items = vec![event(1), event(2), Item::unpositioned(Trigger::Start)];
        let batch = Batch { items, ..Batch::default() };
        let run = |number, first, done| {
            let run = Run::Batch { batch: number, first, done, failed: vec![], skipped: vec![] };
            let run = Proposal::new(run, Vec::new(), 7, &batch);
            (run.items(&batch).len(), run.cursor(&batch), run.has_succeeded())
        };
        assert_eq!(run(7, 0, 1), (1, Some(at(2)), true));
        assert_eq!(run(7, 1, u32::MAX), (2, Some(at(3)), true));
        assert_eq!(run(7, 2, 1), (1, None, true));
        assert_eq!(run(6, 0, 1), (0, None, false));
    }
}
