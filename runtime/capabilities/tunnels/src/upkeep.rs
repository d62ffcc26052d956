//! Upkeep of a tunnel's memberships, firewall rules and routes while the host's network changes, and the check for a
//! firewall that blocks tunnels.

use super::running::Shared;
use std::net::Ipv4Addr;
use std::sync::Arc;
use synod_udp_shim::network::{FirewallWatch, UPKEEP_INTERVAL, Upkeep, loopback_problem};
use tokio::task::spawn_blocking;

/// The group that the firewall is probed with.
const PROBE_GROUP: Ipv4Addr = Ipv4Addr::new(239, 255, 70, 83);

/// Restores a tunnel's changes to this host at intervals.
pub(super) async fn run(
    shared: Arc<Shared>,
    mut upkeep: Upkeep,
    firewall: Option<Arc<FirewallWatch>>,
) {
    let name = shared.name();
    let mut last = Vec::new();
    loop {
        tokio::time::sleep(UPKEEP_INTERVAL).await;
        let upheld = spawn_blocking(move || (upkeep.uphold(), upkeep)).await;
        // It fails only when the node stops.
        let Ok((warnings, returned)) = upheld else { return };
        upkeep = returned;
        // Each warning is logged once, not at each attempt.
        if warnings != last {
            warnings.iter().for_each(|warning| tracing::warn!("tunnel {name}: {warning}"));
        }
        last = warnings;
        watch_firewall(&shared, firewall.clone()).await;
    }
}

/// Finds out whether a firewall blocks what a tunnel delivers from its peers' hosts.
pub(super) async fn watch_firewall(shared: &Shared, firewall: Option<Arc<FirewallWatch>>) {
    let Some(firewall) = firewall else { return };
    let sources = shared.reached();
    for warning in spawn_blocking(move || firewall.update(&sources)).await.unwrap_or_default() {
        tracing::warn!("tunnel {}: {warning}", shared.name());
    }
}

/// Describes the firewall rule that blocks multicast on the loopback interface, if there is one.
pub(super) fn firewall() -> Option<String> {
    loopback_problem(PROBE_GROUP).ok().flatten()
}
