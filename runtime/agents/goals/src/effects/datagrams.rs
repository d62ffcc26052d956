//! `datagram_send/2` and `udp_send/2`. A datagram leaves the way that its destination was heard: by the agent's own
//! socket, or by the tunnel that has ordered the destination's datagram, on whichever node.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_agent_core::echoes::{Said, fingerprint};
use synod_context::agent::conversations::Way;
use synod_context::agent::echoes::TOPIC;
use synod_context::agent::multicast_group::MulticastGroup;
use synod_context::{AgentHandle, Context};
use synod_net::Net;
use synod_prolog::frame::{Cause, Trigger};
use synod_term::Term;
use synod_term::swi::{self, Swi};
use synod_udp_shim::tunnel::{AGENTS_PORT, ECHOES_PORT, needs_its_port};
use synod_udp_shim::{AgentDatagram, Unsent};

const UNHEARD: &str =
    "an agent may send only to its groups, and to senders that it has recently heard on this node";
/// What the agent's log and `status` say of echoes.
pub const ECHO: &str = "agents answer each other's datagrams, which could go on without end: let the handler \
    ignore answers, or send from a timer to go on with purpose";
/// After this time without an echo, the next one is logged again.
const ECHO_INTERVAL: Duration = Duration::from_secs(60);

/// Notes the datagrams among the triggers that an agent is about to handle.
pub fn note_heard(agent: &AgentHandle, triggers: &[Trigger]) {
    let mut conversations = agent.conversations.lock();
    for (trigger, heard) in triggers.iter().filter_map(|it| Some((it, it.heard()?))) {
        let capturer = trigger.position().map(|_| heard.node.as_str().into());
        conversations.heard.insert(heard.from, Way { group: heard.group, capturer });
    }
}

/// The datagrams that one run of an agent sends. Those for tunnels leave together, at [`Self::flush`].
pub(super) struct Outbox<'a> {
    context: &'a Context,
    agent: &'a AgentHandle,
    for_tunnels: Vec<AgentDatagram>,
}

impl<'a> Outbox<'a> {
    pub(super) fn new(context: &'a Context, agent: &'a AgentHandle) -> Self {
        Self { context, agent, for_tunnels: Vec::new() }
    }

    /// Sends bytes, in the handler of a datagram or elsewhere.
    pub(super) async fn send(&mut self, to: SocketAddr, bytes: Vec<u8>, cause: Option<Cause>) {
        let Self { context, agent, .. } = *self;
        match (Outgoing { context, agent, to, cause }).send(bytes).await {
            Ok(left) => self.for_tunnels.extend(left),
            Err(why) => self.give_up(1, &to.to_string(), &why),
        }
    }

    /// Sends an encoded term. As SWI-Prolog does, the agent hears what it sends to its own multicast groups.
    pub(super) async fn send_term(&mut self, scope: &str, term: &[u8], cause: Option<Cause>) {
        let Self { context, agent, .. } = *self;
        let term = Term::decode_spelled(term).map_err(|e| e.to_string());
        let bytes = term.and_then(|it| swi::write(&Swi::Send(it)).map_err(|e| e.to_string()));
        let sent = match (bytes, scope.parse()) {
            (Err(why), _) => Err(why),
            (Ok(_), Err(_)) => Err(UNHEARD.to_owned()),
            (Ok(bytes), Ok(to)) => {
                let Some(multicast) = agent.multicast_group(to) else {
                    return self.send(to, bytes, cause).await;
                };
                let outgoing = Outgoing { context, agent, to, cause };
                outgoing.by_socket(&multicast, &bytes, false).await.map_err(|e| e.to_string())
            }
        };
        if let Err(why) = sent {
            self.give_up(1, scope, &why);
        }
    }

    /// Hands the waiting datagrams to the tunnels.
    pub(super) async fn flush(&mut self) {
        let datagrams = std::mem::take(&mut self.for_tunnels);
        let unsent = match self.context.capabilities.get() {
            _ if datagrams.is_empty() => return,
            Some(all) => all.send_datagrams(&self.agent.space, &datagrams).await,
            None => {
                Vec::from_iter(Unsent::all(&datagrams, "the node has not started its tunnels yet"))
            }
        };
        unsent.iter().for_each(|it| self.give_up(it.count, &it.to.to_string(), &it.why));
    }

    fn give_up(&self, count: usize, to: &str, why: &str) {
        self.agent.conversations.lock().unsent.add(count, why);
        let more = if count > 1 { format!(" ({count} datagrams)") } else { String::new() };
        self.agent.log.line("error", &format!("nothing was sent to {to}: {why}{more}"));
    }
}

/// A datagram that an agent sends.
struct Outgoing<'a> {
    context: &'a Context,
    agent: &'a AgentHandle,
    to: SocketAddr,
    /// The datagram whose handler has asked for it.
    cause: Option<Cause>,
}

impl Outgoing<'_> {
    /// Sends bytes by the agent's own socket, or returns them as a datagram for a tunnel.
    async fn send(&self, bytes: Vec<u8>) -> Result<Option<AgentDatagram>, String> {
        let Self { agent, to, .. } = *self;
        let ordered = self.cause.as_ref().filter(|it| it.capturer.is_some());
        if let Some(cause) = ordered {
            if agent.conversations.lock().is_own(cause.fingerprint) {
                return Ok(None);
            }
            // All agents that send through tunnels have this port, so their circles could not be told from a timer's.
            if cause.from.port() == AGENTS_PORT {
                self.count_echo();
                return Ok(None);
            }
        }
        let by_socket = async |multicast: Option<Arc<MulticastGroup>>| {
            let multicast = multicast.ok_or(UNHEARD)?;
            self.by_socket(&multicast, &bytes, true).await.map(|()| None).map_err(|e| e.to_string())
        };
        if let own @ Some(_) = agent.multicast_group(to) {
            return by_socket(own).await;
        }
        let Way { group, capturer } = match ordered.filter(|it| [it.from, it.group].contains(&to)) {
            Some(it) => Way { group: it.group, capturer: it.capturer.as_deref().map(Arc::from) },
            None if to.ip().is_multicast() || to.ip() == Ipv4Addr::BROADCAST => {
                Way { group: to, capturer: None }
            }
            None => {
                let way = agent.conversations.lock().heard.get(&to).ok_or(UNHEARD)?;
                if way.capturer.is_none() {
                    return by_socket(agent.multicast_group(way.group)).await;
                }
                way
            }
        };
        let port = if needs_its_port(group, &bytes) { group.port() } else { AGENTS_PORT };
        let may_send = self.may_send((port, group), &bytes, None, true);
        Ok(may_send.then_some(AgentDatagram { capturer, group, to, bytes }))
    }

    async fn by_socket(
        &self,
        multicast: &MulticastGroup,
        bytes: &[u8],
        is_unheard: bool,
    ) -> io::Result<()> {
        let (to, address) = (self.to, SocketAddr::from(multicast.address));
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
        let port_of =
            |it: &Cause| if it.from.port() == multicast.port() { 0 } else { it.from.port() };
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
