//! `datagram_send/2`. A datagram leaves the way that its destination was heard: by the agent's own socket, or by the
//! tunnel that has ordered the destination's datagram, on whichever node.

use crate::agent::conversations::{Event, Heard};
use crate::agent::udp_group::Group;
use crate::ask::capability::ask_capability;
use crate::context::{AgentHandle, Context};
use std::io;
use std::net::SocketAddrV4;
use synod_api::lock;
use synod_core::apply::Effect;
use synod_core::datagrams::{Datagram, Endpoint};
use synod_prolog::frame::{Position, Trigger};
use synod_space::Space;
use synod_term::Term;
use synod_udp_shim::tunnel::{AGENTS_PORT, needs_its_port};

const UNHEARD: &str =
    "an agent may send only to its groups, and to senders that it has recently heard on this node";
const TOO_OLD: &str = "the datagram from that address is too old to be answered";

/// Notes the datagrams among the triggers that an agent is about to handle.
pub(crate) fn note_heard(agent: &AgentHandle, triggers: &[Trigger]) {
    for trigger in triggers {
        let (group, from) = match trigger {
            Trigger::Datagram { group, port, from, .. }
            | Trigger::OrderedDatagram { group, port, from, .. } => {
                (group.parse().map(|ip| SocketAddrV4::new(ip, *port)), from)
            }
            Trigger::Udp { scope, from, .. } | Trigger::OrderedUdp { scope, from, .. } => {
                (scope.parse(), from)
            }
            _ => continue,
        };
        let (Ok(group), Ok(from)) = (group, from.parse::<SocketAddrV4>()) else { continue };
        let heard =
            trigger.position().map_or(Heard::InGroup(group), |at| Heard::InLog((at.index, at.n)));
        lock(&agent.conversations).heard.insert(from, heard);
    }
}

/// Sends a datagram. `cause` is the ordered datagram whose handler has asked for that.
pub(super) async fn send(
    context: &Context,
    agent: &AgentHandle,
    to: &str,
    bytes: &[u8],
    cause: Option<Position>,
) -> Result<(), String> {
    let to = to.parse::<SocketAddrV4>().map_err(|e| e.to_string())?;
    let space = &agent.space;
    let cause = cause.map(|at| ordered_at(space, (at.index, at.n)).ok_or(TOO_OLD)).transpose()?;
    // An answer to an agent's datagram could be answered again, without end.
    if let Some(Datagram { from, bytes, .. }) = &cause
        && (from.port == AGENTS_PORT || lock(&agent.conversations).is_echo(from.port, bytes))
    {
        return Ok(());
    }
    if let Some(group) = agent.group(&to.to_string()) {
        return by_socket(agent, &group, to, bytes).await.map_err(|e| e.to_string());
    }
    let is_group = to.ip().is_multicast() || to.ip().is_broadcast();
    let endpoint = Endpoint { ip: to.ip().octets(), port: to.port() };
    let heard = lock(&agent.conversations).heard.get(&to);
    let answered = match (cause.filter(|it| [it.from, it.to].contains(&endpoint)), heard) {
        (Some(cause), _) => Some(cause),
        (None, Some(Heard::InGroup(group))) => {
            let group = agent.group(&group.to_string()).ok_or(UNHEARD)?;
            return by_socket(agent, &group, to, bytes).await.map_err(|e| e.to_string());
        }
        (None, _) if is_group => None,
        (None, Some(Heard::InLog(event))) => Some(ordered_at(space, event).ok_or(TOO_OLD)?),
        (None, None) => return Err(UNHEARD.to_owned()),
    };
    if is_group && needs_its_port(to.into(), bytes) {
        lock(&agent.conversations).sent_from(to.port(), bytes);
    }
    let (node, group) = answered.map_or((String::new(), endpoint), |it| (it.node, it.to));
    let payload = bytes.iter().copied().map(char::from).collect();
    let arguments = [node, group.to_string(), to.to_string(), payload].map(Term::string);
    let goal = Term::structure("tunnel_send", arguments).encode().map_err(|e| e.to_string())?;
    ask_capability(context, &agent.definition.name, space, &goal, None).await.map(drop)
}

async fn by_socket(
    agent: &AgentHandle,
    group: &Group,
    to: SocketAddrV4,
    bytes: &[u8],
) -> io::Result<()> {
    let note = |port| lock(&agent.conversations).sent_from(port, bytes);
    if needs_its_port(group.address.into(), bytes) {
        let socket = group.spec.voice_at(group.address.port()).map_err(io::Error::other)?;
        note(group.address.port());
        return socket.send_to(bytes, to).map(drop);
    }
    note(group.socket.local_addr()?.port());
    group.socket.send_to(bytes, to).await.map(drop)
}

/// An ordered datagram, while the feed has it. The trigger lacks the node that has captured the datagram.
fn ordered_at(space: &Space, (index, n): Event) -> Option<Datagram> {
    let changes = space.feed().changes_after(index.checked_sub(1)?, 0)?.changes;
    let change = changes.first().filter(|change| change.index == index)?;
    match change.effects.iter().find(|(number, _)| *number == n)? {
        (_, Effect::Emitted { event }) => Datagram::read(&change.by, event),
        _ => None,
    }
}
