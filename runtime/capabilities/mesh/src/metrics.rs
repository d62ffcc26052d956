//! Metrics of the networks.

use super::types::NetworkInfo;
use synod_capability::{Kind, Metric, Metrics};

const NETWORKS: &[Metric<NetworkInfo>] = &[
    ("up", Kind::Gauge, "Whether its device is open.", |n| Some(f64::from(u8::from(n.open)))),
    ("peers", Kind::Gauge, "The other members.", |n| Some(n.peers.len() as f64)),
    ("peers_reached", Kind::Gauge, "Members that were heard of lately.", |n| {
        Some(n.peers.iter().filter(|peer| peer.is_reached()).count() as f64)
    }),
    ("sent_bytes_total", Kind::Counter, "Bytes sent to members.", |n| {
        Some(n.peers.iter().map(|peer| peer.sent as f64).sum())
    }),
    ("received_bytes_total", Kind::Counter, "Bytes received from members.", |n| {
        Some(n.peers.iter().map(|peer| peer.received as f64).sum())
    }),
];

pub(super) fn write(out: &mut Metrics, networks: &[NetworkInfo]) {
    out.family("network", NETWORKS, networks, |network| vec![("network", &network.name)]);
    if networks.is_empty() {
        return;
    }
    let name = "synod_network_dropped_packets_total";
    out.head(name, Kind::Counter, "Packets dropped, by the reason.");
    for network in networks {
        for (reason, n) in &network.drops {
            out.value(name, &[("network", &network.name), ("reason", reason)], *n as f64);
        }
    }
}
