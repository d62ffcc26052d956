//! Goals that a program has several agents solve at the same time.

use super::calls::{CALL_TIMEOUT, MAX_CALLS, Request, open_call};
use futures_util::stream::{self, StreamExt};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_context::Context;
use synod_engine_client::engine::Engine;
use synod_engine_client::goal::frames::argument;
use synod_engine_client::goal::open_call::{OpenCall, TimedOut, thrown};
use synod_engine_client::goal::{Goal, SideEvent};
use synod_net::Rights;
use synod_programs::errors::limit_error;
use synod_prolog::frame::{CallResult, Called, GoalKind, Wanted};
use synod_remote::call::locate;
use synod_space::Space;
use synod_term::Term;

/// How long an agent may take to say what it exports, while a program that imports it is loaded.
const EXPORTS_TIMEOUT: Duration = Duration::from_secs(2);
/// Bytes of all answers together, at most.
const MAX_BYTES: usize = 64 << 20;

/// Calls all agents, as many at once as one engine may have calls, and returns what came of each, in their order. If the
/// first answer of any is wanted, the others are stopped when it has come.
pub(crate) async fn all(
    context: &Arc<Context>,
    engine: &Engine,
    agent: &str,
    calls: Vec<(Called, Vec<u8>)>,
    wanted: &Wanted,
    timeout_ms: u64,
    as_of: Option<u64>,
) -> Vec<CallResult> {
    let time = match timeout_ms {
        0 => CALL_TIMEOUT,
        ms => Duration::from_millis(ms),
    };
    let deadline = Instant::now() + time;
    // What stays so was stopped for the answer of another call, and has not failed.
    let stopped = result(Vec::new(), None, limit_error("call_time").encode().ok());
    let mut results = vec![stopped; calls.len()];
    let most = MAX_BYTES / calls.len().max(1);
    let solve = |(n, (Called { agent: callee, goal }, secrets)): (usize, (Called, Vec<u8>))| async move {
        let kind = match wanted.clone() {
            Wanted::Proof { max_steps, reader } => GoalKind::Part { max_steps, reader },
            Wanted::All | Wanted::One | Wanted::First => GoalKind::Call,
        };
        let chunk = u32::from(!matches!(wanted, Wanted::All));
        let request = Request { callee, kind, goal, chunk, timeout_ms, as_of, secrets };
        let opened = open_call(context, engine, agent, request).await;
        let result = match opened {
            Ok(open) => one(open, engine, deadline, wanted, most).await,
            Err(error) => result(Vec::new(), None, error.encode().ok()),
        };
        (n, result)
    };
    let calls = stream::iter(calls.into_iter().enumerate());
    let mut solved = std::pin::pin!(calls.map(solve).buffer_unordered(MAX_CALLS));
    while let Some((n, result)) = solved.next().await {
        let is_enough = matches!(wanted, Wanted::First) && !result.answers.is_empty();
        if result.lost.is_some() {
            engine.note_untracked();
        }
        results[n] = result;
        if is_enough {
            break;
        }
    }
    results
}

/// Takes the answers of one call.
async fn one(
    mut open: OpenCall,
    engine: &Engine,
    deadline: Instant,
    wanted: &Wanted,
    most: usize,
) -> CallResult {
    let mut taken = result(Vec::new(), None, None);
    let mut bytes = 0;
    loop {
        open.set_timeout(deadline.saturating_duration_since(Instant::now()));
        let (answers, is_last) = match open.next(|| engine.has_ended()).await {
            Err(TimedOut) => {
                taken.lost = limit_error("call_time").encode().ok();
                return taken;
            }
            Ok(Some(SideEvent::Answers(answers))) => (answers, false),
            Ok(Some(SideEvent::End { answers, index, .. })) => {
                if matches!(wanted, Wanted::Proof { .. }) {
                    // Who has written the facts of a proof is looked up in this node's log.
                    engine.space.wait_for_index(index).await;
                }
                (answers, true)
            }
            Ok(None) => (Vec::new(), true),
            Ok(Some(SideEvent::More)) => {
                open.resume();
                continue;
            }
            Ok(Some(SideEvent::Output(mut output))) => {
                taken.output.append(&mut output);
                continue;
            }
            Ok(Some(SideEvent::Threw { term, text })) => {
                taken.thrown = thrown(term, &text);
                return taken;
            }
            Ok(Some(SideEvent::Failed(why))) => {
                taken.lost = open.failure(why).encode().ok();
                return taken;
            }
        };
        let terms = answers.into_iter().filter_map(|answer| answer.term);
        for term in terms {
            bytes += term.len();
            if bytes > most {
                taken.lost = limit_error("answers_bytes").encode().ok();
                return taken;
            }
            taken.answers.push(term);
            if !matches!(wanted, Wanted::All) {
                return taken;
            }
        }
        if is_last {
            return taken;
        }
    }
}

fn result(answers: Vec<Vec<u8>>, thrown: Option<Vec<u8>>, lost: Option<Vec<u8>>) -> CallResult {
    CallResult { answers, thrown, lost, output: Vec::new() }
}

/// Returns what an agent exports, as a list of `Name/Arity`. An empty list if it does not say.
pub(crate) async fn exports(
    context: &Arc<Context>,
    engine: &Engine,
    agent: &str,
    of: String,
) -> Term {
    let calls = vec![(Called { agent: of, goal: Goal::exports_term() }, Vec::new())];
    let time = u64::try_from(EXPORTS_TIMEOUT.as_millis()).unwrap_or(u64::MAX);
    let found = all(context, engine, agent, calls, &Wanted::One, time, None).await;
    let answer = found.first().and_then(|result| result.answers.first());
    // answer('$exports'(PIs), [])
    let answer = answer.and_then(|answer| Term::decode(answer).ok());
    answer.and_then(|answer| argument(argument(&answer, 0)?, 0).cloned()).unwrap_or(Term::EMPTY)
}

/// Returns the names of an agent's instances: `NAME@NODE` for each node that runs one, or the name itself. An empty list
/// if the space knows no such agent.
pub(crate) async fn instances(
    space: &Space,
    context: &Context,
    agent: String,
    rights: &Rights,
) -> Term {
    let prefix = format!("{agent}@");
    let look = space.read_state(move |state| {
        let agents = state.agents();
        let held = agents.iter().filter(|(_, known)| known.holder.is_some());
        let instances = held.filter(|(name, _)| name.starts_with(&prefix));
        instances.map(|(name, _)| name.clone()).collect::<Vec<_>>()
    });
    let mut names = look.await.unwrap_or_default();
    names.retain(|name| rights.cover_agent(name));
    if names.is_empty() {
        let is_known = context.running_agent_for(&agent, rights).is_some()
            || locate(&context.peers, &agent, None, rights).await.is_some();
        names.extend(is_known.then_some(agent));
    }
    Term::List(names.into_iter().map(Term::atom).collect())
}
