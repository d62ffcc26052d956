//! Receives from the multicast groups of an agent, and makes triggers of the datagrams.

use parking_lot::Mutex;
use std::io;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::AsFd;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use synod_agent_core::heard;
use synod_api::{Code, ErrorBody, error};
use synod_context::agent::conversations::Conversations;
use synod_context::agent::mailbox::Mailbox;
use synod_context::agent::status::Status;
use synod_context::{AgentHandle, Context};
use synod_engine_client::log::AgentLog;
use synod_prolog::frame::Trigger;
use synod_space::Space;
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::tunnel::{ECHOES_PORT, Origin};
use synod_udp_shim::{Join, JoinSpec, MAX_DATAGRAM_BYTES};
use tokio::net::UdpSocket;

/// Joins the multicast groups that these specs name, such as `239.0.0.2:20005%lo`, or listens to broadcast. A monitor can
/// also open low ports, and set large buffers.
pub(crate) fn open(specs: &[String], monitor: Option<&Monitor>) -> Result<Vec<Join>, ErrorBody> {
    let open = |text: &String| {
        let spec: JoinSpec =
            text.parse().map_err(|e| error(Code::Multicast, format!("--multicast {text}: {e}")))?;
        let monitor = monitor.filter(|monitor| monitor.ended().is_none());
        let joined = Join::open_all(&spec, |spec| match monitor {
            Some(monitor) => monitor.join(spec),
            None => Join::open(spec),
        });
        joined.map_err(|e| error(Code::Multicast, format!("--multicast {text}: {e}")))
    };
    let all = specs.iter().map(open).collect::<Result<Vec<_>, _>>()?;
    Ok(all.into_iter().flatten().collect())
}

/// Returns the socket of a membership.
pub(crate) fn socket_of(join: &Join) -> io::Result<UdpSocket> {
    UdpSocket::from_std(join.as_fd().try_clone_to_owned()?.into())
}

/// Receives what other nodes of the segment say of their agents' answers.
pub(crate) async fn follow_echoes(spec: JoinSpec, context: Weak<Context>) {
    let at = SocketAddrV4::new(*spec.group().ip(), ECHOES_PORT);
    let join = Join::open(&JoinSpec::new(at, spec.interface().clone())).map_err(io::Error::other);
    let socket = match join.and_then(|it| socket_of(&it)) {
        Ok(socket) => socket,
        Err(e) => return tracing::warn!("echoes with agents of other nodes go unnoticed: {e}"),
    };
    let mut buffer = [0; 2048];
    loop {
        let Ok((len, from)) = socket.recv_from(&mut buffer).await else { continue };
        let Some(context) = context.upgrade() else { return };
        context.echoes.receive(&buffer[..len], Some(from.port()));
    }
}

/// The way from a socket for one multicast group to an agent's mailbox.
pub(crate) struct Ear {
    multicast: SocketAddrV4,
    context: Weak<Context>,
    space: Space,
    mailbox: Weak<Mailbox>,
    status: Weak<Status>,
    log: Arc<AgentLog>,
    conversations: Arc<Mutex<Conversations>>,
}

impl Ear {
    pub(crate) fn new(
        multicast: SocketAddrV4,
        agent: &AgentHandle,
        context: &Arc<Context>,
    ) -> Self {
        Self {
            multicast,
            context: Arc::downgrade(context),
            space: agent.space.clone(),
            mailbox: Arc::downgrade(&agent.mailbox),
            status: Arc::downgrade(&agent.status),
            log: Arc::clone(&agent.log),
            conversations: Arc::clone(&agent.conversations),
        }
    }

    /// Whether the agent runs on SWI-Prolog.
    pub(crate) fn is_swi(&self) -> bool {
        self.status.upgrade().is_some_and(|it| it.has_spellings.load(Ordering::Relaxed))
    }

    /// Returns the next datagram of a socket that the agent has not sent itself.
    pub(crate) async fn receive(
        &self,
        socket: &UdpSocket,
        buffer: &mut [u8; MAX_DATAGRAM_BYTES],
    ) -> (SocketAddr, Vec<u8>) {
        loop {
            // An error is about an earlier datagram, whose receiver is gone.
            let Ok((len, from)) = socket.recv_from(buffer).await else { continue };
            let fingerprint = synod_agent_core::echoes::fingerprint(from.port(), &buffer[..len]);
            if !self.conversations.lock().is_own(fingerprint) {
                return (from, buffer[..len].to_vec());
            }
        }
    }

    /// Delivers a datagram that was sent to the multicast group, or else to the agent alone.
    pub(crate) fn deliver(&self, from: SocketAddr, bytes: Vec<u8>, is_multicast: bool) {
        let Some((context, mailbox)) = self.context.upgrade().zip(self.mailbox.upgrade()) else {
            return;
        };
        let origin = match (from, context.capabilities.get()) {
            (SocketAddr::V4(from), Some(all)) => {
                all.origin(&self.space, self.multicast, *from.ip())
            }
            _ => None,
        };
        let own = || Origin { node: context.node.clone(), site: None, is_ordered: false };
        let Origin { node, site, is_ordered } = origin.unwrap_or_else(own);
        // The same handler gets it from the log.
        if is_multicast && is_ordered {
            return;
        }
        let names = [site.unwrap_or_else(|| node.clone()), node];
        let (heard, why) = heard([self.multicast.into(), from], names, bytes, self.is_swi());
        why.iter().for_each(|why| self.log.line("warning", why));
        mailbox.put(Trigger::Datagram { heard });
    }
}
