//! Routes that explain goals and trace handlers.

use super::bindings::bound;
use super::handler::{AgentName, Reply};
use axum::Json;
use axum::extract::State;
use synod_api::{ErrorBody, Explanation, ProofStep, TraceRequest, WhyRequest};
use synod_capability::Role::{Admin, Ask};
use synod_capability::{JsonBody, JsonInSpace, Routes, blocking};
use synod_core::kb::Position;
use synod_node::Node;
use synod_space::Space;

pub(super) fn router() -> Routes<Node> {
    // A token for one agent may read neither facts nor the log, and only administrators may read programs.
    Routes::new().post("/v1/why", Ask.in_space(), why).post("/v1/agents/{name}/trace", Admin, trace)
}

async fn why(
    State(node): State<Node>,
    JsonInSpace(mut request): JsonInSpace<WhyRequest>,
) -> Reply<Explanation> {
    request.goal = bound(&request.goal, &request.bindings)?;
    Ok(Json(with_writers(&node, synod_history::why::why(&node.agents, request).await?).await?))
}

async fn trace(
    State(node): State<Node>,
    AgentName(name): AgentName,
    JsonBody(request): JsonBody<TraceRequest>,
) -> Reply<Explanation> {
    let reader = node.logs.reader().await?;
    let traced = synod_history::why::trace(&node.agents, &name, request).await?;
    drop(reader);
    Ok(Json(with_writers(&node, traced).await?))
}

async fn with_writers(
    node: &Node,
    (mut explanation, space): (Explanation, Space),
) -> Result<Explanation, ErrorBody> {
    let position = |step: &ProofStep| step.position.as_ref()?.parse::<Position>().ok();
    let positions = explanation.steps.iter().filter_map(position).collect();
    let (reader, past) = (node.logs.reader().await?, space.past().await.map_err(|e| e.body())?);
    let writers = blocking(move || {
        // The thread goes on if the client leaves.
        let _reader = reader;
        past.writers(&positions).map_err(|e| e.body())
    })
    .await?;
    for step in &mut explanation.steps {
        step.written = position(step).and_then(|at| writers.get(&at).cloned());
    }
    let is_missing = |step: &&ProofStep| step.kind == "fact" && step.port == "fail";
    if explanation.steps.iter().any(|it| is_missing(&it)) {
        let relations = synod_programs::schema::list(&space).await?;
        let mut missing = explanation.steps.iter().filter(is_missing);
        let mismatch = missing.find_map(|it| synod_api::report::mismatch(&it.goal, &relations));
        explanation.notes.extend(mismatch);
    }
    Ok(explanation)
}
