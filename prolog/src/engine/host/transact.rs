//! Transactions, and reads of newer and older versions.

use super::answer_stream::AnswerStream;
use super::asking::{self, subject_keys};
use super::{Host, Reply, invariants, later_subjects, notes, versions};
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::run::{Phase, Proposed, RunState, conflict};
use crate::frame::{Ask, FromEngine, Run};
use crate::terms::arguments::chars;
use crate::terms::errors::{self, Ball};
use std::path::PathBuf;
use synod_core::transaction::Savepoint;
use synod_term::Term;

/// Begins a transaction: a savepoint inside of another, else one of its own, on the newest version if `is_fresh`.
pub(super) fn begin(
    facts: &mut Facts,
    run: &mut RunState,
    link: &mut Link,
    is_fresh: bool,
) -> Result<Reply, Ball> {
    match run.phase {
        Phase::Handler | Phase::Transaction | Phase::Engine => {
            run.begin_nested(facts);
            Ok(Reply::Done)
        }
        Phase::Loading => Err(errors::permission("begin", "transaction", Term::atom("load"))),
        Phase::Goal => {
            if facts.is_past() {
                let culprit = Term::atom("as_of");
                return Err(errors::permission("begin", "transaction", culprit));
            }
            if is_fresh {
                versions::catch_up(facts, link)?;
            }
            facts.renew_view();
            run.clear();
            run.phase = Phase::Transaction;
            Ok(Reply::Done)
        }
    }
}

/// Commits the transaction. Replies false if its goal has to run again.
pub(super) fn commit(host: &mut Host) -> Result<Reply, Ball> {
    host.facts.enumerations.end_transaction();
    host.run.check_unrefused().inspect_err(|_| end_transaction(&mut host.facts, &mut host.run))?;
    if host.facts.is_read_only() {
        send_effects(&mut host.run, &mut host.link, &mut host.goals.stream, Run::Transaction);
        end_transaction(&mut host.facts, &mut host.run);
        return Ok(true.into());
    }
    match propose_checked(host) {
        Proposed::Committed => {
            end_transaction(&mut host.facts, &mut host.run);
            Ok(true.into())
        }
        Proposed::Conflict | Proposed::Reserved => {
            host.goals
                .attempt
                .repeat(&mut host.taking)
                .inspect_err(|_| end_transaction(&mut host.facts, &mut host.run))?;
            versions::pull_if_behind(&mut host.facts, &mut host.link);
            host.facts.renew_view();
            host.run.clear();
            host.run.has_conflicted = true;
            // What the failed attempt has printed.
            host.output.drain();
            Ok(false.into())
        }
        Proposed::ConflictTimeout(keys) => {
            end_transaction(&mut host.facts, &mut host.run);
            Err(conflict(keys))
        }
        Proposed::Unknown(ball) | Proposed::Refused(ball) => {
            end_transaction(&mut host.facts, &mut host.run);
            Err(ball)
        }
    }
}

/// Sends the effects of a run that has written nothing.
pub(super) fn send_effects(
    run: &mut RunState,
    link: &mut Link,
    stream: &mut AnswerStream,
    of: Run,
) {
    let effects = std::mem::take(&mut run.effects);
    if !effects.is_empty() {
        stream.note_action(link);
        link.send(&FromEngine::Effects { run: of, effects });
    }
}

/// Proposes what a goal writes by a transaction of its own, unless that breaks an invariant.
pub(super) fn propose_checked(host: &mut Host) -> Proposed {
    let checked = invariants::check_invariants(host, Savepoint::default());
    if let Err(ball) = checked.and_then(|_| later_subjects::settle(host)) {
        host.facts.rollback(Savepoint::default());
        host.run.end_conflicts();
        return Proposed::Refused(ball);
    }
    host.goals.stream.note_action(&host.link);
    if let Some(note) = notes::goal_note(host, Savepoint::default()) {
        host.facts.add_run_note(note.bytes);
    }
    let proposed =
        host.run.propose(&mut host.facts, &mut host.link, &host.watchdog, Run::Transaction);
    if matches!(proposed, Proposed::Committed) {
        host.taking.drop_ids();
    }
    proposed
}

pub(super) fn end_transaction(facts: &mut Facts, run: &mut RunState) {
    run.end_conflicts();
    facts.renew_view();
    run.clear();
    run.phase = Phase::Goal;
}

/// Brings the replica to the space's newest version, for the goal that follows.
pub(super) fn linearizable(host: &mut Host) -> Result<Reply, Ball> {
    // The transaction of an activity's goal can move to a newer version until it writes. Afterwards it has all that was
    // committed before it began, but lacks what its own calls have written.
    let is_attempt = host.goals.attempt.is_atomic() && host.run.nesting() == 1;
    if is_attempt && !host.facts.is_read_only() && host.taking.calls() == 0 {
        return Ok(Reply::Done);
    }
    let may_move = host.run.phase == Phase::Goal || is_attempt && host.facts.is_read_only();
    if !may_move || host.facts.is_past() {
        let culprit = Term::atom("transaction");
        return Err(errors::permission("access", "fresh_version", culprit));
    }
    versions::catch_up(&mut host.facts, &mut host.link)?;
    Ok(Reply::Done)
}

/// Switches to the facts after the command at `index`.
pub(super) fn as_of(host: &mut Host, index: u64) -> Result<Reply, Ball> {
    if host.run.phase != Phase::Goal && !host.goals.attempt.is_atomic() || host.facts.is_past() {
        return Err(errors::permission("access", "past", Term::atom("transaction")));
    }
    let link = &mut host.link;
    let ask = || asking::ask(link, Ask::AsOf { index }).map(|it| PathBuf::from(chars(&it)));
    let base = host.taking.past_base(index, ask)?;
    let keys = &mut |ids| subject_keys(link, ids);
    let past = host.facts.replica.load_past(&base, keys)?;
    host.facts.enter_past(past);
    Ok(Reply::Done)
}
