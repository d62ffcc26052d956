//! Writes of facts and effects: whether a run may have them, and when they are carried out.

use super::partitions::Partitions;
use super::{Host, goal_writes, role, transact, versions};
use crate::activity::answer_note;
use crate::engine::facts::Facts;
use crate::engine::run::{Phase, Proposed, conflict};
use crate::frame::{Effect, FromEngine, Role, Run};
use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Writes facts in the running transaction, or begins the goal's own.
pub(super) fn write_facts<T>(
    host: &mut Host,
    write: impl FnOnce(&mut Facts) -> Result<T, Ball> + Clone,
) -> Result<T, Ball> {
    if host.facts.is_past() {
        return Err(errors::permission("modify", "past", Term::atom("as_of")));
    }
    if let Some(why) = host.goals.visitor_refusal(&host.access, &host.run) {
        return Err(errors::permission("modify", "facts", Term::atom(why)));
    }
    match host.run.phase {
        Phase::Handler | Phase::Transaction => write(&mut host.facts),
        Phase::Loading => Err(errors::permission("modify", "facts", Term::atom("load"))),
        Phase::Engine => Err(errors::permission("modify", "facts", Term::atom("engine"))),
        Phase::Goal if !host.group.is_read_only() && host.goals.attempt.origin().is_none() => {
            host.group.check_alone()?;
            let before = host.run.mark(&host.facts);
            let result = write(&mut host.facts)?;
            if !host.facts.is_read_only() {
                goal_writes::open(host, before);
            }
            Ok(result)
        }
        // The node refuses the first kind at once. An activity has asked that each write commits by itself.
        Phase::Goal => loop {
            host.group.check_alone()?;
            let result = write.clone()(&mut host.facts)?;
            if host.facts.is_read_only() {
                host.run.end_conflicts();
                return Ok(result);
            }
            let proposed = transact::propose_checked(host);
            host.facts.renew_view();
            match proposed {
                Proposed::Committed => return Ok(result),
                Proposed::Conflict | Proposed::Reserved => {
                    versions::pull_if_behind(&mut host.facts, &mut host.link)
                }
                Proposed::ConflictTimeout(keys) => return Err(conflict(keys)),
                Proposed::Unknown(ball) | Proposed::Refused(ball) => return Err(ball),
            }
        },
    }
}

pub(super) fn add_effect(host: &mut Host, effect: Effect) -> Result<(), Ball> {
    let is_log = matches!(effect, Effect::Log { .. });
    let is_as_partition = |it: &Partitions| {
        it.has_tested() || host.batch.is_fixed() && it.has(host.batch.handled_trigger())
    };
    if effect.is_of_agent() && is_as_partition(&host.partitions) {
        return Err(super::partitions::refusal(&effect));
    }
    if let Some(recorded) = &mut host.run.recorded {
        recorded.extend(effect.goal());
        host.run.test_agenda.follow(&effect);
        return Ok(());
    }
    match host.run.phase {
        Phase::Loading if !is_log => {
            return Err(errors::permission("perform", "effect", Term::atom("load")));
        }
        _ if !is_log && host.facts.is_past() => {
            return Err(errors::permission("modify", "past", Term::atom("as_of")));
        }
        // The agent's engine performs it.
        _ if role::is_preparing(&host.start, &host.run) => {}
        Phase::Engine if !is_log && role::is_partition(&host.start) => {}
        _ if effect.is_of_agent() && role::is_partition(&host.start) => {
            return Err(super::partitions::refusal(&effect));
        }
        _ if effect.is_of_agent()
            && (matches!(host.start.role, Role::Side { .. }) || host.batch.is_past_call()) =>
        {
            return Err(errors::permission("perform", "effect", Term::atom("goal")));
        }
        // It is sent at the end of the round.
        Phase::Goal if is_log && host.group.is_shared() => host.run.add_effect(effect)?,
        Phase::Goal => {
            host.group.check_alone()?;
            host.goals.stream.note_action(&host.link);
            host.link.send(&FromEngine::Effects { run: Run::Transaction, effects: vec![effect] });
        }
        _ => host.run.add_effect(effect)?,
    }
    Ok(())
}

/// Takes the answer of an activity's goal that is one transaction. If the goal has written, its result is committed with those writes.
pub(super) fn end_attempt(host: &mut Host, answer: Term) -> Result<(), Ball> {
    match host.facts.is_read_only() {
        true => Ok(()),
        false => write_facts(host, |facts| facts.note(&answer_note(answer.clone()))),
    }
}
