//! The life of a group of goals: its members run one after the other, and their transactions are committed as one.
//! After a conflict all of them run again, in another *round*. A goal that runs alone is a group of one.

use super::group::Group;
use super::ids::Ids;
use super::{Host, answers, member, transact, versions};
use crate::engine::facts::Facts;
use crate::engine::fork::{self, Ending};
use crate::engine::run::{Proposed, RunState, conflict, unexpected};
use crate::frame::{End, FromEngine, Member, MemberResult, Run, ToEngine};
use crate::terms::errors::Ball;
use std::time::Duration;

/// About how many instructions the evaluator runs in a millisecond.
const STEPS_PER_MILLI: u64 = 10_000;

/// Ends the running member, and returns the next one. That may be of another round, or of the node's next group.
pub(super) fn next_member(host: &mut Host) -> Member {
    member::end_member(host);
    loop {
        if let Some(member) = host.group.next_in_round(|| host.run.has_room_for_answer()) {
            return member;
        }
        if end_round(host) {
            receive_group(host);
        }
        begin_round(&mut host.facts, &mut host.run, &mut host.group, &mut host.ids);
    }
}

fn receive_group(host: &mut Host) {
    if host.fork.is_child() {
        host.fork.end(&mut host.facts, &host.watchdog);
    }
    let (members, is_fresh, slice_ms) = loop {
        match host.link.receive() {
            ToEngine::Group { members, is_fresh, slice_ms } if !members.is_empty() => {
                break (members, is_fresh, slice_ms);
            }
            ToEngine::Arrivals { arrivals } => host.costs.receive(arrivals),
            // These are about a goal that has ended meanwhile.
            ToEngine::Stop { .. } | ToEngine::More { .. } => {}
            other => unexpected("goals", &other),
        }
    };
    let slice_ms = Some(u64::from(slice_ms)).filter(|millis| *millis > 0);
    if let Some(evaluator) = &mut host.evaluator {
        evaluator.limit(slice_ms.map(|millis| millis * STEPS_PER_MILLI));
    }
    host.run.end_conflicts();
    host.watchdog.start_timer();
    let at_least = members.iter().map(|it| it.context.at_least).max().unwrap_or(0);
    versions::reach(&mut host.facts, &mut host.link, at_least);
    host.group = Group::new(members, is_fresh, slice_ms.map(Duration::from_millis));
}

fn begin_round(facts: &mut Facts, run: &mut RunState, group: &mut Group, ids: &mut Ids) {
    group.begin_round();
    ids.begin();
    run.clear();
    // Transactions share one view. Each read gets its own.
    if group.is_transactional() {
        facts.begin();
    }
}

/// Commits what the members have written, and sends their results. Returns false if they have to run again.
fn end_round(host: &mut Host) -> bool {
    // The time until the outcome arrives is not the program's.
    host.watchdog.stop_timer();
    if !host.group.holds_results() {
        // The last answers are sent already, unless the writes of the goal have met a conflict.
        let spent = host.costs.take_frame(
            &host.facts,
            &mut host.run,
            false,
            host.goals.writes.repeats.is_some(),
        );
        spent.iter().for_each(|it| host.link.send(it));
        let Some(is_reserved) = host.goals.writes.repeats.take() else { return true };
        if host.fork.is_child() {
            fork::end(Ending::Conflict { is_reserved });
        }
        versions::pull_if_behind(&mut host.facts, &mut host.link);
        return false;
    }
    let (mut results, done, must_commit) = host.group.take_round();
    let is_shared = host.group.is_shared();
    let run = if is_shared { Run::Group { done } } else { Run::Transaction };
    let proposed = if host.facts.is_read_only() && !must_commit {
        transact::send_effects(&mut host.run, &mut host.link, &mut host.goals.stream, run);
        Proposed::Committed
    } else {
        host.run.propose(&mut host.facts, &mut host.link, &host.watchdog, run)
    };
    let is_repeated = matches!(proposed, Proposed::Conflict | Proposed::Reserved);
    match host.costs.take_frame(&host.facts, &mut host.run, false, is_repeated) {
        // A fork ends at a conflict, without another frame.
        Some(spent) if host.fork.is_child() => host.link.send(&spent),
        spent => spent.iter().for_each(|it| host.link.send_later(it)),
    }
    // Output could give away the answer of an export with `writes`, or what another member has not committed.
    let keeps_output = !must_commit && !is_shared;
    match proposed {
        Proposed::Committed => {}
        Proposed::Conflict | Proposed::Reserved if host.fork.is_child() => {
            fork::end(Ending::Conflict { is_reserved: matches!(proposed, Proposed::Reserved) })
        }
        Proposed::Conflict | Proposed::Reserved => {
            versions::pull_if_behind(&mut host.facts, &mut host.link);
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
    transact::end_transaction(&mut host.facts, &mut host.run);
    if is_shared {
        answers::ask_for_renewal(host);
        host.link.send(&FromEngine::Group { results, at: host.facts.replica.version() });
    } else if let Some(MemberResult::Ended { answers, end, output, .. }) = results.pop() {
        answers::send_committed(host, answers, end, output);
    }
    true
}

/// Begins another round after the conflict of a fork, which alone has got the changes that came with it.
pub(super) fn repeat_group(host: &mut Host, is_reserved: bool) {
    host.run.note_conflict(is_reserved);
    host.group.take_running();
    versions::pull(&mut host.facts, &mut host.link, 0);
    begin_round(&mut host.facts, &mut host.run, &mut host.group, &mut host.ids);
}

/// Forgets the group, which a fork of this engine has taken to its end.
pub(super) fn drop_group(facts: &mut Facts, group: &mut Group) {
    *group = Group::default();
    facts.earlier_reads = None;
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
