//! The life of a group of goals: its members run one after the other, and their transactions are committed as one. After a
//! conflict all of them run again, in another *round*. A goal that runs alone is a group of one.

use super::Host;
use super::batch::thread_time;
use super::notes::Kinds;
use crate::engine::fork::{self, Ending};
use crate::engine::run::{Mark, Proposed, conflict, unexpected};
use crate::frame::{
    Answer, End, FromEngine, GoalKind, GoalText, Member, MemberResult, Run, ToEngine,
};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use std::io::PipeWriter;
use std::time::{Duration, Instant};

/// Bytes of answers and output after which the remaining members are left for the next group.
const MAX_ROUND_BYTES: usize = 1 << 20;
/// The slices after which they are left for it.
const SLICES_PER_ROUND: u32 = 2;
/// About how many instructions the evaluator runs in a millisecond.
const STEPS_PER_MILLI: u64 = 10_000;
/// Bytes of the answers and the output of one of several members.
pub(super) const MAX_MEMBER_BYTES: usize = 256 << 10;
/// The slices after which the engine ends, if the member cannot be interrupted.
pub(super) const MAX_SLICES: u32 = 10;
/// The machine is at least so many times slower than the evaluator.
const MACHINE_FACTOR: u32 = 4;

/// The goals that the node has sent together.
#[derive(Debug, Default)]
pub(super) struct Group {
    members: Vec<Member>,
    /// Whether they are transactions of clients.
    pub(super) is_transactional: bool,
    /// Whether the replica has all that was committed before they were sent.
    pub(super) is_fresh: bool,
    /// The time that a member may take while others wait for it.
    pub(super) slice: Option<Duration>,
    /// The members that an earlier round has found to need an engine of their own.
    left_out: BTreeSet<usize>,
    /// Whether the machine has got a goal, and so may have opened something.
    pub(super) has_used_machine: bool,
    round: Round,
    /// What the notes of the round say.
    pub(super) kinds: Kinds,
    pub(super) running: Option<Running>,
}

/// One run of all members.
#[derive(Debug, Default)]
struct Round {
    results: Vec<MemberResult>,
    /// The places of the transactions whose writes are kept.
    done: Vec<u32>,
    /// Whether the round is proposed even if nothing was written.
    must_commit: bool,
    bytes: usize,
    /// From when on no further member begins.
    ends_at: Option<Instant>,
}

/// What is known of a member while it runs.
#[derive(Debug)]
pub(super) struct Running {
    pub(super) mark: Mark,
    pub(super) began: Instant,
    /// The processor time of this thread by then, if the member has a slice.
    pub(super) earlier_time: Duration,
    pub(super) is_read_only: bool,
    pub(super) answers: Vec<Answer>,
    pub(super) bytes: usize,
    pub(super) end: End,
    pub(super) has_asked_node: bool,
    /// Whether it has to run alone. It may catch the error that says so, but all that it does is thrown away.
    pub(super) is_unfit: bool,
    /// In a fork: the way to the engine that goes on with the group.
    pub(super) to_parent: Option<PipeWriter>,
    /// In that engine: what the fork has told.
    pub(super) of_fork: Option<MemberResult>,
}

impl Group {
    /// Whether the running member has to leave the engine to others, in this group or in the next.
    pub(super) fn is_shared(&self) -> bool {
        self.members.len() > 1 || self.slice.is_some()
    }

    /// Whether results wait for the end of the round. Only a read that runs alone streams its answers.
    pub(super) fn holds_results(&self) -> bool {
        self.is_shared() || self.is_transactional
    }

    /// Returns the place of the member that runs, or is the next to run.
    pub(super) fn place(&self) -> u32 {
        self.round.results.len() as u32
    }

    /// Notes that the running transaction is to be committed.
    pub(super) fn note_kept(&mut self, must_commit: bool) {
        let place = self.place();
        self.round.done.push(place);
        self.round.must_commit |= must_commit;
    }

    /// Adds the result of the running member, which began at `began`.
    pub(super) fn add_result(&mut self, result: MemberResult, began: Instant) {
        if matches!(result, MemberResult::Alone) {
            self.left_out.insert(self.round.results.len());
        }
        if self.slice.is_some_and(|slice| began.elapsed() > slice) {
            self.round.ends_at = Some(began);
        }
        self.round.bytes += size_of_result(&result);
        self.round.results.push(result);
    }

    /// Returns the result of a member that is not to run in this round.
    fn passed_over(&self, member: &Member, has_room: bool) -> Option<MemberResult> {
        let Round { results, bytes, ends_at, .. } = &self.round;
        if !self.is_shared() {
            return None;
        }
        if is_transaction(member) != Some(self.is_transactional)
            || self.left_out.contains(&results.len())
        {
            return Some(MemberResult::Alone);
        }
        let is_over = ends_at.is_some_and(|end| Instant::now() >= end);
        let is_full = !has_room || *bytes > MAX_ROUND_BYTES;
        (!results.is_empty() && (is_over || is_full)).then_some(MemberResult::Later)
    }

    /// Gives the running member up. Returns the error that stops it.
    pub(super) fn give_up_member(&mut self) -> Ball {
        self.running.iter_mut().for_each(|it| it.is_unfit = true);
        errors::system("the goal has to run by itself")
    }

    /// Fails, and gives the running member up, if it has company.
    pub(super) fn check_alone(&mut self) -> Result<(), Ball> {
        if self.is_shared() { Err(self.give_up_member()) } else { Ok(()) }
    }

    /// Whether the running member is given up, by now at the latest because it has used its slice.
    pub(super) fn has_to_stop(&mut self) -> bool {
        self.gives_up_after(1)
    }

    /// The same for a member that the evaluator leaves to the machine, which would begin again and take longer.
    pub(super) fn is_too_slow_for_machine(&mut self) -> bool {
        self.gives_up_after(MACHINE_FACTOR)
    }

    fn gives_up_after(&mut self, factor: u32) -> bool {
        if let (Some(running), Some(slice)) = (&mut self.running, self.slice) {
            // On a busy machine the clock would send every member away, and each would then need its own commit. But
            // one that can be stopped is stopped before the watchdog ends the engine.
            let by_clock = running.began.elapsed();
            let worked = || thread_time().saturating_sub(running.earlier_time);
            running.is_unfit |= by_clock > slice * MAX_SLICES / 2
                || by_clock * factor > slice && worked() * factor > slice;
        }
        self.running.as_ref().is_some_and(|it| it.is_unfit)
    }

    /// Keeps an answer of the running member, and what follows it, for the end of the round.
    pub(super) fn collect(&mut self, answer: Option<Answer>, end: End) {
        let is_shared = self.is_shared();
        let Some(running) = &mut self.running else { return };
        running.bytes += answer.as_ref().map_or(0, size_of_answer);
        running.is_unfit |= is_shared && running.bytes > MAX_MEMBER_BYTES;
        running.answers.extend(answer);
        running.end = end;
    }

    /// Notes that the running member depends on more than facts.
    pub(super) fn note_question(&mut self) {
        self.running.iter_mut().for_each(|it| it.has_asked_node = true);
    }
}

impl Host {
    /// Ends the running member, and returns the next one. That may be of another round, or of the node's next group.
    pub(super) fn next_member(&mut self) -> Member {
        self.end_member();
        loop {
            let Some(member) = self.group.members.get(self.group.round.results.len()) else {
                if self.end_round() {
                    self.receive_group();
                }
                self.begin_round();
                continue;
            };
            match self.group.passed_over(member, self.run.has_room_for_answer()) {
                Some(result) => self.group.round.results.push(result),
                None => return member.clone(),
            }
        }
    }

    fn receive_group(&mut self) {
        if self.goals.is_child {
            self.end_fork();
        }
        let (members, is_fresh, slice_ms) = loop {
            match self.link.receive() {
                ToEngine::Group { members, is_fresh, slice_ms } if !members.is_empty() => {
                    break (members, is_fresh, slice_ms);
                }
                // These are about a goal that has ended meanwhile.
                ToEngine::Stop { .. } | ToEngine::More { .. } => {}
                other => unexpected("goals", &other),
            }
        };
        let is_shared = members.len() > 1 || slice_ms > 0;
        let slice_ms = Some(u64::from(slice_ms)).filter(|millis| *millis > 0);
        if let Some(evaluator) = &mut self.evaluator {
            evaluator.limit(slice_ms.map(|millis| millis * STEPS_PER_MILLI));
        }
        self.run.end_conflicts();
        self.watchdog.start_timer();
        self.reach(members.iter().map(|it| it.context.at_least).max().unwrap_or(0));
        self.group = Group {
            is_transactional: members.iter().find_map(is_transaction).unwrap_or(false),
            is_fresh: is_fresh || is_shared,
            slice: slice_ms.map(Duration::from_millis),
            members,
            ..Group::default()
        };
    }

    fn begin_round(&mut self) {
        let ends_at = self.group.slice.map(|slice| Instant::now() + slice * SLICES_PER_ROUND);
        self.group.round = Round { ends_at, ..Round::default() };
        self.group.kinds = Kinds::default();
        self.ids.begin();
        self.run.clear();
        // Transactions share one view. Each read gets its own.
        if self.group.is_transactional {
            self.facts.begin();
        }
    }

    /// Commits what the members have written, and sends their results. Returns false if they have to run again.
    fn end_round(&mut self) -> bool {
        // The time until the outcome arrives is not the program's.
        self.watchdog.stop_timer();
        if !self.group.holds_results() {
            return true;
        }
        let Round { mut results, done, must_commit, .. } = std::mem::take(&mut self.group.round);
        let is_shared = self.group.is_shared();
        let run = if is_shared { Run::Group { done } } else { Run::Transaction };
        let proposed = if self.facts.is_read_only() && !must_commit {
            self.send_effects(run);
            Proposed::Committed
        } else {
            self.run.propose(&mut self.facts, &mut self.link, &self.watchdog, run)
        };
        // Output could give away the answer of an export with `writes`, or what another member has not committed.
        let keeps_output = !must_commit && !is_shared;
        match proposed {
            Proposed::Committed => {}
            Proposed::Conflict | Proposed::Reserved if self.goals.is_child => {
                fork::end(Ending::Conflict { is_reserved: matches!(proposed, Proposed::Reserved) })
            }
            Proposed::Conflict | Proposed::Reserved => {
                self.pull_if_behind();
                return false;
            }
            // One member may be the only cause.
            Proposed::ConflictTimeout(_) | Proposed::Refused(_) if is_shared => {
                let ran = results.iter_mut().filter(|it| matches!(it, MemberResult::Ended { .. }));
                ran.for_each(|result| *result = MemberResult::Alone);
            }
            Proposed::ConflictTimeout(keys) => end_all(&mut results, &conflict(keys), keeps_output),
            Proposed::Refused(ball) | Proposed::Unknown(ball) => {
                end_all(&mut results, &ball, keeps_output);
            }
        }
        self.end_transaction();
        if is_shared {
            self.ask_for_renewal();
            self.link.send(&FromEngine::Group { results, at: self.facts.replica.version() });
        } else if let Some(MemberResult::Ended { answers, end, output, .. }) = results.pop() {
            self.send_committed(answers, end, output);
        }
        true
    }

    /// Forgets the group, which a fork of this engine has taken to its end.
    pub(super) fn drop_group(&mut self) {
        self.group = Group::default();
        self.facts.earlier_reads = None;
    }

    /// Begins another round after the conflict of a fork, which alone has got the changes that came with it.
    pub(super) fn repeat_group(&mut self, is_reserved: bool) {
        self.run.note_conflict(is_reserved);
        self.group.running = None;
        self.pull(0);
        self.begin_round();
    }

    /// Returns the time that the running member may take, in milliseconds; 0 if nobody waits for it.
    pub(crate) fn slice_millis(&self) -> u128 {
        self.group.slice.map_or(0, |slice| slice.as_millis())
    }
}

/// Returns whether a member is a client's transaction, or else a read. `None` if it is neither, as an explanation is.
fn is_transaction(member: &Member) -> Option<bool> {
    match (&member.kind, &member.goal) {
        (GoalKind::Transact, GoalText::Text { .. } | GoalText::Typed { .. }) => Some(true),
        (GoalKind::Query | GoalKind::Terms | GoalKind::Call | GoalKind::Live, _) => Some(false),
        _ => None,
    }
}

/// Has all members that ran end with the error of their commit.
fn end_all(results: &mut [MemberResult], ball: &Ball, keeps_output: bool) {
    for result in results {
        if let MemberResult::Ended { answers, end, output, .. } = result {
            answers.clear();
            *end = End::Error { text: ball.to_string(), term: ball.encode().ok() };
            if !keeps_output {
                output.clear();
            }
        }
    }
}

/// Returns the bytes of an answer in a frame, roughly.
fn size_of_answer(answer: &Answer) -> usize {
    answer.size() + answer.term.as_ref().map_or(0, Vec::len)
}

/// Returns the bytes of a result in a frame, roughly.
pub(super) fn size_of_result(result: &MemberResult) -> usize {
    let MemberResult::Ended { answers, end, output, reads, .. } = result else { return 0 };
    let error = match end {
        End::Error { text, term } => text.len() + term.as_ref().map_or(0, Vec::len),
        _ => 0,
    };
    let keys: usize = reads.iter().map(|it| it.keys.len() * size_of::<u64>()).sum();
    let ranges = reads.iter().flat_map(|it| &it.ranges).map(|it| it.low.len() + it.high.len());
    let answers = answers.iter().map(size_of_answer);
    error + output.len() + keys + ranges.chain(answers).sum::<usize>()
}
