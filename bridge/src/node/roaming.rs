//! Changes of this host's addresses, as when a laptop moves to another network.
//!
//! Nothing ends the connections from an address that is gone, and libp2p does not say which these are. So all are probed,
//! which is quicker than waiting for missed beacons.

use super::Node;
use super::probe::{CHECK_INTERVAL, Probe};
use crate::address::host;
use crate::conn::Conn;
use crate::journal::Kind;
use libp2p::Multiaddr;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a peer may take to answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// The connections that have not answered yet.
#[derive(Debug, Default)]
pub(super) struct Suspects(Vec<(Arc<Conn>, Probe)>);

impl Suspects {
    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        (!self.0.is_empty()).then_some(now + CHECK_INTERVAL)
    }
}

/// Whether other hosts may be reached from an address. Each container that starts or ends brings a link-local one.
fn leads_outside(address: &Multiaddr) -> bool {
    host(address).is_some_and(|ip| match ip {
        IpAddr::V4(ip) => !ip.is_loopback(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    })
}

impl Node {
    /// Dials at once whom this host has failed to reach from its other addresses.
    pub(super) fn handle_new_address(&mut self, address: &Multiaddr) {
        if leads_outside(address) {
            self.policy.forget_failures();
            self.dial_at = Instant::now();
        }
    }

    pub(super) fn handle_lost_address(&mut self, address: &Multiaddr) {
        if !leads_outside(address) {
            return;
        }
        for conn in self.peers.all().iter().flat_map(|first| self.peers.all_with(&first.peer)) {
            // Each listener reports the same loss.
            if !self.suspects.0.iter().any(|(other, _)| other.id == conn.id) {
                self.suspects
                    .0
                    .extend(Probe::send(&conn, PROBE_TIMEOUT).map(|probe| (conn, probe)));
            }
        }
    }

    /// Closes the connections that have not answered in time.
    pub(super) fn resolve_suspects(&mut self, now: Instant) {
        self.suspects.0.retain_mut(|(conn, probe)| {
            let is_alive = probe.is_alive(now);
            if is_alive == Some(false) && self.swarm.close_connection(conn.id) {
                let why = "no answer since this host has lost an address";
                self.journal.add(Kind::Disconnected, Some(conn.peer), Some(&conn.address), why);
            }
            is_alive.is_none()
        });
    }
}
