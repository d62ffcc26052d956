//! Metrics of the tunnels.

use super::types::TunnelInfo;
use synod_capability::{Kind, Metric, Metrics};

const TUNNELS: &[Metric<TunnelInfo>] = &[
    ("up", Kind::Gauge, "Whether it could be opened.", |t| {
        Some(f64::from(u8::from(t.capture != "none")))
    }),
    ("peers", Kind::Gauge, "Peers with which it carries.", |t| Some(t.peers.len() as f64)),
    ("peers_open", Kind::Gauge, "Peers that datagrams can go to now.", |t| {
        Some(t.peers.iter().filter(|peer| peer.open).count() as f64)
    }),
    ("captured_datagrams_total", Kind::Counter, "Datagrams captured here.", |t| {
        Some(t.captured.datagrams as f64)
    }),
    ("captured_bytes_total", Kind::Counter, "Bytes that they carried.", |t| {
        Some(t.captured.bytes as f64)
    }),
    ("received_datagrams_total", Kind::Counter, "Datagrams of peers accepted.", |t| {
        Some(t.received.datagrams as f64)
    }),
    ("received_bytes_total", Kind::Counter, "Bytes that they carried.", |t| {
        Some(t.received.bytes as f64)
    }),
    ("ordered_datagrams_total", Kind::Counter, "Datagrams captured here that are events.", |t| {
        Some(t.order.as_ref()?.datagrams as f64)
    }),
    ("ordered_bytes_total", Kind::Counter, "Bytes that they carried.", |t| {
        Some(t.order.as_ref()?.bytes as f64)
    }),
    ("order_waiting", Kind::Gauge, "Datagrams on their way to be events.", |t| {
        Some(t.order.as_ref()?.waiting as f64)
    }),
    ("lans_forwarded", Kind::Gauge, "LANs for which this node is the forwarder.", |t| {
        (!t.lans.is_empty())
            .then(|| t.lans.iter().filter(|lan| lan.role == "forwarder").count() as f64)
    }),
    ("aliases", Kind::Gauge, "Addresses that far devices have on its LANs.", |t| {
        (!t.lans.is_empty())
            .then(|| t.lans.iter().map(|lan| lan.aliases.len()).sum::<usize>() as f64)
    }),
    ("stand_ins", Kind::Gauge, "Sockets that stand in for sources of other nodes.", |t| {
        Some(t.stand_ins as f64)
    }),
    ("sources", Kind::Gauge, "Sources of this host that may be answered.", |t| {
        Some(t.sources as f64)
    }),
];

pub(super) fn write(out: &mut Metrics, tunnels: &[TunnelInfo]) {
    out.family("tunnel", TUNNELS, tunnels, |tunnel| vec![("tunnel", &tunnel.name)]);
    if !tunnels.is_empty() {
        labelled(out, tunnels);
    }
}

/// Adds the metrics that have another label besides the tunnel's name.
fn labelled(out: &mut Metrics, tunnels: &[TunnelInfo]) {
    let name = "synod_tunnel_dropped_datagrams_total";
    out.head(name, Kind::Counter, "Datagrams dropped, by the reason.");
    for tunnel in tunnels {
        for (reason, n) in &tunnel.drops {
            out.value(name, &[("tunnel", &tunnel.name), ("reason", reason)], *n as f64);
        }
    }
    let name = "synod_tunnel_time_seconds";
    out.head(name, Kind::Gauge, "Time of a datagram in this node that so many did not exceed.");
    for tunnel in tunnels {
        for (quantile, us) in [("0.5", tunnel.p50_us), ("0.99", tunnel.p99_us)] {
            let Some(us) = us else { continue };
            let labels = [("tunnel", &*tunnel.name), ("quantile", quantile)];
            out.value(name, &labels, us as f64 / 1e6);
        }
    }
}
