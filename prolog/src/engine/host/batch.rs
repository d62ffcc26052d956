//! The main loop of an agent's engine, on the host's side: triggers, their handlers, and the commit.
//!
//! The machine receives a list of triggers from a batch. It runs their handlers one after the other in one view, so
//! that each sees the writes of the earlier ones, and reports how each of them ended. When it asks for the next list,
//! what the list has done is proposed as one command. After a conflict, the list or its first part runs again.
//!
//! The outcome of an event must not depend on its neighbours. So a list ends before a handler that passes a limit which
//! the list shares, or that hides a change from a watch ([`crate::engine::watched`]). That handler is undone and begins the
//! next list. If it passes the limit even then, it has failed. A handler that calls is a list by itself ([`super::callers`]).

mod noting;
mod past;
mod turns;

use super::callers::{Callers, Turn};
use super::{Host, Reply};
use crate::engine::descriptors::{Descriptors, Left};
use crate::engine::run::{CONFLICT_TIMEOUT, Mark, Phase, Proposed, conflict, unexpected};
use crate::engine::{diagnostics, exit};
use crate::frame::{Effect, Failed, FromEngine, Place, Run, ToEngine, Trigger, wants_details};
use crate::terms::errors::{self, Ball};
use past::is_of_client;
use std::io::PipeWriter;
use std::ops::{ControlFlow, Range};
use std::time::{Duration, Instant};
use synod_core::time::SLOW_COMMIT;
use synod_core::transaction::Savepoint;
use synod_term::Term;

/// The most handlers that are committed together. The node decides how many it sends.
const MAX_LIST: usize = 4096;
/// How long a list of several handlers should take while others wait for it.
const RESERVED_TIME: Duration = Duration::from_millis(100);
/// The most bytes of the message about a failed handler.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

/// The message about a gap for which the program has no clause.
const UNHANDLED_GAP: &str = "retention deleted these commands before the agent handled them, and the program has no \
     clause for on(gap(From, To))";

/// The message about a letter for which the program has no clause. It may be the only copy of its event.
const UNHANDLED_LETTER: &str =
    "no clause of on/1 matches the event: fix the program, or drop the dead letter";

const UNHANDLED_ERROR: &str = "the activity has failed, and no clause of on/1 matches its result";

/// The message about a result or a scheduled event whose clause the program has lost meanwhile.
const UNHANDLED_WORK: &str = "no clause of on/1 matches this result or scheduled event, which the previous program \
     would have handled: load a program with such a clause and retry the dead letter, or drop it";

/// The message about a handler that may conflict with the writes of its own calls.
const CONFLICTING_CALLS: &str = "the handler calls another agent or system, and the facts that it read change each time \
     before it commits. Does the called predicate write what the handler reads? The call was \
     repeated on each run: use once_outside/2 to call it only once";

/// The batch that is being handled.
#[derive(Debug, Default)]
pub(super) struct Batch {
    number: u64,
    items: Vec<Trigger>,
    pub(super) is_fixed: bool,
    /// The time of the triggers without a position, and the one that handlers of the list were told.
    pub(super) time: u64,
    pub(super) told_time: Option<u64>,
    /// The first item of the running list, and the list's length.
    first: usize,
    len: usize,
    /// How many handlers of the list have ended.
    ended: usize,
    /// How many the machine has got, how many it gets at once, and whether the list goes on behind these.
    in_machine: usize,
    turn_len: usize,
    has_rest: bool,
    failed: Vec<Failed>,
    skipped: Vec<u32>,
    /// The state before the running handler.
    mark: Option<Mark>,
    /// The most handlers in a list, after conflicts.
    max_len: Option<usize>,
    /// The thread's processor time when the list began.
    started_at: Option<Duration>,
    was_commit_slow: bool,
    /// When the list began.
    since: Option<Instant>,
    /// Whether the running handler has passed a limit.
    has_passed_limit: bool,
    /// Whether a call of the running handler has not reached its agent or predicate, or got no answer.
    pub(super) has_lost_call: bool,
    /// Whether a handler of the list has called another agent.
    pub(super) has_called: bool,
    pub(super) callers: Callers,
    /// How many events of the running handler have got an origin.
    pub(super) traced: u32,
    descriptors: Descriptors,
    /// Whether a handler of an event has run in this engine.
    has_run: bool,
    /// Whether earlier events have left too few descriptors, so that a new engine has to continue.
    lacks_descriptors: bool,
    /// Up to where the list has written nothing but the notes of its handlers.
    end_of_only_notes: Savepoint,
    /// In the fork of a past call: the way to the engine. In the engine: why the call has not succeeded there.
    pub(super) to_parent: Option<PipeWriter>,
    failure_of_fork: Option<String>,
}

impl Batch {
    /// Has a copy of the engine run this trigger by itself.
    pub(super) fn set_only(&mut self, trigger: Trigger) {
        (self.items, self.first, self.ended) = (vec![trigger], 0, 0);
    }

    /// The trigger whose handler runs.
    pub(super) fn handled_trigger(&self) -> Option<&Trigger> {
        self.items.get(self.first + self.ended)
    }
}

impl Host {
    /// Commits the last list, and replies with the triggers of the next one that need the machine.
    pub(super) fn next_events(&mut self) -> Result<Reply, Ball> {
        loop {
            if !std::mem::take(&mut self.batch.has_rest) || self.batch.ended == self.batch.len {
                if self.batch.len > 0 {
                    self.commit_list();
                }
                if self.batch.lacks_descriptors {
                    exit::fail(
                        exit::FILES,
                        "too few file descriptors are left: a new engine takes over",
                    );
                }
                while self.batch.first >= self.batch.items.len() {
                    if let ControlFlow::Break(reply) = self.fetch_batch() {
                        return Ok(reply);
                    }
                }
                // What handlers read would be old. Each commit of a rebuild would take it for new.
                self.pull_if_behind();
                self.start_list();
            }
            let before = self.batch.ended;
            self.evaluate_list();
            while self.carry_over_list() {
                self.evaluate_list();
            }
            // The machine also has to follow the writes with its copies. An empty list has it ask again.
            if self.batch.ended < self.batch.len || self.facts.copies.has_updates() {
                return Ok(Reply::Triggers(self.machine_turn(self.batch.ended > before)));
            }
        }
    }

    /// Returns an error if the running handler has to begin a list before it calls. It is undone then, whatever it does next.
    pub(super) fn check_call(&mut self, is_in_machine: bool) -> Result<(), Ball> {
        self.check_unrefused()?;
        let batch = &mut self.batch;
        // The calls of a rebuild only read, and a replay makes none.
        let may_share =
            self.loading.max_batch.is_some() || self.start.alias.is_some() || batch.is_fixed;
        let Some(trigger) = batch.items.get(batch.first + batch.ended) else { return Ok(()) };
        if may_share || self.run.phase != Phase::Handler {
            return Ok(());
        }
        batch.callers.call(is_in_machine.then_some(trigger), batch.ended == 0)
    }

    /// Returns an error if the running handler has to begin a list before it halts, so that those before it are committed.
    pub(super) fn check_halt(&mut self) -> Result<(), Ball> {
        if self.run.phase != Phase::Handler || self.batch.ended == 0 {
            return Ok(());
        }
        self.batch.has_passed_limit = true;
        Err(errors::permission("halt", "engine", Term::atom("batch")))
    }

    /// Notes an error that a host call returns to the running handler.
    pub(crate) fn note_error(&mut self, ball: &Ball) {
        self.batch.has_passed_limit |= errors::is_limit(ball);
        self.facts.tables.spoil();
    }

    /// Ends a handler, which has failed if there is a message. Replies `stop` if the list ends here, and `explain` in a copy.
    pub(super) fn handler_ended(&mut self, failed: Option<String>) -> Result<Reply, Ball> {
        let is_of_client = self.batch.handled_trigger().is_some_and(is_of_client);
        let failed = failed.or(self.batch.failure_of_fork.take());
        let has_place = !is_of_client
            && self.run.refusal.is_none()
            && failed.as_deref().is_some_and(|it| {
                ![UNHANDLED_GAP, UNHANDLED_LETTER, UNHANDLED_ERROR, UNHANDLED_WORK].contains(&it)
            });
        let failed = self.settle_refusal(self.batch.mark, failed);
        self.end_forked_call(failed.as_ref());
        let failed = failed.or_else(|| self.violation().map(|ball| ball.to_string()));
        // A new version of a module may have dropped it.
        self.batch.has_lost_call |= !self.loading.modules.is_empty()
            && failed.as_ref().is_some_and(|it| it.starts_with("error(existence_error(procedure,"));
        let printed = self.output.drain();
        let failed = failed.map(shortened);
        let fits = (printed.is_empty()
            || self.run.add_effect(Effect::Output { bytes: printed }).is_ok())
            && failed.as_ref().is_none_or(|text| self.run.reserve(text.len()));
        let is_first = self.batch.ended == 0;
        let failed = if fits { failed } else { Some(errors::resource("output").to_string()) };
        let may_lack = self.may_lack_descriptors(failed.is_some());
        let lacks_descriptors = may_lack && self.batch.has_run;
        let has_passed_limit = self.batch.has_passed_limit
            || !fits
            || (may_lack && failed.is_some())
            || (failed.is_some() && self.makes_letter());
        // The next list of a replay would lack the writes of this one.
        let has_passed_limit = has_passed_limit && !(is_of_client && self.batch.is_fixed);
        let (note, lacks_room) = self.draft_note(failed.is_some());
        self.batch.has_run |= self.run.phase == Phase::Handler;
        let turn = self.batch.callers.turn();
        let is_undone = turn == Turn::Next
            || lacks_room
            || !is_first && (has_passed_limit || self.facts.watched.hides_change());
        if lacks_descriptors || is_undone {
            self.batch.lacks_descriptors = lacks_descriptors;
            self.undo_handler();
            return Ok(self.end_list());
        }
        let place = match (has_place && fits).then(|| self.locate_failure()) {
            Some(ControlFlow::Break(reply)) => return Ok(reply),
            found => found.and_then(ControlFlow::continue_value).flatten(),
        };
        self.batch.ended += 1;
        let ends_list = has_passed_limit && failed.is_some();
        if let Some(text) = failed {
            self.add_failure(text, has_passed_limit && !is_of_client, place);
        }
        self.end_record(note);
        if ends_list {
            return Ok(self.end_list());
        }
        if self.outdates_rest() {
            return Ok(self.end_batch());
        }
        if turn == Turn::Alone {
            return Ok(self.cut_list());
        }
        self.start_handler();
        Ok(Reply::Done)
    }

    /// Whether the handler that has just ended has changed which triggers are due after it.
    fn outdates_rest(&self) -> bool {
        let waiting = &self.batch.items[self.batch.first + self.batch.ended..];
        let outdates = |effect: &Effect| match effect {
            Effect::Watch { .. } | Effect::Unwatch { .. } => {
                waiting.iter().any(Trigger::has_position)
            }
            _ => effect.is_cancellation() && waiting.iter().any(|trigger| effect.cancels(trigger)),
        };
        let effects = self.batch.mark.map_or(&[][..], |mark| self.run.effects_since(mark));
        !self.batch.is_fixed && effects.iter().any(outdates)
    }

    /// Ends the batch after the handlers that have ended. The node hands out again what is still due of the rest.
    fn end_batch(&mut self) -> Reply {
        self.batch.items.truncate(self.batch.first + self.batch.ended);
        self.end_list()
    }

    /// Whether an error makes a letter of the running handler's trigger. Such a trigger is committed by itself, as one that
    /// passes a limit. The failover of another agent must not cost an event, whatever the program wants for its own errors.
    fn makes_letter(&self) -> bool {
        let trigger = self.batch.items.get(self.batch.first + self.batch.ended);
        // A workflow that has lost a trigger would wait for ever.
        let is_step = trigger.and_then(|it| self.is_own_workflow(it)) == Some(true);
        (self.loading.letters || self.batch.has_lost_call || is_step)
            && trigger.is_some_and(Trigger::makes_letter)
    }

    /// Rolls back the handler that has just ended, except its output, and notes that it has failed.
    fn add_failure(&mut self, text: String, is_letter: bool, place: Option<Place>) {
        if let Some(mark) = self.batch.mark {
            self.run.roll_back(&mut self.facts, mark);
        }
        self.run.reserve(text.len());
        let item = u32::try_from(self.batch.first + self.batch.ended - 1).unwrap_or(u32::MAX);
        self.batch.failed.push(Failed { item, text, is_letter, place });
    }

    /// Returns whether a handler may have behaved differently for lack of descriptors.
    fn may_lack_descriptors(&self, has_failed: bool) -> bool {
        let sandbox = &self.start.sandbox;
        // Only connections keep their descriptors, and a goal that cannot open one fails without an error.
        let may_lack = has_failed || sandbox.net || !sandbox.on;
        may_lack
            && match self.batch.descriptors.left() {
                Left::Enough => false,
                Left::Half(_) => has_failed && self.batch.has_run,
                Left::Nothing => true,
            }
    }

    /// Ends a list that was too long, so that the next one is no longer.
    fn end_list(&mut self) -> Reply {
        if self.batch.ended < self.batch.len {
            self.batch.max_len = Some(self.batch.ended.max(1));
        }
        self.cut_list()
    }

    /// Ends the list after the handlers that have ended. The other triggers are for the next one.
    fn cut_list(&mut self) -> Reply {
        self.batch.len = self.batch.ended;
        Reply::Term(Term::atom("stop"))
    }

    /// Ends a handler for which `on/1` has no clause. Only a gap, a letter, a failed activity or work from before a
    /// change of the program is then an error.
    pub(super) fn handler_skipped(&mut self) -> Result<Reply, Ball> {
        let at = self.batch.first + self.batch.ended;
        let failed = self.why_unhandled();
        // As a handler that passes a limit, it becomes a letter whatever the program wants for its own errors.
        self.batch.has_passed_limit |= failed == Some(UNHANDLED_WORK);
        let reply = self.handler_ended(failed.map(str::to_owned));
        // A rollback may leave much work without a clause. Its letters must not make the agent pause.
        let is_skipped = failed.is_none_or(|it| it == UNHANDLED_WORK);
        if is_skipped && self.batch.first + self.batch.ended > at {
            self.note_skipped();
        }
        reply
    }

    /// Returns the error if the running trigger needs a clause.
    fn why_unhandled(&self) -> Option<&'static str> {
        match self.batch.handled_trigger() {
            Some(Trigger::PastCall { .. }) => Some("failed"),
            Some(Trigger::Gap { .. }) => Some(UNHANDLED_GAP),
            Some(trigger) if trigger.position().is_some_and(|it| it.needs_clause) => {
                Some(UNHANDLED_WORK)
            }
            Some(Trigger::Activity { result, .. })
                if synod_term::shape::predicate(result) == Some(("error", 1)) =>
            {
                Some(UNHANDLED_ERROR)
            }
            // A replay hands out timers and messages in the form of letters.
            Some(Trigger::Recorded { .. }) if !self.batch.is_fixed => Some(UNHANDLED_LETTER),
            _ => None,
        }
    }

    /// Notes that the handler that has just ended had no clause.
    fn note_skipped(&mut self) {
        self.batch.skipped.extend(u32::try_from(self.batch.first + self.batch.ended - 1));
    }

    /// Breaks in a copy of the engine, with its reply.
    fn fetch_batch(&mut self) -> ControlFlow<Reply> {
        let memory = self.watchdog.excess_memory(&mut self.renewal.fresh_memory);
        if let Some(why) = self.renewal.reason(memory, self.batch.descriptors.left()) {
            self.link.send(&FromEngine::Renew { why });
        }
        self.watchdog.stop_timer();
        self.link.send(&FromEngine::Next);
        match self.link.receive() {
            ToEngine::Triggers { batch, changes, items, watched, is_fixed, locates } => {
                (self.batch.is_fixed, self.explaining.locates) = (is_fixed, locates);
                self.facts.watched.set_predicates(&watched);
                self.watchdog.start_timer();
                self.facts.apply(&changes);
                (self.batch.number, self.batch.time) = (batch, changes.time);
                let has_details = wants_details(&self.loading.datagram_forms);
                self.batch.items = items;
                self.batch.items.iter_mut().for_each(|it| it.set_form(has_details));
                self.batch.first = 0;
            }
            ToEngine::Locate { trigger, counts } => self.locate_overrun(trigger, counts)?,
            other => unexpected("triggers", &other),
        }
        ControlFlow::Continue(())
    }

    fn start_list(&mut self) {
        let batch = &mut self.batch;
        let left = batch.items.len() - batch.first;
        let max = batch.max_len.unwrap_or(MAX_LIST).min(self.loading.max_batch.unwrap_or(MAX_LIST));
        let is_whole = batch.is_fixed && batch.items.get(batch.first).is_some_and(is_of_client);
        batch.len = if is_whole { left } else { left.min(max) };
        let is_alone = |t: &Trigger| t.properties().is_alone || batch.callers.has(t);
        let list = &batch.items[batch.first..batch.first + batch.len];
        if let Some(at) = list.iter().position(is_alone) {
            batch.len = at.max(1);
        }
        (batch.ended, batch.in_machine) = (0, 0);
        batch.failed.clear();
        (batch.has_called, batch.end_of_only_notes) = Default::default();
        self.ids.begin();
        self.facts.begin();
        self.facts.expect_handlers(batch.len);
        self.run.clear();
        self.run.phase = match batch.items.get(batch.first) {
            Some(Trigger::Engine) => Phase::Engine,
            _ => Phase::Handler,
        };
        if self.run.phase == Phase::Handler {
            self.batch.descriptors.begin();
        }
        self.batch.started_at = Some(thread_time());
        self.batch.since = Some(Instant::now());
        self.start_handler();
    }

    /// Returns the triggers of a [`Reply::Triggers`].
    pub(crate) fn triggers(&self, range: Range<usize>) -> &[Trigger] {
        &self.batch.items[range]
    }

    /// Returns the error if the running handler has broken an invariant.
    fn violation(&mut self) -> Option<Ball> {
        self.check_invariants(self.batch.mark?.savepoint).err()
    }

    /// Undoes all that the running handler has done.
    pub(super) fn undo_handler(&mut self) {
        if let Some(mark) = self.batch.mark {
            self.run.roll_back_all(&mut self.facts, mark);
        }
    }

    fn start_handler(&mut self) {
        self.begin_taking();
        self.start_run();
    }

    /// Precedes each run of a handler: the evaluator's and the machine's.
    fn start_run(&mut self) {
        self.batch.mark = Some(self.run.mark(&self.facts));
        self.batch.has_passed_limit = false;
        self.batch.has_lost_call = false;
        self.batch.traced = 0;
        self.batch.callers.begin_handler();
        self.facts.watched.begin_handler();
        self.facts.begin_run();
        self.forget_steps();
        self.watchdog.start_timer();
    }

    fn commit_list(&mut self) {
        self.drop_idle_notes();
        self.note_time();
        self.facts.enumerations.clear();
        let batch = &mut self.batch;
        let ended = u32::try_from(batch.len).unwrap_or(u32::MAX);
        if let Some(started_at) = batch.started_at.take() {
            self.renewal.record(ended, thread_time().saturating_sub(started_at));
        }
        let has_passed_limit = batch.failed.iter().any(|failed| failed.is_letter);
        let run = Run::Batch {
            batch: batch.number,
            first: u32::try_from(batch.first).unwrap_or(u32::MAX),
            done: ended,
            failed: std::mem::take(&mut batch.failed),
            skipped: std::mem::take(&mut batch.skipped),
        };
        let list = &batch.items[batch.first..batch.first + batch.len];
        let has_position = list.iter().any(Trigger::has_position);
        // The space notes the first run of an epoch, even if it has written nothing.
        let is_start = list.first().is_some_and(Trigger::is_start);
        if self.facts.is_read_only() && !has_position && !is_start && !has_passed_limit {
            let effects = std::mem::take(&mut self.run.effects);
            self.link.send(&FromEngine::Effects { run, effects });
            self.advance();
            return;
        }
        let taken = self.batch.since.map_or(Duration::ZERO, |since| since.elapsed());
        // The time until the outcome arrives is not the program's.
        self.watchdog.stop_timer();
        let sent = Instant::now();
        let proposed = self.run.propose(&mut self.facts, &mut self.link, &self.watchdog, run);
        self.batch.was_commit_slow =
            matches!(proposed, Proposed::Committed) && sent.elapsed() >= SLOW_COMMIT;
        self.watchdog.start_timer();
        match proposed {
            Proposed::Committed => self.advance(),
            Proposed::Conflict => {
                self.batch.max_len = Some((self.batch.len / 2).max(1));
                self.batch.len = 0;
            }
            Proposed::Reserved => {
                let parts = 1 + taken.div_duration_f64(RESERVED_TIME) as usize;
                if parts > 1 {
                    self.batch.max_len = Some((self.batch.len / parts).max(1));
                }
                self.batch.len = 0;
            }
            // Its own call may be the cause. It would then never commit, and each run would repeat the call's writes.
            Proposed::ConflictTimeout(keys) if self.batch.has_called && self.batch.len == 1 => {
                self.commit_failure(format!(
                    "{CONFLICTING_CALLS}. What has changed: {}",
                    keys.join(", ")
                ));
            }
            // Any other handler runs until it commits.
            Proposed::ConflictTimeout(keys) => {
                let seconds = CONFLICT_TIMEOUT.as_secs();
                diagnostics::warn(format_args!(
                    "a handler has been retried for {seconds} s, because the facts that it read \
                     change each time before it commits: {}",
                    conflict(keys)
                ));
                self.rerun_one();
            }
            // The handlers may commit one by one.
            Proposed::Refused(_) if self.batch.len > 1 => self.rerun_one(),
            Proposed::Refused(ball) => self.commit_failure(ball.to_string()),
            // The next engine starts from the agent's cursor in the space.
            Proposed::Unknown(_) => {
                exit::fail(exit::SETUP, "it is not known whether a batch was committed");
            }
        }
    }

    /// Runs the first handler of the list again, alone.
    fn rerun_one(&mut self) {
        self.batch.max_len = Some(1);
        self.batch.len = 0;
    }

    /// Continues behind the list, which is committed.
    fn advance(&mut self) {
        self.run.end_conflicts();
        self.batch.first += self.batch.len;
        self.batch.len = 0;
        self.batch.max_len = self.batch.max_len.map(|n| n * 2).filter(|n| *n < MAX_LIST);
    }

    /// Commits that the only handler of the list has failed, because its writes cannot be committed.
    fn commit_failure(&mut self, text: String) {
        self.facts.begin();
        self.run.clear();
        let item = u32::try_from(self.batch.first).unwrap_or(u32::MAX);
        let is_letter = !self.batch.items.get(self.batch.first).is_some_and(is_of_client);
        let failed = vec![Failed { item, text, is_letter, place: None }];
        let run = Run::Batch {
            batch: self.batch.number,
            first: item,
            done: 1,
            failed,
            skipped: Vec::new(),
        };
        match self.run.propose(&mut self.facts, &mut self.link, &self.watchdog, run) {
            Proposed::Committed => self.advance(),
            // Without reads and writes there is no conflict: only the agent's cursor can be refused.
            Proposed::Conflict
            | Proposed::Reserved
            | Proposed::ConflictTimeout(_)
            | Proposed::Unknown(_)
            | Proposed::Refused(_) => {
                exit::fail(exit::SETUP, "an event cannot be skipped");
            }
        }
    }
}

/// Cuts a message at [`MAX_MESSAGE_BYTES`].
fn shortened(mut text: String) -> String {
    if text.len() > MAX_MESSAGE_BYTES {
        text.truncate(text.floor_char_boundary(MAX_MESSAGE_BYTES));
        text.push('…');
    }
    text
}

/// Returns the processor time of this thread, which does not depend on how busy the machine is.
pub(super) fn thread_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    Duration::new(seconds, u32::try_from(time.tv_nsec).unwrap_or(0))
}
