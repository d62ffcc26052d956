//! Collects what [`synod_core::readiness`] decides from. Every route, verb and metric that says "ready" asks here.

use super::Node;
use super::copies::why_unready;
use futures_util::future::join_all;
use std::sync::atomic::Ordering;
use synod_api::Ready;
use synod_core::readiness::{Observed, ObservedSpace, Reason};
use synod_engines::module_users;
use synod_space::{Reading, Space};
use synod_supervisor::{observe_agents, placement};

/// Whether this node can serve a request, and why not.
pub async fn ready(node: &Node) -> Ready {
    let mut why: Vec<_> = observe(node).await.reasons().iter().map(Reason::to_string).collect();
    // Only a node that has caught up knows which blobs it needs. Once it is ready, the next replica may be replaced.
    if why.is_empty() {
        let open = node.spaces.all();
        why.extend(
            join_all(open.values().map(|it| why_unready(node, it))).await.into_iter().flatten(),
        );
    }
    Ready { ready: why.is_empty(), why }
}

async fn observe(node: &Node) -> Observed {
    let agents = &node.agents;
    let why_unformed = || node.cluster.as_ref().and_then(|it| it.why_unformed());
    // These come first, or a space or an agent that arrives meanwhile would be looked at by neither check.
    let awaits_agent = node.awaits_agent.load(Ordering::Relaxed);
    let unformed = why_unformed().or_else(|| node.spaces.default.why_coming());
    let open = node.spaces.all();
    let mut spaces = join_all(open.values().map(observe_space)).await;
    spaces.extend(node.spaces.closed_infos().into_iter().filter_map(|it| {
        Some(ObservedSpace { unreadable: Some(it.read_only?), name: it.name, ..Default::default() })
    }));
    // Again, since only a node that has caught up knows the members.
    let unformed = unformed.or_else(why_unformed);
    let absent_agents = placement::troubles(agents, &open).await;
    let unloadable_agents = module_users::failures(&agents.context).await;
    Observed {
        is_stopping: node.stop.has_begun(),
        unformed,
        awaits_agent,
        spaces,
        absent_agents,
        agents: observe_agents(agents),
        unloadable_agents,
    }
}

async fn observe_space(space: &Space) -> ObservedSpace {
    let refusal = space.check_reads(Reading::Newest).err().map(|why| why.to_string());
    let (observer, full_disk) = (space.observer_status(), space.proposer().why_disk_is_low());
    let (is_observer, has_leader) = (observer.is_some(), space.leader().leader.is_some());
    // Where the leader is unlikely to answer, the question would only delay the result.
    let may_answer = refusal.is_none() && full_disk.is_none() && (has_leader || is_observer);
    let is_caught_up = may_answer && space.read_index().await.is_some();
    ObservedSpace {
        name: space.name().to_owned(),
        unreadable: refusal.or(observer.and_then(|it| it.trouble)),
        is_observer,
        has_leader,
        is_caught_up,
        full_disk,
        lacks_keys: space.subjects().lacks_keys(),
        is_shared: space.membership().members().len() > 1,
    }
}
