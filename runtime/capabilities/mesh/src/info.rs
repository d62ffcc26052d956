//! Descriptions of networks for the control API.

use super::claim::Claim;
use super::config::Guest;
use super::plane::{Path, PeerStats, Reason};
use super::running::{Running, shared};
use super::types::{NetworkGuest, NetworkInfo, NetworkPeer};
use std::net::SocketAddr;
use std::time::Duration;
use synod_udp_shim::network::dropped_by;

/// Describes a network that is open.
pub(crate) fn info(running: &Running) -> NetworkInfo {
    let stats = running.worker.plane().stats();
    let members = running.members();
    let peer = |claim: &Claim| {
        let of = stats.get(&claim.key).cloned().unwrap_or_default();
        let PeerStats { path: found, handshake, latency, bytes: (sent, received), .. } = of;
        let (path, relay) = named(found.map(|(path, _)| path), &members);
        let guests = claim.routes.iter().filter(|range| range.overlaps(&running.address));
        NetworkPeer {
            node: claim.node.clone(),
            peer: claim.peer.to_string(),
            address: claim.ip().to_string(),
            ipv6: running.ipv6_of(claim.peer).to_string(),
            routes: shared(&claim.routes, running).map(|range| range.to_string()).collect(),
            guests: guests.map(|guest| guest.address.to_string()).collect(),
            path,
            relay,
            path_seconds: found.map(|(_, since)| since.elapsed().as_secs()),
            silent: of.silent.iter().map(SocketAddr::to_string).collect(),
            relay_only: running.relay_only.lock().contains(&claim.peer),
            narrow: of.is_narrow,
            other_key: of.has_other_key,
            latency_us: latency.map(micros),
            session_seconds: handshake.map(|since| since.as_secs()),
            sent,
            received,
        }
    };
    let with_stats = |it: &Guest| guest(it, it.public_key().and_then(|key| stats.get(&key)));
    let guests = running.guests.lock().iter().map(with_stats).collect();
    let drops = running.worker.drops();
    drops.raise_to(Reason::DeviceFull, dropped_by(&running.config.device()).unwrap_or(0));
    NetworkInfo {
        name: running.config.name.clone(),
        space: running.config.space.clone(),
        address: running.address.to_string(),
        ipv6: if running.has_ipv6 { running.ipv6.address.to_string() } else { String::new() },
        device: running.config.device(),
        port: running.config.port,
        routes: running.config.ranges.clone(),
        accepts: running.config.accepts,
        relay_only: running.config.relay_only,
        open: true,
        drops: drops.by_name(),
        peers: members.iter().map(peer).collect(),
        guests,
        remarks: running.trouble().into_iter().collect(),
    }
}

pub(crate) fn guest(guest: &Guest, stats: Option<&PeerStats>) -> NetworkGuest {
    NetworkGuest {
        name: guest.name.clone(),
        address: guest.address.to_string(),
        key: guest.key.clone(),
        session_seconds: stats.and_then(|stats| stats.handshake).map(|since| since.as_secs()),
    }
}

/// Returns the address of a direct path, or the name of the node that relays.
pub(crate) fn named(path: Option<Path>, members: &[Claim]) -> (Option<String>, Option<String>) {
    match path {
        Some(Path::Direct(at)) => (Some(at.to_string()), None),
        Some(Path::Relayed(by)) => {
            let relay = members.iter().find(|claim| claim.key == by);
            (None, relay.map(|claim| claim.node.clone()))
        }
        Some(Path::Stream) => (Some("stream".to_owned()), None),
        None => (None, None),
    }
}

pub(crate) fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
