//! The running member of a group, and what keeps it apart from the others: its writes and effects follow a savepoint, it
//! may not act outside while others share its fate, and it has a slice of time.

use super::batch::thread_time;
use super::group::{MAX_MEMBER_BYTES, MAX_SLICES, Running, size_of_result};
use super::{Host, Reply};
use crate::engine::exit;
use crate::engine::run::{Mark, Phase};
use crate::frame::{Answer, Effect, End, FromEngine, GoalKind, Member, MemberResult};
use crate::terms::errors::{self, Ball};
use std::time::{Duration, Instant};
use synod_term::Term;

impl Host {
    /// Prepares the facts and the watchdog for a member.
    pub(super) fn begin_member(&mut self, member: &Member) {
        self.run.phase = Phase::Goal;
        self.taking = Default::default();
        if !self.group.is_transactional {
            let is_live = matches!(member.kind, GoalKind::Live) || member.context.tells_reads;
            self.facts.earlier_reads = is_live.then(Default::default);
            self.facts.begin();
        }
        self.facts.begin_run();
        self.forget_steps();
        self.watchdog.start_timer();
        if self.group.is_shared() {
            let longest = self.group.slice.map(|slice| slice * MAX_SLICES);
            self.watchdog.begin_member(self.group.place(), longest);
        }
        self.group.running = Some(Running {
            mark: self.run.mark(&self.facts),
            began: Instant::now(),
            earlier_time: self.group.slice.map_or(Duration::ZERO, |_| thread_time()),
            is_read_only: member.context.is_read_only,
            answers: Vec::new(),
            bytes: 0,
            end: End::False,
            has_asked_node: false,
            is_unfit: false,
            to_parent: None,
            of_fork: None,
        });
    }

    /// Begins the transaction of a client, on the newest facts. Its first answer ends it.
    pub(super) fn begin_member_transaction(&mut self) -> Result<(), Ball> {
        if !self.group.is_fresh {
            self.catch_up()?;
            self.group.is_fresh = true;
        }
        self.run.phase = Phase::Transaction;
        Ok(())
    }

    /// Takes the answer of a client's transaction, unless that has refused or breaks an invariant.
    pub(super) fn keep_member(&mut self, answer: Answer) -> Result<(), Ball> {
        self.check_unrefused()?;
        let since = self.group.running.as_ref().map(|it| it.mark.savepoint);
        self.check_invariants(since.unwrap_or_default())?;
        self.group.collect(Some(answer), End::Done);
        self.goals.is_running = false;
        Ok(())
    }

    /// Takes back what the evaluator has done, so that the machine can run the goal from its beginning.
    pub(super) fn restart_goal(&mut self) {
        let Some(running) = self.group.running.as_ref().filter(|_| self.group.is_transactional)
        else {
            return self.facts.begin();
        };
        self.run.roll_back_all(&mut self.facts, running.mark);
        self.leave_member_transaction();
    }

    fn leave_member_transaction(&mut self) {
        self.facts.enumerations.clear();
        self.run.keep_nested(1);
        (self.run.refusal, self.run.phase) = (None, Phase::Goal);
    }

    /// Adds the running member's result to the round. Only a transaction with an answer leaves writes there.
    pub(super) fn end_member(&mut self) {
        let Some(mut running) = self.group.running.take() else { return };
        self.watchdog.end_member();
        let (mark, began, is_read_only) = (running.mark, running.began, running.is_read_only);
        let to_parent = running.to_parent.take();
        let mut result = self.result_of(running);
        let is_transactional = self.group.is_transactional;
        let has_answer =
            matches!(&result, MemberResult::Ended { answers, .. } if !answers.is_empty());
        if let Some(pipe) = to_parent {
            self.goal_note(mark.savepoint)
                .into_iter()
                .for_each(|it| self.facts.add_run_note(it.bytes));
            self.tell_parent(pipe, result, mark);
        }
        if is_read_only && is_transactional && self.group.is_shared() && self.has_changed(mark) {
            result = MemberResult::Alone;
        } else if is_transactional && has_answer && !self.note_member(mark) {
            result = MemberResult::Later;
        }
        match &result {
            MemberResult::Ended { .. } if !is_transactional => {}
            MemberResult::Ended { answers, .. } if !answers.is_empty() => {
                self.run.add_answer(answers.first().filter(|it| self.may_keep(it)));
                self.group.note_kept(self.goals.must_commit);
            }
            _ => self.run.roll_back_all(&mut self.facts, mark),
        }
        self.leave_member_transaction();
        self.group.add_result(result, began);
    }

    fn result_of(&mut self, running: Running) -> MemberResult {
        let Running { answers, end, has_asked_node, is_unfit, of_fork, .. } = running;
        let (output, earlier) = (self.output.drain(), self.facts.earlier_reads.take());
        if is_unfit {
            return MemberResult::Alone;
        }
        if let Some(result) = of_fork {
            return result;
        }
        let version = self.facts.replica.version();
        let reads = earlier.map(|it| it.finish(version, self.facts.readings()).0);
        let reads = reads.unwrap_or_default();
        let result = MemberResult::Ended { answers, end, output, reads, has_asked_node };
        let is_too_large = self.group.is_shared() && size_of_result(&result) > MAX_MEMBER_BYTES;
        if is_too_large { MemberResult::Alone } else { result }
    }

    /// Whether a commit would do something for the member that began at a mark.
    fn has_changed(&self, mark: Mark) -> bool {
        self.goals.must_commit
            || self.facts.savepoint() != mark.savepoint
            || self.run.effects_since(mark).iter().any(|it| !matches!(it, Effect::Log { .. }))
    }

    /// Carries out a request of one of several members, or stops the member before the request leaves the engine.
    pub(super) fn request_in_group(
        &mut self,
        name: &str,
        args: &mut [Term],
    ) -> Result<Reply, Ball> {
        let has_to_stop = match name {
            "call" | "call_more" | "call_all" | "udp_request" | "http" | "addresses"
            | "outside" | "other_outside" | "failed_outside" | "capability" | "exports_of"
            | "remote_imports" | "module" | "test" | "commit" => true,
            // Inside a transaction these are a savepoint, or an error.
            "begin" | "linearizable" | "as_of" => self.run.phase == Phase::Goal,
            // Not `more`, which the machine also requests in the middle of making a copy.
            "find" | "handles" | "range" | "count" | "take" | "add" => self.group.has_to_stop(),
            "halt" | "inferences" => self.abandon_group(),
            _ => false,
        };
        if has_to_stop {
            return Err(self.group.give_up_member());
        }
        // Earlier members may have taken the room.
        let reply = self.carry_out(name, args);
        if reply.as_ref().is_err_and(errors::is_limit) {
            self.group.give_up_member();
        }
        reply
    }

    /// Ends the process because of the running member. If that is a fork, the engine goes on with the others.
    fn abandon_group(&mut self) -> ! {
        if self.goals.is_child {
            self.group.give_up_member();
            self.end_member();
        }
        self.link.send(&FromEngine::Abandoned { member: self.group.place() });
        exit::success()
    }

    /// Whether the sandbox lets the program change files or use sockets without the host.
    pub(super) fn has_permissions(&self) -> bool {
        let sandbox = &self.start.sandbox;
        !sandbox.on || sandbox.net || !sandbox.write.is_empty()
    }

    /// Returns whether a goal may run here that may use these permissions. What it does with them cannot be taken back.
    pub(super) fn may_act_itself(&mut self) -> bool {
        !self.has_permissions() || self.group.check_alone().is_ok()
    }
}
