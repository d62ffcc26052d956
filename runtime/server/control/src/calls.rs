//! The route for the figures and failures of calls.

use super::handler::{By, Reply};
use axum::Json;
use axum::extract::State;
use schemars::JsonSchema;
use serde::Deserialize;
use synod_api::CallReport;
use synod_capability::Role::Read;
use synod_capability::{QueryInSpace, Routes, names_space};
use synod_node::{Node, overview};

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CallsQuery {
    space: Option<String>,
    /// Only the calls of this agent.
    agent: Option<String>,
    /// Whether the calls on the other members are added.
    #[serde(default)]
    whole: bool,
}

names_space!(CallsQuery);

pub(super) fn router() -> Routes<Node> {
    Routes::new().get("/v1/calls", Read.in_space(), calls)
}

async fn calls(
    State(node): State<Node>,
    by: By,
    query: QueryInSpace<CallsQuery>,
) -> Reply<CallReport> {
    let QueryInSpace(CallsQuery { space, agent, whole }) = query;
    let space = node.spaces.get(space.as_deref())?;
    let mut report =
        synod_goals::metering::calls(&node.agents.context, &space, agent.as_deref(), by.as_deref());
    if whole {
        overview::add_calls(&node, &space, agent.as_deref(), by.as_deref(), &mut report).await;
    }
    Ok(Json(report))
}
