//! Goals that may leave something in the machine run in a fork, which ends with them. If the goal runs alone, the fork talks
//! to the node. If it is one of several, the fork tells the engine what it has done, and the engine does the same.
//! So does the fork of a past call.

use super::fork_state::{ForkState, Handover};
use super::handler::Handler;
use super::notes::GoalNote;
use super::taking::{Seeds, seed};
use super::{Host, Reply, invariants, member, rounds};
use crate::engine::exit;
use crate::engine::facts::Facts;
use crate::engine::fork::{self, Ending, Process};
use crate::engine::run::RunState;
use crate::engine::watchdog::Watchdog;
use crate::frame::{End, ForkedMember, ForkedWrite, Frame, FromEngine, MemberResult};
use crate::terms::arguments::decoded;
use crate::terms::errors::{self, Ball};
use std::io::{self, PipeReader, Read};
use synod_core::kb::{self, Indicator};
use synod_core::runs::RunNote;
use synod_core::transaction::Draft;
use synod_term::Term;

/// Bytes of the keys and ranges that a fork tells. They come on top of those that the engine's view may have.
const MAX_READ_BYTES: usize = 64 << 10;

/// Forks the process. The reply is a seed for random numbers in the fork, which solves the goal, and `solved` in the
/// engine when the fork has done so.
pub(super) fn fork(host: &mut Host) -> Result<Reply, Ball> {
    // A fork needs no further one.
    if host.fork.is_child() || member::may_act_itself(&host.start, &mut host.group) && split(host) {
        // Otherwise all forks would draw the same numbers.
        return Ok(Reply::Term(Term::Integer(seed()?)));
    }
    host.goals.stream.set_running(false);
    Ok(Reply::Term(Term::atom("solved")))
}

/// Returns true in the fork, and false in the engine after the fork's end.
fn split(host: &mut Host) -> bool {
    let (tables, handover) = Handover::open(&host.facts).unzip();
    let is_past = host.batch.is_past_call();
    let forked = (is_past || host.group.is_shared()).then(io::pipe).transpose().and_then(|pipe| {
        // Otherwise the fork might find it locked by a thread that it does not have.
        let _waiting = host.link.lock();
        Ok((fork::fork(&host.watchdog)?, pipe))
    });
    // The engine reads until the pipe is closed, so it must not hold this end itself.
    let handover = handover.filter(|_| matches!(forked, Ok((Process::Child, _))));
    match forked {
        Ok((Process::Child, pipe)) => {
            host.fork = ForkState::of_child(handover);
            host.ids.begin();
            host.seeds = Seeds::default();
            if is_past {
                host.handler.enter_fork(pipe.map(|(_, writer)| writer));
                host.facts.journal.start();
            } else if pipe.is_some_and(|(_, writer)| host.group.enter_fork(writer)) {
                host.facts.journal.start();
            }
            return true;
        }
        Ok((Process::Parent(child), Some((mut reader, writer)))) => {
            drop(writer);
            let told = ForkedMember::read_from(&mut reader).ok().flatten();
            if told.is_none() && !is_past {
                host.link.send(&FromEngine::Abandoned { member: host.group.place() });
            }
            join(&mut host.facts, &host.watchdog, child, tables);
            let Some(told) = told else { exit::success() };
            if is_past {
                repeat_forked_call(
                    &mut host.facts,
                    &mut host.run,
                    &mut host.handler,
                    &mut host.goals.note,
                    told,
                );
            } else if repeat_fork(host, told).is_err() {
                host.group.give_up_member();
            }
        }
        Ok((Process::Parent(child), None)) => {
            match join(&mut host.facts, &host.watchdog, child, tables) {
                Ending::Solved => rounds::drop_group(&mut host.facts, &mut host.group),
                Ending::Conflict { is_reserved } => rounds::repeat_group(host, is_reserved),
            }
        }
        Err(error) => {
            exit::fail(exit::SETUP, &format!("cannot fork a process for the goal: {error}"))
        }
    }
    false
}

/// Waits for the end of a fork, and keeps the tables that it hands over.
fn join(
    facts: &mut Facts,
    watchdog: &Watchdog,
    child: libc::pid_t,
    tables: Option<PipeReader>,
) -> Ending {
    let mut bytes = Vec::new();
    // Tables that do not arrive are filled again.
    let is_read = tables.is_some_and(|mut pipe| pipe.read_to_end(&mut bytes).is_ok());
    let ending = fork::join(watchdog, child);
    if is_read {
        facts.take_over_tables(&bytes);
    }
    ending
}

/// Does to the facts and the effects what a fork has done to its own.
fn repeat_fork(host: &mut Host, told: ForkedMember) -> Result<(), Ball> {
    let ForkedMember { result, writes, reads, effects, must_commit } = told;
    let MemberResult::Ended { answers, .. } = &result else {
        return Err(host.group.give_up_member());
    };
    if host.group.is_transactional() {
        if reads.len() > MAX_READ_BYTES {
            return Err(errors::resource("reads"));
        }
        let reads = Draft::read(&reads.into()).map_err(|e| errors::system(e.to_string()))?;
        host.facts.journal.set_reads_of_fork(reads);
        if !answers.is_empty() {
            let before = host.facts.savepoint();
            writes
                .into_iter()
                .try_for_each(|write| repeat_write(&mut host.facts, &mut host.goals.note, write))?;
            // The engine vouches for the draft, so it has to know the invariants itself.
            invariants::check_invariants(host, before)?;
        }
    }
    effects.into_iter().try_for_each(|effect| host.run.add_effect(effect))?;
    host.goals.set_must_commit(must_commit);
    host.group.keep_result_of_fork(result);
    Ok(())
}

fn repeat_write(facts: &mut Facts, note: &mut GoalNote, write: ForkedWrite) -> Result<(), Ball> {
    match write {
        ForkedWrite::Add { is_first, fact } => {
            facts.add(if is_first { kb::End::First } else { kb::End::Last }, &fact)
        }
        ForkedWrite::Retract { name, arity, order } => {
            facts.retract_found(&Indicator::new(&name, arity), order, None).map(drop)
        }
        ForkedWrite::Emit { event } => facts.emit(&event),
        // Whether it fits into the group is decided when the member ends.
        ForkedWrite::Note { note: bytes } if RunNote::is_one(&bytes) => {
            note.keep_of_fork(&bytes);
            Ok(())
        }
        ForkedWrite::Note { note } => facts.note(&decoded(&note)?),
    }
}

/// Does what the fork of a past call has done. The machine then ends the call as if it had succeeded.
fn repeat_forked_call(
    facts: &mut Facts,
    run: &mut RunState,
    handler: &mut Handler,
    note: &mut GoalNote,
    told: ForkedMember,
) {
    run.effects.extend(told.effects);
    let repeated = match told.result {
        MemberResult::Ended { end: End::Error { text, .. }, .. } => {
            handler.set_failure_of_fork(Some(text));
            return;
        }
        MemberResult::Ended { .. } => {
            told.writes.into_iter().try_for_each(|write| repeat_write(facts, note, write))
        }
        _ => Err(errors::resource("transaction_size")),
    };
    let ball = repeated.inspect_err(|ball| handler.note_error(facts, ball)).err();
    handler.set_failure_of_fork(ball.map(|it| it.to_string()));
}
