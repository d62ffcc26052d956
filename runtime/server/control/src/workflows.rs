//! Routes that show and steer workflows.

use super::forward::{Head, unless_coming};
use super::handler::{Reply, stopping};
use super::limits::Slot;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use serde_json::json;
use synod_agenda::workflows;
use synod_agenda::workflows::Prepared;
use synod_api::workflows::{
    WorkflowCommandRequest, WorkflowCommanded, WorkflowInfo, WorkflowRequest, Workflows,
    WorkflowsRequest,
};
use synod_api::{Code, GoalEvent, GoalRequest, Reason};
use synod_capability::Role::{Read, Write};
use synod_capability::{ApiError, JsonInSpace, Routes, read_text};
use synod_goals::SolveKind;
use synod_node::{Node, running};
use synod_supervisor::Presence;

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .post("/v1/workflows", Read.in_space(), list)
        .post("/v1/workflows/show", Read.in_space(), show)
        .post("/v1/workflows/command", Write.in_space(), command)
        .answers::<WorkflowCommanded>()
}

async fn list(
    State(node): State<Node>,
    JsonInSpace(request): JsonInSpace<WorkflowsRequest>,
) -> Reply<Workflows> {
    let pattern = request.pattern.as_deref().map(|it| read_text(it, true)).transpose()?;
    let space = node.spaces.get(request.space.as_deref())?;
    Ok(Json(workflows::list(&space, request, pattern).await?))
}

async fn show(
    State(node): State<Node>,
    by: super::handler::By,
    Extension(slot): Extension<Slot>,
    JsonInSpace(request): JsonInSpace<WorkflowRequest>,
) -> Reply<WorkflowInfo> {
    let (key, space) = (read_text(&request.key, true)?, node.spaces.get(request.space.as_deref())?);
    if request.wait_ms.is_some() {
        slot.listen()?;
    }
    tokio::select! {
        shown = workflows::show(&space, request, &key) => {
            let mut shown = shown?;
            super::reports::add_to_workflow(&node, &by, space.name(), &mut shown).await;
            Ok(Json(shown))
        }
        () = stopping(&node) => Err(ApiError::new(Code::Stopping, "the node is going down: ask again when it is up")),
    }
}

/// The command is a transaction of the client, so a token may do no more here than by `/v1/transact`.
async fn command(
    State(node): State<Node>,
    Extension(slot): Extension<Slot>,
    head: Head,
    JsonInSpace(request): JsonInSpace<WorkflowCommandRequest>,
) -> Result<Response, ApiError> {
    let space = node.spaces.get(request.space.as_deref())?;
    let read = |text: &str| read_text(text, space.levels().wants_spellings());
    let (key, term) = (read(&request.key)?, request.term.as_deref().map(read).transpose()?);
    slot.listen()?;
    let prepared =
        Prepared::new(&space, request.agent.as_deref(), key, request.command, term).await?;
    let agent = Some(prepared.agent.clone());
    if let Some(to) =
        head.elsewhere(&node, agent.as_deref(), Some(space.name()), Presence::Idle).await
        && let body = json!(WorkflowCommandRequest { space: None, agent: agent.clone(), ..request })
        && let Some(response) = head.send(&node, &to, body.to_string().into()).await
    {
        return Ok(response);
    }
    let goal = GoalRequest {
        goal: prepared.goal.clone(),
        agent,
        space: Some(space.name().to_owned()),
        visitor: head.visitor,
        ..GoalRequest::default()
    };
    let mut events =
        match running::solve(&node.spaces, &node.agents, SolveKind::Transact, goal).await {
            Ok(events) => events,
            Err(why) => return Err(unless_coming(&node, Some(&prepared.agent), why).await),
        };
    let unknown = || {
        ApiError::new(
            Code::Unknown,
            "the node is going down, and the command may be committed: see `synod workflow show`",
        )
    };
    let index = loop {
        match events.recv().await.ok_or_else(unknown)? {
            GoalEvent::End { succeeded: true, index, .. } => break index,
            GoalEvent::End { .. } => return Err(prepared.failure().into()),
            GoalEvent::Error(why) if why.reason == Some(Reason::NotExported) => {
                let why = format!(
                    "only an administrator of a node that has the agent {} may steer its workflows: others call its exports",
                    prepared.agent
                );
                return Err(ApiError::new(Code::Forbidden, why));
            }
            GoalEvent::Error(why) => return Err(why.into()),
            _ => {}
        }
    };
    tokio::select! {
        outcome = prepared.outcome(&space, index) => Ok(Json(outcome?).into_response()),
        () = stopping(&node) => Err(unknown()),
    }
}
