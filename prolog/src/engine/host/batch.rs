//! The main loop of an agent's engine, on the host's side: triggers, their handlers, and the commit.
//!
//! The machine receives a list of triggers from a batch. It runs their handlers one after the other in one view, so
//! that each sees the writes of the earlier ones, and reports how each of them ended. When it asks for the next list,
//! what the list has done is proposed as one command. After a conflict, the list or its first part runs again.
//!
//! The outcome of an event must not depend on its neighbours. So a list ends before a handler that passes a limit which
//! the list shares, or that hides a change from a watch ([`crate::engine::watched`]). That handler is undone and begins the
//! next list. If it passes the limit even then, it has failed. A handler that calls is a list by itself ([`super::callers`]).

mod turns;

use super::callers::Turn;
use super::costs::Ended;
use super::fork_state::done_since;
use super::handler::Handler;
use super::lists::{
    Batch, UNHANDLED_ERROR, UNHANDLED_GAP, UNHANDLED_LETTER, UNHANDLED_WORK, is_of_client,
};
use super::notes::{Note, NoteWriter};
use super::program::Program;
use super::taking::Taking;
use super::{Host, Reply, explaining, invariants, later_subjects, private, versions, workflows};
use crate::engine::facts::Facts;
use crate::engine::run::{CONFLICT_TIMEOUT, Mark, Phase, Proposed, RunState, conflict, unexpected};
use crate::engine::{diagnostics, exit};
use crate::frame::{Effect, End, FromEngine, MemberResult, Place, Start, ToEngine, Trigger};
use crate::terms::errors::{self, Ball};
use std::ops::ControlFlow;
use std::time::{Duration, Instant};
use synod_core::time::SLOW_COMMIT;

/// The most bytes of the message about a failed handler.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

/// The message about a handler that may conflict with the writes of its own calls.
const CONFLICTING_CALLS: &str = "the handler calls another agent or system, and the facts that it read change each time \
     before it commits. Does the called predicate write what the handler reads? The call was \
     repeated on each run: use once_outside/2 to call it only once";

/// Commits the last list, and replies with the triggers of the next one that need the machine.
pub(super) fn next_events(host: &mut Host) -> Result<Reply, Ball> {
    loop {
        if !host.batch.end_turn() {
            if !host.batch.list().is_empty() {
                commit_list(host);
            }
            if host.handler_files.are_exhausted() {
                exit::fail(
                    exit::FILES,
                    "too few file descriptors are left: a new engine takes over",
                );
            }
            while host.batch.is_finished() {
                if let ControlFlow::Break(reply) = fetch_batch(host) {
                    return Ok(reply);
                }
            }
            // What handlers read would be old. Each commit of a rebuild would take it for new.
            versions::pull_if_behind(&mut host.facts, &mut host.link);
            start_list(host);
        }
        let before = host.batch.ended();
        turns::evaluate_list(host);
        while turns::carry_over_list(host) {
            turns::evaluate_list(host);
        }
        // The machine also has to follow the writes with its copies. An empty list has it ask again.
        if host.batch.has_handlers_left() || host.facts.copies.has_updates() {
            let has_evaluated = host.batch.ended() > before;
            let turn =
                host.batch.machine_turn(&host.start, host.evaluator.is_some(), has_evaluated);
            let triggers = host.batch.triggers(turn.clone());
            let counted = triggers.iter().filter(|it| !it.properties().is_alone).count();
            host.fallbacks.report(&mut host.link, counted);
            return Ok(Reply::Triggers(turn));
        }
    }
}

/// Ends a handler, which has failed if there is a message. Replies `stop` if the list ends here, and `explain` in a copy.
pub(super) fn handler_ended(host: &mut Host, failed: Option<String>) -> Result<Reply, Ball> {
    let is_of_client = host.batch.handled_trigger().is_some_and(is_of_client);
    let failed = failed.or(host.handler.take_failure_of_fork());
    let has_place = !is_of_client
        && !host.handler.has_failed_in_evaluator()
        && host.run.refusal.is_none()
        && failed.as_deref().is_some_and(|it| {
            ![UNHANDLED_GAP, UNHANDLED_LETTER, UNHANDLED_ERROR, UNHANDLED_WORK].contains(&it)
        });
    let failed = host.run.settle_refusal(&mut host.facts, &host.batch, &mut host.handler, failed);
    let failed = failed.or(later_subjects::settle(host).err().map(|ball| ball.to_string()));
    end_forked_call(host, failed.as_ref());
    let failed = failed.or_else(|| violation(host).map(|ball| ball.to_string()));
    let failed = failed.or_else(|| host.handler.contradiction());
    let is_letter = failed.as_ref().is_some_and(|why| {
        makes_letter(&host.start, &host.program, &host.batch, &host.handler, why)
    });
    let printed = host.output.drain();
    let is_private = host.batch.keys_of_trigger().is_some();
    let failed = failed.map(|why| match is_private {
        true => private::without_values(why, "the result is encrypted"),
        false if is_letter && private::may_tell_of_subjects(host, &why) => {
            private::without_values(why, "they may be about a subject")
        }
        false => shortened(why),
    });
    let fits = (printed.is_empty()
        || host.run.add_effect(Effect::Output { bytes: printed }).is_ok())
        && failed.as_ref().is_none_or(|text| host.run.reserve(text.len()));
    let is_first = host.batch.is_first();
    let failed = if fits { failed } else { Some(errors::resource("output").to_string()) };
    let may_lack = host.handler_files.may_lack(&host.start, failed.is_some());
    let lacks_descriptors = may_lack && host.handler_files.has_run();
    let has_passed_limit =
        host.handler.has_passed_limit() || !fits || (may_lack && failed.is_some());
    // The next list of a replay would lack the writes of this one.
    let has_passed_limit = has_passed_limit && !(is_of_client && host.batch.is_fixed());
    let (note, lacks_room) = NoteWriter::of(host).draft_note(host.handler.mark(), failed.is_some());
    host.handler_files.note_run(host.run.phase);
    let turn = host.handler.callers.turn();
    let is_undone = turn == Turn::Next
        || lacks_room
        || !is_first && (has_passed_limit || host.facts.watched.hides_change());
    if lacks_descriptors || is_undone {
        host.handler_files.set_exhausted(lacks_descriptors);
        host.handler.undo(&mut host.run, &mut host.facts);
        return Ok(host.batch.end_list());
    }
    let place = match (has_place && fits).then(|| explaining::locate_failure(host)) {
        Some(ControlFlow::Break(reply)) => return Ok(reply),
        found => found.and_then(ControlFlow::continue_value).flatten(),
    };
    let is_skipped = host.handler.is_skipped();
    count_handler(host, failed.is_some(), is_skipped);
    let ends_list = has_passed_limit && failed.is_some();
    if let Some(text) = failed {
        add_failure(
            &mut host.facts,
            &mut host.run,
            &mut host.batch,
            host.handler.mark(),
            text,
            is_letter || has_passed_limit && !is_of_client,
            place,
        );
    }
    end_record(&mut host.facts, &mut host.run, &mut host.batch, &mut host.taking, note);
    if ends_list {
        return Ok(host.batch.end_list());
    }
    if host.batch.outdates_rest(&host.run, host.handler.mark()) {
        return Ok(host.batch.end_batch());
    }
    // The node counts the letters of such a program, to pause it in time.
    let may_pause = is_letter && host.program.letters() && !host.batch.is_fixed();
    if turn == Turn::Alone || may_pause || host.batch.is_overdue() {
        return Ok(host.batch.cut_list());
    }
    start_handler(host);
    Ok(Reply::Done)
}

/// Goes on to the next handler of the list, and notes what this one has cost.
fn count_handler(host: &mut Host, has_failed: bool, is_skipped: bool) {
    let (place, since) =
        (host.batch.place(), host.handler.mark().map(|it| it.savepoint).unwrap_or_default());
    let is_measured = !is_skipped && !host.batch.repeats_runs(&host.start);
    if let Some(trigger) = host.batch.handled_trigger().filter(|_| is_measured) {
        let logged = trigger.position().map(|it| it.time);
        host.costs.name_handler(trigger);
        host.costs.end_run(&host.run, &Ended { place, logged, paused: Duration::ZERO, has_failed });
        if !has_failed {
            host.costs.note_span(&mut host.facts, place, since);
        }
    }
    host.batch.end_handler(since);
}

/// Whether the running handler's trigger becomes a letter, since the handler has not succeeded for this reason. A failure is a
/// decision of the program, unless it follows from the failover of another agent. So is a broken invariant that a sender is told of.
fn makes_letter(
    start: &Start,
    program: &Program,
    batch: &Batch,
    handler: &Handler,
    why: &str,
) -> bool {
    let Some(trigger) = batch.handled_trigger() else { return false };
    if !trigger.is_work() {
        return trigger.can_be_letter() && !handler.has_failed() && !handler.is_skipped();
    }
    // A workflow that has lost a trigger would wait for ever.
    let is_step = workflows::is_own_workflow(start, trigger) == Some(true);
    let is_refusal = trigger.is_awaited() && why.starts_with("error(invariant_violated(");
    let is_decision = handler.has_failed() || is_refusal;
    !is_decision || program.letters() || handler.has_lost_call() || is_step
}

/// Undoes what a clause of `on/1` has done before it failed, so that the next one begins as the first. Replies whether there
/// was anything.
pub(super) fn clause_failed(run: &mut RunState, facts: &mut Facts, handler: &Handler) -> Reply {
    // A test runs each handler in a transaction.
    let mark = if run.recorded.is_some() { run.innermost() } else { handler.mark() };
    let mark = mark.filter(|it| run.has_acted_since(facts, *it));
    mark.inspect(|it| run.roll_back(facts, *it)).is_some().into()
}

/// Rolls back the handler that has just ended, except its output, and notes that it has failed.
fn add_failure(
    facts: &mut Facts,
    run: &mut RunState,
    batch: &mut Batch,
    mark: Option<Mark>,
    text: String,
    is_letter: bool,
    place: Option<Place>,
) {
    if let Some(mark) = mark {
        run.roll_back(facts, mark);
    }
    run.reserve(text.len());
    batch.note_failure(text, is_letter, place);
}

/// Ends a handler for which `on/1` has no clause. Only a gap, a letter, a failed activity or work from before a
/// change of the program is then an error.
pub(super) fn handler_skipped(host: &mut Host) -> Result<Reply, Ball> {
    let at = host.batch.ended();
    let failed = host.batch.why_unhandled();
    host.handler.note_skipped();
    let reply = handler_ended(host, failed.map(str::to_owned));
    // A rollback may leave much work without a clause. Its letters must not make the agent pause.
    let is_skipped = failed.is_none_or(|it| it == UNHANDLED_WORK);
    if is_skipped && host.batch.ended() > at {
        host.batch.note_skipped();
    }
    reply
}

/// Breaks in a copy of the engine, with its reply.
fn fetch_batch(host: &mut Host) -> ControlFlow<Reply> {
    let memory = host.watchdog.excess_memory(&mut host.renewal.fresh_memory);
    if let Some(why) = host.renewal.reason(memory, host.handler_files.left()) {
        host.link.send(&FromEngine::Renew { why });
    }
    host.watchdog.stop_timer();
    host.link.send(&FromEngine::Next);
    let mut frame = host.link.receive();
    if let ToEngine::Arrivals { arrivals } = frame {
        host.costs.receive(arrivals);
        frame = host.link.receive();
    }
    match frame {
        ToEngine::Triggers { batch, changes, mut items, watched, is_fixed, locates } => {
            host.locating.set_wanted(locates);
            host.facts.watched.set_predicates(&watched);
            host.watchdog.start_timer();
            host.facts.apply(&changes);
            items.iter_mut().for_each(Trigger::upgrade);
            host.batch.receive(batch, changes.time, items, is_fixed);
            let link = &mut host.link;
            host.watchdog.without_timer(|| {
                host.batch.open_results(|it| private::open_result(link, it, true))
            });
        }
        ToEngine::Locate { trigger, counts } => explaining::locate_overrun(host, trigger, counts)?,
        other => unexpected("triggers", &other),
    }
    ControlFlow::Continue(())
}

fn start_list(host: &mut Host) {
    host.batch.start_list(host.program.max_batch(), &host.handler.callers);
    host.ids.begin();
    host.facts.begin();
    host.facts.expect_handlers(host.batch.list().len());
    host.run.clear();
    host.run.phase = match host.batch.handled_trigger() {
        Some(Trigger::Engine) => Phase::Engine,
        _ => Phase::Handler,
    };
    if host.run.phase == Phase::Handler {
        host.handler_files.begin();
    }
    host.batch.start_clocks();
    start_handler(host);
}

/// Returns the error if the running handler has broken an invariant.
fn violation(host: &mut Host) -> Option<Ball> {
    invariants::check_invariants(host, host.handler.mark()?.savepoint).err()
}

fn start_handler(host: &mut Host) {
    host.taking.begin(&host.start, &host.program, &host.batch);
    host.costs.begin_run(&host.run);
    start_run(host);
}

/// Precedes each run of a handler: the evaluator's and the machine's.
fn start_run(host: &mut Host) {
    host.handler.begin(host.run.mark(&host.facts));
    host.facts.watched.begin_handler();
    host.facts.begin_run();
    host.stored = Default::default();
    host.workflows.steps.forget(&mut host.facts, &mut host.run);
    host.watchdog.start_timer();
}

fn commit_list(host: &mut Host) {
    host.batch.drop_idle_notes(&mut host.facts, &host.run, &host.program);
    host.batch.note_time(&mut host.facts, &host.run, &host.program);
    host.batch.note_handlers(&mut host.facts, &host.start);
    host.facts.enumerations.clear();
    let must_commit = host.batch.must_commit();
    let run = host.batch.take_run(&mut host.renewal);
    if host.facts.is_read_only() && !must_commit {
        let effects = std::mem::take(&mut host.run.effects);
        send_costs(host, false);
        host.link.send(&FromEngine::Effects { run, effects });
        host.batch.advance(&mut host.run);
        return;
    }
    let taken = host.batch.elapsed();
    // The time until the outcome arrives is not the program's.
    host.watchdog.stop_timer();
    let sent = Instant::now();
    let proposed = host.run.propose(&mut host.facts, &mut host.link, &host.watchdog, run);
    host.batch
        .note_commit(matches!(proposed, Proposed::Committed) && sent.elapsed() >= SLOW_COMMIT);
    host.watchdog.start_timer();
    send_costs(host, !matches!(proposed, Proposed::Committed));
    match proposed {
        Proposed::Committed => host.batch.advance(&mut host.run),
        Proposed::Conflict => host.batch.rerun_half(),
        Proposed::Reserved => host.batch.rerun_reserved(taken),
        // Its own call may be the cause. It would then never commit, and each run would repeat the call's writes.
        Proposed::ConflictTimeout(keys) if host.batch.is_single_caller() => {
            commit_failure(
                host,
                format!("{CONFLICTING_CALLS}. What has changed: {}", keys.join(", ")),
            );
        }
        // Any other handler runs until it commits.
        Proposed::ConflictTimeout(keys) => {
            let seconds = CONFLICT_TIMEOUT.as_secs();
            diagnostics::warn(format_args!(
                "a handler has been retried for {seconds} s, because the facts that it read \
                 change each time before it commits: {}",
                conflict(keys)
            ));
            host.batch.rerun_one();
        }
        // The handlers may commit one by one.
        Proposed::Refused(_) if host.batch.list().len() > 1 => host.batch.rerun_one(),
        Proposed::Refused(ball) => commit_failure(host, ball.to_string()),
        // The next engine starts from the agent's cursor in the space.
        Proposed::Unknown(_) => {
            exit::fail(exit::SETUP, "it is not known whether a batch was committed");
        }
    }
}

fn send_costs(host: &mut Host, is_repeated: bool) {
    let spent = host.costs.take_frame(&host.facts, &mut host.run, true, is_repeated);
    spent.iter().for_each(|it| host.link.send_later(it));
}

/// Commits that the only handler of the list has failed, because its writes cannot be committed.
fn commit_failure(host: &mut Host, text: String) {
    host.facts.begin();
    host.run.clear();
    let run = host.batch.failed_run(text);
    match host.run.propose(&mut host.facts, &mut host.link, &host.watchdog, run) {
        Proposed::Committed => host.batch.advance(&mut host.run),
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

/// Ends the record of a handler that stays in the list.
fn end_record(
    facts: &mut Facts,
    run: &mut RunState,
    batch: &mut Batch,
    taking: &mut Taking,
    note: Option<Note>,
) {
    taking.report_lacks(run);
    if let Some(note) = note {
        batch.add_note(facts, note.bytes);
    }
}

/// If this is the fork of a past call, tells the engine how the call has ended, and ends.
fn end_forked_call(host: &mut Host, failed: Option<&String>) {
    let (Some(pipe), Some(mark)) = (host.handler.take_pipe_to_parent(), host.handler.mark()) else {
        return;
    };
    host.taking.report_lacks(&mut host.run);
    let end = failed.map_or(End::Done, |text| End::Error { text: text.clone(), term: None });
    let (answers, output, reads, has_asked_node) = Default::default();
    let result = match host.handler.has_passed_limit() && !host.batch.is_first() {
        true => MemberResult::Later,
        false => MemberResult::Ended { answers, end, output, reads, has_asked_node },
    };
    let told = done_since(&mut host.facts, &host.run, mark, result, host.goals.must_commit());
    host.fork.tell_parent(&mut host.facts, &host.watchdog, pipe, &told)
}

/// Cuts a message at [`MAX_MESSAGE_BYTES`].
fn shortened(mut text: String) -> String {
    if text.len() > MAX_MESSAGE_BYTES {
        text.truncate(text.floor_char_boundary(MAX_MESSAGE_BYTES));
        text.push('…');
    }
    text
}
