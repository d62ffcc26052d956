//! The schedules and activities that a handler or a goal plans.

use super::later_subjects::Activity;
use super::private::{Seal, Sealed, forgotten, may_name_subjects};
use super::program::{in_context, unbound};
use super::{Host, cause, role, workflows, writes};
use crate::activity::{Policy, Progress, cause_of, http_in};
use crate::engine::request::Request as R;
use crate::engine::run::Phase;
use crate::engine::test_agenda::is_of_workflow;
use crate::frame::{Role, Trigger};
use crate::terms::arguments::{encoded, unknown};
use crate::terms::errors::{self, Ball};
use synod_calendar::When;
use synod_core::agenda::{self, BY_START, Entry, ONCE, SCHEDULES};
use synod_term::Term;

/// Carries out `schedule_event/2`, `cancel_event/1,2`, `start_activity/3` or `cancel_activity/1`.
pub(super) fn plan(host: &mut Host, request: &R<'_>) -> Result<(), Ball> {
    let (owner, key): (_, &Term) = match request {
        R::ScheduleEvent(_, event) | R::CancelEvent(event) | R::CancelEventOf(event, _) => {
            (SCHEDULES.to_owned(), event)
        }
        R::StartActivity(key, ..) | R::CancelActivity(key) => {
            (role::instance(&host.start, &host.program), key)
        }
        _ => return Err(unknown(request.name())),
    };
    let refused = |who| Err(errors::permission("modify", "agenda", Term::atom(who)));
    let role = &host.start.role;
    let entry = match request {
        // The node holds back only what the handlers of a rebuild plan.
        _ if host.start.alias.is_some() && matches!(role, Role::Side { .. }) => refused("rebuild"),
        R::StartActivity(..) if matches!(role, Role::Side { lasting: true, .. }) => {
            refused("toplevel")
        }
        _ if !key.is_data() => Err(unbound()),
        R::ScheduleEvent(when, _) => schedule(host, when, key).map(Some),
        R::StartActivity(_, work, options) => activity(host, key, work, options).map(Some),
        R::CancelEventOf(_, Term::Atom(_)) => Ok(None),
        R::CancelEventOf(_, Term::Var(_)) => Err(unbound()),
        R::CancelEventOf(_, agent) => Err(errors::domain("agent_name", (*agent).clone())),
        _ => Ok(None),
    };
    let entry =
        entry.map_err(|ball| in_context(ball, request.name(), request.arguments().len()))?;
    let set_by = match request {
        R::CancelEventOf(_, Term::Atom(agent)) => agent.to_string(),
        _ => author(host).to_owned(),
    };
    let is_own = set_by == author(host);
    if let Some(recorded) = &mut host.run.recorded {
        if !is_of_workflow(key) {
            let arguments = request.arguments().into_iter().cloned().collect();
            recorded.push(Term::Compound(request.name().into(), arguments));
        }
        if is_own {
            host.run.test_agenda.set(&owner, key, entry);
        }
        return Ok(());
    }
    let note = match (entry, request) {
        (None, _) if !is_of_workflow(key) && workflows::has_fifth_level(host) => {
            agenda::cancelled_by(&owner, key.clone(), &set_by)
        }
        (None, _) => agenda::cancelled(&owner, key.clone()),
        (Some(entry), R::ScheduleEvent(when, _))
            if is_of_workflow(key) && when.predicate() == Some(("after", 1)) =>
        {
            workflows::deadline_note(host, entry)?
        }
        (Some(entry), R::StartActivity(..)) if !is_of_workflow(key) => sealed(host, entry)?.note(),
        (Some(entry), _) => entry.note(),
    };
    writes::write_facts(host, |facts| facts.note(&note))
}

/// The instances of one agent share their schedules.
fn author(host: &Host) -> &str {
    role::agent(&host.start).split('@').next().unwrap_or_default()
}

/// Seals the work of an activity, if the run is private.
fn sealed(host: &mut Host, mut entry: Entry) -> Result<Entry, Ball> {
    let mut what = Sealed::Activity;
    host.facts.replica.subjects.each_subject(&entry.key, |_| what = Sealed::DeclaredActivity);
    let plain = (what == Sealed::Activity && may_name_subjects(host)).then(|| entry.clone());
    let seal = Seal::of_run(host, &entry.key, what)?;
    if let Some(Seal { ring, ids }) = &seal {
        entry.work = ring.seal_work(&encoded(&entry.work)?, ids).ok_or_else(forgotten)?;
    }
    if let Some(plain) = plain {
        host.stored.add_activity(Activity {
            entry: plain,
            note: encoded(&entry.clone().note())?,
            sealed_by: seal.map(|it| it.ids).unwrap_or_default(),
            named: host.facts.named.count(),
        });
    }
    Ok(entry)
}

fn schedule(host: &mut Host, rule: &Term, event: &Term) -> Result<Entry, Ball> {
    let (when, cause) = (When::read(rule).map_err(errors::error)?, cause::position(host)?);
    let due = when.first(cause.time).filter(|due| i64::try_from(*due).is_ok());
    let due = due.ok_or_else(|| errors::domain("time_that_comes", rule.clone()))?;
    host.cron_warnings.warn_of_pattern(&host.start, &host.run, rule);
    if rule.predicate() != Some(("after", 1)) {
        host.note_clock_read();
    }
    let rule = if when.repeats() { rule.clone() } else { Term::atom(ONCE) };
    // A deployment compares these schedules with those that the new on(start) would set.
    let is_of_start = when.repeats()
        && host.run.phase == Phase::Handler
        && host.batch.handled_trigger().is_some_and(Trigger::is_start);
    let cause = if is_of_start { Term::atom(BY_START) } else { cause_of(&cause) };
    let progress = agenda::schedule_progress(author(host), cause);
    Ok(Entry { progress, ..Entry::schedule(event.clone(), due, rule) })
}

fn activity(host: &mut Host, key: &Term, work: &Term, options: &Term) -> Result<Entry, Ball> {
    let mut policy = match (http_in(work), work) {
        _ if !options.is_ground() => return Err(unbound()),
        (Some((url, of)), _) => {
            let request = synod_http::Request::read(url, of).map_err(errors::error)?;
            Policy::of_request(options, request.timeout())?
        }
        (_, Term::Atom(_) | Term::Compound(..)) => Policy::of_goal(options)?,
        (_, Term::Var(_)) => return Err(unbound()),
        _ => return Err(errors::domain("http_request_or_goal", work.clone())),
    };
    if is_of_workflow(key) {
        policy.replaces = false;
    } else if workflows::has_fifth_level(host) && host.run.recorded.is_none() {
        let used = encoded(&Term::structure("activity", [key.clone().normalized()]))?.to_vec();
        policy.sibling = host.run.memo.get(&used).len() as u64;
        host.run.memo.add(used, Term::EMPTY);
    }
    let (rule, cause) = (policy.term(), workflows::cause_of_activity(host, key)?);
    let progress = Progress { cause, failed: 0, error: String::new() }.term();
    // The first attempt waits for no clock.
    Ok(Entry {
        owner: role::instance(&host.start, &host.program),
        key: key.clone(),
        due: 0,
        rule,
        work: work.clone(),
        progress,
    })
}
