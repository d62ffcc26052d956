//! Has a side engine explain a goal, or trace the handler of a past event.

mod recorded;
pub mod steps;
pub mod trace;

pub use trace::trace;

use futures_util::future::BoxFuture;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use synod_api::{
    Code, Conclusion, ErrorBody, Explanation, GoalRequest, ProofStep, WhyRequest, error,
};
use synod_api::{report, stopping};
use synod_context::AgentHandle;
use synod_engine_client::goal::{SideEvent, scope_of};
use synod_goals::clients::choice::agent_for_goal;
use synod_goals::{SolveKind, acting};
use synod_programs::file_names::as_original;
use synod_prolog::frame::{self, GoalKind, Verdict};
use synod_space::Space;
use synod_supervisor::Agents;

const DEFAULT_STEPS: u32 = 500;

/// Explains a goal. Also returns the space in whose log the positions of the facts are.
pub fn why(
    agents: &Agents,
    request: WhyRequest,
) -> BoxFuture<'_, Result<(Explanation, Space), ErrorBody>> {
    Box::pin(async move {
        let WhyRequest {
            goal, agent, space, min_index, seen_index, as_of, max_steps, visitor, ..
        } = request;
        let kind = GoalKind::Why { max_steps: checked(max_steps)? };
        let (name, scope) = (agent.as_deref(), scope_of(visitor.as_ref()));
        let agent =
            agent_for_goal(&agents.context, name, space.as_deref(), scope).map_err(|unknown| {
                name.and_then(|name| elsewhere(agents, name))
                    .filter(|_| scope.is_none())
                    .unwrap_or(unknown)
            })?;
        acting::log(&agents.context, &agent, visitor.as_ref(), "why").await;
        let could_act = visitor.is_none();
        let request =
            GoalRequest { goal, min_index, seen_index, as_of, visitor, ..GoalRequest::default() };
        let mut explanation = explain(agents, &agent, kind, request).await?;
        if could_act && explanation.steps.iter().any(lacks_user) {
            explanation.notes.push("no user calls this goal: name one with --as USER".to_owned());
        }
        Ok((explanation, agent.space.clone()))
    })
}

/// Returns the error for an agent whose program only other nodes have.
fn elsewhere(agents: &Agents, name: &str) -> Option<ErrorBody> {
    let net = agents.context.net().filter(|_| agents.context.agent(name).is_none())?;
    let node = net.nodes().node_running(name)?;
    let text = format!("this node lacks the program of {name}: ask on {node}, or on a standby");
    Some(error(Code::Refused, text))
}

async fn explain(
    agents: &Agents,
    agent: &AgentHandle,
    kind: GoalKind,
    request: GoalRequest,
) -> Result<Explanation, ErrorBody> {
    let is_visitor =
        request.visitor.as_ref().is_some_and(|it| !it.is_acted() || it.scope.is_some());
    let mut goal = agents.goals.prepare(SolveKind::Query, request)?;
    (goal.kind, goal.context.is_read_only) = (kind, true);
    let (read, is_behind) = (agent.space.begin_local_read().await, Arc::clone(&goal.agent_behind));
    let mut events = agent.solve(&agents.context, goal)?;
    let (answers, index) = loop {
        match events.recv().await.ok_or_else(stopping)? {
            SideEvent::End { answers, index, .. } => break (answers, index),
            SideEvent::Failed(body) => return Err(body),
            SideEvent::Threw { text, .. } => return Err(error(Code::Threw, text)),
            SideEvent::Answers(_) | SideEvent::Output(_) | SideEvent::More => {}
        }
    };
    let told = answers.first().and_then(|it| frame::Explanation::decode(it.term.as_ref()?).ok());
    let told = told.ok_or_else(|| error(Code::Engine, "the engine returned no explanation"))?;
    let (mut steps, mut notes) = (told.steps, Vec::from_iter(told.incomplete));
    let place =
        answers.first().map(|it| as_original(&it.text)).filter(|it| !it.is_empty() && !is_visitor);
    notes.extend(answers.into_iter().flat_map(|it| it.residuals));
    if is_visitor {
        frame::Step::hide_rules(&mut steps);
        notes.push("rules are left out: they take a token of the role admin".to_owned());
    }
    let (result, reason) = match told.verdict {
        Verdict::True => (Conclusion::Succeeded, None),
        Verdict::False => (Conclusion::Failed, None),
        Verdict::Threw { text } => (Conclusion::Threw, Some(text)),
        Verdict::Refused { text } => (Conclusion::Refused, Some(text)),
        Verdict::Stopped { why } => (Conclusion::Stopped, Some(why)),
    };
    let headline = match result {
        Conclusion::Failed => place.as_ref().map(|_| "this is the deepest goal that has failed"),
        Conclusion::Threw => reason.as_deref(),
        _ => None,
    };
    let report = headline
        .and_then(|it| report::at(it, place.as_deref(), &|file| agent.side_engines.source(file)));
    let modules = agents.context.folders.of(&agent.definition.name).join("modules");
    let program = agents.context.file_of(agent);
    let convert = |step| steps::convert(step, &program, &modules);
    Ok(Explanation {
        result,
        reason,
        report,
        index,
        steps: steps.into_iter().map(convert).collect(),
        notes,
        stale_ms: read.stale_ms(),
        agent_behind: is_behind.load(Ordering::Relaxed),
    })
}

/// Whether a step has failed that only succeeds for a user.
fn lacks_user(step: &ProofStep) -> bool {
    let goal = step.goal.trim_start_matches("synod:");
    step.port == "fail" && ["caller(user(", "caller_claim("].iter().any(|it| goal.starts_with(it))
}

fn checked(max_steps: Option<u32>) -> Result<u32, ErrorBody> {
    const MOST: u32 = frame::Explanation::MAX_STEPS;
    match max_steps.unwrap_or(DEFAULT_STEPS) {
        steps @ 1..=MOST => Ok(steps),
        _ => Err(error(
            Code::BadRequest,
            format!("max_steps (--max-steps) must be from 1 to {MOST}"),
        )),
    }
}
