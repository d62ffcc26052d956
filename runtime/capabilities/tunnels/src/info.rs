//! The state of a tunnel in the control API.

use super::request::idle_timeout;
use super::{Open, Running, remarks};
use crate::types::{TunnelInfo, TunnelRequest, TunnelTraffic};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

pub(super) fn info(running: &Running) -> TunnelInfo {
    let TunnelRequest { name, groups, ports, broadcast, lo, tcp, ttl, .. } =
        running.request.clone();
    let mut info = TunnelInfo {
        name,
        groups,
        ports,
        broadcast,
        lo,
        tcp,
        capture: "none".to_owned(),
        by_gossip: false,
        ttl,
        idle_ms: idle_timeout(&running.request).as_millis() as u64,
        address: Ipv4Addr::UNSPECIFIED,
        peers: Vec::new(),
        captured: TunnelTraffic::default(),
        received: TunnelTraffic::default(),
        drops: BTreeMap::new(),
        stand_ins: 0,
        sources: 0,
        p50_us: None,
        p99_us: None,
        order: None,
        remarks: Vec::new(),
    };
    let Open { shared, network, .. } = match &running.open {
        Ok(open) => open,
        Err(why) => return TunnelInfo { remarks: vec![why.clone()], ..info },
    };
    let status = shared.status();
    let traffic = |traffic: synod_udp_shim::tunnel::Traffic| TunnelTraffic {
        datagrams: traffic.datagrams,
        bytes: traffic.bytes,
    };
    info.capture = network.mode().to_string();
    info.by_gossip = shared.topic().is_used();
    info.address = status.address;
    info.captured = traffic(status.counters.out);
    info.received = traffic(status.counters.received);
    let drops = status.counters.drops.iter();
    info.drops = drops.map(|(reason, count)| (reason.name().to_owned(), *count)).collect();
    if let Some(ordering) = &shared.ordering {
        info.order = Some(ordering.info());
        info.drops.extend(ordering.drops());
    }
    info.stand_ins = status.stand_ins as u64;
    info.sources = status.sources as u64;
    info.p50_us = shared.latency.quantile(0.5);
    info.p99_us = shared.latency.quantile(0.99);
    info.remarks = network.current_remarks().into_iter().chain(status.remarks).collect();
    info.remarks.extend(shared.differences());
    info.remarks.extend(shared.detours());
    info.remarks.extend(shared.ordering.as_ref().and_then(|ordering| ordering.warning()));
    info.remarks.extend(remarks::away(&status.peers));
    info.peers = status.peers;
    // The probes are those of all tunnels of the node.
    if network.mode() != synod_udp_shim::network::Mode::Mirror {
        info.peers.iter_mut().for_each(|peer| peer.direct = None);
    }
    info
}
