//! What a run does beside facts (side effects and nested transactions), and how it commits.

use super::facts::Facts;
use super::link::Link;
use super::memo::Memo;
use super::watchdog::Watchdog;
use crate::frame::{Answer, Effect, FromEngine, MAX_RESERVED_RUNS, Outcome, Run, ToEngine};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use synod_core::command::{MAX_ANSWER_BYTES, Op};
use synod_core::kb::Indicator;
use synod_core::transaction::{Draft, Savepoint};
use synod_term::Term;
use synod_term::cbor::Writer;

/// How long a run that meets conflicts is repeated.
pub(super) const CONFLICT_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause before another run. It doubles up to [`MAX_PAUSE`].
const MIN_PAUSE: Duration = Duration::from_millis(1);
const MAX_PAUSE: Duration = Duration::from_millis(200);
/// The most effects of one run.
const MAX_EFFECTS: usize = 100_000;
/// The most bytes of the effects of one run: one frame carries them to the node, together with the writes.
const MAX_EFFECT_BYTES: usize = 27 << 20;
/// What an effect counts for in addition to its contents, in bytes.
const EFFECT_BYTES: usize = 32;

/// What runs at the moment, which decides what it may do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    /// Loading the program. It may not write, since every engine loads it.
    #[default]
    Loading,
    /// A handler of a batch.
    Handler,
    /// `on(engine)`. It may not write, since every engine runs it.
    Engine,
    /// A goal in a side engine, outside of any transaction.
    Goal,
    /// A transaction in a side engine.
    Transaction,
}

/// A point to which a run can be rolled back.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    pub(super) savepoint: Savepoint,
    effects: usize,
    recorded: usize,
    planned: usize,
    memo: usize,
    bytes: usize,
}

/// The effects of what runs, and its nested transactions.
#[derive(Debug, Default)]
pub(super) struct RunState {
    pub(super) phase: Phase,
    pub(super) effects: Vec<Effect>,
    /// What the clients are told if the run commits.
    answers: Vec<Option<Answer>>,
    /// The effects that a test's handlers have had, such as timers. In a test they are not performed.
    pub(super) recorded: Option<Vec<Term>>,
    /// How many of them are of handlers that have ended.
    pub(super) recorded_earlier: usize,
    /// Why the running handler or transaction has refused, or what is wrong with its reason.
    pub(super) refusal: Option<Result<Term, Ball>>,
    /// The answers of `once_outside/2` in the running test, by their encoded keys. The space would keep them for the next.
    pub(super) test_answers: BTreeMap<Vec<u8>, Term>,
    pub(super) test_agenda: super::test_agenda::TestAgenda,
    /// The error of the invariant that the running test has broken last. A workflow takes it as a reason to compensate.
    pub(super) test_violation: Option<Ball>,
    /// Up to where the running test's writes were checked against the invariants, or were given.
    pub(super) test_checked: Savepoint,
    pub(super) memo: Memo,
    /// The bytes of the effects and of the messages about failed handlers.
    bytes: usize,
    /// Whether the transaction has to run again.
    pub(super) has_conflicted: bool,
    marks: Vec<Mark>,
    proposal: u64,
    backoff: Backoff,
    pub(super) commits: Commits,
}

/// What the proposals have cost since somebody has last taken this.
#[derive(Debug, Default)]
pub(super) struct Commits {
    pub(super) time: Duration,
    pub(super) conflicts: u64,
    /// What the last conflict was about.
    pub(super) keys: Vec<String>,
}

/// The pauses between runs that have met conflicts.
#[derive(Debug, Default)]
pub(super) struct Backoff {
    since: Option<Instant>,
    pause: Duration,
    reserved_runs: u32,
}

/// How a proposal ended.
#[derive(Debug)]
pub(super) enum Proposed {
    Committed,
    /// It conflicts with another transaction, and has to run again.
    Conflict,
    /// The same, and others wait for that run.
    Reserved,
    /// It has met conflicts for [`CONFLICT_TIMEOUT`], the last one about these keys.
    ConflictTimeout(Vec<String>),
    /// Whether it was committed is unknown. The error is `unknown(Id)`.
    Unknown(Ball),
    Refused(Ball),
}

impl RunState {
    /// Forgets all effects and marks.
    pub(super) fn clear(&mut self) {
        self.effects.clear();
        self.answers.clear();
        self.has_conflicted = false;
        (self.recorded, self.recorded_earlier, self.refusal) = (None, 0, None);
        (self.bytes, self.memo) = Default::default();
        self.marks.clear();
    }

    /// Adds the answer for the next client, which the space keeps with the commit.
    pub(super) fn add_answer(&mut self, answer: Option<&Answer>) {
        self.answers.push(answer.filter(|it| it.size() <= MAX_ANSWER_BYTES).cloned());
    }

    /// Whether a further answer is sure to fit into the command.
    pub(super) fn has_room_for_answer(&self) -> bool {
        self.answers.iter().flatten().map(Answer::size).sum::<usize>() <= 3 * MAX_ANSWER_BYTES
    }

    /// Forgets the conflicts of a transaction that has ended, perhaps without a proposal.
    pub(super) fn end_conflicts(&mut self) {
        self.backoff = Backoff::default();
    }

    /// Counts a conflict that a fork has met, and has paused after.
    pub(super) fn note_conflict(&mut self, is_reserved: bool) {
        self.backoff.count(is_reserved);
    }

    /// Adds an effect, or returns an error at the limit.
    pub(super) fn add_effect(&mut self, effect: Effect) -> Result<(), Ball> {
        if self.effects.len() >= MAX_EFFECTS || !self.reserve(size(&effect)) {
            return Err(errors::resource("effects"));
        }
        self.effects.push(effect);
        Ok(())
    }

    /// Reserves some bytes. Returns false at the limit.
    pub(super) fn reserve(&mut self, bytes: usize) -> bool {
        let has_room = self.bytes + bytes <= MAX_EFFECT_BYTES;
        if has_room {
            self.bytes += bytes;
        }
        has_room
    }

    /// Returns the current point of the run.
    pub(super) fn mark(&self, facts: &Facts) -> Mark {
        let (savepoint, effects) = (facts.savepoint(), self.effects.len());
        let recorded = self.recorded.as_ref().map_or(0, Vec::len);
        let planned = self.test_agenda.mark();
        Mark { savepoint, effects, recorded, planned, memo: self.memo.mark(), bytes: self.bytes }
    }

    /// Returns the effects since a mark.
    pub(super) fn effects_since(&self, mark: Mark) -> &[Effect] {
        self.effects.get(mark.effects..).unwrap_or_default()
    }

    /// Rolls back all writes and effects since a mark.
    pub(super) fn roll_back_all(&mut self, facts: &mut Facts, mark: Mark) {
        facts.rollback(mark.savepoint);
        self.effects.truncate(mark.effects);
        self.bytes = mark.bytes;
        self.memo.roll_back(mark.memo);
        self.marks.clear();
    }

    /// Whether anything but output and log lines has happened since a mark.
    pub(super) fn has_acted_since(&self, facts: &Facts, mark: Mark) -> bool {
        let now = self.mark(facts);
        (now.savepoint, now.planned) != (mark.savepoint, mark.planned)
            || self.effects_since(mark).iter().any(|it| !is_told(it))
    }

    /// Rolls back all since a mark, also output and log lines, and stays in the nested transaction of that mark.
    pub(super) fn discard_since(&mut self, facts: &mut Facts, mark: Mark) {
        if self.has_acted_since(facts, mark) {
            self.roll_back(facts, mark);
        }
        self.recorded.iter_mut().for_each(|it| it.truncate(mark.recorded));
        self.effects.truncate(mark.effects);
        self.bytes = mark.bytes;
    }

    /// Rolls back all writes and effects since a mark, except output and log lines.
    pub(super) fn roll_back(&mut self, facts: &mut Facts, mark: Mark) {
        facts.rollback(mark.savepoint);
        if let Some(recorded) = &mut self.recorded {
            recorded.truncate(mark.recorded);
            self.test_agenda.roll_back(mark.planned);
        }
        let since = self.effects.split_off(mark.effects.min(self.effects.len()));
        self.effects.extend(since.into_iter().filter(is_told));
        self.memo.roll_back(mark.memo);
        self.bytes = mark.bytes + self.effects[mark.effects..].iter().map(size).sum::<usize>();
    }

    /// Returns the number that a nested transaction would get, or 0 if it would be one of its own.
    pub(super) fn nesting(&self) -> usize {
        if matches!(self.phase, Phase::Goal | Phase::Loading) { 0 } else { self.marks.len() + 1 }
    }

    pub(super) fn begin_nested(&mut self, facts: &Facts) {
        // A refusal that a test has caught must not undo the test's later transactions.
        if self.is_in_test_body() {
            (self.refusal, self.memo) = Default::default();
        }
        self.marks.push(self.mark(facts));
    }

    /// Returns where a nested transaction has begun, if it is the outermost one of a test.
    pub(super) fn tested_since(&self, number: usize) -> Option<Savepoint> {
        self.marks.first().filter(|_| number == 1 && self.recorded.is_some()).map(|it| it.savepoint)
    }

    /// Returns where a nested transaction has begun.
    pub(super) fn nested_since(&self, number: usize) -> Savepoint {
        self.marks.get(number.saturating_sub(1)).map(|it| it.savepoint).unwrap_or_default()
    }

    /// Returns where the innermost nested transaction has begun.
    pub(super) fn innermost(&self) -> Option<Mark> {
        self.marks.last().copied()
    }

    /// Whether a test runs, outside of its events and transactions.
    pub(super) fn is_in_test_body(&self) -> bool {
        self.recorded.is_some() && self.marks.is_empty()
    }

    /// Ends a nested transaction, and keeps what it did.
    pub(super) fn keep_nested(&mut self, number: usize) {
        self.marks.truncate(number.saturating_sub(1));
    }

    /// Ends a nested transaction, and rolls back what it did.
    pub(super) fn roll_back_nested(&mut self, facts: &mut Facts, number: usize) {
        if let Some(mark) = self.marks.get(number.saturating_sub(1)).copied() {
            self.keep_nested(number);
            self.roll_back(facts, mark);
        }
    }

    /// Proposes the writes and effects, and applies the changes that the node returns.
    pub(super) fn propose(
        &mut self,
        facts: &mut Facts,
        link: &mut Link,
        watchdog: &Watchdog,
        run: Run,
    ) -> Proposed {
        let began = Instant::now();
        let proposed = self.exchange(facts, link, watchdog, run);
        self.commits.time += began.elapsed();
        proposed
    }

    fn exchange(
        &mut self,
        facts: &mut Facts,
        link: &mut Link,
        watchdog: &Watchdog,
        run: Run,
    ) -> Proposed {
        self.proposal += 1;
        let mut draft = Writer::new();
        let done = facts.finish();
        facts.replica.alias.draft(&done).as_ref().unwrap_or(&done).write(&mut draft);
        let effects = std::mem::take(&mut self.effects);
        let (proposal, answers) = (self.proposal, std::mem::take(&mut self.answers));
        link.send(&FromEngine::Propose {
            proposal,
            run,
            draft: draft.into_vec(),
            effects,
            answers,
        });
        let mut reply = link.receive();
        while matches!(reply, ToEngine::Queued) {
            reply = watchdog.without_timer(|| link.receive());
        }
        let (outcome, changes) = match reply {
            ToEngine::Outcome { proposal: of, outcome, changes } if of == proposal => {
                (outcome, changes)
            }
            other => unexpected("an outcome", &other),
        };
        let invariants = facts.replica.invariants();
        facts.apply(&changes);
        if !matches!(outcome, Outcome::Conflict { .. } | Outcome::Reserved { .. }) {
            self.end_conflicts();
        }
        let is_reserved = matches!(outcome, Outcome::Reserved { .. });
        match outcome {
            Outcome::Committed { .. } => {
                // After a batch of handlers, no enumeration continues that could need this.
                if self.phase != Phase::Handler {
                    facts.note_retracted(retracted(done));
                }
                Proposed::Committed
            }
            Outcome::Conflict { keys } | Outcome::Reserved { keys } => {
                self.commits.conflicts += 1;
                self.commits.keys = super::conflict::names(facts.view(), &done.ops, keys);
                self.backoff.after_conflict(is_reserved, || self.commits.keys.clone())
            }
            // Sealing gives a draft without reads a newer version, which hides that it could not know of an invariant.
            Outcome::Refused { .. } if invariants != facts.replica.invariants() => {
                Proposed::Conflict
            }
            Outcome::Refused { error } => Proposed::Refused(
                Term::decode_spelled(&error).unwrap_or_else(|_| errors::system("refused")),
            ),
            Outcome::Unknown { id } => {
                let id = Term::string(id);
                Proposed::Unknown(errors::error(Term::structure("unknown", [id])))
            }
            Outcome::Superseded => super::exit::success(),
        }
    }
}

/// Whether an effect only tells people something, and so outlasts a rollback.
fn is_told(effect: &Effect) -> bool {
    matches!(effect, Effect::Output { .. } | Effect::Log { .. } | Effect::Unrecorded { .. })
}

/// Returns what an effect counts for, in bytes.
fn size(effect: &Effect) -> usize {
    EFFECT_BYTES + effect.size()
}

impl Backoff {
    /// Returns when the first conflict was met.
    fn count(&mut self, is_reserved: bool) -> Instant {
        match is_reserved {
            true => self.reserved_runs += 1,
            false => self.pause = (self.pause * 2).clamp(MIN_PAUSE, MAX_PAUSE),
        }
        *self.since.get_or_insert_with(Instant::now)
    }

    fn after_conflict(
        &mut self,
        is_reserved: bool,
        keys: impl FnOnce() -> Vec<String>,
    ) -> Proposed {
        let since = self.count(is_reserved);
        let has_runs_left = is_reserved && self.reserved_runs <= MAX_RESERVED_RUNS;
        if since.elapsed() >= CONFLICT_TIMEOUT && !has_runs_left {
            *self = Self::default();
            return Proposed::ConflictTimeout(keys());
        }
        if is_reserved {
            return Proposed::Reserved;
        }
        // There is no event to wait for: the other writers need time.
        std::thread::sleep(self.pause);
        Proposed::Conflict
    }
}

/// Returns the facts of the replica that a transaction has retracted.
fn retracted(done: Draft) -> Vec<(Indicator, i64)> {
    let retracted = |op| match op {
        Op::Retract { predicate, order } => Some((predicate, order)),
        Op::Assert { .. } | Op::Emit { .. } | Op::Note { .. } => None,
    };
    done.ops.into_iter().filter_map(retracted).collect()
}

/// Returns the error `conflict(Keys)`, with keys in readable form.
pub(super) fn conflict(keys: Vec<String>) -> Ball {
    let keys = keys.into_iter().map(Term::string).collect();
    errors::error(Term::structure("conflict", [Term::list(keys)]))
}

/// Ends the engine after an unexpected frame.
pub(crate) fn unexpected(wanted: &str, frame: &ToEngine) -> ! {
    let why = format!("expected {wanted} from the node, but got the frame {}", frame.variant());
    super::exit::fail(super::exit::SETUP, &why)
}

#[cfg(test)]
mod tests {
    use super::super::alias::Alias;
    use super::super::replica::Replica;
    use super::*;

    #[test]
    fn what_a_run_wants_done_is_bounded_and_what_is_taken_back_makes_room() {
        let replica = Replica::new(None, Alias::default(), None);
        let (mut run, mut facts) = (RunState::default(), Facts::new(replica, Default::default()));
        let printed = |len: usize| Effect::Output { bytes: vec![0; len] };
        let sent = |len: usize| Effect::Send { agent: "a".into(), term: vec![0; len] };
        let half = MAX_EFFECT_BYTES / 2 - 100;
        run.add_effect(printed(half)).unwrap();
        let mark = run.mark(&facts);
        run.add_effect(sent(half)).unwrap();
        assert_eq!(run.add_effect(sent(300)), Err(errors::resource("effects")));
        run.roll_back(&mut facts, mark);
        run.add_effect(printed(half)).unwrap();
        run.roll_back(&mut facts, mark);
        assert!(run.add_effect(printed(300)).is_err(), "what was printed stays");
        run.roll_back_all(&mut facts, mark);
        run.add_effect(sent(half)).unwrap();
        assert_eq!(run.effects.len(), 2);
    }
}
