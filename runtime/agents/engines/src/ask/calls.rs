//! Goals that an engine has other agents solve, and their answers.

use std::sync::Arc;
use std::time::Duration;
use synod_api::REBUILD_SUFFIX;
use synod_context::agent::status::State;
use synod_context::callees;
use synod_context::{AgentHandle, Context};
use synod_core::apply::MemberRole;
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::goal::clock::now;
use synod_engine_client::goal::open_call::{OpenCall, TimedOut, no_answers, thrown};
use synod_engine_client::goal::rebuild_calls::CallingRebuild;
use synod_engine_client::goal::{Goal, MAX_CALL_DEPTH, SideEvent};
use synod_net::{Place, Record as NodeRecord, Rights};
use synod_programs::errors::{existence_error, limit_error, refused_call, system_error};
use synod_prolog::frame::{Caller, GoalKind, ToEngine};
use synod_remote::call as remote;
use synod_remote::call::{RemoteGoal, locate};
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

/// What an engine asks of another agent.
pub(crate) struct Request {
    pub(crate) callee: String,
    pub(crate) kind: GoalKind,
    pub(crate) goal: Vec<u8>,
    pub(crate) chunk: u32,
    pub(crate) timeout_ms: u64,
    /// The index of `as_of/2`, if the call is made within that.
    pub(crate) as_of: Option<u64>,
    /// The arguments that are secret, if the caller has a secret input.
    pub(crate) secrets: Vec<u8>,
}

/// Has an agent solve a goal for another one, in the context of the goal that calls.
pub(crate) async fn open_call(
    context: &Arc<Context>,
    engine: &Engine,
    agent: &str,
    request: Request,
) -> Result<OpenCall, Term> {
    let Request { mut callee, kind, goal, chunk, timeout_ms, as_of, secrets } = request;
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
        is_acted: false,
        agent: agent.to_owned(),
        node: context.node.clone(),
        role: role.to_owned(),
        claims: String::new(),
    };
    let mut goal = Goal::call(goal, chunk, engine.context.for_call(caller(""), now() + timeout));
    (goal.kind, goal.step, goal.context.secrets) = (kind, Some(Arc::default()), secrets);
    if goal.asks_for_exports() {
        // That runs nothing of the program, and reads no facts.
        (goal.context.as_of, goal.context.is_read_only) = (None, false);
    } else {
        goal.context.as_of = as_of.or(goal.context.as_of);
        if let Some(rebuild) = calling_rebuild(context, engine) {
            callee = rebuild.callee(callee, &context.node);
            goal.report_refusals(rebuild);
        }
    }
    let (rights, step) = (&engine.context.rights, goal.step.clone());
    wait_for_takeover(context, &callee, rights, timeout.min(TAKEOVER_TIMEOUT)).await;
    callees::note(context, &engine.space, &callee, &engine.reports).await;
    let events = if let Some(here) = solver_here(context, &callee, &goal).await {
        fit_to_space(&mut goal, engine, &callee, here.space.is(&engine.space))?;
        goal.context.caller = Some(caller(own_role(&here.space, &context.node)));
        here.solve(context, goal).map_err(|why| system_error(why.message))?
    } else {
        let Some((net, mut locations)) = locate(&context.peers, &callee, None, rights).await else {
            return Err(match goal.reports.rebuild {
                Some(rebuild) => rebuild.refuse(&callee),
                None => existence_error("agent", Term::atom(callee)),
            });
        };
        let own = Some(engine.space.id());
        let is_same = locations.first().is_some_and(|it| it.space == own);
        let mut space = None;
        if fit_to_space(&mut goal, engine, &callee, is_same)? {
            // An agent of the same name in another space must not step in.
            locations.retain(|it| it.space == own);
            space = Some(engine.space.name().to_owned());
        }
        remote::solve(
            &context.peers,
            (net, locations),
            RemoteGoal { agent: callee.clone(), space, goal },
        )
    };
    // With a chunk, the program has said how many answers it wants at a time.
    Ok(OpenCall::new(events, timeout, step, callee, chunk == 0))
}

/// Returns the agent of this node that is to solve a call. For one that only reads, a standby saves the way to another node.
async fn solver_here(context: &Context, callee: &str, goal: &Goal) -> Option<AgentHandle> {
    let rights = &goal.context.rights;
    let running = context.running_agent_for(callee, rights);
    if running.is_some() || !goal.context.only_reads() || goal.reports.rebuild.is_some() {
        return running;
    }
    let standby = context.agent(callee).filter(|it| {
        it.status.state() == State::Standby && rights.cover(&it.space) && rights.cover_agent(callee)
    })?;
    let name = callee.to_owned();
    let claimed = standby.space.read_state(move |state| Some(state.agents().get(&name)?.program));
    (claimed.await.flatten() == standby.side_engines.program()).then_some(standby)
}

/// Settles the part of a call's context that has a meaning only in the caller's space: indexes, keys, and places in the log.
/// Returns whether the call has such a part.
fn fit_to_space(
    goal: &mut Goal,
    engine: &Engine,
    callee: &str,
    is_same: bool,
) -> Result<bool, Term> {
    let (as_of, is_proof) = (goal.context.as_of, matches!(goal.kind, GoalKind::Part { .. }));
    if !is_same {
        let refused = |what: &str| {
            let why = format!("{callee} is in another space, {what}");
            Err(refused_call("agent_of_other_space", callee, &why))
        };
        if as_of.is_some() {
            return refused(
                "where the index of these past facts means nothing: call it outside of as_of/2, \
                 or ask it by itself with --as-of TIME",
            );
        }
        if is_proof {
            return refused("so ask it by itself with `synod why --agent`");
        }
        engine.note_untracked();
        goal.context.tells_reads = false;
        return Ok(false);
    }
    if let Some(reads) = &engine.reports.reads {
        goal.report_reads(reads.for_call());
        // The callee's node may not have the change yet for which the live goal is solved again.
        goal.context.at_least = engine.space.feed().applied();
    }
    goal.context.at_least = as_of.unwrap_or(goal.context.at_least);
    Ok(as_of.is_some() || is_proof || goal.context.tells_reads)
}

/// Waits while no connected node runs an agent, and one stands by for it. The caller's event would become a letter, and so would
/// each one behind it.
async fn wait_for_takeover(context: &Context, agent: &str, rights: &Rights, patience: Duration) {
    let Some(net) = context.net() else { return };
    let is_connected = |place: &Place| net.is_connected(&place.peer.to_bytes());
    let stands_by = |node: &NodeRecord| node.agents.iter().any(|it| it.name == agent && !it.runs);
    let end = Instant::now() + patience;
    while context.running_agent(agent).is_none() && Instant::now() < end {
        let found = locate(&context.peers, agent, None, rights).await;
        if found.is_some_and(|(_, locations)| locations.iter().any(|it| is_connected(&it.place))) {
            return;
        }
        let is_here = context.agent(agent).is_some_and(|it| it.status.state() == State::Standby);
        if !is_here && !net.nodes().nodes_where(stands_by).iter().any(is_connected) {
            return;
        }
        context.peers.locations.forget(agent);
        sleep(TAKEOVER_INTERVAL).await;
    }
}

/// Returns the rebuild that an engine belongs to, or solves a goal for.
pub(super) fn calling_rebuild(context: &Context, engine: &Engine) -> Option<CallingRebuild> {
    engine.reports.rebuild.clone().or_else(|| {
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
    let multicast =
        context.agent(agent).and_then(|agent| agent.multicast_group(scope.parse().ok()?));
    let multicast = multicast.ok_or_else(|| existence_error("udp_scope", Term::atom(scope)))?;
    if engine.calls.len() >= MAX_CALLS {
        return Err(limit_error("open_calls"));
    }
    let events = multicast.request(term, time).await.map_err(system_error)?;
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
        Err(error) => {
            engine.note_untracked();
            engine.send(&no_answers(call, error.encode().ok())).await
        }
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
        if matches!(event, Err(TimedOut) | Ok(None | Some(SideEvent::Failed(_)))) {
            // The program may catch the error, and nothing tells when the call would succeed.
            engine.note_untracked();
        }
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
