//! Routes for deployed programs.

use super::agents::to_its_end;
use super::handler::{InPath, InSpace, Reply};
use axum::Json;
use axum::extract::State;
use serde_json::{Value, json};
use synod_api::{DeployRequest, Deployed, Deployment, RollbackRequest};
use synod_capability::Role::{Admin, Read};
use synod_capability::{JsonInSpace, QueryInSpace, Routes};
use synod_deploy as deploy;
use synod_node::Node;
use synod_node::overview::add_missing_grants;
use synod_node::requests::author;

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .post("/v1/deployments/{name}", Admin, deploy)
        .get("/v1/deployments/{name}", Read.in_space(), history)
        .post("/v1/deployments/{name}/rollback", Admin, roll_back)
        .post("/v1/deployments/{name}/remove", Admin, remove)
}

async fn deploy(
    State(node): State<Node>,
    name: InPath,
    JsonInSpace(request): JsonInSpace<DeployRequest>,
) -> Reply<Deployed> {
    let (name, space) = (name?.0, node.spaces.get(request.space.as_deref())?);
    let author = author(&node.spaces, request.author.clone());
    let reader = match request.compare_ms {
        Some(_) => Some(node.logs.reader().await?),
        None => None,
    };
    let deployed = async move {
        let mut done = deploy::deploy(&node.agents, &space, &name, request, author).await?;
        add_missing_grants(&node, &space, &name, &mut done).await;
        Ok(done)
    };
    // A comparison changes nothing and may take long, so it ends with its client.
    if reader.is_some() { Ok(Json(deployed.await?)) } else { to_its_end(deployed).await }
}

async fn roll_back(
    State(node): State<Node>,
    name: InPath,
    JsonInSpace(request): JsonInSpace<RollbackRequest>,
) -> Reply<Deployed> {
    let (name, space) = (name?.0, node.spaces.get(request.space.as_deref())?);
    let author = author(&node.spaces, request.author.clone());
    to_its_end(async move {
        let mut done = deploy::roll_back(&node.agents, &space, &name, request, author).await?;
        add_missing_grants(&node, &space, &name, &mut done).await;
        Ok(done)
    })
    .await
}

async fn history(
    State(node): State<Node>,
    name: InPath,
    query: QueryInSpace<InSpace>,
) -> Reply<Deployment> {
    Ok(Json(deploy::history(&node.spaces.get(query.0.space.as_deref())?, &name?.0).await?))
}

async fn remove(
    State(node): State<Node>,
    name: InPath,
    JsonInSpace(request): JsonInSpace<InSpace>,
) -> Reply<Value> {
    deploy::remove(&node.agents, &node.spaces.get(request.space.as_deref())?, &name?.0).await?;
    Ok(Json(json!({})))
}
