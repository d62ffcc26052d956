//! Commits an agent's runs. Each is a command of the agent's epoch, which also moves its cursor.

use super::{Exit, Task};
use crate::agent::claim::claim_after;
use crate::agent::record::{UNRECORDED, sent_term};
use crate::agent::request::{LoadReason, Release, TaskRequest};
use crate::agent::triggers::Item;
use crate::engine::{Engine, EngineError};
use crate::errors::resource_error;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use synod_api::json::text_of;
use synod_core::apply::{Outcome, Refusal};
use synod_core::command::{
    Command, MAX_RECORD_BYTES, MAX_RECORD_TERMS, OnCommit, Origin, Record, Transaction,
};
use synod_core::kb::Position;
use synod_core::subject::Subjects;
use synod_core::transaction::Draft;
use synod_prolog::frame::{self, Effect, Failed, Run, Trigger};
use synod_prolog::trigger_term;
use synod_space::{Ended, NotProposed, Unavailable};
use synod_term::Term;
use tokio::time::sleep;

/// Delay before a command that could not be proposed is proposed again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Bytes of a trigger's text in a log line, at most.
const MAX_TEXT_BYTES: usize = 200;

/// How long a commit may take when the node shuts down.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

impl Task {
    pub(super) async fn commit_run(
        &mut self,
        engine: &mut Engine,
        proposal: u64,
        run: Run,
        draft: Vec<u8>,
        effects: Vec<Effect>,
    ) -> Result<Option<Exit>, EngineError> {
        let Ok(draft) = Draft::read(&Bytes::from(draft)) else {
            engine.kill();
            return Ok(Some(Exit::Died("proposed what cannot be read".to_owned())));
        };
        let draft = self.own_writes(draft);
        if engine.contention.has_to_wait(&draft).await
            && let Some(Some(outcome)) =
                self.unless_ending(engine.contention.queue(draft.clone())).await
        {
            return engine.send_outcome(proposal, outcome).await.map(|()| None);
        }
        // Taken before the check, so that it has the keys of the batch's subjects.
        let keys = self.keys_of_batch();
        if engine.has_old_subjects() || self.has_forgotten_subject() {
            return Ok(Some(Exit::Behind));
        }
        let to = self.cursor_after(&run).unwrap_or(self.cursor);
        let set_aside = self.set_aside(&run);
        let mut displaced = Vec::new();
        let command = match &set_aside {
            Some((event, why)) => {
                displaced = match self.displaced_letters(event, to).await {
                    Ok(displaced) => displaced,
                    Err(full) => {
                        self.log("error", &format!("an event waits: {why}"));
                        return Ok(Some(Exit::Paused(full)));
                    }
                };
                self.letter(event.clone(), why, to)
            }
            None => {
                let record = self.record_of(&run, &effects);
                let origin = self.origin(to, record, self.letter_of(&run));
                let Draft { version, reads, ops } = draft.clone();
                let on_commit =
                    OnCommit { ends: engine.contention.reservation(), ..OnCommit::NONE };
                Command::Transact(Transaction { origin, version, reads, ops, on_commit })
            }
        };
        if command.check_terms().is_err() {
            engine.kill();
            return Ok(Some(Exit::Died(
                "proposed a term that is not in canonical form".to_owned(),
            )));
        }
        // Each attempt would seal it anew, and a subject that is forgotten meanwhile would come back with another key.
        // What cannot be sealed is refused when it is proposed.
        let sealed = keys.and_then(|(applied, keys)| keys.seal_command(&command, applied).ok()?);
        let command = sealed.unwrap_or(command);
        let refused = |why: &str| (frame::Outcome::Refused { error: resource_error(why) }, false);
        let (outcome, is_committed) = match self.commit(&command).await {
            Some(Ended::Applied(Outcome::Committed(index))) => {
                (frame::Outcome::Committed { index }, true)
            }
            Some(Ended::Applied(Outcome::Refused(
                _,
                why @ (Refusal::Conflict(_) | Refusal::TooOld),
            ))) => {
                let keys = if let Refusal::Conflict(keys) = why { keys } else { Vec::new() };
                match self.unless_ending(engine.contention.after_conflict(draft, &keys)).await {
                    Some(outcome) => (outcome, false),
                    None => (frame::Outcome::Conflict { keys: Vec::new() }, false),
                }
            }
            Some(Ended::Applied(Outcome::Refused(
                _,
                Refusal::StaleEpoch | Refusal::StaleCursor | Refusal::OutOfWindow,
            ))) => return Ok(Some(Exit::Superseded)),
            Some(Ended::Applied(Outcome::Refused(_, Refusal::NoLetter))) => {
                (self.cancel_retry(), false)
            }
            Some(Ended::Applied(Outcome::Refused(_, why))) => refused(&why.to_string()),
            Some(Ended::NotProposed(NotProposed::Unavailable(why @ Unavailable::Removed(_)))) => {
                return Ok(Some(Exit::Removed(why.to_string())));
            }
            // The engine's replica may be wrong, so a fresh one handles the batch again.
            Some(Ended::NotProposed(NotProposed::Unavailable(Unavailable::Rebuilding(_)))) => {
                return Ok(Some(Exit::Behind));
            }
            Some(Ended::NotProposed(why)) => refused(&why.to_string()),
            // The node shuts down before the outcome is known.
            None => return Ok(Some(Exit::Stopped { release: Release::No, done: None })),
        };
        if is_committed {
            self.cursor = to;
            self.mark_handled(&run);
            set_aside.iter().for_each(|(_, why)| self.log_letter(why, &displaced));
            self.report_retry(&run);
            self.perform(effects).await;
            if let Some(why) = self.failures.pause_reason() {
                return Ok(Some(Exit::Paused(why)));
            }
        }
        engine.send_outcome(proposal, outcome).await?;
        Ok(None)
    }

    /// Returns an index that is applied, and the keys after it, if the current batch is about subjects.
    fn keys_of_batch(&self) -> Option<(u64, Arc<Subjects>)> {
        let about = self.batch.as_ref()?.about.as_ref()?;
        (!about.is_empty()).then(|| (self.space.feed().applied(), self.space.subjects().get()))
    }

    /// Returns the origin of the epoch's next command, which moves the cursor to `to`.
    pub(super) fn origin(
        &mut self,
        to: Position,
        record: Record,
        letter: Option<Position>,
    ) -> Origin {
        self.seq += 1;
        Origin::Agent {
            name: self.agent.clone(),
            epoch: self.epoch,
            seq: self.seq,
            from: self.cursor,
            to,
            record,
            letter,
        }
    }

    /// Handles a run that wrote nothing, of triggers without a position. The log records it only if the program
    /// asks for that, if it handled a letter, or if it changes the watches, which a replay has to know.
    pub(super) async fn handle_effects(&mut self, engine: &Engine, run: Run, effects: Vec<Effect>) {
        let letter = self.letter_of(&run);
        let changes_watches = effects.iter().any(|effect| self.watches.are_changed_by(effect));
        let record = match self.claimed.records || letter.is_some() || changes_watches {
            true => self.record_of(&run, &effects),
            false => Record::default(),
        };
        if record != Record::default() {
            let origin = self.origin(self.cursor, record, letter);
            let version = engine.version;
            let (reads, ops) = (Vec::new(), Vec::new());
            let transaction = Transaction::new(origin, version, reads, ops);
            match self.commit(&Command::Transact(transaction)).await {
                Some(Ended::Applied(Outcome::Committed(_))) => {}
                Some(Ended::Applied(Outcome::Refused(_, Refusal::NoLetter))) => {
                    drop(self.cancel_retry());
                    return;
                }
                other => self.log("warning", &format!("a run is not in the log: {other:?}")),
            }
        }
        self.mark_handled(&run);
        self.report_retry(&run);
        self.perform(effects).await;
    }

    /// Returns what the log has to record of a run beside its writes.
    fn record_of(&self, run: &Run, effects: &[Effect]) -> Record {
        let mut room = MAX_RECORD_BYTES;
        let mut recorded = |term: Option<Vec<u8>>| {
            let fits = term.filter(|term| term.len() <= room);
            let term = fits.or_else(|| Term::atom(UNRECORDED).encode().ok()).unwrap_or_default();
            room = room.saturating_sub(term.len());
            Bytes::from(term)
        };
        let mut record = Record::default();
        if let (Run::Batch { batch, first, done, .. }, Some(current)) = (run, &self.batch)
            && *batch == current.number
        {
            let handled = current.items.iter().skip(*first as usize).take(*done as usize);
            let unpositioned = handled.filter(|item| item.position.is_none());
            let of_note = unpositioned.filter(|item| !matches!(item.trigger, Trigger::Engine));
            record.triggers.extend(of_note.map(|item| recorded(trigger_term(&item.trigger))));
        }
        if self.claimed.records {
            let sent = effects.iter().filter_map(sent_term).take(MAX_RECORD_TERMS);
            record.sent.extend(sent.map(recorded));
        }
        record
    }

    /// Returns the cursor after a run, or `None` if no trigger of it has a position.
    pub(super) fn cursor_after(&self, run: &Run) -> Option<Position> {
        let (Run::Batch { batch, first, done, .. }, Some(current)) = (run, &self.batch) else {
            return None;
        };
        if *batch != current.number {
            return None;
        }
        let handled = current.items.iter().skip(*first as usize).take(*done as usize);
        handled.rev().find_map(|item| item.position).map(|(_, after)| after)
    }

    /// Marks the items of a run as handled.
    pub(super) fn mark_handled(&mut self, run: &Run) {
        let Run::Batch { batch, first, done, failed, skipped: unmatched } = run else { return };
        let Some(current) = self.batch.as_mut().filter(|current| current.number == *batch) else {
            return;
        };
        let first_item = current.items.get(*first as usize).map(|item| &item.trigger);
        let is_start = matches!(first_item, Some(Trigger::Start));
        current.done = current.done.max((*first as usize) + (*done as usize));
        // Every fresh engine handles `on(engine)` first, so it is no sign of progress.
        if matches!(first_item, Some(Trigger::Engine)) {
            self.engine_deaths = 0;
        } else {
            (self.has_progressed, self.is_used) = (true, true);
        }
        self.is_started |= is_start;
        self.failures.note(&current.items, *done, *first, failed, unmatched);
        let errors: Vec<String> = failed
            .iter()
            .map(|failure| {
                let item = current.items.get(failure.item as usize);
                let of =
                    item.map_or_else(String::new, |item| format!(" of {}", text_for_log(item)));
                format!("the handler{of} did not succeed: {}", failure.text)
            })
            .collect();
        for failure in failed {
            let item = current.items.get(failure.item as usize);
            if let Some(Trigger::Gap { from, to }) = item.map(|item| &item.trigger) {
                self.handle.status.add_missed(to.saturating_sub(*from) + 1);
                let folder = self.context.folders.of(&self.definition.name);
                crate::agent::missed::save(&folder, self.handle.status.missed());
            }
        }
        let is_skipped = |failure: &&Failed| {
            let item = current.items.get(failure.item as usize);
            !failure.is_letter && item.is_some_and(|item| item.position.is_some())
        };
        let skipped = failed.iter().filter(is_skipped).count() as u64;
        let mut erred = failed.iter().filter(|it| !it.is_letter && it.text.starts_with("error("));
        if let Some((at, _)) = erred.find_map(|it| current.items.get(it.item as usize)?.position) {
            self.handle.status.doubts().skipped.get_or_insert(at);
        }
        let passed = failed.iter().filter(|it| !it.is_letter);
        let passed = passed.filter_map(|it| current.items.get(it.item as usize)?.position);
        self.handle.status.doubts().note_failed(passed.map(|(at, _)| at));
        self.status().add_skipped(skipped);
        self.status().add_handled(u64::from(*done), failed.len() as u64);
        errors.iter().for_each(|line| self.log("error", line));
        let handled = *first as usize..(*first + *done) as usize;
        self.note_own_events(
            self.batch.as_ref().and_then(|it| it.items.get(handled)).unwrap_or_default(),
        );
    }

    /// Proposes a command until it is decided, however long there is no quorum: the same bytes take effect once.
    /// Returns `None` if the node shuts down first, or the agent is to end.
    pub(super) async fn propose_until_decided(&mut self, command: &Command) -> Option<Ended> {
        let before = self.status().run_state();
        let ended = self.propose_again_and_again(command.encode()).await;
        // It was shown as waiting if the disk was full.
        if let ("running", Some(pid)) = (before.state, before.pid) {
            self.status().set_running(pid);
        }
        ended
    }

    async fn propose_again_and_again(&mut self, bytes: Bytes) -> Option<Ended> {
        let mut is_logged = false;
        loop {
            // On a full disk this may take long, and the node may shut down meanwhile.
            let abandoned = async {
                self.context.wait_for_stop().await;
                sleep(SHUTDOWN_TIMEOUT).await;
            };
            let ended = tokio::select! {
                ended = self.space.commit_encoded(bytes.clone()) => ended,
                () = abandoned => return None,
            };
            let why = match ended {
                Some(Ended::NotProposed(NotProposed::Unavailable(Unavailable::DiskFull(why)))) => {
                    self.status().set_waiting(&format!("a write waits: {why}"));
                    if self.give_way().await {
                        // As the space would answer.
                        return Some(Ended::Applied(Outcome::Refused(0, Refusal::StaleEpoch)));
                    }
                    why
                }
                Some(Ended::NotProposed(
                    why @ (NotProposed::Busy
                    | NotProposed::NoQuorum
                    | NotProposed::Unavailable(
                        Unavailable::Shortened(_) | Unavailable::NoKeys(_),
                    )),
                )) => why.to_string(),
                None => "its outcome is not known yet".to_owned(),
                ended => return ended,
            };
            if !std::mem::replace(&mut is_logged, true) {
                self.log("warning", &format!("a write waits: {why}"));
            }
            sleep(RETRY_INTERVAL).await;
            if self.context.is_stopping() || self.is_end_requested() {
                return None;
            }
        }
    }

    /// Waits for a turn. Returns `None` if the node or the agent is to end first.
    async fn unless_ending<T>(&mut self, turn: impl Future<Output = T>) -> Option<T> {
        let mut turn = std::pin::pin!(turn);
        loop {
            match tokio::time::timeout(RETRY_INTERVAL, &mut turn).await {
                Ok(result) => return Some(result),
                Err(_) if self.context.is_stopping() || self.is_end_requested() => return None,
                Err(_) => {}
            }
        }
    }

    /// Whether a request has arrived that does not wait for a commit.
    fn is_end_requested(&mut self) -> bool {
        let arrived = std::iter::from_fn(|| self.requests.try_recv().ok());
        // The commit shows whether the agent is held, and these would pile up while it waits.
        self.deferred.extend(arrived.filter(|request| !matches!(request, TaskRequest::CheckHeld)));
        let ends = |request: &TaskRequest| {
            matches!(
                request,
                TaskRequest::Stop { .. } | TaskRequest::Load { reason: LoadReason::Restart, .. }
            )
        };
        self.deferred.iter().any(ends)
    }

    pub(super) async fn release(&self) {
        self.release_epoch(self.epoch).await;
    }

    pub(super) async fn release_epoch(&self, epoch: u64) {
        let release = self.space.release_agent(self.agent.clone(), epoch);
        // Without a quorum, the leader releases the agent when it notices that this node is gone.
        drop(tokio::time::timeout(SHUTDOWN_TIMEOUT, release).await);
    }

    /// Claims the agent for another node, which stands by. So no third one can be faster.
    pub(super) async fn hand_over(&self, node: &str) {
        let claim = claim_after(&self.space, node, &self.agent, &self.claimed, self.epoch);
        if !matches!(tokio::time::timeout(SHUTDOWN_TIMEOUT, claim).await, Ok(Ok(_))) {
            self.release().await;
        }
    }
}

/// Returns a trigger as text for a log line.
fn text_for_log(item: &Item) -> String {
    let mut text = trigger_term(&item.trigger).map_or_else(String::new, |term| text_of(&term));
    if text.len() > MAX_TEXT_BYTES {
        text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
        text.push('…');
    }
    text
}
