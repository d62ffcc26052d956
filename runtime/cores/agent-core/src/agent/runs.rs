//! What becomes of the runs of an engine: their commands, which also move the cursor, and then their effects.

use super::commit::{Commit, CommitStep};
use super::proposal::Proposal;
use super::rebuilding::take_steps;
use super::serving::Serving;
use super::{Agent, Pending, Phase, Purpose};
use crate::action::{Note, Order, Question};
use crate::held::note_arrivals;
use crate::input::{LoadReason, Release, Verdict, View};
use crate::letters::Letters;
use crate::results::note_handled;
use crate::triggers::MAX_TIMERS;
use std::sync::Arc;
use std::time::Duration;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{Command, Draft, OnCommit, Origin, Record, Transaction, whole_name};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_engine_api::frame::{self, Effect, FromEngine, Level, Renewal, Run, Trigger};

impl<C: Clone> Agent<C> {
    pub(super) fn on_frame(&mut self, view: &impl View, frame: FromEngine) {
        self.phase.with_engine(|it| it.hear(self.now));
        match frame {
            FromEngine::Next => {
                // The record of a larger batch might have no room for all that it sends.
                let commit = view.slow_commit().filter(|_| !self.program.records);
                self.queue.scan.window.end(self.now, commit);
                self.retries.end(Err("the handler was not run".to_owned()), &mut self.out);
                self.queue.put_back(&mut view.mailbox());
                self.phase.with_engine(Serving::on_idle);
                self.wake(view);
            }
            FromEngine::Propose { proposal, run, draft, effects, .. } => {
                let Ok(draft) = Draft::read(&draft.into()) else {
                    return self.engine_died("proposed a malformed transaction");
                };
                let (draft, mut run) =
                    (Arc::new(self.own_writes(draft)), self.proposal(run, effects));
                run.set_draft(proposal, Arc::clone(&draft));
                self.ask(Question::Turn(draft, None), Pending::Run(run));
            }
            FromEngine::Effects { run, effects } => self.record(view, self.proposal(run, effects)),
            FromEngine::Located { place } => {
                self.deaths.on_located(place, view.subjects().is_some(), &mut self.out)
            }
            FromEngine::Renew { why } => {
                self.out
                    .log(Level::Info, format!("replacing the engine, because {}", explain(&why)));
                if !self.next_engine.exists() {
                    self.load(view, LoadReason::Renew, None);
                }
            }
            FromEngine::Halted { status: 0, .. } => self.end(Release::ToAny, Note::Halted),
            FromEngine::Halted { status, .. } => {
                self.engine_died(&format!("called halt({status})"))
            }
            frame => self.out.order(Order::Serve(frame.into())),
        }
    }

    fn proposal(&self, run: Run, effects: Vec<Effect>) -> Box<Proposal> {
        Box::new(Proposal::new(run, effects, self.batches, &self.queue.batch))
    }

    /// Returns the cursor after a run, or `None` if no trigger of it has a position.
    fn cursor_after(&self, run: &Proposal) -> Option<Position> {
        run.cursor(&self.queue.batch).map(|to| self.rebuilding.moved_to(self.tenure.cursor, to))
    }

    /// Returns the position of the letter that a run has handled successfully.
    fn retried_by(&self, run: &Proposal) -> Option<Position> {
        self.retries.current().filter(|_| run.has_succeeded())
    }

    /// Returns what is committed of a draft.
    fn own_writes(&mut self, mut draft: Draft) -> Draft {
        self.rebuilding.hold_back(&mut draft, &mut self.out);
        draft
    }

    /// Takes a run that wrote nothing, of triggers without a position. The log records it only if the program
    /// asks for that, if it handled a letter, or if it changes the watches, which a replay has to know.
    fn record(&mut self, view: &impl View, run: Box<Proposal>) {
        let (letter, watches) = (self.retried_by(&run), &self.queue.scan.selection.watches);
        let changes_watches = run.effects().iter().any(|it| watches.change_by(it).is_some());
        let is_of_note = self.program.records || letter.is_some() || changes_watches;
        let record = is_of_note.then(|| run.record(view, &self.queue.batch, &self.program));
        let Some(record) = record.filter(|it| *it != Record::default()) else {
            return self.finish(view, *run, 0);
        };
        let origin = self.tenure.origin(self.tenure.cursor, record, letter);
        let empty = Transaction::new(origin, view.engine_version(), Vec::new(), Vec::new());
        self.commit(Command::Transact(empty), Purpose::Run(run));
    }

    pub(super) fn on_turn(
        &mut self,
        view: &impl View,
        mut run: Box<Proposal>,
        turn: Result<Option<u64>, frame::Outcome>,
    ) {
        let Some(number) = run.number() else { return };
        let ends = match turn {
            Ok(reservation) => reservation,
            Err(outcome) => return self.out.order(Order::Outcome(number, outcome)),
        };
        let batch = &self.queue.batch;
        let Some(letters) = run.letter_notes(view, batch) else {
            return match run.find_letter(view, batch) {
                true => self.ask(Question::Letters(None), Pending::Run(run)),
                // The engine then runs the handlers one by one.
                false => self.out.order(Order::Refuse(
                    number,
                    "a dead letter needs a command of its own".into(),
                )),
            };
        };
        let Some(Draft { version, reads, mut ops }) = run.draft().map(|it| Draft::clone(it)) else {
            return;
        };
        let (items, to) = (run.items(batch), self.cursor_after(&run).unwrap_or(self.tenure.cursor));
        let record = run.record(view, batch, &self.program);
        let mut origin = self.tenure.origin(to, record, self.retried_by(&run));
        // So the log does not give the events of other partitions as the cause of these writes.
        if let Origin::Agent { from, .. } = &mut origin
            && self.queue.scan.router.has_partitions()
        {
            *from = items.iter().find_map(|it| it.position).map_or(*from, |(at, _)| at);
        }
        let handled = run.without_letters(batch);
        if !self.rebuilding.is_rebuild() {
            run.endings(batch).report(&mut ops, view.subjects().as_deref());
            note_handled(whole_name(&self.tenure.agent), &handled, &mut ops);
        } else if let Some(agent) = self.rebuilding.holds_agenda_of() {
            note_arrivals(agent, &handled, &mut ops);
        }
        ops.extend(letters);
        let after = run.after_steps(batch, &self.rebuilding, &self.queue.scan.unrepeated);
        ops.extend(self.rebuilding.progress_note(after));
        let on_commit = OnCommit { ends, ..OnCommit::NONE };
        let transaction =
            Transaction { on_commit, ..Transaction::new(origin, version, reads, ops) };
        self.commit_run(view, run, Command::Transact(transaction));
    }

    /// Commits the letter of a run in place of its writes, if no note can hold it.
    pub(super) fn set_aside(&mut self, view: &impl View, mut run: Box<Proposal>, among: &Letters) {
        let to = self.cursor_after(&run);
        let Some(letter) = run.letter_mut() else { return };
        match self.letter_command(view, letter, to, among) {
            Ok(command) => self.commit_run(view, run, command),
            Err(full) => {
                self.out.log(Level::Error, format!("an event stays queued: {}", letter.why));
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

    pub(super) fn commit(&mut self, command: Command, purpose: Purpose) {
        self.propose(Box::new(Commit::new(command, purpose)));
    }

    fn propose(&mut self, mut commit: Box<Commit>) {
        let question = commit.propose(&self.tenure, &self.program);
        self.ask(question, Pending::Commit(commit));
    }

    pub(super) fn follow_commit(
        &mut self,
        view: &impl View,
        commit: Box<Commit>,
        step: CommitStep,
    ) {
        match step {
            CommitStep::Ask(question) => self.ask(question, Pending::Commit(commit)),
            CommitStep::Wait => self.pending = Some(Pending::Commit(commit)),
            CommitStep::StandDown => self.stand_down(view),
            CommitStep::Decided(verdict) => self.decide(view, *commit, verdict),
        }
    }

    pub(super) fn try_again(&mut self, view: &impl View, commit: Box<Commit>) {
        match self.is_ending(view) {
            true => self.decide(view, *commit, Verdict::Abandoned),
            false => self.propose(commit),
        }
    }

    fn decide(&mut self, view: &impl View, commit: Commit, verdict: Verdict) {
        use Refusal::{OutOfWindow, StaleCursor};
        if commit.has_waited() && matches!(self.phase, Phase::Serving(_)) {
            self.out.note(Note::Running);
        }
        let is_committed = matches!(verdict, Verdict::Applied(Outcome::Committed(_)));
        match (commit.into_purpose(), verdict) {
            (_, Verdict::Applied(Outcome::Refused(_, StaleCursor | OutOfWindow))) => {
                self.stand_down(view);
            }
            (Purpose::Cursor(to), _) if is_committed => self.tenure.cursor = to,
            (Purpose::Cursor(_) | Purpose::Reclaim, _) => {}
            (_, Verdict::Removed(why)) => {
                self.out.log(Level::Error, &why);
                self.end(Release::No, Note::Stopped(why));
            }
            (Purpose::Run(run), verdict) => self.on_outcome(view, *run, verdict),
            (Purpose::Letter(item, letter), _) => self.on_letter(*item, &letter, is_committed),
        }
    }

    fn on_outcome(&mut self, view: &impl View, run: Proposal, verdict: Verdict) {
        let refusal = match verdict {
            Verdict::Applied(Outcome::Committed(index)) => return self.finish(view, run, index),
            Verdict::Applied(Outcome::Refused(_, Refusal::NoLetter)) => {
                self.retries.cancel(&mut self.out);
                // After a conflict this engine would run the handler again, and nothing would tie its writes to the letter.
                return self.replace_engine(view);
            }
            other if run.draft().is_none() => {
                let text = format!("a handler's run was not recorded in the log: {}", cause(other));
                self.out.log(Level::Warning, text);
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
        if let Some(number) = run.number() {
            self.out.order(Order::Refuse(number, refusal));
        }
    }

    fn on_conflict(&mut self, run: Proposal, keys: Vec<u64>) {
        let Some((number, draft)) = run.number().zip(run.draft()) else { return };
        self.ask(Question::Turn(Arc::clone(draft), Some(keys)), Pending::Conflict(number));
    }

    pub(super) fn after_conflict(
        &mut self,
        number: u64,
        turn: Result<Option<u64>, frame::Outcome>,
    ) {
        let outcome = turn.err().unwrap_or(frame::Outcome::Conflict { keys: Vec::new() });
        self.out.order(Order::Outcome(number, outcome));
    }

    /// Ends a run that was committed at an index, or that needs no commit.
    fn finish(&mut self, view: &impl View, run: Proposal, index: u64) {
        if run.draft().is_some() {
            self.tenure.cursor = self.cursor_after(&run).unwrap_or(self.tenure.cursor);
        }
        // If a new `on(start)` fails, what the old one has begun goes on.
        let begins = (run.has_succeeded() || self.program.start.is_none())
            && run.items(&self.queue.batch).first().is_some_and(|it| it.trigger == Trigger::Start);
        if run.has_items() {
            self.mark_handled(view, &run);
        }
        let number = run.number();
        let effects = run.into_effects();
        let ended = if begins { self.begun.replace(&effects) } else { Vec::new() };
        ended.into_iter().chain(effects).for_each(|effect| self.perform(effect));
        if let Some(why) = self.failures.pause_reason() {
            return self.pause(view, &why);
        }
        if let Some(number) = number {
            self.out.order(Order::Outcome(number, frame::Outcome::Committed { index }));
        }
    }

    fn mark_handled(&mut self, view: &impl View, run: &Proposal) {
        run.mark_done(&mut self.queue.batch, &mut self.failures);
        let (batch, unrepeated) = (&self.queue.batch, &mut self.queue.scan.unrepeated);
        run.report_handled(view, batch, &mut self.out);
        self.rebuilding.report_own_events(run.items(batch), &mut self.out);
        take_steps(unrepeated, run.after_steps(batch, &self.rebuilding, unrepeated), &mut self.out);
        let first = run.items(batch).first().map(|item| &item.trigger);
        self.is_started |= first == Some(&Trigger::Start);
        if self.deaths.on_handled(first) {
            self.phase.with_engine(Serving::on_progress);
        }
        self.retries.end(run.result(), &mut self.out);
    }

    /// Carries out the part of an effect that decides which triggers come, and leaves the rest to the driver.
    fn perform(&mut self, effect: Effect) {
        let repeats = matches!(effect, Effect::Every { .. });
        match effect {
            Effect::Output { .. } | Effect::Log { .. } => {}
            // The old agent did it long ago.
            _ if self.rebuilding.holds_effects() => {
                return self.out.note(Note::HeldEffect(effect));
            }
            Effect::After { micros, term } | Effect::Every { micros, term } => {
                if !self.timers.arm(self.now, Duration::from_micros(micros), repeats, term) {
                    let text = format!(
                        "a timer was not set, because the agent already has {MAX_TIMERS} timers"
                    );
                    self.out.log(Level::Error, text);
                }
                return;
            }
            Effect::Cancel { ref term } => self.timers.cancel(term),
            _ if self.queue.scan.selection.watches.apply(&effect) => {
                self.queue.select_again(self.tenure.cursor)
            }
            _ => {}
        }
        if effect.is_cancellation() {
            self.queue.drop_taken(|item| effect.cancels(&item.trigger));
        }
        self.out.perform(effect);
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
