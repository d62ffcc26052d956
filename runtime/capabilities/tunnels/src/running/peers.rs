//! The peers of a tunnel: those whose records in the directory name it, those that signal by UDP, and provisional ones.

use super::{Shared, State, Tunnel};
use crate::carried::Carried;
use crate::detours;
use crate::link::Link;
use crate::remarks;
use crate::transport::{IPV6, UDP};
use crate::udp::UdpPath;
use crate::way::SILENCE;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use synod_bridge::PeerId;
use synod_net::{Net, Place};
use synod_udp_shim::network::LocalAddresses;
use synod_udp_shim::tunnel::Reason;
use tokio::sync::Notify;
use tokio::time::sleep;

/// How often the peers are updated from the directory.
const UPDATE_INTERVAL: Duration = Duration::from_millis(500);
/// How long a peer that is lost is named.
const LOST_TIME: Duration = Duration::from_secs(24 * 60 * 60);
/// How often to check whether all peers have joined.
const JOINED_INTERVAL: Duration = Duration::from_millis(5);

impl Shared {
    /// Lets a peer take part that has sent a frame, at first provisionally if its record does not name the tunnel.
    pub(crate) fn admit(&self, peer: PeerId) -> Result<(), String> {
        let mut state = self.lock();
        let now = self.now();
        let is_known = state.links.values().any(|link| link.place.peer == peer);
        if !is_known && !state.provisional.admit(now, peer) {
            return Err("too many peers take part that are not in the directory".to_owned());
        }
        let added = state.tunnel.add_peer(now, &peer.to_bytes());
        match added {
            Ok(_) => self.update_reachability(&mut state.tunnel, [peer].into_iter()),
            Err(_) => state.provisional.remove(peer),
        }
        added.map(drop).map_err(|e| e.to_string())
    }

    /// Sets by which addresses applications here can reply to peers' hosts directly.
    fn update_reachability(&self, tunnel: &mut Tunnel, peers: impl Iterator<Item = PeerId>) {
        if !self.injector.delivers_on_interface() {
            return;
        }
        let (Some(net), Ok(own)) = (self.net.upgrade(), LocalAddresses::now()) else { return };
        for peer in peers {
            let mut addresses = net.host_addresses(peer);
            let mut listed = detours::listed_addresses(&net, peer);
            for addresses in [&mut addresses, &mut listed] {
                addresses.retain(|address| !own.contains((*address).into()));
            }
            let check = |host: &Ipv4Addr| self.reachability.check(&net, peer, *host, listed);
            let (is_reachable, proven) = addresses.first().map(check).unwrap_or_default();
            addresses.extend(proven);
            tunnel.reaches(&peer.to_bytes(), addresses, is_reachable);
        }
    }

    /// Notes that a peer has opened a stream to this node.
    pub(crate) fn add_inbound(&self, peer: PeerId) {
        self.lock().inbound.insert(peer);
    }

    /// Waits until all peers whose records name the tunnel send and receive frames, or have refused to.
    pub(crate) async fn joined(&self) {
        while !self.is_joined() {
            sleep(JOINED_INTERVAL).await;
        }
    }

    fn is_joined(&self) -> bool {
        let Some(net) = self.net.upgrade() else { return true };
        let peers = self.named_peers(&net);
        let state = self.lock();
        let is_open = |peer: PeerId| {
            state.links.values().any(|link| link.place.peer == peer && link.is_open())
        };
        let is_excluded = |peer: &PeerId| {
            state.links.values().any(|link| link.place.peer == *peer && link.is_excluded())
        };
        peers.into_iter().map(|place| place.peer).filter(|peer| !is_excluded(peer)).all(|peer| {
            is_open(peer) && state.inbound.contains(&peer) && self.reachability.is_known(peer)
        })
    }

    /// The peers that may take part and whose records name the tunnel. Signals stand in for a missing record.
    fn named_peers(&self, net: &Net) -> Vec<Place> {
        let mut peers = net.nodes().nodes_where(|record| record.tunnels.contains(&self.name));
        let heard: Vec<Place> = self.lock().heard.values().map(|it| it.place.clone()).collect();
        peers.extend(heard.into_iter().filter(|place| net.nodes().record_of(place.peer).is_none()));
        let allows = self.admitted.now();
        peers.retain(|place| allows(place.peer));
        peers
    }

    /// Names the nodes that have a tunnel of this name, but not its key.
    pub(crate) fn keyless(&self) -> Option<String> {
        let net = self.net.upgrade().filter(|_| self.admitted.has_key())?;
        let all = net.nodes().nodes_where(|record| record.tunnels.contains(&self.name));
        let others = all.iter().filter(|place| !self.admitted.is_proven(place.peer));
        let nodes: Vec<&str> = others.map(|place| &*place.node).collect();
        (!nodes.is_empty()).then(|| remarks::keyless(&self.name, &nodes))
    }

    /// Says which peers carry other groups or ports in their tunnel of this name.
    pub(crate) fn differences(&self) -> Vec<String> {
        let Some(net) = self.net.upgrade() else { return Vec::new() };
        let here = Carried::of(self.lock().tunnel.groups());
        let difference = |place: Place| {
            let there = Carried::find(&net.nodes().record_of(place.peer)?.tunnels, &self.name)?;
            here.difference(&place.node, &there)
        };
        self.named_peers(&net).into_iter().filter_map(difference).collect()
    }

    /// The groups at which the peers listen for beacons.
    pub(crate) fn beacon_groups(&self, net: &Net) -> BTreeSet<Ipv4Addr> {
        let group = |place: Place| {
            Carried::find(&net.nodes().record_of(place.peer)?.tunnels, &self.name)?.beacon_group()
        };
        self.named_peers(net).into_iter().filter_map(group).collect()
    }

    /// Says which peers are connected by another network than that of the applications.
    pub(crate) fn detours(&self) -> Vec<String> {
        // With the other captures, all sources have stand-ins anyway.
        let net = self.net.upgrade().filter(|_| self.injector.delivers_on_interface());
        let Some(net) = net else { return Vec::new() };
        let sources = self.source_addresses();
        let peers = self.named_peers(&net);
        peers.iter().filter_map(|place| detours::find(&net, place, &sources)).collect()
    }

    /// Whether a peer takes part.
    pub(crate) fn has_peer(&self, peer: PeerId) -> bool {
        self.lock().tunnel.has_peer(&peer.to_bytes())
    }

    fn update(&self, net: &Arc<Net>) {
        let named = self.named_peers(net);
        let (now, allows) = (self.now(), self.admitted.now());
        let mut state = self.lock();
        let State { tunnel, links, ipv6, inbound, heard, provisional, refused, lost, sockets } =
            &mut *state;
        heard.retain(|_, it| it.at.elapsed() < SILENCE);
        let is_named = |peer: &PeerId| named.iter().any(|place| place.peer == *peer);
        // Gossip may be late, so an open stream is kept: a peer that no longer has the tunnel ends it.
        let gone = links.extract_if(.., |_, link| {
            !allows(link.place.peer) || (!link.is_open() && !is_named(&link.place.peer))
        });
        for (_, link) in gone {
            tunnel.remove_peer(&link.place.peer.to_bytes());
            ipv6.remove(&link.place.peer);
            tunnel.count_drops(Reason::Queue, link.take_dropped());
            // The record of one that was never heard may have outlasted its tunnel.
            if inbound.contains(&link.place.peer) || link.is_stalled() {
                let (node, was_stalled) = (link.place.node.clone(), link.is_stalled());
                lost.insert(
                    link.place.peer,
                    super::Lost { node, since: Instant::now(), was_stalled, path: link.path() },
                );
            }
        }
        // A record without the tunnel says that the peer has given it up.
        lost.retain(|peer, it| {
            let may_return = net.nodes().record_of(*peer).is_none() || is_named(peer);
            allows(*peer) && may_return && it.since.elapsed() < LOST_TIME
        });
        refused.retain(|peer, _| is_named(peer));
        for place in named {
            // Its path is kept until the link has taken it over.
            let _returned = lost.remove(&place.peer);
            match tunnel.add_peer(now, &place.peer.to_bytes()) {
                Ok(address) => {
                    provisional.remove(place.peer);
                    let record = net.nodes().record_of(place.peer);
                    // A node that signals knows all of these.
                    let knows = |item: &str| match &record {
                        Some(record) => record.tunnels.iter().any(|it| it == item),
                        None => heard.contains_key(&place.peer),
                    };
                    let link = links.entry(address).or_insert_with(|| {
                        let (net, latency) = (self.net.clone(), Arc::clone(&self.latency));
                        Link::start(
                            &self.bridge_runtime,
                            net,
                            place.clone(),
                            latency,
                            &self.head(tunnel, 0),
                        )
                    });
                    link.set_udp(self.udp.as_ref().filter(|_| knows(UDP)), net);
                    match knows(IPV6) {
                        true => ipv6.insert(place.peer),
                        false => ipv6.remove(&place.peer),
                    };
                }
                Err(why) => {
                    let text = format!("{} does not take part: {why}", place.node);
                    refused.insert(place.peer, text);
                }
            }
        }
        links.values().for_each(Link::tick);
        lost.values().filter_map(|it| it.path.as_ref()).for_each(UdpPath::ask);
        self.update_reachability(tunnel, links.values().map(|link| link.place.peer));
        self.topic.set_peers(links.len());
        for peer in provisional.expire(now) {
            tunnel.remove_peer(&peer.to_bytes());
        }
        inbound.retain(|peer| tunnel.has_peer(&peer.to_bytes()));
        for stand_in in tunnel.expire(now) {
            sockets.remove(&stand_in);
        }
        self.update_replies(&mut state);
    }
}

/// Updates the peers at intervals, and when a peer's tunnels have changed, until the tunnel is closed.
pub(crate) async fn update_peers(shared: Arc<Shared>, peers_changed: Arc<Notify>) {
    let mut ticks = tokio::time::interval(UPDATE_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = peers_changed.notified() => {}
        }
        let Some(net) = shared.net.upgrade() else { return };
        shared.update(&net);
        drop(net);
        shared.topic.subscribe().await;
    }
}
