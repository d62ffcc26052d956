//! Failover of agents: the leader of a space releases the agents of nodes that are gone, so that standbys can claim
//! them.
//!
//! If such a node was only disconnected, nothing that its agents have done meanwhile commits, since their epoch is
//! over. So a false alarm costs a takeover and no more. If no standby has claimed an agent, the node claims it again
//! (`agent-core/src/agent/commit.rs`).

use crate::network::Network;
use crate::spaces::Spaces;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;
use synod_core::apply::Membership;
use synod_core::command::{Command, Mode};
use synod_net::Net;
use synod_space::{MemberProgress, Space};
use synod_supervisor::Agents;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// While all members are reachable and unchanged, so many checks are skipped between two that read the space's state.
const MAX_SKIPPED_CHECKS: u32 = 10;
/// A connected node is gone after this time without a message, beyond the longest election timeout.
const SILENCE_MARGIN: Duration = Duration::from_millis(300);
/// A node without a connection is gone after this time.
const DISCONNECTED_TIMEOUT: Duration = Duration::from_millis(300);
/// The interval at which a node checks whether it still holds its agents.
const OWN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Checks whether this node still holds the agents that it runs, and claims them again if they are free.
pub(crate) async fn check_own_agents(spaces: Weak<Spaces>, agents: Agents) {
    let mut ticks = tokio::time::interval(OWN_CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let Some(spaces) = spaces.upgrade() else { return };
        for space in spaces.all().into_values() {
            // A space with one member has no standbys.
            if space.membership().members().len() > 1 {
                agents.check_held(&space).await;
            }
        }
    }
}

/// Releases the agents of nodes that are gone, in all spaces that this node leads.
pub(crate) async fn release_agents(spaces: Weak<Spaces>, network: Weak<Network>) {
    let mut ticks = tokio::time::interval(CHECK_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut idle_spaces: BTreeMap<[u8; 32], Idle> = BTreeMap::new();
    loop {
        ticks.tick().await;
        let Some((spaces, network)) = spaces.upgrade().zip(network.upgrade()) else { return };
        let Some(net) = network.joined() else { continue };
        let silence = 2 * spaces.opener.election_timeout + SILENCE_MARGIN;
        let spaces = spaces.all();
        idle_spaces.retain(|id, _| spaces.values().any(|space| space.id() == *id));
        for space in spaces.into_values() {
            if space.leader().role == "leader" && space.membership().members().len() > 1 {
                let idle = idle_spaces.entry(space.id()).or_default();
                release(net, &space, idle, silence).await;
            }
        }
    }
}

/// The result of the last check of a space.
#[derive(Default)]
struct Idle {
    /// The index of the last change of the members, if there was nothing to release.
    since: Option<u64>,
    /// The checks that have been skipped since.
    skipped: u32,
}

/// Releases the agents of nodes that are gone or no longer members.
async fn release(net: &Net, space: &Space, idle: &mut Idle, silence: Duration) {
    let membership = space.membership();
    let reachable = reachable_nodes(net, space, &membership, silence);
    let is_complete = reachable.len() == membership.members().len();
    if is_complete
        && idle.since == Some(membership.changed_at())
        && idle.skipped < MAX_SKIPPED_CHECKS
    {
        idle.skipped += 1;
        return;
    }
    let look = space.read_state(move |state| {
        let held = state.agents().iter().filter(|(_, agent)| agent.mode == Mode::One);
        let held = held.filter_map(|(name, agent)| {
            let holder = agent.holder.as_ref().filter(|holder| !reachable.contains(*holder))?;
            Some((name.clone(), (agent.epoch, holder.clone())))
        });
        held.collect::<BTreeMap<_, _>>()
    });
    let held = look.await.unwrap_or_default();
    let since = (is_complete && held.is_empty()).then(|| membership.changed_at());
    *idle = Idle { since, skipped: 0 };
    // If this node itself was suspended or disconnected, all others seem gone, and its proposal could commit after they
    // are back. So it has to reach a quorum first, and then check again.
    if held.is_empty() || space.read_index().await.is_none() || space.leader().role != "leader" {
        return;
    }
    let reachable = reachable_nodes(net, space, &space.membership(), silence);
    for (agent, (epoch, holder)) in held {
        if reachable.contains(&holder) {
            continue;
        }
        tracing::info!("agent {agent}: node {holder} is gone; a standby may take over");
        drop(space.commit(&Command::Release { agent, epoch }).await);
    }
}

/// Returns the nodes of the members that are not gone.
fn reachable_nodes(
    net: &Net,
    space: &Space,
    membership: &Membership,
    silence: Duration,
) -> BTreeSet<String> {
    let reached = space.member_progress();
    let is_reachable = |id: &u64, peer: &[u8]| {
        reached.get(id).is_none_or(|reached| !is_gone(reached, net.is_connected(peer), silence))
    };
    let members = membership.members().iter();
    let reachable = members.filter(|(id, member)| is_reachable(id, &member.peer));
    reachable.map(|(_, member)| member.node.clone()).collect()
}

fn is_gone(reached: &MemberProgress, is_connected: bool, silence: Duration) -> bool {
    reached.silent >= if is_connected { silence } else { DISCONNECTED_TIMEOUT }
}
