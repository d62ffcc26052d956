//! How a node is: its status.

use super::Node;
use super::members::histories::two_histories;
use super::members::silence::{absent_members, is_reachable};
use super::network::Network;
use super::spaces::losses::{loss_warnings, lost_end};
use futures_util::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use synod_api::workflows::WorkflowStatus;
use synod_api::{MonitorInfo, SpaceInfo, Status};
use synod_core::apply::{Member, MemberRole};
use synod_engines::module_users;
use synod_space::Space;
use synod_store::folder::LOCAL;

/// Returns the status of the node, its spaces and its agents.
pub fn status(node: &Node) -> BoxFuture<'_, Status> {
    Box::pin(async move {
        let mut spaces = Vec::new();
        for space in node.spaces.all().values() {
            let workflows = synod_agenda::workflows::counts(space).await;
            let declined = synod_supervisor::placement::declined(&node.agents, space).await;
            let info = space.info().await.map(|info| SpaceInfo { workflows, declined, ..info });
            spaces.extend(info.map(|info| with_members(&node.network, space, info)));
        }
        let forecast = node.spaces.disk_forecast();
        if let Some(soon) = forecast.filter(|it| it.is_alarming) {
            // Other members show the warnings of the spaces that they share with this node.
            let warning = synod_api::near::full_disk_in(soon.left.as_secs());
            spaces.iter_mut().for_each(|space| space.near.push(warning.clone()));
        }
        spaces.extend(node.spaces.closed_infos());
        let agents = node.agents.list().await;
        let mut warnings = once_each(&spaces, |space| space.read_only.as_slice());
        let mut losses = loss_warnings(&node.spaces);
        warnings.extend(losses.clone());
        warnings.extend(node.cluster.as_ref().and_then(|it| it.why_unformed()));
        warnings.extend(node.cluster.as_ref().and_then(|it| it.split_warning()));
        warnings.extend(synod_prolog::landlock_warning().map(str::to_owned));
        warnings.extend(node.parts.iter().flat_map(|part| part.warnings()));
        let near = |name: &str, near: &[String]| -> Vec<String> {
            near.iter().map(|near| format!("{name}: {near}")).collect()
        };
        warnings.extend(node.network.joined().map(|net| net.warnings()).unwrap_or_default());
        let open = node.spaces.all();
        for name in open.keys() {
            warnings.extend(lost_end(&node.spaces, name).inspect(|it| losses.push(it.clone())));
            warnings.extend(two_histories(&node.spaces, name).map(|two| format!("{name}: {two}")));
        }
        for space in open.values() {
            warnings.extend(synod_supervisor::overtaken_warnings(space).await);
        }
        let of_spaces = |why: fn(&Space) -> Option<String>| {
            open.values().filter_map(move |s| Some(format!("{}: {}", s.name(), why(s)?)))
        };
        warnings
            .extend(of_spaces(Space::divergence_warning).chain(of_spaces(Space::rebuild_reason)));
        warnings.extend(once_each(&spaces, |space| space.near.as_slice()));
        warnings.extend(module_users::failures(&node.agents.context).await);
        warnings.extend(synod_supervisor::datagram_warnings(&node.agents));
        warnings.extend(agents.iter().flat_map(|a| near(&a.name, &a.near)));
        for agent in &agents {
            if let ("failed" | "waiting" | "paused", Some(why)) = (&*agent.state, &agent.why) {
                warnings.push(format!("{}: {why}", agent.name));
            }
            if agent.is_misordered {
                warnings.push(format!(
                    "{}: the program has ordered a float before a smaller integer, as ISO Prolog \
                 requires; with `:- use_module(library(swi)).` numbers are ordered by value",
                    agent.name
                ));
            }
            let missed = synod_api::near::missed(&agent.name, agent.missed);
            warnings.extend(missed.map(|it| format!("{}: {it}", agent.name)));
            if agent.letters > 0 {
                let (name, letters) = (&agent.name, agent.letters);
                let noun = if letters == 1 { "dead letter" } else { "dead letters" };
                warnings
                    .push(format!("{name}: {letters} {noun}: see `synod agent letters {name}`"));
            }
        }
        for (agent, counts) in spaces.iter().flat_map(|space| &space.workflows) {
            if let Some(parked @ 1..) = counts.get(&WorkflowStatus::Parked) {
                let noun = if *parked == 1 { "workflow" } else { "workflows" };
                warnings.push(format!(
                    "{agent}: {parked} parked {noun}: see `synod workflow list --agent {agent}`"
                ));
            }
        }
        let goals = node.agents.goals_info();
        let queue = synod_api::near::limit("queue", goals.waiting + goals.running, goals.max_goals);
        let memory = synod_api::near::limit("memory", goals.memory, goals.max_memory);
        warnings.extend([queue, memory].into_iter().flatten().map(|it| format!("goals: {it}")));
        Status {
            node: node.spaces.folder.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            data: node.spaces.folder.root().display().to_string(),
            default_space: node.spaces.default_name().unwrap_or_default(),
            uptime_s: node.started.elapsed().as_secs(),
            drain_ms: node.agents.drain_time().as_millis() as u64,
            memory: synod_engine_client::resident(std::process::id()).unwrap_or(0),
            goals: Some(goals),
            refused_frames: node.network.joined().map_or(0, |net| net.refusals()),
            rejoins: node.memberships.rejoins.load(Ordering::Relaxed),
            disk_full_in_s: forecast.map(|it| it.left.as_secs()),
            spaces,
            agents,
            warnings,
            losses,
            grants: node.agents.grants(),
            whole: Vec::new(),
            net: node.network.joined().map(|net| net.info()),
            monitor: node
                .monitor
                .as_ref()
                .map(|it| MonitorInfo { pid: it.pid(), ended: it.ended() }),
        }
    })
}

/// Returns each warning of spaces once, after the names of all that have it: they share a disk.
fn once_each(spaces: &[SpaceInfo], warnings: fn(&SpaceInfo) -> &[String]) -> Vec<String> {
    let mut names = BTreeMap::<&str, Vec<&str>>::new();
    for space in spaces {
        for warning in warnings(space) {
            names.entry(warning).or_default().push(&space.name);
        }
    }
    names.iter().map(|(warning, names)| format!("{}: {warning}", names.join(", "))).collect()
}

/// Adds the leader and the number of reachable voters to the status of a space.
fn with_members(network: &Network, space: &Space, info: SpaceInfo) -> SpaceInfo {
    if space.name() == LOCAL {
        return info;
    }
    let (membership, leader) = (space.membership(), space.leader().leader);
    let Some(net) = network.joined() else { return info };
    let me = net.me().to_bytes();
    let voters: Vec<_> = membership
        .members()
        .iter()
        .filter(|(_, member)| member.part == MemberRole::Voter)
        .collect();
    let absent = absent_members(space);
    let is_there = |id: &u64, peer: &[u8]| {
        peer == me || is_reachable(net, space, peer) && !absent.contains(id)
    };
    let reachable = voters.iter().filter(|(id, member)| is_there(id, &member.peer)).count();
    let leader = leader.and_then(|id| membership.members().get(&id)).map(|m| m.node.clone());
    let progress = space.member_progress();
    let lag = |(id, member): (&u64, &Member)| Some((member.node.clone(), progress.get(id)?.lag));
    let others = membership.members().iter().filter(|(_, member)| member.peer != me);
    SpaceInfo {
        followers: others.filter_map(lag).collect(),
        leader,
        voters: voters.len() as u64,
        voters_reachable: reachable as u64,
        ..info
    }
}
