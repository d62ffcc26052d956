//! Transactions of clients that arrive while another one is committed: they are run one after the other in one engine, and
//! committed together. So one write to the disk is enough for all of them, and they cannot conflict with each other.

use super::goal_run::GoalRun;
use super::kept::Senders;
use super::outcome::Earlier;
use super::turn::ready_engine;
use super::unavailable;
use crate::ask;
use crate::context::{AgentHandle, Context};
use crate::engine::{Engine, EngineError};
use crate::goal::group_member::{Member, Number, may_join};
use crate::goal::{Goal, SideEvent};
use crate::load::beginning::all_speak;
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, Once};
use synod_net::{CLIENTS_SINCE, Rights};
use synod_prolog::frame::{
    self, End, FromEngine, GoalContext, GoalKind, GoalText, MemberResult, Run, ToEngine,
};
use synod_space::Space;
use tokio::sync::mpsc;
use tokio::sync::oneshot::Sender;
use tokio::task::yield_now;
use tokio::time::sleep;

/// How long a group waits for the clients of the last one while nodes take turns. They would otherwise miss a whole round.
const GATHER_TIME: Duration = Duration::from_millis(1);
/// Fewer transactions than these do not pay for a commit of their own.
const MIN_SPLIT: usize = 24;

/// Whether a goal can be committed together with others.
pub(super) fn can_join(goal: &Goal) -> bool {
    matches!(goal.kind, GoalKind::Transact)
        && goal.step.is_none()
        && goal.limit != Some(0)
        && !goal.is_read_only
        && goal.rights.are_own()
        && !matches!(goal.text, GoalText::Term { .. })
}

/// Runs a transaction together with others. `label` is that of its client's session, if it has a number. Returns what the
/// client is told, or `None` if it has to be solved alone.
pub(super) async fn transact(
    agent: &AgentHandle,
    context: &Arc<Context>,
    goal: &Goal,
    label: Option<String>,
) -> Option<Vec<SideEvent>> {
    if !can_join(goal) || agent.definition.options.toplevel {
        return None;
    }
    let number = match goal.transaction_number() {
        // An earlier release refuses transactions of several clients.
        Some(_) if !all_speak(context, &agent.space, CLIENTS_SINCE) => return None,
        Some(once) => Some(Number { once, label: label? }),
        None => None,
    };
    let member = Member {
        receipt: goal.receipt.clone(),
        scope: goal.rights.scope().cloned(),
        goal: frame::Member {
            id: 0,
            goal: goal.text.clone(),
            kind: GoalKind::Transact,
            chunk: 1,
            context: GoalContext { caller: goal.caller.clone(), ..GoalContext::at(0) },
        },
        at_least: goal.at_least,
        number,
    };
    let (ended, is_first) = agent.side_engines.groups.add(member);
    if is_first {
        tokio::spawn(run_all(agent.clone(), Arc::clone(context)));
    }
    ended.await.ok().flatten()
}

/// Runs what waits, until nothing does.
async fn run_all(agent: AgentHandle, context: Arc<Context>) {
    let mut last = 0;
    loop {
        // Requests that have come with this one join it.
        yield_now().await;
        let most = if agent.space.is_contended() {
            sleep(GATHER_TIME).await;
            usize::MAX
        } else {
            // Clients that write in turn fall into two groups. If these are equal, the node serves one while the other commits.
            (agent.side_engines.groups.waiting() + last).div_ceil(2).max(MIN_SPLIT)
        };
        let (members, replies) =
            agent.side_engines.groups.next(|all, next| all.len() < most && may_join(all, next));
        last = members.len();
        if members.is_empty() {
            return;
        }
        let (members, replies) = tell_ended(&agent.space, members, replies).await;
        let results = match members.is_empty() {
            true => continue,
            false => run(&agent, &context, &members).await,
        };
        let mut results = results.into_iter().flatten();
        for reply in replies {
            // Without a result, nothing was committed.
            drop(reply.send(results.next().flatten()));
        }
    }
}

/// Tells the clients whose transactions have ended since they were sent, under the same number, for the first time. Returns
/// the others.
async fn tell_ended(
    space: &Space,
    members: Vec<Member>,
    replies: Vec<Reply>,
) -> (Vec<Member>, Vec<Reply>) {
    let mut outcomes = ended_before(space, &members).await.into_iter();
    let mut left = (Vec::new(), Vec::new());
    for (member, reply) in members.into_iter().zip(replies) {
        match outcomes.next().flatten() {
            Some(outcome) => drop(reply.send(Some(vec![outcome.told(space)]))),
            None => {
                left.0.push(member);
                left.1.push(reply);
            }
        }
    }
    left
}

/// Returns how the transactions have ended under their numbers, if any has a number.
async fn ended_before(space: &Space, members: &[Member]) -> Vec<Option<Earlier>> {
    let numbers: Vec<Option<Once>> = members.iter().map(Member::once).collect();
    if numbers.iter().all(Option::is_none) {
        return Vec::new();
    }
    let look = space.read_state(move |state| {
        let find = |once: Once| Earlier::find(state, once.session, once.seq);
        numbers.into_iter().map(|once| once.and_then(find)).collect()
    });
    look.await.unwrap_or_default()
}

/// Tells a client.
type Reply = Sender<Option<Vec<SideEvent>>>;

/// What each client is told, by the order of the goals.
type Told = Vec<Option<Vec<SideEvent>>>;

/// Runs a group. Returns `None` if it has done nothing.
async fn run(agent: &AgentHandle, context: &Arc<Context>, members: &[Member]) -> Option<Told> {
    let failed = |why: &ErrorBody| {
        Some(members.iter().map(|_| Some(vec![SideEvent::Failed(why.clone())])).collect())
    };
    if members.len() == 1 {
        return None;
    }
    // All that was acknowledged before the goals were sent.
    let Some(fresh) = agent.space.read_index().await else {
        return failed(&unavailable::unread(context, &agent.space));
    };
    let at_least = members.iter().map(|member| member.at_least).fold(fresh, u64::max);
    let (turn, mut engine) = ready_engine(agent, context, true).await.ok()?;
    let text = GoalText::Text { text: String::new() };
    let rights = Rights::Own.within(members.first()?.scope.clone());
    let goal = Goal { kind: GoalKind::Transact, text, rights, ..Goal::call(Vec::new(), 1, 0) };
    // What the group does is told with its results.
    let (events, _) = mpsc::channel(1);
    engine.serve(&goal);
    let mut of_group = GoalRun::new(agent, context, &goal, &events);
    let ended = exchange(&mut of_group, &mut engine, agent, context, members, at_least).await;
    let lost = |why: &str| {
        let told = |member: &Member| Some(vec![SideEvent::Failed(member.lost(why))]);
        Some(members.iter().map(told).collect())
    };
    match ended {
        _ if of_group.is_unknown() => lost("the space has not said whether it is committed"),
        // Alone, each would wait as long again.
        _ if of_group.failure().is_some_and(|why| why.code == Code::NoQuorum) => {
            failed(of_group.failure()?)
        }
        Ok(Some((results, at))) => {
            turn.end(Some(engine));
            // Alone, each is told why.
            if of_group.take_refusal().is_some() || of_group.failure().is_some() {
                return None;
            }
            let index = of_group.committed().unwrap_or(at);
            // Any other may have failed, or found nothing to do, since a copy of it was committed meanwhile.
            let is_committed = |result: &MemberResult| {
                of_group.committed().is_some()
                    && matches!(result, MemberResult::Ended { end: End::Done, .. })
            };
            let mut earlier = match results.iter().all(is_committed) {
                true => Vec::new().into_iter(),
                false => ended_before(&agent.space, members).await.into_iter(),
            };
            let confirmed = |result| match earlier.next().flatten() {
                Some(earlier) if !is_committed(&result) => Some(vec![earlier.told(&agent.space)]),
                _ => told(result, index),
            };
            Some(results.into_iter().map(confirmed).collect())
        }
        Ok(None) => None,
        Err(e) => {
            // What is committed is not run again.
            of_group.committed()?;
            lost(&of_group.error(&e).message)
        }
    }
}

/// Has an engine run a group. Returns `None` if the program has ended the engine.
async fn exchange(
    group: &mut GoalRun<'_>,
    engine: &mut Engine,
    agent: &AgentHandle,
    context: &Arc<Context>,
    members: &[Member],
    at_least: u64,
) -> Result<Option<(Vec<MemberResult>, u64)>, EngineError> {
    let mut goals: Vec<_> = members.iter().map(|member| member.goal.clone()).collect();
    goals.iter_mut().for_each(|it| it.context.at_least = at_least);
    engine.send(&ToEngine::Group { members: goals, is_fresh: true, slice_ms: 20 }).await?;
    loop {
        match engine.receive().await? {
            FromEngine::Propose { proposal, run, draft, effects, answers } => {
                let done = match run {
                    Run::Group { done } => done,
                    Run::Batch { .. } | Run::Transaction => Vec::new(),
                };
                let done = done.iter().filter_map(|n| members.get(*n as usize));
                let senders = Senders {
                    numbers: done.clone().filter_map(Member::once).collect(),
                    receipts: done.map(|it| it.receipt.clone()).collect(),
                };
                group.commit(engine, &senders, proposal, draft, effects, answers).await?;
            }
            FromEngine::Effects { effects, .. } => group.perform(effects).await,
            FromEngine::Group { results, at } => return Ok(Some((results, at))),
            FromEngine::Abandoned { .. } => return Ok(None),
            FromEngine::Renew { .. } => {}
            frame => {
                let name = &agent.definition.name;
                ask::answer(context, &agent.space, name, engine, frame).await?;
            }
        }
    }
}

fn told(result: MemberResult, index: u64) -> Option<Vec<SideEvent>> {
    let (answers, output) = match result {
        MemberResult::Ended { answers, end: End::Done | End::False, output, .. } => {
            (answers, output)
        }
        _ => return None,
    };
    let succeeded = !answers.is_empty();
    let end = SideEvent::End { answers, succeeded, more: false, index, stale_ms: None };
    let printed = (!output.is_empty()).then_some(SideEvent::Output(output));
    Some(printed.into_iter().chain([end]).collect())
}
