//! `datagram_send/2` and `udp_send/2`. A datagram leaves the way that its destination was heard: by the agent's own
//! socket, or by the tunnel that has ordered the destination's datagram, on whichever node.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::echoes::{Said, fingerprint};
use synod_context::agent::conversations::{Event, Way};
use synod_context::agent::echoes::TOPIC;
use synod_context::agent::multicast_group::MulticastGroup;
use synod_context::{AgentHandle, Context};
use synod_core::apply::Effect;
use synod_core::datagrams::Datagram;
use synod_engines::ask::capability::ask_capability;
use synod_net::Net;
use synod_prolog::frame::{Cause, Trigger};
use synod_space::Space;
use synod_term::Term;
use synod_term::swi::{self, Swi};
use synod_udp_shim::tunnel::{AGENTS_PORT, ECHOES_PORT, needs_its_port};

const UNHEARD: &str =
    "an agent may send only to its groups, and to senders that it has recently heard on this node";
const TOO_OLD: &str = "the datagram from that address is too old to be answered";
/// What the agent's log and `status` say of echoes.
pub const ECHO: &str = "agents answer each other's datagrams, which could go on without end: let the handler \
    ignore answers, or send from a timer to go on with purpose";
/// After this time without an echo, the next one is logged again.
const ECHO_INTERVAL: Duration = Duration::from_secs(60);

/// Notes the datagrams among the triggers that an agent is about to handle.
pub fn note_heard(agent: &AgentHandle, triggers: &[Trigger]) {
    for (trigger, heard) in triggers.iter().filter_map(|it| Some((it, it.heard()?))) {
        let in_log = trigger.position().map(|at| Way::InLog((at.index, at.n)));
        let way = in_log.or_else(|| heard.group.parse().ok().map(Way::InMulticastGroup));
        if let Some((from, way)) = heard.from.parse().ok().zip(way) {
            agent.conversations.lock().heard.insert(from, way);
        }
    }
}

/// A datagram that an agent sends.
pub(super) struct Outgoing<'a> {
    pub(super) context: &'a Context,
    pub(super) agent: &'a AgentHandle,
    pub(super) to: &'a str,
    /// The datagram whose handler has asked for it.
    pub(super) cause: Option<Cause>,
}

impl Outgoing<'_> {
    /// Sends an encoded term. As SWI-Prolog does, the agent hears what it sends to its own multicast groups.
    pub(super) async fn send_term(&self, term: &[u8]) -> Result<(), String> {
        let term = Term::decode_spelled(term).map_err(|e| e.to_string())?;
        let bytes = swi::write(&Swi::Send(term)).map_err(|e| e.to_string())?;
        let Some(multicast) = self.agent.multicast_group(self.to) else {
            return self.send(&bytes).await;
        };
        let sent = self.by_socket(&multicast, multicast.address.into(), &bytes, false);
        sent.await.map_err(|e| e.to_string())
    }

    /// Sends bytes.
    pub(super) async fn send(&self, bytes: &[u8]) -> Result<(), String> {
        let Self { context, agent, .. } = *self;
        let to: SocketAddr = self.to.parse().map_err(|_| UNHEARD)?;
        let ordered = self.cause.as_ref().and_then(|it| Some((it, it.position.as_ref()?)));
        if let Some((cause, _)) = ordered {
            if agent.conversations.lock().is_own(cause.fingerprint) {
                return Ok(());
            }
            // All agents that send through tunnels have this port, so their circles could not be told from a timer's.
            if cause.port == AGENTS_PORT {
                self.count_echo();
                return Ok(());
            }
        }
        let in_log = |event| ordered_at(&agent.space, event).ok_or(TOO_OLD);
        let cause = ordered.map(|(_, at)| in_log((at.index, at.n))).transpose()?;
        let by_socket = async |multicast: Option<Arc<MulticastGroup>>| {
            let multicast = multicast.ok_or(UNHEARD)?;
            self.by_socket(&multicast, to, bytes, true).await.map_err(|e| e.to_string())
        };
        if let own @ Some(_) = agent.multicast_group(&to.to_string()) {
            return by_socket(own).await;
        }
        let heard = agent.conversations.lock().heard.get(&to);
        let answered = match (cause.filter(|it| [it.from, it.to].contains(&to)), heard) {
            (Some(cause), _) => Some(cause),
            (None, Some(Way::InMulticastGroup(of))) => {
                return by_socket(agent.multicast_group(&of.to_string())).await;
            }
            (None, _) if to.ip().is_multicast() || to.ip() == Ipv4Addr::BROADCAST => None,
            (None, Some(Way::InLog(event))) => Some(in_log(event)?),
            (None, None) => return Err(UNHEARD.to_owned()),
        };
        let (node, multicast) = answered.map_or((String::new(), to), |it| (it.by.node, it.to));
        let port = if needs_its_port(multicast, bytes) { multicast.port() } else { AGENTS_PORT };
        if !self.may_send((port, multicast), bytes, None, true) {
            return Ok(());
        }
        let payload = bytes.iter().copied().map(char::from).collect();
        let arguments = [node, multicast.to_string(), to.to_string(), payload].map(Term::string);
        let goal = Term::structure("tunnel_send", arguments).encode().map_err(|e| e.to_string())?;
        ask_capability(context, &agent.definition.name, &agent.space, &goal, None).await.map(drop)
    }

    async fn by_socket(
        &self,
        multicast: &MulticastGroup,
        to: SocketAddr,
        bytes: &[u8],
        is_unheard: bool,
    ) -> io::Result<()> {
        let address = SocketAddr::from(multicast.address);
        let has_multicast_port = needs_its_port(address, bytes);
        let port = if has_multicast_port { address } else { multicast.socket.local_addr()? }.port();
        if !self.may_send((port, address), bytes, Some(multicast), is_unheard) {
            return Ok(());
        }
        match has_multicast_port {
            true => multicast.spec.voice_at(port).map_err(io::Error::other)?.send_to(bytes, to),
            false => multicast.socket.send_to(bytes, to).await,
        }
        .map(drop)
    }

    /// Returns false for an echo. Tells other nodes what they need to find theirs. `is_unheard` keeps the agent from
    /// hearing the datagram itself.
    fn may_send(
        &self,
        (port, multicast): (u16, SocketAddr),
        bytes: &[u8],
        socket: Option<&MulticastGroup>,
        is_unheard: bool,
    ) -> bool {
        let said = Said { port, fingerprint: fingerprint(port, bytes) };
        // Devices send from the multicast group's port, too.
        let port_of = |it: &Cause| if it.port == multicast.port() { 0 } else { it.port };
        let cause =
            self.cause.as_ref().map(|it| Said { port: port_of(it), fingerprint: it.fingerprint });
        let verdict = {
            let mut own = self.agent.conversations.lock();
            if is_unheard {
                own.sent.insert(said.fingerprint, ());
            }
            let stores_nothing = own.stores_nothing;
            let sender = own.senders.entry(port).or_default();
            self.context.echoes.judge(sender, (said, cause), stores_nothing)
        };
        // Notes may be lost, as datagrams are.
        for note in &verdict.notes {
            if let Some(MulticastGroup { socket, .. }) = socket {
                drop(
                    socket
                        .try_send_to(&note.encode(), SocketAddr::new(multicast.ip(), ECHOES_PORT)),
                );
            }
            let net = self.context.net().filter(|_| !note.has_fingerprints());
            if let Some(bridge) = net.as_deref().and_then(Net::bridge) {
                drop(bridge.publish(TOPIC, &note.encode()));
            }
        }
        if verdict.is_echo {
            self.count_echo();
        }
        !verdict.is_echo
    }

    fn count_echo(&self) {
        let mut own = self.agent.conversations.lock();
        own.echoes += 1;
        if own.last_echo.replace(Instant::now()).is_none_or(|at| at.elapsed() >= ECHO_INTERVAL) {
            self.agent.log.line("warning", &format!("nothing was sent to {}: {ECHO}", self.to));
        }
    }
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
