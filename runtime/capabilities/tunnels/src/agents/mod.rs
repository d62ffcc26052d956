//! The datagrams of agents (`datagram_send/2`). A tunnel that orders into a space lets the agents of that space send to the
//! tunnel's groups, and to the sources that the tunnel has ordered.
//!
//! The node that has captured a question sends the answer, as any program of that host would. So the agent's own node needs
//! no tunnel, and the answer needs no alias or stand-in.

mod here;
mod message;
mod relay;

pub(super) use relay::{Relay, STREAM};

use crate::carried::Carried;
use crate::table::Table;
use here::{Exit, NO_TUNNEL};
use std::net::SocketAddr;
use std::sync::Arc;
use synod_bridge::{Lane, PeerId};
use synod_net::{Net, Place};
use synod_space::Space;
use synod_store::folder::LOCAL;
use synod_udp_shim::{AgentDatagram, Unsent};

/// Sends datagrams of an agent of a space. Returns those that were given up.
pub(super) async fn send(
    table: &Table,
    relay: &Relay,
    net: Option<Arc<Net>>,
    space: &Space,
    datagrams: &[AgentDatagram],
) -> Vec<Unsent> {
    let mut unsent = Vec::new();
    let is_alike = |a: &AgentDatagram, b: &AgentDatagram| {
        (&a.capturer, a.group, a.is_for_group()) == (&b.capturer, b.group, b.is_for_group())
    };
    for run in datagrams.chunk_by(is_alike) {
        unsent.extend(send_run(table, relay, net.as_ref(), space, run).await);
    }
    unsent
}

/// The same for datagrams that leave by one tunnel of one node.
async fn send_run(
    table: &Table,
    relay: &Relay,
    net: Option<&Arc<Net>>,
    space: &Space,
    run: &[AgentDatagram],
) -> Vec<Unsent> {
    let Some(first) = run.first() else { return Vec::new() };
    let exit = Exit::find(table, space, first.group, None);
    let send_here = || match &exit {
        Ok(exit) => exit.send(run),
        Err(why) => Vec::from_iter(Unsent::all(run, why)),
    };
    let is_here = (first.is_for_group() && exit.is_ok()) || space.name() == LOCAL;
    let Some(net) = net.filter(|_| !is_here) else { return send_here() };
    let mut unsent = Vec::from_iter(Unsent::all(run, NO_TUNNEL));
    // Members may have the same name. Each sends only to the sources that it has ordered itself.
    for place in senders(net, space, first.capturer.as_deref(), first.group) {
        let left = match place.peer == net.me() {
            true => send_here(),
            false => Vec::from_iter(relay.send(net, place, space.id(), run).await),
        };
        if !unsent.is_empty() {
            unsent = left;
        }
        if unsent.is_empty() && first.is_for_group() {
            break;
        }
    }
    unsent
}

/// The members of a space with a name. Without a name, those whose records say that they carry a group.
fn senders(net: &Net, space: &Space, node: Option<&str>, group: SocketAddr) -> Vec<Place> {
    let membership = space.membership();
    let all = membership.members().values().filter_map(|member| {
        Some(Place { peer: PeerId::from_bytes(&member.peer).ok()?, node: member.node.clone() })
    });
    if let Some(node) = node {
        return all.filter(|place| place.node == node).collect();
    }
    let carries = |items: &[String]| {
        items.iter().filter_map(|name| Carried::find(items, name)).any(|it| it.has(group))
    };
    let mut all: Vec<_> = all
        .filter(|it| net.nodes().record_of(it.peer).is_some_and(|it| carries(&it.tunnels)))
        .collect();
    // The record of a node outlasts the node, so connected nodes come first.
    all.sort_by_cached_key(|it| {
        net.bridge().and_then(|bridge| bridge.free(it.peer, Lane::Normal)).is_none()
    });
    all
}
