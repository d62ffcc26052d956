//! The requests by which the interpreter reads and writes the slots of workflows ([`super::layout`]).

use super::has_current_workflows;
use super::layout::{slot_of_parts, value_of};
use crate::activity::cause_of;
use crate::engine::facts::Page;
use crate::engine::host::{Host, Reply, cause, writes};
use crate::engine::request::WorkflowRequest as R;
use crate::frame::Position;
use crate::terms::arguments::{
    arguments, chars, encoded, index, items, number, renumber_variables, take, unknown,
};
use crate::terms::errors::{self, Ball};
use crate::workflow::parts::{self, Parts};
use crate::workflow::{branch, brief};
use synod_core::agenda::{WORKFLOW, derive_origin};
use synod_core::kb::End;
use synod_core::transaction::Found;
use synod_term::{Term, shape};

/// The most facts that one purge removes.
const MAX_PURGED: usize = 100_000;
/// The most entries of a timeline.
const MAX_ENTRIES: usize = 50;

pub(super) fn use_slot(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    match request {
        R::First(key, slot, pattern) => {
            return Ok(found(host.workflows.slots.first_in(
                &mut host.facts,
                key,
                slot,
                take(pattern),
            )?));
        }
        R::Whole(key, slot, pattern) => {
            let value = host.workflows.slots.first_in(&mut host.facts, key, slot, take(pattern))?;
            return Ok(found(
                value
                    .map(|it| host.workflows.slots.unpacked(&mut host.facts, key, slot, it))
                    .transpose()?,
            ));
        }
        R::Take(key, slot, pattern) => {
            let pattern = host.workflows.slots.pattern(key, slot, Some(take(pattern)));
            let Some(taken) = writes::write_facts(host, |facts| facts.retract_first(pattern))?
            else {
                return Ok(found(None));
            };
            let value = value_of(&taken.found.fact)?;
            if branch::is_packed(&value) {
                host.workflows.steps.note_taken(key, slot);
            }
            return Ok(found(Some(host.workflows.slots.unpacked(
                &mut host.facts,
                key,
                slot,
                value,
            )?)));
        }
        R::Values(key, slot, max) => {
            let all = host.workflows.slots.facts_in(
                &mut host.facts,
                key,
                slot,
                index(max).unwrap_or(usize::MAX),
            )?;
            return list_of(all.iter().map(|it| value_of(&it.fact))).map(Reply::Term);
        }
        R::Count(key, slot, pattern) => {
            let pattern = host.workflows.slots.pattern(key, slot, Some(take(pattern)));
            return Ok(Reply::Term(Term::integer(host.facts.count(pattern)?)));
        }
        R::OwedBy(key, id) => return owed_by(host, key, id).map(found),
        R::Runs(key) => {
            let page = host.facts.find_here(host.workflows.slots.pattern(
                key,
                &Term::atom("run"),
                None,
            ))?;
            return page_of_runs(&page);
        }
        R::MoreRuns(more) => return page_of_runs(&host.facts.more(number(more)?)?),
        R::Clear(key, slot) => {
            let pattern = host.workflows.slots.pattern(key, slot, None);
            writes::write_facts(host, |facts| facts.retract_all(pattern))?;
        }
        R::Purge(key, slot, pattern) => {
            let all = host.workflows.slots.pattern(key, slot, Some(pattern.clone()));
            let max = if has_current_workflows(&host.batch) { MAX_PURGED } else { usize::MAX };
            writes::write_facts(host, |facts| facts.retract_some(all, max))?;
            return Ok(host
                .workflows
                .slots
                .first_in(&mut host.facts, key, slot, take(pattern))?
                .is_none()
                .into());
        }
        R::Add(end, key, slot, value) => {
            let end = if chars(end) == "a" { End::First } else { End::Last };
            if slot.predicate() == Some(("branch", 1))
                && let Some(parts) = branch::pack(value).map_err(errors::unencodable)?
            {
                replace_parts(host, key, slot, parts)?;
            }
            add_to_slot(host, end, key, slot, take(value))?;
        }
        R::Queue(key, slot, goals, size) => queue_goals(host, key, slot, goals, index(size)?)?,
        // A test sends no requests, and needs no trace.
        R::KeepCause(_) if host.run.recorded.is_some() => {
            return Ok(Reply::Term(Term::Integer(0)));
        }
        R::KeepCause(key) => {
            let cause = cause_of(&cause::position(host)?);
            add_to_slot(host, End::Last, key, &Term::atom("cause"), cause)?;
            return Ok(Reply::Term(Term::Integer(has_current_workflows(&host.batch).into())));
        }
        R::Record(key, place, what, outcome) => {
            let (slot, time) = (Term::atom("timeline"), Term::integer(cause::position(host)?.time));
            let pattern = host.workflows.slots.pattern(key, &slot, None);
            if host.facts.count(pattern.clone())? >= MAX_ENTRIES {
                writes::write_facts(host, |facts| facts.retract_first(pattern))?;
            }
            let entry = Term::structure("entry", [time, take(place), brief(what), brief(outcome)]);
            add_to_slot(host, End::Last, key, &slot, entry)?;
        }
        _ => return Err(unknown(request.name())),
    }
    Ok(Reply::Done)
}

/// Returns the name of the newest compensation that a branch, or one below it, has registered.
fn owed_by(host: &mut Host, key: &Term, id: &Term) -> Result<Option<Term>, Ball> {
    let (slot, id) = (Term::atom("compensation"), encoded(id)?);
    let all = host.workflows.slots.facts_in(&mut host.facts, key, &slot, usize::MAX)?;
    Ok(all.iter().find_map(|Found { fact, .. }| {
        // The name is Id-N-Number, and the first argument of an id is that of the parent.
        let name = shape::argument(shape::argument(fact, 3)?, 4)?;
        let mut ids = std::iter::successors(Some(name), |it| shape::argument(it, 1)).skip(2);
        ids.any(|it| *it == *id).then(|| Term::decode(name).ok())?
    }))
}

/// Returns what the idempotency key of an activity follows from. For that of a workflow it is the workflow's start, and the
/// signals that have led to it. After a restore, another branch of a join may be the last, and so another trigger may begin
/// the same activity.
pub(in crate::engine::host) fn cause_of_activity(
    host: &mut Host,
    key: &Term,
) -> Result<Term, Ball> {
    let is_own = key.predicate() == Some((WORKFLOW, 3)) && host.workflows.compiled.is_some();
    let start = if is_own {
        host.workflows.slots.first_in(
            &mut host.facts,
            &arguments(key)[1],
            &Term::atom("cause"),
            Term::Var(0),
        )?
    } else {
        None
    };
    Ok(match (start, host.workflows.steps.running()) {
        (Some(start), Some((_, trace @ 2..))) => {
            let origin = derive_origin(&[&encoded(&start)?, &trace.to_be_bytes()]);
            cause_of(&Position { origin, ..Position::new(0, 0, 0) })
        }
        (Some(start), _) => start,
        (None, _) => cause_of(&cause::position(host)?),
    })
}

/// Removes the parts of the large branches that the trigger has ended, or has made small.
pub(super) fn remove_unused_parts(host: &mut Host) -> Result<(), Ball> {
    for (key, slot) in host.workflows.steps.take_taken() {
        if !host
            .workflows
            .slots
            .first_in(&mut host.facts, &key, &slot, Term::Var(0))?
            .is_some_and(|it| branch::is_packed(&it))
        {
            replace_parts(host, &key, &slot, Parts::new())?;
        }
    }
    Ok(())
}

fn replace_parts(host: &mut Host, key: &Term, slot: &Term, mut parts: Parts) -> Result<(), Ball> {
    let (slot, of) = (slot_of_parts(slot), host.workflows.slots.predicate(3));
    for Found { order, fact } in
        host.workflows.slots.facts_in(&mut host.facts, key, &slot, usize::MAX)?
    {
        if parts::name_of(&value_of(&fact)?).and_then(|name| parts.remove(&name)).is_none() {
            writes::write_facts(host, |facts| facts.retract_found(&of, order, Some(&fact)))?;
        }
    }
    parts.into_values().try_for_each(|part| add_to_slot(host, End::Last, key, &slot, part))
}

/// Adds `goals(First, …, Goals)` for each `size` goals of such a term. They are compressed, so that very many fit.
fn queue_goals(
    host: &mut Host,
    key: &Term,
    slot: &Term,
    all: &Term,
    size: usize,
) -> Result<(), Ball> {
    let [_, phase, trace, module, goals] = arguments(all) else { return Err(unknown("queue")) };
    let letters = goals
        .as_text()
        .map(|it| it.chars().map(|it| Term::atom(it.to_string())).collect::<Vec<_>>());
    for (n, some) in letters.as_deref().unwrap_or(items(goals)).chunks(size.max(1)).enumerate() {
        let some = parts::compress(&Term::list(some.to_vec())).map_err(errors::unencodable)?;
        let value =
            [Term::integer(1 + n * size), phase.clone(), trace.clone(), module.clone(), some];
        add_to_slot(host, End::Last, key, slot, Term::structure("goals", value))?;
    }
    Ok(())
}

fn add_to_slot(
    host: &mut Host,
    end: End,
    key: &Term,
    slot: &Term,
    value: Term,
) -> Result<(), Ball> {
    let fact = encoded(&host.workflows.slots.new_fact(key, slot, value))?;
    writes::write_facts(host, |facts| facts.add(end, &fact))
}

fn found(value: Option<Term>) -> Reply {
    Reply::Term(value.map_or_else(|| Term::atom("none"), |it| Term::structure("found", [it])))
}

/// Returns a list in which each value has variables of its own.
pub(super) fn list_of(values: impl Iterator<Item = Result<Term, Ball>>) -> Result<Term, Ball> {
    let mut first = 0;
    let apart = values.map(|value| {
        let value = renumber_variables(value?, first);
        let mut open = vec![&value];
        while let Some(part) = open.pop() {
            if let Term::Var(n) = part {
                first = first.max(n + 1);
            }
            open.extend(part.parts());
        }
        Ok(value)
    });
    Ok(Term::List(apart.collect::<Result<_, Ball>>()?))
}

/// Returns `page(Runs, More)`, where each run is `Key-(Status-Run)`.
fn page_of_runs(page: &Page) -> Result<Reply, Ball> {
    let run = |found: &Found| {
        let key = shape::argument(&found.fact, 1).and_then(|it| Term::decode_spelled(it).ok());
        Ok(Term::structure("-", [key.unwrap_or(Term::EMPTY), value_of(&found.fact)?]))
    };
    let more = page.more.map_or_else(|| Term::atom("none"), Term::integer);
    Ok(Reply::Term(Term::structure("page", [list_of(page.facts.iter().map(run))?, more])))
}
