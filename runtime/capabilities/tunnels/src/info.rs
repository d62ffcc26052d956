//! The state of a tunnel in the control API.

use super::request::idle_timeout;
use super::{Open, Running, remarks};
use crate::types::{TunnelInfo, TunnelRequest, TunnelTraffic};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use synod_udp_shim::network::{Mode, Network};

/// The capture of a tunnel that serves LANs.
const LAN: &str = "lan";

pub(super) fn info(running: &Running) -> TunnelInfo {
    let TunnelRequest { name, groups, ports, broadcast, lo, tcp, ttl, space, .. } =
        running.request.clone();
    let mut info = TunnelInfo {
        name,
        groups,
        ports,
        broadcast,
        lo,
        tcp,
        capture: "none".to_owned(),
        space,
        open: running.request.open,
        key: None,
        lans: Vec::new(),
        rules: running.request.rules.clone(),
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
        site: running.request.site.clone(),
        remarks: Vec::new(),
    };
    let Open { shared, network, lans, .. } = match &running.open {
        Ok(open) => open,
        Err(why) => return TunnelInfo { remarks: vec![why.clone()], ..info },
    };
    let status = shared.status();
    let traffic = |traffic: synod_udp_shim::tunnel::Traffic| TunnelTraffic {
        datagrams: traffic.datagrams,
        bytes: traffic.bytes,
    };
    info.capture = network.as_ref().map_or(LAN, |network| network.mode().name()).to_owned();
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
    info.remarks =
        network.iter().flat_map(Network::current_remarks).chain(status.remarks).collect();
    info.remarks.extend(shared.admitted.trouble().map(|why| why.message));
    info.remarks.extend(shared.keyless());
    info.remarks.extend(shared.differences());
    info.remarks.extend(shared.detours());
    info.remarks.extend(shared.ordering.as_ref().and_then(|ordering| ordering.warning()));
    info.remarks.extend(shared.ordering.as_ref().and_then(|ordering| ordering.after_kill.clone()));
    info.remarks.extend(remarks::away(&status.peers));
    info.peers = status.peers;
    // The probes are those of all tunnels of the node.
    if network.as_ref().is_none_or(|network| network.mode() != Mode::Mirror) {
        info.peers.iter_mut().for_each(|peer| peer.direct = None);
    }
    if let Some(lans) = lans {
        lans.describe(&mut info);
    }
    info
}
