//! Routes for spaces and their members.

use super::handler::{By, InPath, InSpace, Reply};
use axum::Json;
use axum::extract::{Path, State};
use serde_json::{Value, json};
use synod_api::{
    Code, CreateSpace, JoinSpace, LeftSpace, ListedSpace, LogPlace, MemberRequest, Members,
    RecoverSpace, RetainRequest, Retained, SpaceInfo, TicketInfo, TicketRequest, VotersRequest,
};
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, JsonBody, QueryInSpace, Routes};
use synod_node::members::{changing, recovering, tickets, voters};
use synod_node::{Node, copies, log, status};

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
    let status = super::narrowing::status(&by, status::status(&node).await);
    let default = status.default_space;
    let listed = |info: SpaceInfo| ListedSpace { default: info.name == default, info };
    Json(status.spaces.into_iter().map(listed).collect())
}

async fn set_default(State(node): State<Node>, name: InPath) -> Reply<Value> {
    let Path(name) = name?;
    node.spaces.set_default(&name)?;
    Ok(Json(json!({ "space": name })))
}

async fn create(
    State(node): State<Node>,
    JsonBody(request): JsonBody<CreateSpace>,
) -> Reply<Members> {
    let CreateSpace { name, separate } = request;
    Ok(Json(match node.cluster.as_ref().filter(|it| it.lacks(&name) && !separate) {
        Some(cluster) => {
            cluster.form().await?;
            node.memberships.roster(Some(&name)).await?.list().await?
        }
        None => node.memberships.create(&name, separate).await?,
    }))
}

async fn join(State(node): State<Node>, JsonBody(request): JsonBody<JoinSpace>) -> Reply<Members> {
    let JoinSpace { ticket, name, observe } = request;
    Ok(Json(match observe {
        true => node.memberships.observe(&ticket, name.as_deref()).await?,
        false => {
            let mut members = node.memberships.join(&ticket, name.as_deref()).await?;
            members.remarks.extend(copies::after_joining(&node, &members.space).await);
            members
        }
    }))
}

async fn ticket(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
    JsonBody(request): JsonBody<TicketRequest>,
) -> Reply<TicketInfo> {
    let roster = node.memberships.roster(space.as_deref()).await?;
    Ok(Json(tickets::issue(&roster, request).await?))
}

async fn revoke(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
) -> Reply<Value> {
    tickets::revoke(&node.spaces.shared(space.as_deref())?).await?;
    Ok(Json(json!({})))
}

async fn members(
    State(node): State<Node>,
    QueryInSpace(InSpace { space }): QueryInSpace<InSpace>,
) -> Reply<Members> {
    Ok(Json(node.memberships.roster(space.as_deref()).await?.list().await?))
}

async fn change(
    State(node): State<Node>,
    what: InPath,
    query: QueryInSpace<InSpace>,
    JsonBody(request): JsonBody<MemberRequest>,
) -> Reply<Members> {
    let (Path(what), QueryInSpace(InSpace { space })) = (what?, query);
    if !["promote", "remove", "transfer"].contains(&&*what) {
        let text = format!("unknown action {what:?} for a member: use promote, remove or transfer");
        return Err(ApiError::new(Code::NotFound, text));
    }
    if what == "remove" {
        copies::before_removal(&node, space.as_deref(), Some(&request.member)).await?;
    }
    let roster = node.memberships.roster(space.as_deref()).await?;
    Ok(Json(changing::change_member(&roster, &what, &request.member).await?))
}

async fn leave(State(node): State<Node>, name: InPath) -> Reply<LeftSpace> {
    let Path(name) = name?;
    copies::before_removal(&node, Some(&name), None).await?;
    Ok(Json(LeftSpace { aside: node.memberships.leave(&name).await? }))
}

async fn retain(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<RetainRequest>,
) -> Reply<Retained> {
    let Path(name) = name?;
    Ok(Json(synod_node::retention::retain(&node, node.spaces.get(Some(&name))?, request).await?))
}

async fn voters(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<VotersRequest>,
) -> Reply<Members> {
    let roster = node.memberships.roster(Some(&name?.0)).await?;
    Ok(Json(voters::set_voters(&roster, request).await?))
}

async fn correct_time(State(node): State<Node>, name: InPath) -> Reply<LogPlace> {
    Ok(Json(log::correct_time(&node.spaces.get(Some(&name?.0))?).await?))
}

async fn recover(
    State(node): State<Node>,
    name: InPath,
    JsonBody(request): JsonBody<RecoverSpace>,
) -> Reply<Members> {
    let roster = node.memberships.roster(Some(&name?.0)).await?;
    Ok(Json(recovering::recover(&roster, &request.understood).await?))
}
