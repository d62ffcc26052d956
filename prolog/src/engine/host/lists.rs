//! The batch of triggers that the node has sent, and its division into lists. A list is committed as one command, so a
//! long one is cheap, and a conflict repeats all of it. Its length therefore halves after a conflict and doubles after
//! a commit. The caller starts a list, reports the end of each handler, and then says how the commit has ended
//! ([`super::batch`]).

use super::Reply;
use super::callers::Callers;
use super::clock::thread_time;
use super::program::Program;
use crate::engine::facts::Facts;
use crate::engine::renewal::RenewalPolicy;
use crate::engine::run::{Mark, RunState};
use crate::frame::{Effect, Failed, Place, Run, Start, Trigger};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};
use synod_core::kb::Position;
use synod_core::runs::Work;
use synod_core::subject::{KeyId, OWN_KEY};
use synod_core::transaction::Savepoint;
use synod_core::{agenda, causes};
use synod_term::Term;

/// The most handlers that are committed together. The node decides how many it sends.
const MAX_LIST: usize = 4096;
/// After how long a list ends, so that the results of slow handlers are seen, and a failover repeats little.
const MAX_LIST_TIME: Duration = Duration::from_secs(5);
/// How long a list of several handlers should take while others wait for it.
const RESERVED_TIME: Duration = Duration::from_millis(100);
/// The most handlers of a list that a machine runs whose host calls are text. They take several times as long, and a conflict
/// repeats them. It does not hold where commits are slow, nor in a replay, whose later lists would lack the writes of the first.
const MAX_MACHINES: usize = 64;

/// The message about a gap for which the program has no clause.
pub(super) const UNHANDLED_GAP: &str = "retention deleted these commands before the agent handled them, and the program has no \
     clause for on(gap(From, To))";

/// The message about a letter for which the program has no clause. It may be the only copy of its event.
pub(super) const UNHANDLED_LETTER: &str =
    "no clause of on/1 matches the event: fix the program, or drop the dead letter";

pub(super) const UNHANDLED_ERROR: &str =
    "the activity has failed, and no clause of on/1 matches its result";

/// The message about a result or a scheduled event whose clause the program has lost meanwhile.
pub(super) const UNHANDLED_WORK: &str = "no clause of on/1 matches this event or result, which the previous program \
     would have handled: load a program with such a clause and retry the dead letter, or drop it";

/// The batch that is being handled.
#[derive(Debug, Default)]
pub(super) struct Batch {
    number: u64,
    items: Vec<Trigger>,
    /// The keys of the results that were private, by their places.
    keys: BTreeMap<usize, BTreeSet<KeyId>>,
    is_fixed: bool,
    /// The time of the triggers without a position, and the one that handlers of the list were told.
    time: u64,
    told_time: Option<u64>,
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
    /// The most handlers in a list, after conflicts.
    max_len: Option<usize>,
    /// The thread's processor time when the list began.
    started_at: Option<Duration>,
    was_commit_slow: bool,
    /// When the list began.
    since: Option<Instant>,
    /// Whether a handler of the list has called another agent.
    has_called: bool,
    /// Up to where the list has written nothing but the notes of its handlers.
    end_of_only_notes: Savepoint,
    /// Where the writes of each handler begin that has ended.
    beginnings: Vec<Savepoint>,
}

impl Batch {
    /// Takes the node's next batch. The lists keep their length.
    pub(super) fn receive(&mut self, number: u64, time: u64, items: Vec<Trigger>, is_fixed: bool) {
        (self.number, self.time, self.items, self.is_fixed) = (number, time, items, is_fixed);
        self.first = 0;
    }

    /// Has `open` open the private results among the triggers, and return their keys.
    pub(super) fn open_results(
        &mut self,
        mut open: impl FnMut(&mut Trigger) -> Option<BTreeSet<KeyId>>,
    ) {
        let items = self.items.iter_mut().enumerate();
        self.keys = items.filter_map(|(place, it)| Some((place, open(it)?))).collect();
    }

    /// The keys that have sealed the running handler's trigger, if that is a private result.
    pub(super) fn keys_of_trigger(&self) -> Option<&BTreeSet<KeyId>> {
        self.keys.get(&self.place())
    }

    /// Whether that trigger follows from a secret input.
    pub(super) fn has_secret_trigger(&self) -> bool {
        self.keys_of_trigger().is_some_and(|ids| ids.contains(&OWN_KEY))
    }

    /// Sets the time of the triggers without a position.
    pub(super) fn set_time(&mut self, time: u64) {
        self.time = time;
    }

    /// Has a copy of the engine run this trigger by itself.
    pub(super) fn set_only(&mut self, trigger: Trigger) {
        (self.items, self.first, self.ended) = (vec![trigger], 0, 0);
    }

    /// Begins the next list, of at most `max_batch` triggers. A trigger that has to run alone ends the list before it.
    pub(super) fn start_list(&mut self, max_batch: Option<usize>, callers: &Callers) {
        let left = self.items.len() - self.first;
        let max = self.max_len.unwrap_or(MAX_LIST).min(max_batch.unwrap_or(MAX_LIST));
        let is_whole = self.is_fixed && self.items.get(self.first).is_some_and(is_of_client);
        self.len = if is_whole { left } else { left.min(max) };
        let is_alone = |t: &Trigger| t.properties().is_alone || callers.has(t);
        if let Some(at) = self.list().iter().position(is_alone) {
            self.len = at.max(1);
        }
        (self.ended, self.in_machine) = (0, 0);
        self.failed.clear();
        self.beginnings.clear();
        (self.has_called, self.end_of_only_notes) = Default::default();
    }

    /// Begins to measure how long the list takes.
    pub(super) fn start_clocks(&mut self) {
        self.started_at = Some(thread_time());
        self.since = Some(Instant::now());
    }

    /// Returns the next triggers for the machine. It gets one, and twice as many each time that the evaluator takes none between.
    pub(super) fn machine_turn(
        &mut self,
        start: &Start,
        has_evaluator: bool,
        has_evaluated: bool,
    ) -> Range<usize> {
        self.turn_len = match (has_evaluator, has_evaluated) {
            (false, _) => MAX_LIST,
            (_, true) => 1,
            (_, false) => (self.turn_len * 2).clamp(1, MAX_MACHINES),
        };
        let is_bounded = start.swi.is_none() && !self.is_fixed && !self.was_commit_slow;
        let left = MAX_MACHINES.saturating_sub(self.in_machine);
        if is_bounded && self.turn_len >= left {
            self.len = self.len.min(self.ended + left);
        }
        let rest = &self.items[self.first + self.ended..self.first + self.len];
        let count = rest.iter().take(self.turn_len).take_while(|it| !is_for_host(it)).count();
        self.in_machine += count;
        self.has_rest = self.ended + count < self.len;
        self.first + self.ended..self.first + self.ended + count
    }

    /// Ends the machine's turn. Returns whether the list goes on behind it.
    pub(super) fn end_turn(&mut self) -> bool {
        std::mem::take(&mut self.has_rest) && self.ended != self.len
    }

    /// Returns the time that a handler is told whose trigger has no position, and keeps it for [`Self::note_time`].
    pub(super) fn tell_time(&mut self) -> u64 {
        let time = match self.handled_trigger() {
            Some(&Trigger::Recorded { time: Some(time), .. }) => time,
            _ => self.time,
        };
        *self.told_time.insert(time)
    }

    /// Notes that a handler of the list calls another agent or system.
    pub(super) fn note_call(&mut self) {
        self.has_called = true;
    }

    /// Adds the note of a handler. It goes into a command that is committed anyway, and never causes one.
    pub(super) fn add_note(&mut self, facts: &mut Facts, note: Bytes) {
        let has_only_notes = facts.savepoint() == self.end_of_only_notes;
        facts.add_run_note(note);
        if has_only_notes {
            self.end_of_only_notes = facts.savepoint();
        }
    }

    /// Goes on to the next handler of the list. The writes of this one begin at `since`.
    pub(super) fn end_handler(&mut self, since: Savepoint) {
        self.ended += 1;
        self.beginnings.push(since);
    }

    /// Notes in the command which handler has added each of its facts.
    pub(super) fn note_handlers(&self, facts: &mut Facts, start: &Start) {
        if facts.is_read_only() || self.repeats_runs(start) {
            return;
        }
        let mut others = 0..;
        let handlers =
            self.list().iter().map(|it| match it.position().filter(|_| it.has_position()) {
                Some(at) => Work::At(Position { index: at.index, n: at.n }),
                None => Work::Nth(others.next().unwrap_or_default()),
            });
        let note = causes::handlers_note(handlers.zip(facts.view().added_from(&self.beginnings)));
        // The writes of a command that is full matter more.
        drop(note.map(|it| facts.note(&it)));
    }

    /// Returns the place of the running handler's trigger in the batch.
    pub(super) fn place(&self) -> usize {
        self.first + self.ended
    }

    /// Notes that the handler that has just ended has failed.
    pub(super) fn note_failure(&mut self, text: String, is_letter: bool, place: Option<Place>) {
        let item = u32::try_from(self.first + self.ended - 1).unwrap_or(u32::MAX);
        self.failed.push(Failed { item, text, is_letter, place });
    }

    /// Notes that the handler that has just ended had no clause.
    pub(super) fn note_skipped(&mut self) {
        self.skipped.extend(u32::try_from(self.first + self.ended - 1));
    }

    /// Whether the handler that has just ended has changed which triggers are due after it.
    pub(super) fn outdates_rest(&self, run: &RunState, mark: Option<Mark>) -> bool {
        let waiting = &self.items[self.first + self.ended..];
        let outdates = |effect: &Effect| match effect {
            Effect::Watch { .. } | Effect::Unwatch { .. } => {
                waiting.iter().any(Trigger::has_position)
            }
            _ => effect.is_cancellation() && waiting.iter().any(|trigger| effect.cancels(trigger)),
        };
        let effects = mark.map_or(&[][..], |mark| run.effects_since(mark));
        !self.is_fixed && effects.iter().any(outdates)
    }

    /// Ends the batch after the handlers that have ended. The node hands out again what is still due of the rest.
    pub(super) fn end_batch(&mut self) -> Reply {
        self.items.truncate(self.first + self.ended);
        self.end_list()
    }

    /// Ends a list that was too long, so that the next one is no longer.
    pub(super) fn end_list(&mut self) -> Reply {
        if self.ended < self.len {
            self.max_len = Some(self.ended.max(1));
        }
        self.cut_list()
    }

    /// Ends the list after the handlers that have ended. The other triggers are for the next one.
    pub(super) fn cut_list(&mut self) -> Reply {
        self.len = self.ended;
        Reply::Term(Term::atom("stop"))
    }

    /// Drops the notes of a list that would not reach the log without them, such as that of an idle timer.
    pub(super) fn drop_idle_notes(&mut self, facts: &mut Facts, run: &RunState, program: &Program) {
        if facts.is_read_only() || facts.savepoint() != self.end_of_only_notes {
            return;
        }
        let is_logged = |trigger: &Trigger| match trigger {
            Trigger::Start => true,
            Trigger::Recorded { .. } => self.failed.is_empty(),
            _ => trigger.has_position(),
        };
        let is_committed = program.records()
            || run.effects.iter().any(is_watch)
            || self.list().iter().any(is_logged);
        if !is_committed {
            facts.rollback(Savepoint::default());
        }
    }

    /// Puts the time that handlers were told into their command, unless a replay finds it in the log anyway.
    pub(super) fn note_time(&mut self, facts: &mut Facts, run: &RunState, program: &Program) {
        let Some(time) = self.told_time.take() else { return };
        let is_logged = !facts.is_read_only()
            || program.records()
            || run.effects.iter().any(is_watch)
            || matches!(
                self.triggers(0..1),
                [Trigger::Start | Trigger::Recorded { .. } | Trigger::Gap { .. }]
            );
        if is_logged {
            // A command that is full to the last byte matters more than its replay.
            drop(facts.note(&agenda::time(time)));
        }
    }

    /// Whether the list is proposed even if it has written nothing.
    pub(super) fn must_commit(&self) -> bool {
        let has_passed_limit = self.failed.iter().any(|failed| failed.is_letter);
        let has_position = self.list().iter().any(Trigger::has_position);
        // The space notes the first run of an epoch, even if it has written nothing.
        let is_start = self.list().first().is_some_and(Trigger::is_start);
        has_position || is_start || has_passed_limit
    }

    /// Returns what the node is told about the list, whose handlers have ended.
    pub(super) fn take_run(&mut self, renewal: &mut RenewalPolicy) -> Run {
        let ended = u32::try_from(self.len).unwrap_or(u32::MAX);
        if let Some(started_at) = self.started_at.take() {
            renewal.record(ended, thread_time().saturating_sub(started_at));
        }
        Run::Batch {
            batch: self.number,
            first: u32::try_from(self.first).unwrap_or(u32::MAX),
            done: ended,
            failed: std::mem::take(&mut self.failed),
            skipped: std::mem::take(&mut self.skipped),
        }
    }

    /// Returns what the node is told if the only handler of the list has failed with this message.
    pub(super) fn failed_run(&self, text: String) -> Run {
        let item = u32::try_from(self.first).unwrap_or(u32::MAX);
        let is_letter = !self.items.get(self.first).is_some_and(is_of_client);
        let failed = vec![Failed { item, text, is_letter, place: None }];
        Run::Batch { batch: self.number, first: item, done: 1, failed, skipped: Vec::new() }
    }

    pub(super) fn note_commit(&mut self, is_slow: bool) {
        self.was_commit_slow = is_slow;
    }

    /// Continues behind the list, which is committed.
    pub(super) fn advance(&mut self, run: &mut RunState) {
        run.end_conflicts();
        self.first += self.len;
        self.len = 0;
        self.max_len = self.max_len.map(|n| n * 2).filter(|n| *n < MAX_LIST);
    }

    /// Runs the first half of the list again, after a conflict.
    pub(super) fn rerun_half(&mut self) {
        self.max_len = Some((self.len / 2).max(1));
        self.len = 0;
    }

    /// Runs as much of the list again as others can wait for. The whole list has `taken` so long.
    pub(super) fn rerun_reserved(&mut self, taken: Duration) {
        let parts = 1 + taken.div_duration_f64(RESERVED_TIME) as usize;
        if parts > 1 {
            self.max_len = Some((self.len / parts).max(1));
        }
        self.len = 0;
    }

    /// Runs the first handler of the list again, alone.
    pub(super) fn rerun_one(&mut self) {
        self.max_len = Some(1);
        self.len = 0;
    }

    /// The trigger whose handler runs.
    pub(super) fn handled_trigger(&self) -> Option<&Trigger> {
        self.items.get(self.first + self.ended)
    }

    pub(super) fn is_fixed(&self) -> bool {
        self.is_fixed
    }

    /// Whether all triggers are committed.
    pub(super) fn is_finished(&self) -> bool {
        self.first >= self.items.len()
    }

    /// Returns the triggers of the running list.
    pub(super) fn list(&self) -> &[Trigger] {
        &self.items[self.first..self.first + self.len]
    }

    /// Returns how many handlers of the list have ended.
    pub(super) fn ended(&self) -> usize {
        self.ended
    }

    /// Whether the running handler begins its list.
    pub(super) fn is_first(&self) -> bool {
        self.ended == 0
    }

    pub(super) fn has_handlers_left(&self) -> bool {
        self.ended < self.len
    }

    /// Returns how many handlers of the list have ended whose triggers the command will list, since they have no position.
    pub(super) fn ended_without_position(&self) -> u32 {
        let ended = &self.items[self.first..self.first + self.ended];
        ended.iter().filter(|it| !it.has_position()).count() as u32
    }

    /// Whether the list is one handler, which has called.
    pub(super) fn is_single_caller(&self) -> bool {
        self.has_called && self.len == 1
    }

    pub(super) fn elapsed(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Whether the list has run for so long that it is to be committed. That of a replay stays whole.
    pub(super) fn is_overdue(&self) -> bool {
        !self.is_fixed && self.has_handlers_left() && self.elapsed() >= MAX_LIST_TIME
    }

    /// Returns the triggers of a [`Reply::Triggers`].
    pub(super) fn triggers(&self, range: Range<usize>) -> &[Trigger] {
        &self.items[range]
    }

    /// Whether this is the engine of a replay or a rebuild.
    pub(super) fn repeats_runs(&self, start: &Start) -> bool {
        self.is_fixed || start.alias.is_some()
    }

    pub(super) fn is_past_call(&self) -> bool {
        matches!(self.handled_trigger(), Some(Trigger::PastCall { .. }))
    }

    pub(super) fn is_part_of_past_writes(&self) -> bool {
        matches!(self.handled_trigger(), Some(Trigger::PastWrites { is_part: true, .. }))
    }

    /// Returns who has made the running past call.
    pub(super) fn past_caller(&self) -> Option<Term> {
        let Trigger::PastCall { caller, .. } = self.handled_trigger()? else { return None };
        Term::decode_spelled(caller).ok().filter(|who| *who != Term::EMPTY)
    }

    /// Returns the error if the running trigger needs a clause.
    pub(super) fn why_unhandled(&self) -> Option<&'static str> {
        match self.handled_trigger() {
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
            Some(Trigger::Recorded { .. }) if !self.is_fixed => Some(UNHANDLED_LETTER),
            _ => None,
        }
    }
}

fn is_watch(effect: &Effect) -> bool {
    matches!(effect, Effect::Watch { .. } | Effect::Unwatch { .. })
}

/// Whether a trigger is a past call or past writes. Its failure has no place and makes no letter.
pub(super) fn is_of_client(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::PastCall { .. } | Trigger::PastWrites { .. })
}

/// Whether a trigger needs no program.
pub(super) fn is_for_host(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::PastWrites { .. })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::Position;

    fn event() -> Trigger {
        let term = Term::atom("tick").encode().unwrap();
        Trigger::Event { position: Position::new(1, 0, 0), from: String::new(), term }
    }

    fn batch_of(items: Vec<Trigger>) -> Batch {
        let mut batch = Batch::default();
        batch.receive(1, 0, items, false);
        batch
    }

    fn next_len(batch: &mut Batch) -> usize {
        batch.start_list(None, &Callers::default());
        batch.list().len()
    }

    #[test]
    fn a_list_of_slow_handlers_is_committed_before_its_end() {
        let mut batch = batch_of(vec![event(); 3]);
        next_len(&mut batch);
        batch.start_clocks();
        batch.end_handler(Savepoint::default());
        assert!(!batch.is_overdue());
        batch.since = Instant::now().checked_sub(MAX_LIST_TIME);
        assert!(batch.is_overdue());
    }

    #[test]
    fn a_list_halves_after_a_conflict_and_doubles_after_a_commit() {
        let mut batch = batch_of(vec![event(); 16]);
        assert_eq!(next_len(&mut batch), 16);
        batch.rerun_half();
        assert_eq!(next_len(&mut batch), 8);
        batch.rerun_one();
        for len in [1, 2, 4, 8, 1] {
            assert!(!batch.is_finished());
            assert_eq!(next_len(&mut batch), len);
            batch.advance(&mut RunState::default());
        }
        assert!(batch.is_finished());
    }

    #[test]
    fn a_trigger_that_runs_alone_is_a_list_by_itself() {
        let mut batch = batch_of(vec![event(), event(), Trigger::Start, event()]);
        for len in [2, 1, 1] {
            assert_eq!(next_len(&mut batch), len);
            batch.advance(&mut RunState::default());
        }
    }

    #[test]
    fn a_list_that_is_cut_reports_its_handlers_by_their_places_in_the_batch() {
        let mut batch = batch_of(vec![event(); 6]);
        batch.start_list(Some(2), &Callers::default());
        batch.advance(&mut RunState::default());
        assert_eq!(next_len(&mut batch), 4);
        batch.end_handler(Savepoint::default());
        batch.note_skipped();
        batch.end_handler(Savepoint::default());
        batch.note_failure("failed".into(), false, None);
        batch.cut_list();
        let Run::Batch { first, done, failed, skipped, .. } =
            batch.take_run(&mut RenewalPolicy::default())
        else {
            panic!("a list is a run of a batch")
        };
        assert_eq!((first, done, failed[0].item, skipped), (2, 2, 3, vec![2]));
    }
}
