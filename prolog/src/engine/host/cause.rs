//! What has caused the running handler or goal, and when. Times and idempotency keys follow from it, so that a repeated
//! run gets the same.

use super::group::Group;
use super::{Host, asking, clock, role};
use crate::activity::cause_of;
use crate::engine::facts::Facts;
use crate::engine::link::Link;
use crate::engine::run::Phase;
use crate::frame::{Position, Trigger};
use crate::terms::arguments::number;
use crate::terms::errors::{self, Ball};
use synod_core::agenda;
use synod_term::Term;

/// The most events of one handler or activity that get an origin. Each takes room in its command.
const MAX_TRACED_EVENTS: u32 = 1024;

/// Returns the position of the running trigger. That of a goal, or of a trigger outside the log, has only a time.
pub(super) fn position(host: &mut Host) -> Result<Position, Ball> {
    let time = match (host.run.phase, host.batch.handled_trigger()) {
        _ if host.run.recorded.is_some() => host.run.test_agenda.now(),
        (Phase::Loading | Phase::Engine, _) => {
            return Err(errors::permission("access", "event_time", Term::atom("load")));
        }
        (Phase::Handler, Some(trigger)) => match trigger.position() {
            Some(at) => {
                let time = host.taking.past_event_time().unwrap_or(at.time);
                let at = Position { time, taken: Vec::new(), ..*at };
                // A rebuild has the change only from the handler's note.
                if matches!(trigger, Trigger::Changed { .. }) {
                    host.taking.keep_event_time(host.keeping(), time);
                }
                return Ok(at);
            }
            None => host.batch.tell_time(),
        },
        _ => goal_time(&mut host.facts, &mut host.link, &mut host.group)
            .inspect(|time| host.taking.keep_event_time(host.keeping(), *time))?,
    };
    let origin = host.goals.attempt.origin().unwrap_or(0);
    Ok(Position { origin, ..Position::new(0, 0, time) })
}

pub(super) fn event_seconds(host: &mut Host) -> Result<Term, Ball> {
    Ok(Term::Float(position(host)?.time as f64 / 1e6))
}

/// Returns the note with the origin of the next event that a handler or an activity broadcasts. With it, the activities
/// that follow from the event keep their idempotency keys if a restored space repeats the broadcast.
pub(super) fn next_origin(host: &mut Host) -> Option<Term> {
    let (cause, count) = match host.goals.attempt.origin() {
        Some(origin) => (Term::integer(origin), host.goals.attempt.trace_event()),
        None => {
            let at = host.batch.handled_trigger()?.position()?;
            let at = Some(at).filter(|it| it.is_traced && host.run.phase == Phase::Handler)?;
            (cause_of(at), host.handler.trace_event())
        }
    };
    let count = Some(count).filter(|it| *it <= MAX_TRACED_EVENTS)?.to_be_bytes();
    // Other agents handle the same trigger.
    let (agent, cause) = (role::instance(&host.start, &host.program), cause.encode().ok()?);
    Some(agenda::origin(agenda::derive_origin(&[agent.as_bytes(), &cause, &count])))
}

fn goal_time(facts: &mut Facts, link: &mut Link, group: &mut Group) -> Result<u64, Ball> {
    if let Some(time) = facts.time {
        return Ok(time);
    }
    let told = asking::ask_about(link, group, &Term::atom("time"))?;
    // Without a node there is no space, and no other clock.
    let own = |_| clock::now().as_micros() as u64;
    Ok(*facts.time.insert(number(&told).unwrap_or_else(own)))
}
