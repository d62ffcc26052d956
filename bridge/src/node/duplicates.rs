//! Duplicate identities: two processes with the same key, as when a data folder was copied and both copies run. The
//! first one stays connected, and the second one is rejected. A restarted peer looks the same until its old connection
//! breaks, so the first process is probed. The owner calls [`Duplicates::resolve`] by [`Duplicates::due`].

use super::dialing::Dialer;
use super::probe::{CHECK_INTERVAL, Probe};
use super::refusals::Refusals;
use super::{DISCONNECT_DELAY, Swarm, disconnect};
use crate::conn::{Conn, ConnState, Peers};
use crate::frame::{Kind, Lane};
use crate::stats::Counters;
use libp2p::swarm::ConnectionId;
use libp2p::{Multiaddr, PeerId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the first process may take to answer the probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The boot numbers of a peer that are remembered, to detect one that returns.
const MAX_BOOTS: usize = 8;
/// The peers whose boot numbers are remembered.
const MAX_BOOTED_PEERS: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Duplicates {
    /// The boot numbers of each peer, the latest last.
    boots: HashMap<PeerId, Vec<u64>>,
    newcomers: Vec<Newcomer>,
    /// Rejected connections and when to close them.
    rejected: Vec<(Instant, ConnectionId)>,
}

/// A connection of a process whose identity another connected process has.
#[derive(Debug)]
struct Newcomer {
    conn: Arc<Conn>,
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

    /// Records the boot number of a peer. Returns whether the peer had another one since: then there are two processes.
    pub(super) fn record_boot(&mut self, peers: &Peers, peer: PeerId, boot: u64) -> bool {
        if self.boots.len() >= MAX_BOOTED_PEERS && !self.boots.contains_key(&peer) {
            self.boots.retain(|peer, _| peers.get(peer).is_some());
        }
        let boots = self.boots.entry(peer).or_default();
        let known = boots.iter().position(|known| *known == boot);
        let has_returned = known.is_some_and(|at| at + 1 < boots.len());
        if let Some(at) = known {
            boots.remove(at);
        }
        boots.push(boot);
        if boots.len() > MAX_BOOTS {
            boots.remove(0);
        }
        has_returned
    }

    /// Probes the first of two processes with one identity. Either it has ended, and its connection has yet to break,
    /// or a data folder was copied.
    pub(super) fn probe_first(&mut self, first: &Conn, conn: &Arc<Conn>) {
        self.newcomers.push(Newcomer {
            conn: Arc::clone(conn),
            first: first.address.clone(),
            probe: Probe::send(first, PROBE_TIMEOUT),
        });
    }

    /// Rejects newcomers whose first process is alive, and replaces the connections of dead ones.
    pub(super) fn resolve(
        &mut self,
        swarm: &mut Swarm,
        dialer: &mut Dialer,
        refusals: &mut Refusals,
        counters: &Counters,
        now: Instant,
    ) {
        for mut newcomer in std::mem::take(&mut self.newcomers) {
            let is_connected = swarm.behaviour().links.conn(newcomer.conn.id).is_some();
            match newcomer.probe.as_mut().map_or(Some(false), |probe| probe.is_alive(now)) {
                None => self.newcomers.push(newcomer),
                Some(true) if is_connected => self.reject(dialer, refusals, &newcomer, now),
                Some(false) if is_connected => {
                    handle_restart(swarm, dialer, counters, &newcomer.conn, now)
                }
                Some(_) => {}
            }
        }
        for (_, id) in self.rejected.extract_if(.., |(at, _)| *at <= now) {
            swarm.close_connection(id);
        }
    }

    fn reject(
        &mut self,
        dialer: &mut Dialer,
        refusals: &mut Refusals,
        newcomer: &Newcomer,
        now: Instant,
    ) {
        let conn = &newcomer.conn;
        refusals.report_same_identity(conn.peer, Some(conn.address.clone()));
        dialer.abandon(conn.id, "another process with its identity is connected");
        conn.set_state(ConnState::Rejected);
        // If the queue is full, the connection ends without a reason.
        let _ = conn.send(Lane::Urgent, Kind::Duplicate, newcomer.first.to_string().into_bytes());
        self.rejected.push((now + DISCONNECT_DELAY, conn.id));
    }
}

/// Closes all connections with a peer whose process was replaced by another one. The gossip router would take the
/// new process for the old one and send it no subscriptions.
fn handle_restart(
    swarm: &mut Swarm,
    dialer: &mut Dialer,
    counters: &Counters,
    conn: &Conn,
    now: Instant,
) {
    counters.add(&counters.restarts, 1);
    tracing::info!("{} was restarted: reconnecting", conn.peer);
    dialer.abandon(conn.id, "it was restarted: reconnecting");
    disconnect(swarm, conn.peer);
    dialer.wake(now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_boot_number_that_returns_shows_two_processes_and_a_new_one_does_not() {
        let (mut duplicates, peers, peer) =
            (Duplicates::default(), Peers::default(), PeerId::random());
        let returned = [1, 1, 2, 2, 1].map(|boot| duplicates.record_boot(&peers, peer, boot));
        assert_eq!(returned, [false, false, false, false, true]);
    }
}
