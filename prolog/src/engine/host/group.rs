//! The goals that the node has sent together, and their results. They share an engine and a commit, so none may hold
//! the others up: a member that takes too much time or room is given up and runs alone later, and a round that is full
//! leaves the remaining members for the next group. The caller adds a result for each member that it takes
//! ([`super::rounds`]).

use super::clock::{RoughClock, thread_time};
use super::notes::{Kinds, Note};
use crate::engine::run::Mark;
use crate::frame::{Answer, End, GoalKind, GoalText, Member, MemberResult};
use crate::terms::errors::{self, Ball};
use std::collections::BTreeSet;
use std::io::PipeWriter;
use std::time::{Duration, Instant};

/// Bytes of answers and output after which the remaining members are left for the next group.
const MAX_ROUND_BYTES: usize = 1 << 20;
/// The slices after which they are left for it.
const SLICES_PER_ROUND: u32 = 2;
/// Bytes of the answers and the output of one of several members.
pub(super) const MAX_MEMBER_BYTES: usize = 256 << 10;
/// The slices after which the engine ends, if the member cannot be interrupted.
const MAX_SLICES: u32 = 10;
/// The machine is at least so many times slower than the evaluator.
const MACHINE_FACTOR: u32 = 4;

/// The goals that the node has sent together.
#[derive(Debug, Default)]
pub(super) struct Group {
    members: Vec<Member>,
    /// Whether they are transactions of clients.
    is_transactional: bool,
    /// Whether the replica has all that was committed before they were sent.
    is_fresh: bool,
    /// The time that a member may take while others wait for it.
    slice: Option<Duration>,
    /// The members that an earlier round has found to need an engine of their own.
    left_out: BTreeSet<usize>,
    /// Whether the machine has got a goal, and so may have opened something.
    has_used_machine: bool,
    round: Round,
    /// What the notes of the round say.
    kinds: Kinds,
    running: Option<Running>,
    clock: RoughClock,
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
    earlier_time: Duration,
    pub(super) is_read_only: bool,
    pub(super) answers: Vec<Answer>,
    bytes: usize,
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
    /// Returns a group whose members may each take this `slice` of time, if others wait.
    pub(super) fn new(members: Vec<Member>, is_fresh: bool, slice: Option<Duration>) -> Self {
        Self {
            is_transactional: members.iter().find_map(is_transaction).unwrap_or(false),
            is_fresh: is_fresh || members.len() > 1 || slice.is_some(),
            slice,
            members,
            ..Self::default()
        }
    }

    pub(super) fn begin_round(&mut self) {
        let ends_at = self.slice.map(|slice| Instant::now() + slice * SLICES_PER_ROUND);
        self.round = Round { ends_at, ..Round::default() };
        self.kinds = Kinds::default();
    }

    /// Returns the next member that is to run in this round. `has_room` if the command has room for another answer.
    pub(super) fn next_in_round(&mut self, has_room: impl Fn() -> bool) -> Option<Member> {
        loop {
            let member = self.members.get(self.round.results.len())?;
            match self.passed_over(member, has_room()) {
                Some(result) => self.round.results.push(result),
                None => return Some(member.clone()),
            }
        }
    }

    /// Takes the results of the round, the places of the transactions whose writes are kept, and whether the round is
    /// proposed even if nothing was written.
    pub(super) fn take_round(&mut self) -> (Vec<MemberResult>, Vec<u32>, bool) {
        let Round { results, done, must_commit, .. } = std::mem::take(&mut self.round);
        (results, done, must_commit)
    }

    /// Notes that a member begins to run, at this mark.
    pub(super) fn begin_member(&mut self, mark: Mark, is_read_only: bool) {
        let began = Instant::now();
        let earlier_time = self.slice.map_or(Duration::ZERO, |_| self.clock.about(began));
        self.running = Some(Running {
            mark,
            began,
            earlier_time,
            is_read_only,
            answers: Vec::new(),
            bytes: 0,
            end: End::False,
            has_asked_node: false,
            is_unfit: false,
            to_parent: None,
            of_fork: None,
        });
    }

    pub(super) fn take_running(&mut self) -> Option<Running> {
        self.running.take()
    }

    /// Returns where the running member has begun.
    pub(super) fn mark(&self) -> Option<Mark> {
        self.running.as_ref().map(|it| it.mark)
    }

    /// Whether the running member may only read.
    pub(super) fn is_read_only(&self) -> bool {
        self.running.as_ref().is_some_and(|it| it.is_read_only)
    }

    /// Notes that this process is a fork, which tells the engine through a pipe what the running member does. Returns
    /// false if none runs.
    pub(super) fn enter_fork(&mut self, to_parent: PipeWriter) -> bool {
        let Some(running) = &mut self.running else { return false };
        running.to_parent = Some(to_parent);
        // The processor time of a fork begins anew.
        (running.earlier_time, self.clock) = Default::default();
        true
    }

    /// Keeps the result that the running member has had in a fork.
    pub(super) fn keep_result_of_fork(&mut self, result: MemberResult) {
        if let Some(running) = &mut self.running {
            running.of_fork = Some(result);
        }
    }

    /// Returns whether the round can take a member with this note, and counts it then.
    pub(super) fn admit(&mut self, note: &Note) -> bool {
        self.kinds.admit(note)
    }

    pub(super) fn note_fresh(&mut self) {
        self.is_fresh = true;
    }

    pub(super) fn note_use_of_machine(&mut self) {
        self.has_used_machine = true;
    }

    /// Returns the time after which the engine ends, if the running member cannot be interrupted.
    pub(super) fn longest(&self) -> Option<Duration> {
        self.slice.map(|slice| slice * MAX_SLICES)
    }

    pub(super) fn slice(&self) -> Option<Duration> {
        self.slice
    }

    pub(super) fn is_transactional(&self) -> bool {
        self.is_transactional
    }

    pub(super) fn is_fresh(&self) -> bool {
        self.is_fresh
    }

    pub(super) fn has_used_machine(&self) -> bool {
        self.has_used_machine
    }

    /// Whether the running member has to leave the engine to others, in this group or in the next.
    pub(super) fn is_shared(&self) -> bool {
        self.members.len() > 1 || self.slice.is_some()
    }

    /// Whether results wait for the end of the round. Only a read that runs alone streams its answers.
    pub(super) fn holds_results(&self) -> bool {
        self.is_shared() || self.is_transactional
    }

    /// Whether no member of this round has run to its end yet.
    pub(super) fn is_first_to_end(&self) -> bool {
        !self.round.results.iter().any(|it| matches!(it, MemberResult::Ended { .. }))
    }

    /// Whether the running member is a user's own goal, and no explanation of one.
    pub(super) fn is_measured(&self) -> bool {
        self.members.get(self.round.results.len()).and_then(is_transaction).is_some()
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

/// Returns whether a member is a client's transaction, or else a read. `None` if it is neither, as an explanation is.
fn is_transaction(member: &Member) -> Option<bool> {
    match (&member.kind, &member.goal) {
        (GoalKind::Transact, GoalText::Text { .. } | GoalText::Typed { .. }) => Some(true),
        (GoalKind::Query | GoalKind::Terms | GoalKind::Call | GoalKind::Live, _) => Some(false),
        _ => None,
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
    let keys: usize = reads.facts.iter().map(|it| it.keys.len() * size_of::<u64>()).sum();
    let keys = keys + reads.passes.as_ref().map_or(0, |it| it.size());
    let ranges =
        reads.facts.iter().flat_map(|it| &it.ranges).map(|it| it.low.len() + it.high.len());
    let answers = answers.iter().map(size_of_answer);
    error + output.len() + keys + ranges.chain(answers).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::GoalContext;

    fn group_of(kinds: [GoalKind; 3]) -> Group {
        let member = |(kind, id)| {
            let goal = GoalText::Text { text: "true".into() };
            Member { id, goal, kind, chunk: 1, context: GoalContext::at(0) }
        };
        Group::new(kinds.into_iter().zip(0..).map(member).collect(), false, None)
    }

    /// Runs a round in which the member `unfit` asks to run alone. Returns the members that have run.
    fn round(group: &mut Group, has_room: bool, unfit: Option<u64>) -> Vec<u64> {
        group.begin_round();
        let mut ran = Vec::new();
        while let Some(Member { id, .. }) = group.next_in_round(|| has_room) {
            let (answers, output, reads, has_asked_node) = Default::default();
            let ended =
                MemberResult::Ended { answers, end: End::False, output, reads, has_asked_node };
            group.add_result(
                if unfit == Some(id) { MemberResult::Alone } else { ended },
                Instant::now(),
            );
            ran.push(id);
        }
        ran
    }

    #[test]
    fn a_read_does_not_run_among_transactions() {
        let mut group = group_of([GoalKind::Transact, GoalKind::Query, GoalKind::Transact]);
        assert_eq!(round(&mut group, true, None), [0, 2]);
        assert_eq!(group.take_round().0[1], MemberResult::Alone);
    }

    #[test]
    fn a_member_that_has_to_run_alone_is_left_out_of_later_rounds() {
        let mut group = group_of([const { GoalKind::Transact }; 3]);
        assert_eq!(round(&mut group, true, Some(1)), [0, 1, 2]);
        assert_eq!(round(&mut group, true, None), [0, 2]);
    }

    #[test]
    fn without_room_only_the_first_member_runs() {
        let mut group = group_of([const { GoalKind::Transact }; 3]);
        assert_eq!(round(&mut group, false, None), [0]);
        assert_eq!(group.take_round().0[1..], [MemberResult::Later, MemberResult::Later]);
    }
}
