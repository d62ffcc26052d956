//! Notices that an agent which a live goal has called starts, stops, moves or loads a program. No fact changes then, and the
//! log does not say when a node's goals switch to a program. So each node that has a part in a call gives the agent a stamp,
//! and tells when that is outdated.

use crate::Context;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;
use synod_bridge::PeerId;
use synod_engine_client::goal::Reports;
use synod_engine_client::goal::reads::Callee;
use synod_net::Place;
use synod_remote::call::with_timeout;
use synod_remote::sources::{WATCH, Watch};
use synod_remote::stream::CallStream;
use synod_space::Space;
use tokio::time::sleep;

/// How often a node compares a stamp. That takes no engine and sends nothing.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a callee counts as unchanged if its node cannot be asked.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Notes for a live goal that it is about to depend on an agent.
pub async fn note(context: &Context, space: &Space, agent: &str, reports: &Reports) {
    if let Some(reads) = reports.reads.as_ref().filter(|it| !it.has_callee(agent, &context.node)) {
        let stamp = stamp(context, space, agent).await;
        reads.add_callee(Callee { agent: agent.to_owned(), node: context.node.clone(), stamp });
    }
}

/// Returns a hash of this node's copy of an agent, and of the claims of all its instances. Only this process compares it.
async fn stamp(context: &Context, space: &Space, agent: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    let name = agent.split('@').next().unwrap_or(agent).to_owned();
    if let Some(here) = context.agent(&name) {
        let (engines, status) = (&here.side_engines, &here.status);
        (engines.id, engines.replacements.load(SeqCst), engines.program()).hash(&mut hasher);
        (status.is_running(), status.is_alive()).hash(&mut hasher);
    }
    let with_claims = space.read_state(move |state| {
        let claims = state.agents().iter().filter(|(it, _)| it.split('@').next() == Some(&name));
        claims.for_each(|(_, it)| (it.epoch, &it.holder).hash(&mut hasher));
        hasher.finish()
    });
    with_claims.await.unwrap_or_default()
}

/// Waits until an agent has another stamp on this node.
pub async fn changed_here(context: &Context, space: &Space, agent: &str, old: u64) {
    loop {
        sleep(CHECK_INTERVAL).await;
        if context.is_stopping() || stamp(context, space, agent).await != old {
            return;
        }
    }
}

/// Waits until a callee has changed, or may have.
pub async fn changed(context: &Context, space: &Space, callee: &Callee) {
    if callee.node == context.node {
        changed_here(context, space, &callee.agent, callee.stamp).await;
    } else if changed_elsewhere(context, space, callee).await.is_none() {
        sleep(RETRY_INTERVAL).await;
    }
}

/// Returns `None` if the callee's node cannot be asked, or is gone.
async fn changed_elsewhere(context: &Context, space: &Space, callee: &Callee) -> Option<()> {
    let (net, membership) = (context.net()?, space.membership());
    let member = membership.members().values().rev().find(|it| it.node == callee.node)?;
    let place = Place { peer: PeerId::from_bytes(&member.peer).ok()?, node: callee.node.clone() };
    let membership_proofs = net.tokens_for(place.peer, |it| it.is(space));
    let watch = Watch {
        membership_proofs,
        space: space.id(),
        agent: callee.agent.clone(),
        stamp: callee.stamp,
    };
    let mut stream = CallStream::new(net.open_to(&place, WATCH).await.ok()?);
    drop(net);
    with_timeout(stream.send(&[watch.encode()])).await.ok()?;
    stream.receive().await.ok().map(drop)
}
