//! Duplicate identities: two processes with the same key, as when a data folder was copied and both copies run. The
//! first one stays connected, and the second one is rejected.

use super::probe::{CHECK_INTERVAL, Probe};
use super::{DISCONNECT_DELAY, Node};
use crate::conn::{Conn, ConnState};
use crate::event::Event;
use crate::frame::{Hello, Kind, Lane};
use libp2p::Multiaddr;
use libp2p::swarm::ConnectionId;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the first process may take to answer the probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Duplicates {
    newcomers: Vec<Newcomer>,
    /// Rejected connections and when to close them.
    rejected: Vec<(Instant, ConnectionId)>,
}

/// A connection of a process whose identity another connected process has.
#[derive(Debug)]
struct Newcomer {
    conn: Arc<Conn>,
    hello: Hello,
    /// The address of the first process.
    first: Multiaddr,
    /// Of the first process, which counts as dead if none could be sent.
    probe: Option<Probe>,
}

impl Duplicates {
    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        let check = (!self.newcomers.is_empty()).then_some(now + CHECK_INTERVAL);
        self.rejected.iter().map(|(at, _)| *at).chain(check).min()
    }
}

impl Node {
    /// Probes the first of two processes with one identity. Either it has ended, and its connection has yet to break,
    /// or a data folder was copied.
    pub(super) fn probe_first(&mut self, first: &Conn, conn: &Arc<Conn>, hello: &Hello) {
        self.duplicates.newcomers.push(Newcomer {
            conn: Arc::clone(conn),
            hello: hello.clone(),
            first: first.address.clone(),
            probe: Probe::send(first, PROBE_TIMEOUT),
        });
    }

    /// Rejects newcomers whose first process is alive, and replaces the connections of dead ones.
    pub(super) fn resolve_duplicates(&mut self, now: Instant) {
        for mut newcomer in std::mem::take(&mut self.duplicates.newcomers) {
            let is_connected = self.swarm.behaviour().links.conn(newcomer.conn.id).is_some();
            match newcomer.probe.as_mut().map_or(Some(false), |probe| probe.is_alive(now)) {
                None => self.duplicates.newcomers.push(newcomer),
                Some(true) if is_connected => self.reject(&newcomer, now),
                Some(false) if is_connected => self.handle_restart(&newcomer.conn, now),
                Some(_) => {}
            }
        }
        for (_, id) in self.duplicates.rejected.extract_if(.., |(at, _)| *at <= now) {
            self.swarm.close_connection(id);
        }
    }

    fn reject(&mut self, newcomer: &Newcomer, now: Instant) {
        let conn = &newcomer.conn;
        self.report_same_identity(conn.peer, Some(conn.address.clone()));
        if let Some(dial) = self.dials.remove(&conn.id) {
            self.fail_dial(dial, "another process with its identity is connected");
        }
        if newcomer.hello.supports_duplicate() {
            conn.set_state(ConnState::Rejected);
            // If the queue is full, the connection ends without a reason.
            let _ =
                conn.send(Lane::Urgent, Kind::Duplicate, newcomer.first.to_string().into_bytes());
        }
        self.duplicates.rejected.push((now + DISCONNECT_DELAY, conn.id));
    }

    /// Reports that a peer rejects this process, because another one with its identity is connected there.
    pub(super) fn handle_rejection(&mut self, conn: &Conn, address: &[u8]) {
        if conn.state() == ConnState::Open {
            let other = std::str::from_utf8(address).ok().and_then(|address| address.parse().ok());
            self.deliver.deliver(Event::RejectedAsDuplicate { by: conn.peer, other });
        }
    }
}
