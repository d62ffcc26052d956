//! Live goals of an agent that have to be solved again at the same time: one engine solves them in one step.

use crate::ask;
use crate::context::{AgentHandle, Context};
use crate::engine::side_engines::SolvedAt;
use crate::engine::{Engine, EngineError};
use crate::goal::Goal;
use crate::side::turn::ready_engine;
use std::sync::Arc;
use synod_net::Rights;
use synod_prolog::frame::{FromEngine, Member, MemberResult, ToEngine};
use tokio::task::yield_now;

/// Solves a goal together with others. Returns `None` if it has to be solved alone.
pub(super) async fn solve(
    agent: &AgentHandle,
    context: &Arc<Context>,
    goal: Member,
    rights: Rights,
) -> Option<SolvedAt> {
    if agent.definition.options.toplevel {
        return None;
    }
    let (solved, is_first) = agent.side_engines.live_goals.add((goal, rights));
    if is_first {
        tokio::spawn(solve_all(agent.clone(), Arc::clone(context)));
    }
    solved.await.ok().flatten()
}

/// Solves what waits, until nothing does.
async fn solve_all(agent: AgentHandle, context: Arc<Context>) {
    loop {
        // One change may concern many goals, whose tasks were woken with this one.
        yield_now().await;
        // An engine calls other agents with the same rights for all that it solves in one step.
        let (goals, replies) = agent
            .side_engines
            .live_goals
            .next(|goals, (_, rights)| goals.iter().all(|(_, of)| of.scope() == rights.scope()));
        let Some(rights) = goals.first().map(|(_, rights)| rights.clone()) else { return };
        let goals: Vec<_> = goals.into_iter().map(|(goal, _)| goal).collect();
        let (results, at) = solve_some(&agent, &context, &goals, &rights).await.unwrap_or_default();
        let mut results = results.into_iter();
        for reply in replies {
            let solved = results.next();
            drop(reply.send(solved.map(|solved| (solved, at))));
        }
    }
}

/// What came of each goal, and the index of the facts.
type Results = (Vec<MemberResult>, u64);

async fn solve_some(
    agent: &AgentHandle,
    context: &Arc<Context>,
    goals: &[Member],
    rights: &Rights,
) -> Option<Results> {
    if goals.len() == 1 {
        return None;
    }
    let mut may_be_warm = true;
    loop {
        let (turn, mut engine) = ready_engine(agent, context, may_be_warm).await.ok()?;
        let rights = rights.clone();
        engine.serve(&Goal { is_read_only: true, rights, ..Goal::call(Vec::new(), 1, 0) });
        match exchange(&mut engine, agent, context, goals.to_vec()).await {
            Ok(results) => {
                turn.end(Some(engine));
                return Some(results);
            }
            // It has waited for so long that the space has forgotten what it misses, or has replaced its tables.
            Err(EngineError::Behind | EngineError::Damaged) if may_be_warm => may_be_warm = false,
            Err(_) => return None,
        }
    }
}

async fn exchange(
    engine: &mut Engine,
    agent: &AgentHandle,
    context: &Arc<Context>,
    mut members: Vec<Member>,
) -> Result<Results, EngineError> {
    // What concerned the goals has been applied.
    let at_least = agent.space.feed().applied();
    members.iter_mut().for_each(|it| it.context.at_least = at_least);
    engine.send(&ToEngine::Group { members, is_fresh: false, slice_ms: 20 }).await?;
    loop {
        match engine.receive().await? {
            FromEngine::Group { results, at } => return Ok((results, at)),
            FromEngine::Renew { .. }
            | FromEngine::Abandoned { .. }
            | FromEngine::Effects { .. } => {}
            frame => {
                let name = &agent.definition.name;
                ask::answer(context, &agent.space, name, engine, frame).await?;
            }
        }
    }
}
