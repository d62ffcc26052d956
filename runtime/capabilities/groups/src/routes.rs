//! The routes of groups in the control API.

use crate::groups::Groups;
use crate::record::check;
use crate::table::Member;
use crate::watcher::{Change, Watcher};
use axum::Json;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, State};
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use synod_api::Code;
use synod_capability::Role::{Admin, Read};
use synod_capability::{ApiError, Host, JsonBody, Routes, mark_listening};

/// A group that this node is in, or knows of.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct GroupInfo {
    pub(crate) group: String,
    pub(crate) members: u64,
    /// Whether this node is one of them.
    pub(crate) joined: bool,
    /// This node's address in it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) address: String,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct MemberInfo {
    /// In a watch: `joined` or `left`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) event: Option<String>,
    pub(crate) node: String,
    pub(crate) peer: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) address: String,
    /// The round trip, if it is a neighbour; 0 for this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rtt_us: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Join {
    pub(crate) group: String,
    #[serde(default)]
    pub(crate) address: String,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Named {
    pub(crate) group: String,
}

type Node = State<(Arc<Groups>, Arc<dyn Host>)>;
type InQuery = Result<Query<Named>, QueryRejection>;

pub(crate) fn router(groups: Arc<Groups>, host: Arc<dyn Host>) -> Routes {
    Routes::new()
        .get("/v1/groups", Read, list)
        .post("/v1/groups/join", Admin, join)
        .post("/v1/groups/part", Admin, part)
        .get("/v1/groups/members", Read, members)
        .get("/v1/groups/watch", Read, watch)
        .streams::<MemberInfo>()
        .with_state((groups, host))
}

async fn list(State((groups, _)): Node) -> Json<Vec<GroupInfo>> {
    let mut all = BTreeMap::<String, GroupInfo>::new();
    for (member, _) in groups.members(None) {
        all.entry(member.group).or_default().members += 1;
    }
    for (group, address) in groups.own() {
        let info = all.entry(group).or_default();
        (info.joined, info.address) = (true, address);
    }
    Json(all.into_iter().map(|(group, info)| GroupInfo { group, ..info }).collect())
}

async fn join(
    State((groups, host)): Node,
    JsonBody(asked): JsonBody<Join>,
) -> Result<Json<Value>, ApiError> {
    host.net().await?;
    groups.join(&asked.group, &asked.address).await?;
    Ok(Json(json!({})))
}

async fn part(
    State((groups, _)): Node,
    JsonBody(asked): JsonBody<Named>,
) -> Result<Json<Value>, ApiError> {
    groups.part(&asked.group).await?;
    Ok(Json(json!({})))
}

async fn members(
    State((groups, host)): Node,
    query: InQuery,
) -> Result<Json<Vec<MemberInfo>>, ApiError> {
    let group = group_of(query)?;
    host.net().await?;
    groups.heard().await;
    let all = groups.members(Some(&group)).into_iter();
    Ok(Json(all.map(|(member, trip)| info(None, member, trip)).collect()))
}

async fn watch(State((groups, host)): Node, query: InQuery) -> Result<Response, ApiError> {
    let watcher = Watcher::new(groups, group_of(query)?);
    host.net().await?;
    let changes =
        stream::unfold(watcher, async |mut it| Some((stream::iter(it.next().await?), it)));
    let events = changes.flatten().map(|change| {
        Event::default().json_data(match change {
            Change::Joined(member, trip) => info(Some("joined"), member, trip),
            Change::Left(member) => info(Some("left"), member, None),
        })
    });
    Ok(mark_listening(Sse::new(events).into_response()))
}

fn group_of(query: InQuery) -> Result<String, ApiError> {
    let Query(Named { group }) = query?;
    check(&group, "").map_err(|why| ApiError::new(Code::Name, why))?;
    Ok(group)
}

fn info(event: Option<&str>, member: Member, trip: Option<Duration>) -> MemberInfo {
    MemberInfo {
        event: event.map(str::to_owned),
        node: member.node,
        peer: member.peer.to_string(),
        address: member.address,
        rtt_us: trip.and_then(|trip| u64::try_from(trip.as_micros()).ok()),
    }
}
