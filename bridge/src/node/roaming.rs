//! Changes of this host's addresses, as when a laptop moves to another network.
//!
//! Nothing ends the connections from an address that is gone, and libp2p does not say which these are. So all are probed,
//! which is quicker than waiting for missed beacons. The owner calls [`Suspects::resolve`] by [`Suspects::due`].

use super::Swarm;
use super::probe::{CHECK_INTERVAL, Probe};
use crate::address::host;
use crate::conn::{Conn, Peers};
use crate::journal::{Journal, Kind};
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

    pub(super) fn handle_lost_address(&mut self, peers: &Peers, address: &Multiaddr) {
        if !leads_outside(address) {
            return;
        }
        for conn in peers.all().iter().flat_map(|first| peers.all_with(&first.peer)) {
            // Each listener reports the same loss.
            if !self.0.iter().any(|(other, _)| other.id == conn.id) {
                self.0.extend(Probe::send(&conn, PROBE_TIMEOUT).map(|probe| (conn, probe)));
            }
        }
    }

    /// Closes the connections that have not answered in time.
    pub(super) fn resolve(&mut self, swarm: &mut Swarm, journal: &Journal, now: Instant) {
        self.0.retain_mut(|(conn, probe)| {
            let is_alive = probe.is_alive(now);
            if is_alive == Some(false) && swarm.close_connection(conn.id) {
                let why = "no answer since this host has lost an address";
                journal.add(Kind::Disconnected, Some(conn.peer), Some(&conn.address), why);
            }
            is_alive.is_none()
        });
    }
}

/// Whether other hosts may be reached from an address. Each container that starts or ends brings a link-local one.
pub(super) fn leads_outside(address: &Multiaddr) -> bool {
    host(address).is_some_and(|ip| match ip {
        IpAddr::V4(ip) => !ip.is_loopback(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    })
}
