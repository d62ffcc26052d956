//! The datagrams of agents (`datagram_send/2`). A tunnel that orders into a space lets the agents of that space send to the
//! tunnel's groups, and to the sources that the tunnel has ordered.
//!
//! The node that has captured a question sends the answer, as any program of that host would. So the agent's own node needs
//! no tunnel, and the answer needs no alias or stand-in.

mod relay;

pub(super) use relay::{Queues, STREAM, serve};

use crate::carried::Carried;
use crate::table::Table;
use crate::{Running, origins};
use relay::Outgoing;
use std::net::SocketAddr;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_bridge::{Lane, PeerId};
use synod_capability::{Call, Host, text_of};
use synod_net::{Net, Place};
use synod_space::Space;
use synod_store::folder::LOCAL;
use synod_term::Term;
use synod_udp_shim::network::Mode;
use synod_udp_shim::tunnel::{AGENTS_PORT, needs_its_port};
use synod_udp_shim::{Interface, JoinSpec, voice_v6};

const NO_TUNNEL: &str = "the agent has not joined this group, and no tunnel orders the group into the agent's space: \
                         run the agent with `--multicast`, or add a tunnel with `--order`";

/// Solves `tunnel_send(Node, Group, To, Bytes)`. Node has captured what is answered, and is empty if nothing is.
pub(super) async fn send(
    table: &Table,
    queues: &Queues,
    host: &dyn Host,
    call: Call,
) -> Result<(), ErrorBody> {
    let failed = |why: String| error(Code::Multicast, why);
    let (node, one) =
        read_goal(&call).ok_or_else(|| failed("tunnel_send: invalid arguments".to_owned()))?;
    let space = &call.space;
    let is_here =
        one.is_for_group() && table.lock().values().any(|it| orders(it, space, one.group));
    if is_here || space.name() == LOCAL {
        return send_here(table, space, None, &one).map_err(failed);
    }
    let net = host.net().await?;
    let mut result = Err(NO_TUNNEL.to_owned());
    // Members may have the same name. Each sends only to the sources that it has ordered itself.
    for place in senders(&net, space, node, one.group) {
        result = result.or(match place.peer == net.me() {
            true => send_here(table, space, None, &one),
            false => queues.send(&net, place, &one),
        });
        if result.is_ok() && one.is_for_group() {
            break;
        }
    }
    result.map_err(failed)
}

/// Sends from this host, for an agent of a space that runs on a peer or on this node.
fn send_here(
    table: &Table,
    space: &Space,
    peer: Option<PeerId>,
    one: &Outgoing,
) -> Result<(), String> {
    let (shared, interfaces) = {
        let all = table.lock();
        let running = all.values().find(|it| orders(it, space, one.group)).ok_or(NO_TUNNEL)?;
        let interfaces = match running.request.capture.as_deref() == Some(Mode::Lo.name()) {
            true => vec!["lo".to_owned()],
            false => running.request.lans.clone(),
        };
        (Arc::clone(&running.open.as_ref()?.shared), interfaces)
    };
    if peer.is_some_and(|peer| !shared.allows(peer)) {
        return Err(format!(
            "the agent's node is not among the peers of the tunnel {}",
            shared.name()
        ));
    }
    let port = if needs_its_port(one.group, &one.bytes) { one.group.port() } else { AGENTS_PORT };
    let send = |interface, to: SocketAddr| {
        let socket = match one.group {
            SocketAddr::V4(group) => JoinSpec::new(group, interface).voice_at(port),
            SocketAddr::V6(_) => voice_v6(&interface, port),
        };
        let socket = socket.map_err(|e| e.to_string())?;
        socket.send_to(&one.bytes, to).map(drop).map_err(|e| e.to_string())
    };
    let on_each = || {
        let sent = interfaces.iter().map(|it| send(Interface::Name(it.as_str().into()), one.to));
        sent.reduce(Result::or).unwrap_or_else(|| send(Interface::ByRoute, one.to))
    };
    if !one.is_for_group() {
        return match shared.ordering.as_ref().is_some_and(|it| it.has_source(one.to)) {
            // An address of IPv6 may be one of any LAN.
            true if one.to.is_ipv6() => on_each(),
            true => send(Interface::ByRoute, shared.actual_source(one.to)),
            false => Err(format!("the tunnel {} has not heard that sender lately", shared.name())),
        };
    }
    // A box passes nothing of its own programs from one of its LANs to another.
    on_each()
}

fn orders(running: &Running, space: &Space, group: SocketAddr) -> bool {
    running.open.as_ref().is_ok_and(|it| origins::orders(it, space) && it.shared.carries(group))
}

/// The members of a space with a name. Without a name, those whose records say that they carry a group.
fn senders(net: &Net, space: &Space, node: &str, group: SocketAddr) -> Vec<Place> {
    let membership = space.membership();
    let all = membership.members().values().filter_map(|member| {
        Some(Place { peer: PeerId::from_bytes(&member.peer).ok()?, node: member.node.clone() })
    });
    if !node.is_empty() {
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

fn read_goal(call: &Call) -> Option<(&str, Outgoing)> {
    let Term::Compound(_, arguments) = &call.goal else { return None };
    let [node, group, to, bytes] =
        <&[Term; 4]>::try_from(&arguments[..]).ok()?.each_ref().map(text_of);
    let bytes = bytes.chars().map(|c| u8::try_from(c).ok()).collect::<Option<_>>()?;
    let (group, to) = (group.parse().ok()?, to.parse().ok()?);
    Some((node, Outgoing { space: call.space.id(), group, to, bytes }))
}
