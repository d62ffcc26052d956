//! Routes for spaces and their members.

use super::handler::{InPath, InQuery, InSpace, Reply};
use crate::node::Node;
use axum::extract::{Path, Query, State};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use synod_api::{
    CreateSpace, JoinSpace, LeftSpace, ListedSpace, LogPlace, MemberRequest, Members, RecoverSpace,
    RetainRequest, Retained, SpaceInfo, TicketInfo, TicketRequest, VotersRequest,
};
use synod_capability::{ApiError, JsonBody};

pub(super) fn router() -> Router<Node> {
    Router::new()
        .route("/v1/spaces", get(list).post(create))
        .route("/v1/spaces/join", post(join))
        .route("/v1/spaces/tickets", post(ticket))
        .route("/v1/spaces/tickets/revoke", post(revoke))
        .route("/v1/spaces/members", get(members))
        .route("/v1/spaces/members/{what}", post(change))
        .route("/v1/spaces/{name}/default", post(set_default))
        .route("/v1/spaces/{name}/leave", post(leave))
        .route("/v1/spaces/{name}/retain", post(retain))
        .route("/v1/spaces/{name}/voters", post(voters))
        .route("/v1/spaces/{name}/correct-time", post(correct_time))
        .route("/v1/spaces/{name}/recover", post(recover))
}

async fn list(State(node): State<Node>) -> Json<Vec<ListedSpace>> {
    let status = node.status().await;
    let default = status.default_space.unwrap_or_default();
    let listed = |info: SpaceInfo| ListedSpace { default: info.name == default, info };
    Json(status.spaces.into_iter().map(listed).collect())
}

async fn set_default(State(node): State<Node>, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.set_default_space(&name)?;
    Ok(Json(json!({ "space": name })))
}

async fn create(
    State(node): State<Node>,
    JsonBody(request): JsonBody<CreateSpace>,
) -> Reply<Members> {
    Ok(Json(node.create_space(&request.name, request.separate).await?))
}

async fn join(State(node): State<Node>, JsonBody(request): JsonBody<JoinSpace>) -> Reply<Members> {
    let JoinSpace { ticket, name, observe } = request;
    Ok(Json(match observe {
        true => node.observe_space(&ticket, name.as_deref()).await?,
        false => node.join_space(&ticket, name.as_deref()).await?,
    }))
}

async fn ticket(
    State(node): State<Node>,
    query: InQuery<InSpace>,
    JsonBody(request): JsonBody<TicketRequest>,
) -> Reply<TicketInfo> {
    let Query(InSpace { space }) = query?;
    Ok(Json(node.issue_ticket(space.as_deref(), request.uses, request.seconds).await?))
}

async fn revoke(State(node): State<Node>, query: InQuery<InSpace>) -> Reply<Value> {
    let Query(InSpace { space }) = query?;
    node.revoke_tickets(space.as_deref()).await?;
    Ok(Json(json!({})))
}

async fn members(State(node): State<Node>, query: InQuery<InSpace>) -> Reply<Members> {
    let Query(InSpace { space }) = query?;
    Ok(Json(node.members(space.as_deref()).await?))
}

async fn change(
    State(node): State<Node>,
    what: InPath,
    query: InQuery<InSpace>,
    JsonBody(request): JsonBody<MemberRequest>,
) -> Reply<Members> {
    let (Path(what), Query(InSpace { space })) = (what?, query?);
    if !["promote", "remove", "transfer"].contains(&&*what) {
        let text = format!("a member is not {what}d: promote, remove or transfer");
        return Err(ApiError::new("not_found", text));
    }
    Ok(Json(node.change_member(space.as_deref(), &what, &request.member).await?))
}

async fn leave(State(node): State<Node>, name: InPath) -> Reply<LeftSpace> {
    let Path(name) = name?;
    Ok(Json(LeftSpace { aside: node.leave_space(&name).await? }))
}

async fn retain(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<RetainRequest>,
) -> Reply<Retained> {
    let Path(name) = name?;
    Ok(Json(node.retain(&name, &request.retain).await?))
}

async fn voters(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<VotersRequest>,
) -> Reply<Members> {
    Ok(Json(node.set_voters(&name?.0, request.voters).await?))
}

async fn correct_time(State(node): State<Node>, name: InPath) -> Reply<LogPlace> {
    Ok(Json(node.correct_time(&name?.0).await?))
}

async fn recover(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<RecoverSpace>,
) -> Reply<Members> {
    Ok(Json(node.recover_space(&name?.0, &request.understood).await?))
}
