//! Routes for spaces and their members.

use super::handler::{By, InPath, InSpace, Reply};
use crate::node::Node;
use axum::Json;
use axum::extract::{Path, State};
use serde_json::{Value, json};
use synod_api::{
    Code, CreateSpace, JoinSpace, LeftSpace, ListedSpace, LogPlace, MemberRequest, Members,
    RecoverSpace, RetainRequest, Retained, SpaceInfo, TicketInfo, TicketRequest, VotersRequest,
};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, JsonBody, QueryInSpace, Routes};

pub(super) fn router() -> Routes<Node> {
    Routes::new()
        .get("/v1/spaces", Read.in_agent(), list)
        .post("/v1/spaces", Admin, create)
        .post("/v1/spaces/join", Admin, join)
        .post("/v1/spaces/tickets", Admin, ticket)
        .post("/v1/spaces/tickets/revoke", Admin, revoke)
        .get("/v1/spaces/members", Read.in_space(), members)
        .post("/v1/spaces/members/{what}", Admin, change)
        .post("/v1/spaces/{name}/default", Admin, set_default)
        .post("/v1/spaces/{name}/leave", Admin, leave)
        .post("/v1/spaces/{name}/retain", Admin, retain)
        .post("/v1/spaces/{name}/voters", Admin, voters)
        .post("/v1/spaces/{name}/correct-time", Admin, correct_time)
        .post("/v1/spaces/{name}/recover", Admin, recover)
}

async fn list(State(node): State<Node>, by: By) -> Json<Vec<ListedSpace>> {
    let status = super::narrowing::status(&by, node.status().await);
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
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
    JsonBody(request): JsonBody<TicketRequest>,
) -> Reply<TicketInfo> {
    Ok(Json(node.issue_ticket(space.as_deref(), request.uses, request.seconds).await?))
}

async fn revoke(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
) -> Reply<Value> {
    node.revoke_tickets(space.as_deref()).await?;
    Ok(Json(json!({})))
}

async fn members(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
) -> Reply<Members> {
    Ok(Json(node.members(space.as_deref()).await?))
}

async fn change(
    State(node): State<Node>,
    what: InPath,
    query: QueryInSpace<InSpace>,
    JsonBody(request): JsonBody<MemberRequest>,
) -> Reply<Members> {
    let (Path(what), QueryInSpace(InSpace { space })) = (what?, query);
    if !["promote", "remove", "transfer"].contains(&&*what) {
        let text = format!("a member is not {what}d: promote, remove or transfer");
        return Err(ApiError::new(Code::NotFound, text));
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
