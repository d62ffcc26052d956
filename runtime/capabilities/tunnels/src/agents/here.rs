//! Sends datagrams of agents from this host.

use crate::running::Shared;
use crate::table::Table;
use crate::{Running, origins};
use std::net::SocketAddr;
use std::sync::Arc;
use synod_bridge::PeerId;
use synod_space::Space;
use synod_udp_shim::network::Mode;
use synod_udp_shim::tunnel::{AGENTS_PORT, needs_its_port};
use synod_udp_shim::{AgentDatagram, Interface, Unsent, Voice};

pub(super) const NO_TUNNEL: &str = "the agent has not joined this group, and no tunnel orders the group into the agent's \
    space: run the agent with `--multicast`, or add a tunnel with `--order`";

/// A tunnel of this node by which agents may send.
pub(super) struct Exit {
    shared: Arc<Shared>,
    group: SocketAddr,
    /// None if the route decides.
    interfaces: Vec<String>,
}

impl Exit {
    /// Finds the tunnel for a group and the agents of a space, which run on a peer or else on this node.
    pub(super) fn find(
        table: &Table,
        space: &Space,
        group: SocketAddr,
        peer: Option<PeerId>,
    ) -> Result<Self, String> {
        let exit = {
            let all = table.lock();
            let running = all.values().find(|it| orders(it, space, group)).ok_or(NO_TUNNEL)?;
            let interfaces = match running.request.capture.as_deref() == Some(Mode::Lo.name()) {
                true => vec!["lo".to_owned()],
                false => running.request.lans.clone(),
            };
            Self { shared: Arc::clone(&running.open.as_ref()?.shared), group, interfaces }
        };
        // Only a node that has the tunnel proves its key, and the agent's node needs no tunnel.
        if !exit.shared.admitted.has_key() && peer.is_some_and(|peer| !exit.shared.allows(peer)) {
            let name = exit.shared.name();
            return Err(format!("the agent's node is not among the peers of the tunnel {name}"));
        }
        Ok(exit)
    }

    /// Sends datagrams in their order. Returns those that were given up.
    pub(super) fn send(&self, datagrams: &[AgentDatagram]) -> Vec<Unsent> {
        let way = |it: &AgentDatagram| (it.to, self.port_of(it));
        let runs = datagrams.chunk_by(|a, b| way(a) == way(b));
        runs.filter_map(|run| self.send_run(run).err()).collect()
    }

    fn port_of(&self, one: &AgentDatagram) -> u16 {
        if needs_its_port(self.group, &one.bytes) { self.group.port() } else { AGENTS_PORT }
    }

    /// Sends datagrams that have one destination and one source port.
    fn send_run(&self, run: &[AgentDatagram]) -> Result<(), Unsent> {
        let (Some(first), Some(ordering)) = (run.first(), &self.shared.ordering) else {
            return Ok(());
        };
        let (port, payloads) =
            (self.port_of(first), Vec::from_iter(run.iter().map(|it| &*it.bytes)));
        let unsent = |why: String| Unsent { count: run.len(), to: first.to, why };
        let open =
            |interface| Voice::open(self.group, interface, port).map_err(|e| unsent(e.to_string()));
        let unheard =
            || format!("the tunnel {} has not heard that sender lately", self.shared.name());
        let to = match first.is_for_group() {
            true => first.to,
            false => ordering.actual_source(first.to).ok_or_else(|| unsent(unheard()))?,
        };
        // A box passes nothing of its own programs from one of its LANs to another, and an address of IPv6 may be one of
        // any LAN.
        if first.is_for_group() || to.is_ipv6() {
            let send = |interface| open(interface)?.send(to, &payloads);
            let sent = self.interfaces.iter().map(|it| send(Interface::Name(it.as_str().into())));
            return sent.reduce(Result::or).unwrap_or_else(|| send(Interface::ByRoute));
        }
        // A socket at the group's own port is not kept, since the group's datagrams would queue there.
        if port != AGENTS_PORT {
            return open(Interface::ByRoute)?.send(to, &payloads);
        }
        let mut kept = ordering.voice.lock();
        let voice = kept.take().filter(|it| it.group() == self.group);
        kept.insert(voice.map_or_else(|| open(Interface::ByRoute), Ok)?).send(to, &payloads)
    }
}

fn orders(running: &Running, space: &Space, group: SocketAddr) -> bool {
    running.open.as_ref().is_ok_and(|it| origins::orders(it, space) && it.shared.carries(group))
}
