//! The running member of a group, and what keeps it apart from the others: its writes and effects follow a savepoint, it
//! may not act outside while others share its fate, and it has a slice of time.

use super::costs::Ended;
use super::fork_state::done_since;
use super::group::{Group, MAX_MEMBER_BYTES, Running, size_of_result};
use super::{Host, invariants, later_subjects, notes, role, versions};
use crate::engine::exit;
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::output::Output;
use crate::engine::run::{Mark, Phase, RunState};
use crate::frame::{Answer, Effect, End, FromEngine, GoalKind, Member, MemberResult, Start};
use crate::terms::errors::Ball;

/// Prepares the facts and the watchdog for a member.
pub(super) fn begin_member(host: &mut Host, member: &Member) {
    host.run.phase = Phase::Goal;
    host.taking = Default::default();
    if !host.group.is_transactional() {
        let is_live = matches!(member.kind, GoalKind::Live) || member.context.tells_reads;
        host.facts.earlier_reads = is_live.then(Default::default);
        host.facts.begin();
    }
    host.facts.begin_run();
    host.stored = Default::default();
    host.workflows.steps.forget(&mut host.facts, &mut host.run);
    host.watchdog.start_timer();
    if host.group.is_shared() {
        host.watchdog.begin_member(host.group.place(), host.group.longest());
    }
    host.costs.begin_run(&host.run);
    host.group.begin_member(host.run.mark(&host.facts), member.context.is_read_only);
}

/// Begins the transaction of a client, on the newest facts. Its first answer ends it.
pub(super) fn begin_member_transaction(
    facts: &mut Facts,
    run: &mut RunState,
    link: &mut Link,
    group: &mut Group,
) -> Result<(), Ball> {
    if !group.is_fresh() {
        versions::catch_up(facts, link)?;
        group.note_fresh();
    }
    run.phase = Phase::Transaction;
    Ok(())
}

/// Takes the answer of a client's transaction, unless that has refused or breaks an invariant.
pub(super) fn keep_member(host: &mut Host, answer: Answer) -> Result<(), Ball> {
    host.run.check_unrefused()?;
    let since = host.group.mark().map(|it| it.savepoint);
    invariants::check_invariants(host, since.unwrap_or_default())?;
    later_subjects::settle(host)?;
    host.group.collect(Some(answer), End::Done);
    host.goals.stream.set_running(false);
    Ok(())
}

/// Takes back what the evaluator has done, so that the machine can run the goal from its beginning.
pub(super) fn restart_goal(facts: &mut Facts, run: &mut RunState, group: &Group) {
    let Some(mark) = group.mark().filter(|_| group.is_transactional()) else {
        return facts.begin();
    };
    run.roll_back_all(facts, mark);
    leave_member_transaction(facts, run);
}

fn leave_member_transaction(facts: &mut Facts, run: &mut RunState) {
    facts.enumerations.clear();
    run.keep_nested(1);
    (run.refusal, run.phase) = (None, Phase::Goal);
}

/// Adds the running member's result to the round. Only a transaction with an answer leaves writes there.
pub(super) fn end_member(host: &mut Host) {
    // A goal without an answer leaves its answers of once_outside/2 too. It has ended, so nobody could be told of an error.
    drop(later_subjects::settle(host));
    let Some(mut running) = host.group.take_running() else { return };
    host.watchdog.end_member();
    let (mark, began, is_read_only) = (running.mark, running.began, running.is_read_only);
    let to_parent = running.to_parent.take();
    let mut result = result_of(&mut host.facts, &mut host.output, &host.group, running);
    let is_transactional = host.group.is_transactional();
    let has_answer = matches!(&result, MemberResult::Ended { answers, .. } if !answers.is_empty());
    if let Some(pipe) = to_parent {
        notes::goal_note(host, mark.savepoint)
            .into_iter()
            .for_each(|it| host.facts.add_run_note(it.bytes));
        let told = done_since(&mut host.facts, &host.run, mark, result, host.goals.must_commit());
        host.fork.tell_parent(&mut host.facts, &host.watchdog, pipe, &told);
    }
    let place = host.group.place() as usize;
    if is_transactional && has_answer {
        host.costs.note_span(&mut host.facts, place, mark.savepoint);
    }
    if is_read_only
        && is_transactional
        && host.group.is_shared()
        && has_changed(&host.facts, &host.run, host.goals.must_commit(), mark)
    {
        result = MemberResult::Alone;
    } else if is_transactional && has_answer && !notes::note_member(host, mark) {
        result = MemberResult::Later;
    }
    match &result {
        MemberResult::Ended { .. } if !is_transactional => {}
        MemberResult::Ended { answers, .. } if !answers.is_empty() => {
            host.run.add_answer(answers.first());
            host.group.note_kept(host.goals.must_commit());
        }
        _ => host.run.roll_back_all(&mut host.facts, mark),
    }
    leave_member_transaction(&mut host.facts, &mut host.run);
    if matches!(result, MemberResult::Ended { .. }) && host.group.is_measured() {
        host.goals.note.called().into_iter().for_each(|it| host.costs.name_goal(it));
        let (paused, has_failed) = (host.goals.stream.paused, host.goals.stream.has_thrown);
        host.costs.end_run(&host.run, &Ended { place, logged: None, paused, has_failed });
    }
    host.group.add_result(result, began);
}

fn result_of(
    facts: &mut Facts,
    output: &mut Output,
    group: &Group,
    running: Running,
) -> MemberResult {
    let Running { answers, end, has_asked_node, is_unfit, of_fork, .. } = running;
    let may_be_of_machine = group.has_used_machine() || group.is_first_to_end();
    let output = if may_be_of_machine { output.drain() } else { output.drain_own() };
    let earlier = facts.earlier_reads.take();
    if is_unfit {
        return MemberResult::Alone;
    }
    if let Some(result) = of_fork {
        return result;
    }
    let version = facts.replica.version();
    let reads = earlier.map(|it| it.finish(version, facts.readings()).0);
    let reads = reads.unwrap_or_default();
    let result = MemberResult::Ended { answers, end, output, reads, has_asked_node };
    let is_too_large = group.is_shared() && size_of_result(&result) > MAX_MEMBER_BYTES;
    if is_too_large { MemberResult::Alone } else { result }
}

/// Whether a commit would do something for the member that began at a mark.
fn has_changed(facts: &Facts, run: &RunState, must_commit: bool, mark: Mark) -> bool {
    must_commit
        || facts.savepoint() != mark.savepoint
        || run.effects_since(mark).iter().any(|it| !matches!(it, Effect::Log { .. }))
}

/// Ends the process because of the running member. If that is a fork, the engine goes on with the others.
pub(super) fn abandon_group(host: &mut Host) -> ! {
    if host.fork.is_child() {
        host.group.give_up_member();
        end_member(host);
    }
    host.link.send(&FromEngine::Abandoned { member: host.group.place() });
    exit::success()
}

/// Returns whether a goal may run here that may use these permissions. What it does with them cannot be taken back.
pub(super) fn may_act_itself(start: &Start, group: &mut Group) -> bool {
    !role::has_permissions(start) || group.check_alone().is_ok()
}
