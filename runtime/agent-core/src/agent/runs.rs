//! What becomes of the runs of an engine: their commands, which also move the cursor, and then their effects.

use super::rebuilding::{failure_line, repeated_commits};
use super::{Agent, Pending, Purpose};
use crate::action::{Action, Failure, Note, Order, Question};
use crate::held::note_arrivals;
use crate::history::{Progress, Tally, event_of};
use crate::input::{LoadReason, Release, Verdict, View};
use crate::letters::{Letters, NewLetter, PROGRAM_CHANGED, recorded, storable};
use crate::reports::Endings;
use crate::results::note_handled;
use crate::triggers::{Item, MAX_TIMERS};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use synod_api::json::text_of;
use synod_core::agenda::time_in;
use synod_core::agenda::workflow_about;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{
    Command, Draft, MAX_RECORD_BYTES, MAX_RECORD_TERMS, OnCommit, Op, Origin, Record, Transaction,
    whole_name,
};
use synod_core::kb::Position;
use synod_core::runs::RunNote;
use synod_core::subject::Subjects;
use synod_engine_api::frame::{self, Effect, Failed, FromEngine, Level, Renewal, Run, Trigger};
use synod_engine_api::trigger_term;

/// Bytes of a trigger's text in a log line, at most.
const MAX_TEXT_BYTES: usize = 200;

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

impl<C: Clone> Agent<C> {
    pub(super) fn on_frame(&mut self, view: &impl View, frame: FromEngine) {
        self.hear_engine();
        match frame {
            FromEngine::Next => {
                // The record of a larger batch might have no room for all that it sends.
                let commit = view.slow_commit().filter(|_| !self.program.records);
                self.queue.scan.window.end(self.now, commit);
                self.end_retry(Err("the handler was not run".to_owned()));
                self.queue.put_back(&mut view.mailbox());
                self.with_engine(|it| it.is_idle = true);
                self.wake(view);
            }
            FromEngine::Propose { proposal, run, draft, effects, .. } => {
                let Ok(draft) = Draft::read(&draft.into()) else {
                    return self.engine_died("proposed a malformed transaction");
                };
                let (draft, mut run) =
                    (Arc::new(self.own_writes(view, draft)), self.proposal(run, effects));
                run.draft = Some((proposal, Arc::clone(&draft)));
                self.ask(Question::Turn(draft, None), Pending::Run(run));
            }
            FromEngine::Effects { run, effects } => self.record(view, self.proposal(run, effects)),
            FromEngine::Located { place } => self.on_located(view, place),
            FromEngine::Renew { why } => {
                self.log(Level::Info, format!("replacing the engine, because {}", explain(&why)));
                if self.next_engine.is_none() {
                    self.load(view, LoadReason::Renew, None);
                }
            }
            FromEngine::Halted { status: 0, .. } => self.end(Release::ToAny, Note::Halted),
            FromEngine::Halted { status, .. } => {
                self.engine_died(&format!("called halt({status})"))
            }
            frame => self.order(Order::Serve(frame.into())),
        }
    }

    fn proposal(&self, run: Run, effects: Vec<Effect>) -> Box<Proposal> {
        let mut new = Box::new(Proposal { effects, ..Proposal::default() });
        if let Run::Batch { batch, first, done, failed, skipped } = run
            && batch == self.batches
        {
            let within = |n: u32| self.queue.batch.items.len().min(n as usize);
            new.items = within(first)..within(first.saturating_add(done));
            (new.failed, new.skipped) = (failed, skipped);
        }
        new
    }

    fn items_of(&self, run: &Proposal) -> &[Item] {
        self.queue.batch.items.get(run.items.clone()).unwrap_or_default()
    }

    /// Returns the cursor after a run, or `None` if no trigger of it has a position.
    fn cursor_after(&self, run: &Proposal) -> Option<Position> {
        let last = self.items_of(run).iter().rev().find_map(|it| it.cursor(run.letter.is_some()));
        last.map(|to| self.moved_to(to))
    }

    /// A rebuild repeats the events of partitions out of their order, and its cursor never goes back.
    pub(super) fn moved_to(&self, to: Position) -> Position {
        if self.is_rebuild() { to.max(self.tenure.cursor) } else { to }
    }

    /// See [`Self::after_steps`]. Handlers that fail are counted as those of any agent.
    fn after_run(&self, run: &Proposal) -> Option<(Progress, Tally)> {
        let has_failed = |n: usize, item: &Item| {
            !item.is_for_handler()
                && run.failed.iter().any(|it| it.item as usize == run.items.start + n)
        };
        let ops = run.draft.as_ref().map_or(&[][..], |(_, draft)| &draft.ops);
        self.after_steps(self.items_of(run), has_failed, ops, &run.effects)
    }

    /// Returns the position of the letter that a run has handled successfully.
    fn retried_by(&self, run: &Proposal) -> Option<Position> {
        self.retries.current().filter(|_| !run.items.is_empty() && run.failed.is_empty())
    }

    /// Returns what is committed of a draft.
    fn own_writes(&mut self, view: &impl View, mut draft: Draft) -> Draft {
        // Only a replay needs these notes, so older members must not keep the handler from committing.
        draft.ops.retain(|op| match op {
            Op::Note { note } if time_in(note).is_some() => view.has_second_level(),
            Op::Note { note } if RunNote::is_one(note) => view.has_third_level(),
            _ => true,
        });
        self.hold_back(view, &mut draft);
        draft
    }

    /// Takes a run that wrote nothing, of triggers without a position. The log records it only if the program
    /// asks for that, if it handled a letter, or if it changes the watches, which a replay has to know.
    fn record(&mut self, view: &impl View, run: Box<Proposal>) {
        let (letter, watches) = (self.retried_by(&run), &self.queue.scan.watches);
        let changes_watches = run.effects.iter().any(|it| watches.change_by(it).is_some());
        let is_of_note = self.program.records || letter.is_some() || changes_watches;
        let record = is_of_note.then(|| self.record_of(view, &run));
        let Some(record) = record.filter(|it| *it != Record::default()) else {
            return self.finish(view, *run, 0);
        };
        let origin = self.tenure.origin(self.tenure.cursor, record, letter);
        let empty = Transaction::new(origin, view.engine_version(), Vec::new(), Vec::new());
        self.commit(Command::Transact(empty), Purpose::Run(run));
    }

    /// Returns what the log has to record of a run beside its writes.
    fn record_of(&self, view: &impl View, run: &Proposal) -> Record {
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
        let of_note = self.items_of(run).iter().filter(is_of_note);
        record.triggers.extend(of_note.map(|item| fit(trigger_term(&item.trigger))));
        record.triggers.extend(repeated_commits(self.items_of(run)));
        if self.program.records {
            let sent = run.effects.iter().filter_map(Effect::sent_term).take(MAX_RECORD_TERMS);
            record.sent.extend(sent.map(fit));
        }
        record
    }

    pub(super) fn on_turn(
        &mut self,
        view: &impl View,
        mut run: Box<Proposal>,
        turn: Result<Option<u64>, frame::Outcome>,
    ) {
        let Some((number, draft)) = &run.draft else { return };
        let ends = match turn {
            Ok(reservation) => reservation,
            Err(outcome) => return self.order(Order::Outcome(*number, outcome)),
        };
        run.letter = self.letter_of(view, &run);
        if run.letter.is_some() {
            return self.ask(Question::Letters(None), Pending::Run(run));
        }
        let to = self.cursor_after(&run).unwrap_or(self.tenure.cursor);
        let mut origin = self.tenure.origin(to, self.record_of(view, &run), self.retried_by(&run));
        // So the log does not give the events of other partitions as the cause of these writes.
        if let Origin::Agent { from, .. } = &mut origin
            && self.queue.scan.router.has_partitions()
        {
            *from =
                self.items_of(&run).iter().find_map(|it| it.position).map_or(*from, |(at, _)| at);
        }
        let Draft { version, reads, mut ops } = Draft::clone(draft);
        if !self.is_rebuild() {
            let (first, items) = (run.items.start as u32, self.items_of(&run));
            let endings = Endings { first, items, failed: &run.failed, skipped: &run.skipped };
            endings.report(&mut ops, view.subjects().as_deref());
            note_handled(whole_name(&self.tenure.agent), items, &mut ops);
        } else if let Some(agent) = self.holds_agenda_of(view) {
            note_arrivals(agent, self.items_of(&run), &mut ops);
        }
        ops.extend(self.progress_note(view, self.after_run(&run)));
        let on_commit = OnCommit { ends, ..OnCommit::NONE };
        let transaction =
            Transaction { on_commit, ..Transaction::new(origin, version, reads, ops) };
        self.commit_run(view, run, Command::Transact(transaction));
    }

    fn letter_of(&self, view: &impl View, run: &Proposal) -> Option<NewLetter> {
        let failure = run.failed.iter().find(|failure| failure.is_letter)?;
        let why = match self.program.letters {
            _ if run.skipped.contains(&failure.item) => PROGRAM_CHANGED,
            true => "the handler did not succeed",
            false => "the event cannot be handled, even in a batch of its own",
        };
        let item = self.queue.batch.items.get(failure.item as usize)?;
        let place = failure.place.as_ref().map(|it| storable(it, view.subjects().is_some()));
        NewLetter::of(&item.trigger, format!("{why}: {}", failure.text), place)
    }

    /// Commits the letter of a run in place of its writes.
    pub(super) fn set_aside(&mut self, view: &impl View, mut run: Box<Proposal>, among: &Letters) {
        let to = self.cursor_after(&run);
        let Some(letter) = &mut run.letter else { return };
        match self.letter_command(view, letter, to, among) {
            Ok(command) => self.commit_run(view, run, command),
            Err(full) => {
                self.log(Level::Error, format!("an event stays queued: {}", letter.why));
                self.pause(view, &full);
            }
        }
    }

    fn commit_run(&mut self, view: &impl View, run: Box<Proposal>, command: Command) {
        let (about, applied) = (self.queue.batch.about.as_ref(), view.applied());
        let keys = about.is_none_or(|ids| !ids.is_empty()).then(|| view.subjects()).flatten();
        let is_destroyed =
            |of: &Subjects| about.into_iter().flatten().any(|id| of.keys.only([*id]).is_missing());
        let is_forgotten = self.queue.destroyed != view.destroyed_keys()
            && (about.is_none() || view.subjects().is_some_and(|now| is_destroyed(&now)));
        if is_forgotten || view.has_engine_old_subjects() {
            return self.replace_engine(view);
        }
        if command.check_terms().is_err() {
            return self.engine_died("proposed a term that is not in canonical form");
        }
        // Sealed once, with the keys from before the check: else a subject that is forgotten meanwhile would come back with
        // another key. What cannot be sealed is refused when it is proposed.
        let sealed = keys.and_then(|keys| keys.seal_command(&command, applied).ok()?);
        self.commit(sealed.unwrap_or(command), Purpose::Run(run));
    }

    pub(super) fn on_outcome(&mut self, view: &impl View, run: Proposal, verdict: Verdict) {
        let refusal = match verdict {
            Verdict::Applied(Outcome::Committed(index)) => return self.finish(view, run, index),
            Verdict::Applied(Outcome::Refused(_, Refusal::NoLetter)) => {
                self.cancel_retry();
                // After a conflict this engine would run the handler again, and nothing would tie its writes to the letter.
                return self.replace_engine(view);
            }
            other if run.draft.is_none() => {
                let text = format!("a handler's run was not recorded in the log: {}", cause(other));
                self.log(Level::Warning, text);
                return self.finish(view, run, 0);
            }
            Verdict::Applied(Outcome::Refused(_, why)) => match why {
                Refusal::Conflict(keys) => return self.on_conflict(run, keys),
                Refusal::TooOld => return self.on_conflict(run, Vec::new()),
                why => why.to_string(),
            },
            Verdict::Refused(why) => why,
            // The engine's replica may be wrong, so a fresh one handles the batch again.
            Verdict::Rebuilding => return self.replace_engine(view),
            // Its outcome is not known, and so neither is the cursor.
            _ => return self.end(Release::No, Note::Stopped("stopped".to_owned())),
        };
        if let Some((number, _)) = run.draft {
            self.order(Order::Refuse(number, refusal));
        }
    }

    fn on_conflict(&mut self, run: Proposal, keys: Vec<u64>) {
        let Some((number, draft)) = run.draft else { return };
        self.ask(Question::Turn(draft, Some(keys)), Pending::Conflict(number));
    }

    pub(super) fn after_conflict(
        &mut self,
        number: u64,
        turn: Result<Option<u64>, frame::Outcome>,
    ) {
        let outcome = turn.err().unwrap_or(frame::Outcome::Conflict { keys: Vec::new() });
        self.order(Order::Outcome(number, outcome));
    }

    /// Ends a run that was committed at an index, or that needs no commit.
    fn finish(&mut self, view: &impl View, run: Proposal, index: u64) {
        if run.draft.is_some() {
            self.tenure.cursor = self.cursor_after(&run).unwrap_or(self.tenure.cursor);
        }
        if !run.items.is_empty() {
            self.mark_handled(view, &run);
        }
        run.letter.iter().for_each(|letter| self.log_letter(letter));
        run.effects.into_iter().for_each(|effect| self.perform(effect));
        if let Some(why) = self.failures.pause_reason() {
            return self.pause(view, &why);
        }
        if let Some((number, _)) = run.draft {
            self.order(Order::Outcome(number, frame::Outcome::Committed { index }));
        }
    }

    fn mark_handled(&mut self, view: &impl View, run: &Proposal) {
        let batch = &mut self.queue.batch;
        batch.done = batch.done.max(run.items.end);
        let (first, done) = (run.items.start as u32, run.items.len() as u32);
        self.failures.note(&batch.items, done, first, &run.failed, &run.skipped);
        let failed =
            run.failed.iter().filter_map(|it| Some((it, batch.items.get(it.item as usize)?)));
        let (of_handlers, others): (Vec<_>, Vec<_>) = failed.partition(|it| it.1.is_for_handler());
        let (failures, lines): (Vec<Failure>, Vec<Note>) =
            of_handlers.into_iter().map(|it| report(view, it)).unzip();
        let mut notes = vec![Note::Handled(done.into(), failures)];
        notes.extend(lines);
        for (failed, item) in others {
            // The error of a call may tell of any subject.
            let is_plain =
                matches!(item.trigger, Trigger::PastWrites { .. }) || view.subjects().is_none();
            notes.push(failure_line(item, is_plain.then_some(&failed.text)));
        }
        if let Some(of) = &self.settings.options.rebuild {
            notes.extend(self.items_of(run).iter().filter_map(|item| match &item.trigger {
                Trigger::Event { from, term, .. } if *from == of.agent => {
                    Some(Note::OwnEvent(term.clone()))
                }
                _ => None,
            }));
            let steps = self.items_of(run).iter().filter_map(|item| item.step.as_ref());
            notes.extend(steps.flat_map(|it| &it.broadcast).map(|it| Note::OwnEvent(it.to_vec())));
        }
        self.actions.extend(notes.into_iter().map(Action::Note));
        self.take_steps(self.after_run(run));
        match self.items_of(run).first().map(|item| &item.trigger) {
            // Every fresh engine handles it first, so it is no sign of progress.
            Some(Trigger::Engine) => self.deaths.on_engine = 0,
            first => {
                self.is_started |= first == Some(&Trigger::Start);
                self.deaths.in_a_row = 0;
                self.with_engine(|it| it.is_used = true);
            }
        }
        let why = |it: &Failed| Err(format!("the handler did not succeed: {}", it.text));
        self.end_retry(run.failed.first().map_or(Ok(()), why));
    }

    /// Carries out the part of an effect that decides which triggers come, and leaves the rest to the driver.
    fn perform(&mut self, effect: Effect) {
        let repeats = matches!(effect, Effect::Every { .. });
        match effect {
            Effect::Output { .. } | Effect::Log { .. } => {}
            // The old agent did it long ago.
            _ if self.settings.options.rebuild.is_some() => {
                return self.note(Note::HeldEffect(effect));
            }
            Effect::After { micros, term } | Effect::Every { micros, term } => {
                if !self.timers.arm(self.now, Duration::from_micros(micros), repeats, term) {
                    let text = format!(
                        "a timer was not set, because the agent already has {MAX_TIMERS} timers"
                    );
                    self.log(Level::Error, text);
                }
                return;
            }
            Effect::Cancel { ref term } => self.timers.cancel(term),
            _ if self.queue.scan.watches.apply(&effect) => {
                self.queue.select_again(self.tenure.cursor)
            }
            _ => {}
        }
        if effect.is_cancellation() {
            self.queue.drop_taken(|item| effect.cancels(&item.trigger));
        }
        self.act(Action::Perform(effect));
    }
}

/// Says why an engine has asked to be replaced.
fn explain(why: &Renewal) -> String {
    match why {
        Renewal::Memory { bytes } => {
            format!("it uses {} MiB, which is near its memory limit", *bytes >> 20)
        }
        Renewal::Atoms { count } => format!("{count} new atoms slow it down"),
        Renewal::Slow { best, last } => {
            format!("its handlers have slowed from {best} to {last} microseconds on average")
        }
        Renewal::Files { open } => format!("it has {open} open file descriptors"),
    }
}

/// Says what has become of a proposal.
fn cause(verdict: Verdict) -> String {
    match verdict {
        Verdict::Applied(Outcome::Committed(index)) => format!("committed at index {index}"),
        Verdict::Applied(Outcome::Refused(_, why)) => why.to_string(),
        Verdict::Again(why)
        | Verdict::DiskFull(why)
        | Verdict::Removed(why)
        | Verdict::Refused(why) => why,
        Verdict::Rebuilding => "this node's state is being repaired".to_owned(),
        Verdict::Abandoned => "the outcome of the write is unknown".to_owned(),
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
    // The text is the ball as a written term.
    let is_error = failed.text.starts_with("error(");
    (Failure { skipped, is_error, missed }, Note::Log(Level::Error, line))
}
