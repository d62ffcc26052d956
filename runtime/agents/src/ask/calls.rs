//! Goals that an engine has other agents solve, and their answers.

use crate::agent::status::State;
use crate::context::Context;
use crate::engine::{Engine, EngineError};
use crate::errors::{error_term, existence_error, limit_error, system_error};
use crate::goal::clock::now;
use crate::goal::open_call::{OpenCall, TimedOut, no_answers, thrown};
use crate::goal::rebuild_calls::CallingRebuild;
use crate::goal::{Goal, MAX_CALL_DEPTH, SideEvent};
use crate::remote::{self, RemoteGoal, locate};
use std::sync::Arc;
use std::time::Duration;
use synod_api::REBUILD_SUFFIX;
use synod_core::apply::MemberRole;
use synod_net::{Place, Record, Rights};
use synod_prolog::frame::{Caller, ToEngine};
use synod_space::Space;
use synod_term::Term;
use tokio::time::{Instant, sleep};

/// How long a call to another agent waits for answers by default.
pub(crate) const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a call waits for a standby to take over, and how often it looks. It is less than the time limit of a handler.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(5);
const TAKEOVER_INTERVAL: Duration = Duration::from_millis(50);
/// Calls to other agents that one engine may have open, at most.
pub(crate) const MAX_CALLS: usize = 64;

/// Has an agent solve a goal for another one.
pub(crate) async fn open_call(
    context: &Arc<Context>,
    engine: &Engine,
    agent: &str,
    callee: String,
    (goal, chunk): (Vec<u8>, u32),
    timeout_ms: u64,
) -> Result<OpenCall, Term> {
    if engine.calls.len() >= MAX_CALLS {
        return Err(limit_error("open_calls"));
    }
    if engine.context.depth >= MAX_CALL_DEPTH {
        return Err(limit_error("call_depth"));
    }
    let timeout = match timeout_ms {
        0 => CALL_TIMEOUT,
        ms => Duration::from_millis(ms),
    };
    let agent = engine.rebuilds.as_deref().unwrap_or(agent);
    // Another node finds out for itself which role this one has.
    let caller = |role: &str| Caller {
        agent: agent.to_owned(),
        node: context.node.clone(),
        role: role.to_owned(),
        claims: String::new(),
    };
    let mut goal = Goal::call(goal, chunk, engine.context.for_call(caller(""), now() + timeout));
    let rebuild = calling_rebuild(context, engine).filter(|_| !goal.asks_for_exports());
    let callee = match &rebuild {
        Some(rebuild) => rebuild.callee(callee, &context.node),
        None => callee,
    };
    goal.context.is_read_only |= rebuild.is_some();
    let (rights, is_read_only) = (&engine.context.rights, goal.context.is_read_only);
    // Else the program has said how many answers it wants at a time.
    let may_run_ahead = goal.chunk == 0;
    let (name, step) = (callee.clone(), Some(Arc::default()));
    (goal.step, goal.for_rebuild) = (step.clone(), rebuild.clone());
    wait_for_takeover(context, &callee, rights, timeout.min(TAKEOVER_TIMEOUT)).await;
    // A standby has the same facts, and unlike another node keeps the goal from writing.
    let standby = || {
        context.agent(&callee).filter(|it| {
            let is_in_reach = rights.cover(&it.space) && rights.cover_agent(&callee);
            is_read_only && rebuild.is_none() && it.status.state() == State::Standby && is_in_reach
        })
    };
    if let Some(callee) = context.running_agent_for(&callee, rights).or_else(standby) {
        let role = own_role(&callee.space, &context.node);
        goal.context.caller = Some(caller(role));
        let events = callee.solve(context, goal).map_err(|why| system_error(why.message))?;
        return Ok(OpenCall::new(events, timeout, step, name, may_run_ahead));
    }
    let Some(found) = locate(context, &callee, None, rights).await else {
        return Err(match rebuild {
            Some(rebuild) => rebuild.refuse(&callee),
            None => existence_error("agent", Term::atom(callee)),
        });
    };
    if is_read_only && rebuild.is_none() {
        // Its node would let the goal write.
        let formal = [Term::atom("call"), Term::atom("agent_of_other_node"), Term::atom(callee)];
        return Err(error_term(Term::structure("permission_error", formal)));
    }
    let events = remote::solve(context, found, RemoteGoal { agent: callee, space: None, goal });
    Ok(OpenCall::new(events, timeout, step, name, may_run_ahead))
}

/// Waits while no connected node runs an agent, and one stands by for it. The caller's event would become a letter, and so would
/// each one behind it.
async fn wait_for_takeover(context: &Context, agent: &str, rights: &Rights, patience: Duration) {
    let Some(net) = context.net() else { return };
    let is_connected = |place: &Place| net.is_connected(&place.peer.to_bytes());
    let stands_by = |record: &Record| record.agents.iter().any(|it| it.name == agent && !it.runs);
    let end = Instant::now() + patience;
    while context.running_agent(agent).is_none() && Instant::now() < end {
        let found = locate(context, agent, None, rights).await;
        if found.is_some_and(|(_, locations)| locations.iter().any(|it| is_connected(&it.place))) {
            return;
        }
        let is_here = context.agent(agent).is_some_and(|it| it.status.state() == State::Standby);
        if !is_here && !net.nodes_where(stands_by).iter().any(is_connected) {
            return;
        }
        context.locations.forget(agent);
        sleep(TAKEOVER_INTERVAL).await;
    }
}

/// Returns the rebuild that an engine belongs to, or solves a goal for.
pub(super) fn calling_rebuild(context: &Context, engine: &Engine) -> Option<CallingRebuild> {
    engine.for_rebuild.clone().or_else(|| {
        let of = engine.rebuilds.clone()?;
        let rebuild = context.agent(&format!("{of}{REBUILD_SUFFIX}"));
        let doubts = rebuild.map(|it| Arc::clone(&it.status.doubts)).unwrap_or_default();
        Some(CallingRebuild { of: Some(of), doubts })
    })
}

/// Returns this node's role in a space.
fn own_role(space: &Space, node: &str) -> &'static str {
    let membership = space.membership();
    let own = membership.members().values().find(|member| member.node == node);
    match own.map(|member| &member.part) {
        Some(MemberRole::Learner | MemberRole::Admitted) => "learner",
        // A space that is this node's alone has no list of members.
        _ => "voter",
    }
}

pub(crate) async fn open_udp_request(
    context: &Context,
    engine: &Engine,
    agent: &str,
    scope: String,
    term: &[u8],
    time: Duration,
) -> Result<OpenCall, Term> {
    let group = context.agent(agent).and_then(|agent| agent.group(&scope));
    let group = group.ok_or_else(|| existence_error("udp_scope", Term::atom(scope)))?;
    if engine.calls.len() >= MAX_CALLS {
        return Err(limit_error("open_calls"));
    }
    let events = group.request(term, time).await.map_err(system_error)?;
    let timeout = time.saturating_add(CALL_TIMEOUT);
    Ok(OpenCall::new(events, timeout, None, String::new(), false))
}

pub(crate) async fn begin_call(
    engine: &mut Engine,
    call: u64,
    opened: Result<OpenCall, Term>,
) -> Result<(), EngineError> {
    match opened {
        Ok(open) => {
            engine.calls.insert(call, open);
            send_answers(engine, call).await
        }
        Err(error) => engine.send(&no_answers(call, error.encode().ok())).await,
    }
}

/// Sends the next answers of a call.
pub(crate) async fn send_answers(engine: &mut Engine, call: u64) -> Result<(), EngineError> {
    let Some(mut open) = engine.calls.remove(&call) else {
        return engine.send(&no_answers(call, None)).await;
    };
    let (mut answers, mut output) = (Vec::new(), Vec::new());
    loop {
        // What is there is not withheld for a further answer that takes its time.
        let event = match answers.is_empty() {
            true => open.next(|| engine.has_ended()).await,
            false => open.next_at_once().await.map_or(Ok(Some(SideEvent::More)), Ok),
        };
        let (more, error) = match event {
            Err(TimedOut) => (false, limit_error("call_time").encode().ok()),
            Ok(Some(SideEvent::Answers(more))) => {
                answers.extend(more.into_iter().filter_map(|answer| answer.term));
                if open.step.is_some() {
                    continue;
                }
                (true, None)
            }
            // All answers of the chunk were taken before.
            Ok(Some(SideEvent::More)) if answers.is_empty() => {
                open.resume();
                continue;
            }
            Ok(Some(SideEvent::More)) => (true, None),
            Ok(Some(SideEvent::Output(mut bytes))) => {
                output.append(&mut bytes);
                continue;
            }
            Ok(Some(SideEvent::Threw { term, text })) => (false, thrown(term, &text)),
            Ok(Some(SideEvent::Failed(why))) => (false, open.failure(why).encode().ok()),
            Ok(Some(SideEvent::End { answers: last, .. })) => {
                answers.extend(last.into_iter().filter_map(|answer| answer.term));
                (false, None)
            }
            Ok(None) => (false, None),
        };
        engine.send(&ToEngine::CallAnswers { call, answers, more, error, output }).await?;
        if more {
            if open.runs_ahead {
                open.resume();
            }
            engine.calls.insert(call, open);
        }
        return Ok(());
    }
}
