//! Receives from the multicast groups of an agent, and makes triggers of the datagrams.

use super::conversations::Conversations;
use super::mailbox::Mailbox;
use crate::log::AgentLog;
use std::net::{SocketAddr, SocketAddrV4};
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex};
use synod_agent_core::{swi_message, swi_term};
use synod_api::{Code, ErrorBody, error, lock};
use synod_prolog::frame::Trigger;
use synod_term::Term;
use synod_term::swi::{Asked, Swi};
use synod_udp_shim::network::monitor::Monitor;
use synod_udp_shim::{Join, JoinSpec, MAX_DATAGRAM_BYTES};
use tokio::io::Interest;
use tokio::net::UdpSocket;

/// Joins the groups that these specs name, such as `239.0.0.2:20005%lo`, or listens to broadcast. A monitor can also open low ports, and set
/// large buffers.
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

/// Delivers captured datagrams to an agent, until its mailbox is gone. `on_request` receives requests of SWI-Prolog
/// as well: the sender, what a reply needs, and the term.
pub(crate) fn deliver(
    capture: Join,
    mailbox: &Arc<Mailbox>,
    log: &Arc<AgentLog>,
    conversations: &Arc<Mutex<Conversations>>,
    is_swi: impl Fn() -> bool + Send + 'static,
    on_request: impl Fn(SocketAddr, Asked, Term) + Send + 'static,
) {
    for warning in capture.warnings() {
        log.line("warning", &format!("{}: {warning}", capture.spec()));
    }
    let (mailbox, log) = (Arc::downgrade(mailbox), Arc::clone(log));
    let conversations = Arc::clone(conversations);
    tokio::spawn(async move {
        let socket = capture.as_fd().try_clone_to_owned().map(std::net::UdpSocket::from);
        let socket = match socket.and_then(UdpSocket::from_std) {
            Ok(socket) => socket,
            Err(e) => return log.line("error", &format!("{}: {e}", capture.spec())),
        };
        let mut buffer = Box::new([0; MAX_DATAGRAM_BYTES]);
        let group = capture.spec().group();
        loop {
            let taken = socket.async_io(Interest::READABLE, || {
                capture.try_recv(&mut buffer).map(|d| (d.source, d.bytes.to_vec()))
            });
            let Ok((from, bytes)) = taken.await else { continue };
            let Some(mailbox) = mailbox.upgrade() else { return };
            if lock(&conversations).is_echo(from.port(), &bytes) {
                continue;
            }
            if let Ok(Swi::Request { term, .. }) = swi_message(&bytes, is_swi())
                && let Ok(asked) = Asked::read(&bytes)
            {
                on_request(from, asked, term);
            }
            mailbox.put(trigger(&group, from.to_string(), bytes, is_swi(), &log));
        }
    });
}

/// Returns the trigger of a datagram: a term if SWI-Prolog's `udp_broadcast` sent it, else its bytes. If the term
/// cannot be read, the trigger has the bytes, and the agent's log the reason.
pub(crate) fn trigger(
    group: &SocketAddrV4,
    from: String,
    bytes: Vec<u8>,
    is_swi: bool,
    log: &AgentLog,
) -> Trigger {
    match swi_term(&bytes, is_swi) {
        Ok(Some(term)) => return Trigger::Udp { scope: group.to_string(), from, term },
        Ok(None) => {}
        Err(why) => log.line("warning", &format!("from {from}: {why}")),
    }
    Trigger::Datagram { group: group.ip().to_string(), port: group.port(), from, bytes }
}
