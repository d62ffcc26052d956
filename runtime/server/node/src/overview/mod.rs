//! Asks the members of this node's spaces how they are.

mod report;

use super::Node;
use super::status::status;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use futures_util::future::BoxFuture;
use futures_util::future::join_all;
use report::{Report, is_listed, overview};
use serde::de::DeserializeOwned;
use std::time::Duration;
use synod_api::{AgentOverview, CallReport, Deployed, MemberOverview, Status, Visitor};
use synod_bridge::PeerId;
use synod_cli::encode;
use synod_core::apply::{Member, MemberRole};
use synod_net::{Net, Place};
use synod_space::Space;
use synod_supervisor::agents_in;
use synod_supervisor::placement::missing_grants;
use tokio::time::timeout;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_STATUS_BYTES: usize = 16 << 20;

/// Adds to a node's own status what the other members of its spaces report.
pub fn complete(node: &Node, mut status: Status) -> BoxFuture<'_, Status> {
    Box::pin(async move {
        let spaces = status.spaces.iter().filter_map(|it| node.spaces.get(Some(&it.name)).ok());
        let whole = join_all(spaces.filter(|it| !it.is_observed() && !it.is_left_behind()).map(
            async |space| {
                let membership = space.membership();
                let mut reports = join_all(
                    membership.members().values().map(|it| report(node, &space, it, &status)),
                )
                .await;
                if reports.is_empty() {
                    let alone = MemberOverview {
                        node: status.node.clone(),
                        role: "voter".to_owned(),
                        ..Default::default()
                    };
                    reports.push(Report::of(alone, &status, space.name()));
                }
                let listed =
                    agents_in(&space).await.into_iter().filter(|it| is_listed(it, &reports));
                let agents = join_all(
                    listed
                        .map(async |it| {
                            let lag = node.agents.context.lag(&space, &it.name).await;
                            AgentOverview { lag: lag.commands, lag_seconds: lag.seconds, ..it }
                        })
                        .collect::<Vec<_>>(),
                )
                .await;
                overview(space.name(), &status.node, reports, agents)
            },
        ))
        .await;
        for it in &whole {
            status
                .warnings
                .extend(it.warnings.iter().map(|warning| format!("{}: {warning}", it.space)));
        }
        Status { whole, ..status }
    })
}

/// Adds to the plan of a deployment which members lack permissions. If the agent's holder does, it would refuse.
pub async fn add_missing_grants(node: &Node, space: &Space, agent: &str, done: &mut Deployed) {
    if done.plan.needs.is_empty() {
        return;
    }
    let (own, membership) = (status(node).await, space.membership());
    let others = membership.members().values().filter(|it| it.node != own.node);
    let answers = join_all(others.map(async |member| {
        timeout(ANSWER_TIMEOUT, ask(node, node.network.joined()?, space, member)).await.ok()?
    }));
    let answers = answers.await;
    let holder =
        agents_in(space).await.into_iter().find(|it| it.name == agent).and_then(|it| it.node);
    for status in answers.iter().flatten().chain([&own]) {
        let Some(why) = missing_grants(&done.plan.needs, agent, status) else { continue };
        if done.dry_run && holder.as_ref() == Some(&status.node) {
            done.plan.refusal.get_or_insert_with(|| why.clone());
        }
        done.plan.missing_grants.push(why);
    }
}

/// Adds the calls that the other members have served.
pub async fn add_calls(
    node: &Node,
    space: &Space,
    agent: Option<&str>,
    by: Option<&Visitor>,
    all: &mut CallReport,
) {
    let query = agent.map(|it| format!("?agent={}", encode(it))).unwrap_or_default();
    let (path, membership) = (format!("/v1/calls{query}"), space.membership());
    let others: Vec<_> =
        membership.members().values().filter(|it| it.node != node.spaces.folder.name).collect();
    let answers = join_all(others.iter().map(async |member| {
        let net = node.network.joined().filter(|net| net.reaches(&member.peer, &space.id()))?;
        timeout(ANSWER_TIMEOUT, get(node, net, space, member, &path, by)).await.ok()?
    }));
    for (answer, member) in answers.await.into_iter().zip(&others) {
        match answer {
            Some(report) => all.add(report),
            None => all.missing.push(member.node.clone()),
        }
    }
}

async fn report(node: &Node, space: &Space, member: &Member, own: &Status) -> Report {
    let role = match member.part {
        MemberRole::Voter => "voter",
        MemberRole::Learner => "learner",
        MemberRole::Admitted => "admitted",
    };
    let known =
        MemberOverview { node: member.node.clone(), role: role.to_owned(), ..Default::default() };
    if member.node == own.node {
        return Report::of(known, own, space.name());
    }
    let Some(net) = node.network.joined().filter(|net| net.reaches(&member.peer, &space.id()))
    else {
        return Report::silent(known);
    };
    match timeout(ANSWER_TIMEOUT, ask(node, net, space, member)).await {
        Ok(Some(status)) => Report::of(known, &status, &status.default_space),
        // It may be busy, or have a release that does not tell.
        _ => Report::silent(MemberOverview { up: net.nodes().is_heard(&member.peer), ..known }),
    }
}

async fn ask(node: &Node, net: &Net, space: &Space, member: &Member) -> Option<Status> {
    get(node, net, space, member, "/v1/status", None).await
}

async fn get<T: DeserializeOwned>(
    node: &Node,
    net: &Net,
    space: &Space,
    member: &Member,
    path: &str,
    by: Option<&Visitor>,
) -> Option<T> {
    let place = Place { peer: PeerId::from_bytes(&member.peer).ok()?, node: member.node.clone() };
    let request = Request::get(path).body(Body::empty()).ok()?;
    let response = node.network.member_api.ask(net, space, &place, by, request).await?.ok()?;
    serde_json::from_slice(&to_bytes(response.into_body(), MAX_STATUS_BYTES).await.ok()?).ok()
}
