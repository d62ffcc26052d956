//! Measures the calls of exports, and lists their failures.
//!
//! A call counts on the node whose engine solves it. Routes measure their own calls, since these may end before any engine; all
//! other goals are measured in `side`. Whoever may read an agent's log may read its failures, so these follow the rules of `thrown`.

mod named;

use crate::places::{SECOND_RUN, first_line, is_of_limit, locate, place_of_export};
use crate::thrown::{Thrown, one_line};
use std::sync::Arc;
use std::time::Instant;
use synod_api::clock::unix_micros;
use synod_api::{CallFailure, CallReport, Code, Credential, ErrorBody, Insight, Visitor, report};
use synod_context::agent::meter::{Call, Meter, Outcome, Sample, Via};
use synod_context::{AgentHandle, Context};
use synod_engine_client::goal::{Goal, SideEvent};
use synod_programs::file_names::as_original;
use synod_prolog::frame::{GoalKind, GoalText};
use synod_space::Space;

/// The most failures of an agent that wait for their places to be found. Further ones get that of their export.
const MAX_UNLOCATED: usize = 16;
const ENGINE_ENDED: &str = "the engine has ended or reached a limit";

/// Begins to measure a goal, if it calls exports and has not come by their routes.
pub(crate) fn begin(agent: &AgentHandle, goal: &Goal) -> Option<Call> {
    let is_of_agent = goal.context.caller.as_ref().is_some_and(|it| !it.agent.is_empty());
    let via = match (&goal.kind, &goal.text) {
        _ if goal.activity.is_some() || goal.reports.rebuild.is_some() => return None,
        (GoalKind::Live, _) => Via::Live,
        (_, GoalText::Typed { .. }) => return None,
        (GoalKind::Call, _) if is_of_agent || goal.context.depth > 0 => Via::Agent,
        (GoalKind::Call | GoalKind::Query | GoalKind::Terms | GoalKind::Transact, _) => Via::Goal,
        _ => return None,
    };
    let exports = Some(agent.status.routes()).filter(|it| !it.meters.is_empty())?;
    let meters = Some(named::meters(&exports, &goal.text)).filter(|it| !it.is_empty())?;
    Some(Call::new(meters, via, agent.space.subjects().destroyed(), Instant::now()))
}

/// Begins to measure the call of a route. A name that is no export counts nowhere, so callers cannot add to the metrics.
pub(crate) fn begin_route(agent: &AgentHandle, name: &str, via: Via, began: Instant) -> Call {
    let meters = agent.status.routes().meter_of_route(name).into_iter().cloned().collect();
    Call::new(meters, via, agent.space.subjects().destroyed(), began)
}

/// Takes note of an event that the client of a goal is about to get.
pub(crate) fn observe(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: &Goal,
    call: Option<&Call>,
    event: &SideEvent,
) {
    let Some(call) = call else { return };
    match event {
        SideEvent::Answers(answers) if goal.step.is_some() && !answers.is_empty() => {
            call.note_answers()
        }
        SideEvent::Answers(_) | SideEvent::Output(_) | SideEvent::More => {}
        SideEvent::End { succeeded: true, .. } => call.end(Outcome::Ok),
        SideEvent::End { .. } => call.end(Outcome::NoAnswer),
        SideEvent::Failed(why) if is_of_limit(why) => overran(context, agent, goal, call, why),
        SideEvent::Failed(why) => failed(agent, call, why),
        SideEvent::Threw { text, term } => {
            threw(context, agent, goal, call, &Thrown { text: text.clone(), term: term.clone() });
        }
    }
}

/// Ends a call with an error of the node's.
pub(crate) fn failed(agent: &AgentHandle, call: &Call, why: &ErrorBody) {
    let (outcome, outline) = match why.code {
        Code::BadRequest | Code::Syntax => {
            (Outcome::Rejected, "the request or one of its inputs is wrong")
        }
        Code::Forbidden | Code::NotFound => (Outcome::Rejected, "the caller may not do that"),
        // The call was committed before, and only its answer is lost.
        Code::Exists => return call.end(Outcome::Ok),
        Code::Engine | Code::Halted => (Outcome::Error, ENGINE_ENDED),
        _ if why.code.status() >= 500 => (Outcome::Unavailable, why.code.as_str()),
        _ => (Outcome::Error, why.code.as_str()),
    };
    if let Some(meter) = list(call, outcome, outline) {
        let place =
            (outcome == Outcome::Error).then(|| place_of_export(agent, &meter.name)).flatten();
        meter.set_sample(outline, Sample { place, ..sample(agent, call, meter, &why.message) });
    }
}

/// Ends a call that has passed the limit of time or of memory. Its place is looked for in the background.
pub(crate) fn overran(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: &Goal,
    call: &Call,
    why: &ErrorBody,
) {
    for meter in &call.meters {
        agent.log.insights().add_overrun(&meter.predicate, call.elapsed());
    }
    let Some(meter) = list(call, Outcome::Error, ENGINE_ENDED) else { return };
    let (sample, meter) = (sample(agent, call, meter, &why.message), Arc::clone(meter));
    meter.set_sample(
        ENGINE_ENDED,
        Sample { place: place_of_export(agent, &meter.name), ..sample.clone() },
    );
    let (context, agent, goal) = (Arc::clone(context), agent.clone(), goal.clone());
    tokio::spawn(async move {
        let exports = agent.status.routes();
        let Ok(_turn) = exports.sampling.try_lock() else { return };
        let Some(place) = locate(&context, &agent, goal, Vec::new()).await else { return };
        let (place, message) =
            (as_original(&format!("at {place}")), sample.message.map(|it| it + SECOND_RUN));
        meter.set_sample(ENGINE_ENDED, Sample { place: Some(place), message, ..sample });
    });
}

/// Ends a call whose export has failed, where that is an error.
pub(crate) fn fail_export(agent: &AgentHandle, call: &Call, outline: &str) {
    if let Some(meter) = list(call, Outcome::Error, outline) {
        let place = place_of_export(agent, &meter.name);
        meter.set_sample(outline, Sample { place, ..Sample::default() });
    }
}

/// Ends a call with an exception. Its place is looked for in the background, so that the caller does not wait for that.
pub(crate) fn threw(
    context: &Arc<Context>,
    agent: &AgentHandle,
    goal: &Goal,
    call: &Call,
    thrown: &Thrown,
) {
    if thrown.refusal(goal).is_some() {
        // The sender of a webhook is not told why.
        let outline = "the program has refused the delivery";
        let listed = (call.via == Via::Webhook).then(|| list(call, Outcome::Refused, outline));
        return match listed {
            Some(Some(meter)) => {
                meter.set_sample(outline, sample(agent, call, meter, &thrown.text))
            }
            Some(None) => {}
            None => call.end(Outcome::Refused),
        };
    }
    let outline = thrown.summary();
    let outcome = if thrown.is_of_caller(goal) { Outcome::Rejected } else { Outcome::Error };
    // What is kept from its caller gets its sample together with its line in the log.
    let Some(meter) = list(call, outcome, &outline).filter(|_| !thrown.is_hidden_from(goal)) else {
        return;
    };
    let (sample, meter) = (sample(agent, call, meter, &thrown.text), Arc::clone(meter));
    if outcome == Outcome::Rejected {
        return meter.set_sample(&outline, sample);
    }
    let turn = Arc::clone(&agent.status.routes().sampling);
    let ball = thrown.term.clone().filter(|_| Arc::strong_count(&turn) <= MAX_UNLOCATED);
    let (context, agent, goal) = (Arc::clone(context), agent.clone(), goal.clone());
    tokio::spawn(async move {
        let mut place = None;
        if let Some(ball) = ball {
            let _turn = turn.lock().await;
            place = locate(&context, &agent, goal, ball)
                .await
                .map(|it| as_original(&format!("at {it}")));
        }
        let place = place.or_else(|| place_of_export(&agent, &meter.name));
        meter.set_sample(&outline, Sample { place, ..sample });
    });
}

/// Ends a call, and lists it among the failures of its first export. Returns that export's meter, if it wants a sample.
pub(crate) fn list<'a>(call: &'a Call, outcome: Outcome, outline: &str) -> Option<&'a Arc<Meter>> {
    call.end(outcome);
    call.meters.first().filter(|it| it.add_failure(outcome, outline, call.via))
}

fn sample(agent: &AgentHandle, call: &Call, meter: &Meter, message: &str) -> Sample {
    let may_have_secret = match call.via {
        Via::Route | Via::Webhook => agent.status.routes().has_secret(Some(&meter.name)),
        Via::Goal | Via::Live => agent.status.routes().has_secret(None),
        // The values may be secret inputs of the calling agent, or facts of another space.
        Via::Agent => true,
    };
    let is_shown = !may_have_secret && !agent.space.subjects().is_used();
    let message = is_shown.then(|| as_original(&one_line(message)));
    Sample { message, destroyed: call.destroyed, ..Sample::default() }
}

/// Returns the calls that this node has served for the agents of a space, or for one of them.
pub fn calls(
    context: &Context,
    space: &Space,
    only: Option<&str>,
    by: Option<&Visitor>,
) -> CallReport {
    let mut all = CallReport { time: unix_micros(), ..CallReport::default() };
    let destroyed = Some(space.subjects()).filter(|it| !it.is_used()).map(|it| it.destroyed());
    // Messages may quote the inputs of calls, which the log of the space keeps from tokens, too.
    let sees_inputs = by.is_none_or(|it| matches!(it.credential, Credential::Member(_)));
    for agent in context.agents().iter().filter(|it| it.space.is(space)) {
        let (name, exports) = (&agent.definition.name, agent.status.routes());
        if only.is_some_and(|it| it != name) {
            continue;
        }
        let meters = exports.meters.iter();
        let failures =
            meters.clone().flat_map(|it| it.failures(name, &context.node, destroyed, sees_inputs));
        let sources = |file: &str| by.is_none().then(|| agent.side_engines.source(file))?;
        let explained = |it: CallFailure| CallFailure {
            report: report::at(&it.message, it.place.as_deref(), &sources),
            ..it
        };
        // A key is a value of the program, which may be a secret input or about somebody who is forgotten.
        let shows_keys = sees_inputs && destroyed == Some(0) && !exports.has_secret(None);
        let mut insights = agent.log.insights().of(name, shows_keys);
        insights.iter_mut().for_each(|it| it.place = place_of(agent, it));
        all.add(CallReport {
            exports: meters.map(|it| it.calls(name, all.time)).collect(),
            failures: failures.map(explained).collect(),
            insights,
            ..CallReport::default()
        });
    }
    all
}

/// Returns `file:line` of the first clause of an export or a handler.
fn place_of(agent: &AgentHandle, Insight { name, kind, .. }: &Insight) -> Option<String> {
    let word = name.rsplit(' ').next()?.split('/').next()?;
    let (head, word) = if kind == "export" { (word, "") } else { ("on", word) };
    first_line(agent, |text| report::clause_line(text, head, word))
}
