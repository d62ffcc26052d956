//! Finds workflows for clients, by linearizable reads.

use super::census;
use super::stored::{self, opened, runs_of};
use super::view::{self, BRIEF, FULL};
use super::watch::Watch;
use super::words::short;
use crate::pending::{SEARCHES, catch_up};
use bytes::Bytes;
use std::time::Duration;
use synod_api::stopping;
use synod_api::workflows::{
    MAX_LISTED, MAX_WAIT_MS, WorkflowInfo, WorkflowRequest, WorkflowStatus, Workflows,
    WorkflowsRequest,
};
use synod_api::{Code, ErrorBody, error};
use synod_core::kb::Pattern;
use synod_space::Space;
use synod_term::{Term, shape};
use tokio::task::spawn_blocking;
use tokio::time::Instant;

/// How many workflows are returned unless the client says.
const LISTED: u64 = 100;
/// The size of an answer from which no workflow is added.
const MAX_BYTES: usize = 8 << 20;
/// Facts that are taken from the state at a time.
const MAX_FACTS: usize = 1024;

/// Returns the workflows whose keys match, by status and agent, and then the oldest first.
pub async fn list(
    space: &Space,
    request: WorkflowsRequest,
    pattern: Option<Term>,
) -> Result<Workflows, ErrorBody> {
    let limit = request.limit.unwrap_or(LISTED);
    if limit > MAX_LISTED {
        return Err(error(
            Code::BadRequest,
            format!("the limit must be at most {MAX_LISTED}: narrow the list with a pattern"),
        ));
    }
    catch_up(space).await?;
    let agents = agents(space, request.agent.as_deref()).await?;
    let is_wanted = |it: &WorkflowStatus| request.status.is_empty() || request.status.contains(it);
    if let Some(key) = pattern.as_ref().filter(|it| it.is_ground()) {
        let mut workflows = with_key(space, request.agent.as_deref(), key).await?;
        workflows.retain(|it| is_wanted(&it.status));
        let more = workflows.len() as u64 > limit;
        workflows.truncate(limit as usize);
        return Ok(Workflows { workflows, agents, more, total: None });
    }
    let (_turn, mut counted) = (SEARCHES.acquire().await, Vec::new());
    for agent in agents.clone() {
        counted.push((census::of(space, &agent).await?, agent));
    }
    let mut by_agent = Vec::new();
    for status in WorkflowStatus::ALL.into_iter().filter(is_wanted) {
        by_agent.extend(counted.iter().map(|(census, agent)| (agent, census.with(status))));
    }
    let total = pattern.is_none().then(|| by_agent.iter().map(|it| it.1.len() as u64).sum());
    let (mut workflows, mut bytes) = (Vec::new(), 0);
    for (agent, orders) in by_agent {
        for some in orders.chunks(MAX_FACTS) {
            for key in keys_at(space, agent, some, pattern.clone()).await? {
                if workflows.len() as u64 == limit || bytes > MAX_BYTES {
                    return Ok(Workflows { workflows, agents, more: true, total });
                }
                let found = view::read(space, agent, &key, BRIEF).await?;
                bytes += serde_json::to_vec(&found).map_or(0, |it| it.len());
                workflows.extend(found.filter(|it| is_wanted(&it.status)));
            }
        }
    }
    Ok(Workflows { workflows, agents, more: false, total })
}

/// Returns the keys that match among those of the workflows with these clause orders.
pub async fn keys_at(
    space: &Space,
    agent: &str,
    orders: &[i64],
    pattern: Option<Term>,
) -> Result<Vec<Term>, ErrorBody> {
    let (of, orders) = (runs_of(agent), orders.to_vec());
    let look = space.read_state(move |state| {
        let facts = state.kb().predicate(&of);
        orders.iter().filter_map(|it| Some(facts?.fact(*it)?.bytes)).collect::<Vec<Bytes>>()
    });
    let (facts, keys) = (look.await.ok_or_else(stopping)?, space.subjects().get());
    let matched = spawn_blocking(move || {
        let pattern = pattern.map(Pattern::exact);
        let all =
            facts.iter().filter_map(|it| opened(&keys, &it.slice_ref(shape::argument(it, 1)?)));
        all.filter(|key| {
            pattern.as_ref().is_none_or(|it| key.encode().is_ok_and(|key| it.matches(&key)))
        })
        .collect()
    });
    matched.await.map_err(|_| stopping())
}

/// Returns one workflow; with `wait_ms`, once it has ended or is parked.
pub async fn show(
    space: &Space,
    request: WorkflowRequest,
    key: &Term,
) -> Result<WorkflowInfo, ErrorBody> {
    let wait_ms = request.wait_ms.unwrap_or(0);
    if wait_ms > MAX_WAIT_MS {
        return Err(error(
            Code::BadRequest,
            format!("wait_ms must be at most {MAX_WAIT_MS}: repeat the request to wait longer"),
        ));
    }
    check_key(key)?;
    catch_up(space).await?;
    let (agent, after) = match (request.agent, request.after) {
        (Some(agent), Some(after)) => (agent, after.min(space.feed().applied())),
        (agent, _) => match find(space, agent.as_deref(), key).await? {
            found if wait_ms == 0 || found.result.is_some() => return Ok(found),
            found => (found.agent, found.index),
        },
    };
    let end = Instant::now() + Duration::from_millis(wait_ms);
    // Mail may be about to resume it.
    let is_parked = |it: &WorkflowInfo| it.status == WorkflowStatus::Parked && it.mail.is_empty();
    Watch { space, agent: &agent, key, after }
        .until(end, is_parked)
        .await?
        .ok_or_else(|| unknown(space, key))
}

pub(super) fn check_key(key: &Term) -> Result<(), ErrorBody> {
    let text = "the key of a workflow must have no variables: quote a name that begins with a \
         capital letter";
    if key.is_ground() { Ok(()) } else { Err(error(Code::BadRequest, text)) }
}

/// Returns the only workflow with a key.
pub(super) async fn find(
    space: &Space,
    agent: Option<&str>,
    key: &Term,
) -> Result<WorkflowInfo, ErrorBody> {
    let mut found = with_key(space, agent, key).await?;
    if found.len() > 1 {
        let names = found.iter().map(|it| &*it.agent).collect::<Vec<_>>().join(", ");
        let text = format!(
            "several agents have a workflow {}: choose one with --agent ({names})",
            short(key)
        );
        return Err(error(Code::Ambiguous, text));
    }
    if let Some(found) = found.pop() {
        return Ok(found);
    }
    let (mut why, mut early) = (unknown(space, key), Vec::new());
    for agent in agents(space, agent).await? {
        early.extend(view::early_signals(space, &agent, key).await);
    }
    if !early.is_empty() {
        why.message += &format!(". These signals wait for its start: {}", early.join(", "));
    }
    Err(why)
}

/// Returns the first agent that keeps signals for a key without a workflow.
pub(super) async fn keeper_of_signals(
    space: &Space,
    agent: Option<&str>,
    key: &Term,
) -> Option<String> {
    for agent in agents(space, agent).await.ok()? {
        if !view::early_signals(space, &agent, key).await.is_empty() {
            return Some(agent);
        }
    }
    None
}

fn unknown(space: &Space, key: &Term) -> ErrorBody {
    let (key, space) = (short(key), space.name());
    let text = format!(
        "there is no workflow {key} in the space {space}, or its result is no longer kept: see `synod workflow list`"
    );
    error(Code::NotFound, text)
}

async fn with_key(
    space: &Space,
    agent: Option<&str>,
    key: &Term,
) -> Result<Vec<WorkflowInfo>, ErrorBody> {
    let mut found = Vec::new();
    for agent in agents(space, agent).await? {
        found.extend(view::read(space, &agent, key, FULL).await?);
    }
    Ok(found)
}

async fn agents(space: &Space, only: Option<&str>) -> Result<Vec<String>, ErrorBody> {
    let mut all = space.read_state(stored::agents).await.ok_or_else(stopping)?;
    all.retain(|it| only.is_none_or(|only| it == only));
    match only.filter(|_| all.is_empty()) {
        Some(name) => Err(error(
            Code::NotFound,
            format!("the space {} has no agent {name} with workflows", space.name()),
        )),
        None => Ok(all),
    }
}
