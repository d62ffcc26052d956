//! An open tunnel: captured datagrams are sent to its peers in frames, and those of peers are delivered on this host.
//! [`Tunnel`] decides what is carried. This module does the I/O.

mod boxes;
mod near;
mod peers;
mod receive;
mod signals;

use super::admitted::Admitted;
use super::link::{Link, Queued};
use super::ordering::Ordering;
use super::provisional::ProvisionalPeers;
use super::reachability::Reachability;
use super::remarks;
use super::transport::Topic;
use super::udp::{Udp, UdpPath};
use crate::types::TunnelPeer;
use near::{is_beacon, is_for_all};
use parking_lot::{Mutex, MutexGuard};
pub(super) use peers::update_peers;
pub(super) use receive::capture;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_api::histogram::Histogram;
use synod_bridge::PeerId;
use synod_net::{Net, Place};
use synod_udp_shim::network::{Captured, Foreign, Injector};
use synod_udp_shim::tunnel::segment::{Beacon, Segment};
use synod_udp_shim::tunnel::{
    Answer, Arrival, Carried, Frame, FrameWriter, Head, Ports, Reason, StandIn, Tunnel,
    TunnelCounters, needs_its_port, virtual_address, without_loopback,
};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::AbortHandle;

/// The state that a tunnel's tasks share.
pub(super) struct Shared {
    name: String,
    pub(super) admitted: Admitted,
    injector: Arc<Injector>,
    /// The ports at which peers may connect to programs of this host.
    tcp: Vec<Ports>,
    reachability: Arc<Reachability>,
    /// Set if captured datagrams also become events of a space.
    pub(super) ordering: Option<Arc<Ordering>>,
    topic: Topic,
    /// Set if frames may travel by UDP.
    udp: Option<Udp>,
    net: Weak<Net>,
    /// Datagrams are read and written on the bridge's thread, so that none is woken between a socket and the network.
    bridge_runtime: Handle,
    started: Instant,
    pub(super) latency: Arc<Histogram>,
    state: Mutex<State>,
    /// Buffers for reuse, at most one for each capturing task.
    spare: Mutex<Vec<Captured>>,
    /// The nodes on this host's network segment.
    segment: Mutex<Segment>,
    is_closed: watch::Sender<bool>,
}

struct State {
    tunnel: Tunnel,
    sockets: BTreeMap<StandIn, StandInSocket>,
    /// The senders to peers, by the peers' virtual addresses.
    links: BTreeMap<Ipv4Addr, Link>,
    /// The peers that accept frames with IPv6.
    ipv6: BTreeSet<PeerId>,
    /// The peers that have opened a stream to this node, or signalled it.
    inbound: BTreeSet<PeerId>,
    /// The peers that have lately sent signals by UDP.
    heard: BTreeMap<PeerId, signals::Heard>,
    provisional: ProvisionalPeers,
    /// Why a peer that has the tunnel does not take part.
    refused: BTreeMap<PeerId, String>,
    /// The peers that took part until their records expired.
    lost: BTreeMap<PeerId, Lost>,
}

/// A peer that is heard of no longer.
#[derive(Debug)]
struct Lost {
    node: String,
    since: Instant,
    /// A path that drops large packets also keeps the peer's record away, so this outlasts the link.
    was_stalled: bool,
    /// UDP may get through again although the nodes find no connection.
    path: Option<UdpPath>,
}

/// The socket of a stand-in, and the task that receives what applications send to it.
struct StandInSocket {
    socket: Arc<UdpSocket>,
    port: u16,
    receiver: AbortHandle,
}

impl Drop for StandInSocket {
    fn drop(&mut self) {
        self.receiver.abort();
    }
}

/// The part of [`TunnelInfo`](crate::TunnelInfo) that changes while the tunnel is open.
pub(super) struct Status {
    pub(super) counters: TunnelCounters,
    pub(super) address: Ipv4Addr,
    pub(super) stand_ins: usize,
    pub(super) sources: usize,
    pub(super) peers: Vec<TunnelPeer>,
    /// For the user: peers that do not take part, and what is in the way of applications.
    pub(super) remarks: Vec<String>,
}

impl Shared {
    pub(super) fn new(
        name: &str,
        admitted: Admitted,
        injector: Arc<Injector>,
        ordering: Option<Arc<Ordering>>,
        topic: Topic,
        net: &Arc<Net>,
        tunnel: Tunnel,
    ) -> Self {
        let bridge_runtime =
            net.bridge().map_or_else(Handle::current, |bridge| bridge.runtime().clone());
        let segment = Mutex::new(Segment::new(&net.me().to_bytes()));
        let state = State {
            tunnel,
            sockets: BTreeMap::new(),
            links: BTreeMap::new(),
            ipv6: BTreeSet::new(),
            inbound: BTreeSet::new(),
            heard: BTreeMap::new(),
            provisional: ProvisionalPeers::default(),
            refused: BTreeMap::new(),
            lost: BTreeMap::new(),
        };
        Self {
            name: name.to_owned(),
            admitted,
            injector,
            tcp: Vec::new(),
            reachability: Arc::default(),
            ordering,
            topic,
            udp: None,
            net: Arc::downgrade(net),
            bridge_runtime,
            started: Instant::now(),
            latency: Arc::new(crate::latency::latency()),
            state: Mutex::new(state),
            spare: Mutex::default(),
            segment,
            is_closed: watch::Sender::new(false),
        }
    }

    pub(super) fn with_tcp(self, tcp: Vec<Ports>) -> Self {
        Self { tcp, ..self }
    }

    pub(super) fn with_reachability(self, reachability: &Arc<Reachability>) -> Self {
        Self { reachability: Arc::clone(reachability), ..self }
    }

    /// Whether the tunnel carries TCP at this port.
    pub(super) fn has_tcp(&self, port: u16) -> bool {
        self.tcp.iter().any(|ports| ports.has(port))
    }

    /// The peer with a virtual address, and the network to reach it by.
    pub(super) fn peer_at(&self, address: Ipv4Addr) -> Option<(Arc<Net>, Place)> {
        let place = self.lock().links.get(&address).map(|link| link.place.clone());
        self.net.upgrade().zip(place)
    }

    /// The addresses of this host that applications have sent from.
    pub(super) fn source_addresses(&self) -> BTreeSet<Ipv4Addr> {
        self.lock().tunnel.source_addresses()
    }

    /// Whether the tunnel carries a group and port.
    pub(super) fn carries(&self, to: SocketAddr) -> bool {
        self.lock().tunnel.groups().contains(to)
    }

    /// The addresses of peers' hosts whose datagrams are delivered without stand-ins.
    pub(super) fn reached(&self) -> Vec<Ipv4Addr> {
        self.lock().tunnel.reached()
    }

    /// The virtual address of the peer that captures what a host sends, or what this host's segment does.
    pub(super) fn capturer_of(&self, host: Ipv4Addr) -> Option<Ipv4Addr> {
        let of_host = self.lock().tunnel.host_at(host);
        let of_box = self.segment().serving_box(self.now()).map(virtual_address);
        of_host.filter(|_| of_box.is_none()).or(of_box.filter(|_| !host.is_loopback()))
    }

    /// Ends the streams of peers.
    pub(super) fn close(&self) {
        self.is_closed.send_replace(true);
    }

    pub(super) fn topic(&self) -> &Topic {
        &self.topic
    }

    pub(super) fn bridge_runtime(&self) -> &Handle {
        &self.bridge_runtime
    }

    /// Waits until the tunnel is closed.
    pub(super) async fn closed(&self) {
        // It cannot fail, since `self` holds the sender.
        drop(self.is_closed.subscribe().wait_for(|is_closed| *is_closed).await);
    }

    pub(super) fn status(&self) -> Status {
        let mut state = self.lock();
        let deafness = self.deafness(&state);
        let State { tunnel, links, refused, lost, sockets, .. } = &mut *state;
        let dropped = links.values().map(Link::take_dropped).sum();
        tunnel.count_drops(Reason::Queue, dropped);
        let (now, segment) = (self.now(), self.segment());
        // A stream outlasts a cut by many seconds.
        let net = self.net.upgrade();
        let is_silent = |link: &Link| {
            !link.is_by_udp()
                && net.as_ref().is_some_and(|it| it.has_fallen_silent(link.place.peer))
        };
        let peer = |(address, link): (&Ipv4Addr, &Link)| TunnelPeer {
            peer: link.place.peer.to_string(),
            node: link.place.node.clone(),
            address: *address,
            open: link.is_open() && !link.is_excluded() && !is_silent(link),
            by_udp: link.is_by_udp(),
            refuses: link.is_excluded(),
            near: segment.neighbour(now, &link.place.peer.to_bytes()).is_some(),
            direct: self.reachability.last(link.place.peer),
        };
        let held = remarks::held_ports(tunnel.groups(), sockets.values().map(|one| one.port));
        let crowded =
            remarks::too_many_sources(tunnel.counters(), tunnel.sources(), tunnel.stand_ins());
        let excluding = links.values().filter(|link| link.is_excluded());
        let excluding = excluding.map(|link| remarks::excluded_by(&link.place.node));
        let stalled = links.values().filter(|link| link.is_stalled());
        let stalled = stalled
            .map(|link| &link.place.node)
            .chain(lost.values().filter(|it| it.was_stalled).map(|it| &it.node));
        Status {
            counters: tunnel.counters().clone(),
            address: tunnel.address(),
            stand_ins: tunnel.stand_ins(),
            sources: tunnel.sources(),
            peers: links.iter().map(peer).collect(),
            remarks: refused
                .values()
                .cloned()
                .chain(excluding)
                .chain(stalled.map(|node| remarks::stalled(node)))
                .chain(lost.values().map(|it| remarks::lost(&it.node, it.since.elapsed())))
                .chain(held)
                .chain(crowded)
                .chain(deafness)
                .chain(segment.served_by(now).map(remarks::served_by))
                .collect(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Notes a beacon whose signature was verified. Returns whether its node is new on the segment.
    pub(super) fn add_beacon(&self, beacon: &Beacon) -> bool {
        let now = self.now();
        self.segment().heard(now, beacon)
    }

    /// Notes that a beacon was sent which this node should hear, too.
    pub(super) fn expect_beacon(&self) {
        self.segment().said();
    }

    /// Whether the tunnel's options let a peer take part.
    pub(super) fn allows(&self, peer: PeerId) -> bool {
        self.admitted.now()(peer)
    }

    /// Counts a malformed frame.
    pub(super) fn count_malformed(&self) {
        self.lock().tunnel.count_drops(Reason::Malformed, 1);
    }

    /// Delivers a peer's frame to applications of this host.
    pub(super) fn deliver(self: &Arc<Self>, peer: PeerId, frame: &Frame<'_>) {
        self.deliver_unheard(peer, frame, false);
    }

    /// Delivers what this host has not received directly, on a segment that it shares with the peer.
    fn deliver_unheard(self: &Arc<Self>, peer: PeerId, frame: &Frame<'_>, is_gossiped: bool) {
        // The tasks that read the streams end a moment after the tunnel.
        if *self.is_closed.borrow() {
            return;
        }
        let id = peer.to_bytes();
        let now = self.now();
        let mut deliveries = Vec::with_capacity(frame.datagrams.len());
        let mut direct = Vec::new();
        let neighbour = self.heard_neighbour(peer, is_gossiped);
        let is_served = self.segment().served_by(now).is_some();
        {
            let mut state = self.lock();
            state.tunnel.set_boot(&id, frame.head.boot);
            if state.tunnel.has_reply_changes() {
                self.update_replies(&mut state);
            }
            for (nth, carried) in frame.datagrams.iter().enumerate() {
                if is_beacon(carried)
                    || (is_served && is_for_all(carried))
                    || neighbour.is_some_and(|it| self.was_heard(it, carried))
                {
                    state.tunnel.count_drops(Reason::Duplicate, 1);
                    continue;
                }
                let delivery = state.tunnel.received(now, &id, &frame.head, nth as u64, carried);
                let Carried { bytes, ttl, .. } = *carried;
                let delivery = match delivery {
                    None => continue,
                    Some(Arrival::Itself { source, to, is_led }) => {
                        direct.push(Foreign { source, to, bytes, ttl, is_led });
                        continue;
                    }
                    Some(Arrival::ByStandIn(delivery)) => delivery,
                };
                if let Some(closed) = delivery.close {
                    state.sockets.remove(&closed);
                }
                if let Some(at) = delivery.open {
                    match self.open(delivery.stand_in, at) {
                        Ok(socket) => drop(state.sockets.insert(delivery.stand_in, socket)),
                        Err(e) => {
                            tracing::warn!(
                                "tunnel {}: cannot open a stand-in's socket at {at}: {e}",
                                self.name
                            );
                            state.tunnel.remove_stand_in(delivery.stand_in);
                        }
                    }
                }
                match state.sockets.get(&delivery.stand_in) {
                    Some(found) => {
                        // Programs that use `lo` there use it here, too.
                        let is_by_lo =
                            state.tunnel.groups().has_lo() && carried.source.ip().is_loopback();
                        deliveries.push((
                            self.sender(found, carried),
                            (delivery.to, ttl, is_by_lo),
                            bytes,
                        ));
                    }
                    None => state.tunnel.count_drops(Reason::Undelivered, 1),
                }
            }
        }
        let is_same = |one: &(Arc<UdpSocket>, _, _),
                       other: &(Arc<UdpSocket>, (SocketAddr, u8, bool), _)| {
            Arc::ptr_eq(&one.0, &other.0) && one.1 == other.1
        };
        let mut failed = 0;
        for run in deliveries.chunk_by(is_same) {
            let bytes: Vec<&[u8]> = run.iter().map(|(_, _, bytes)| *bytes).collect();
            failed += match run[0] {
                (ref socket, (to, ttl, true), _) => {
                    self.injector.deliver(socket, (to, ttl), &bytes)
                }
                (ref socket, (to, ttl, false), _) => {
                    self.injector.deliver_as_on_segment(socket, (to, ttl), &bytes)
                }
            };
        }
        if !direct.is_empty() {
            failed += self.injector.deliver_from(&direct);
        }
        if failed > 0 {
            self.lock().tunnel.count_drops(Reason::Undelivered, failed);
        }
    }

    /// Delivers a gossiped frame.
    pub(super) fn deliver_gossiped(self: &Arc<Self>, peer: PeerId, frame: &Frame<'_>) {
        if self.has_peer(peer) || self.admit(peer).is_ok() {
            self.deliver_unheard(peer, frame, true);
        }
    }

    fn open(self: &Arc<Self>, stand_in: StandIn, at: SocketAddr) -> io::Result<StandInSocket> {
        let socket = self.injector.stand_in(at)?;
        let port = socket.local_addr()?.port();
        let inbound = tokio::net::UdpSocket::from_std(socket.try_clone()?)?;
        let receive = receive::replies(Arc::downgrade(self), stand_in, inbound);
        let receiver = tokio::spawn(receive).abort_handle();
        Ok(StandInSocket { socket: Arc::new(socket), port, receiver })
    }

    /// Returns the socket from which a stand-in sends a datagram.
    fn sender(&self, stand_in: &StandInSocket, carried: &Carried<'_>) -> Arc<UdpSocket> {
        let port = carried.source.port();
        let at_port = || {
            let address = stand_in.socket.local_addr().ok()?.ip();
            self.injector.sender_at(SocketAddr::new(address, port)).ok().map(Arc::new)
        };
        let is_needed = stand_in.port != port && needs_its_port(carried.source, carried.bytes);
        is_needed.then(at_port).flatten().unwrap_or_else(|| Arc::clone(&stand_in.socket))
    }

    /// Sends captured datagrams to the peers: those to groups, and replies to sources on other hosts. A batch is either
    /// IPv4 or IPv6.
    fn send_captured(&self, at: Instant, batch: &Captured) {
        let mut state = self.lock();
        let State { tunnel, links: all, ipv6, .. } = &mut *state;
        let now = self.now();
        let segment = self.segment();
        let is_ipv6 = batch.datagrams().next().is_some_and(|(_, to, _)| to.is_ipv6());
        let accepts = |link: &Link| !is_ipv6 || ipv6.contains(&link.place.peer);
        // Hosts on the same segment have received the datagrams there.
        let is_near = |link: &Link| segment.has(now, &link.place.peer.to_bytes());
        let (near, far): (Vec<&Link>, Vec<&Link>) =
            all.values().filter(|link| accepts(link)).partition(|link| is_near(link));
        // The frame, and whether its datagrams are on the segment.
        let mut writer: Option<(FrameWriter, bool)> = None;
        let ways = self.topic.ways(far.iter().any(|link| !link.is_open()));
        let max_bytes = ways.max_frame_bytes();
        let mut lost = 0;
        let mut send = |writer: Option<(FrameWriter, bool)>| {
            let Some((writer, is_on_segment)) = writer else { return };
            let datagrams = writer.len() as u64;
            let bytes = writer.into_vec();
            if ways.gossip {
                match self.topic.publish(is_ipv6, &bytes) {
                    Ok(()) => self.latency.add(at.elapsed(), datagrams),
                    Err(_) => lost += datagrams,
                }
            }
            if ways.streams {
                let frame = Queued { bytes: bytes.into(), datagrams, at };
                let links = far.iter().chain(near.iter().filter(|_| !is_on_segment));
                links.for_each(|link| link.send(frame.clone()));
            }
        };
        let mut ordered = Vec::new();
        for one in batch.for_other_hosts().filter(|one| !is_beacon(one)) {
            let Carried { source, to, bytes, ttl } = one;
            if !is_for_all(&one) {
                let reply = tunnel.replied_to_source(now, source, to, bytes.len());
                if reply.is_some_and(|reply| reply.is_last) {
                    self.injector.capture_replies(to, false);
                }
                self.send_reply((tunnel, all), reply, (bytes, ttl), at);
                continue;
            }
            if segment.served_by(now).is_some()
                && self.injector.segment().is_reached_from(source.ip())
            {
                continue;
            }
            let Some(captured) = tunnel.captured(now, source, to, bytes.len()) else { continue };
            if self.ordering.is_some() {
                ordered.push((self.event_source(tunnel, captured.source), one));
            }
            let is_on_segment =
                !near.is_empty() && self.injector.segment().is_reached_from(source.ip());
            if far.is_empty() && (is_on_segment || near.is_empty()) {
                continue;
            }
            let bytes = &without_loopback(captured.source, bytes);
            let carried = Carried { source: captured.source, to, bytes, ttl };
            let number = captured.sequence;
            let fits = |(frame, are_on_segment): &(FrameWriter, bool)| {
                *are_on_segment == is_on_segment && frame.has_room(number, &carried, max_bytes)
            };
            if !writer.as_ref().is_none_or(fits) {
                send(writer.take());
            }
            let head = || self.head(tunnel, number);
            let (frame, _) =
                writer.get_or_insert_with(|| (FrameWriter::new(&head()), is_on_segment));
            frame.push(&carried);
            if frame.is_full() {
                send(writer.take());
            }
        }
        send(writer);
        if lost > 0 {
            tunnel.count_drops(Reason::Queue, lost);
        }
        drop(segment);
        if state.tunnel.has_reply_changes() {
            self.update_replies(&mut state);
        }
        drop(state);
        if let Some(ordering) = &self.ordering {
            ordering.offer(ordered);
        }
    }

    /// Tells the rules whose replies the tunnel can carry now.
    fn update_replies(&self, State { tunnel, links, .. }: &mut State) {
        links.iter().for_each(|(address, link)| tunnel.set_away(*address, link.is_away()));
        for (source, is_captured) in tunnel.take_reply_changes() {
            self.injector.capture_replies(source, is_captured);
        }
    }

    /// The address of a source of this host in events of a space. It is unique to this node.
    fn event_source(&self, tunnel: &Tunnel, source: SocketAddr) -> SocketAddr {
        // Without a card sender, it is the node's virtual address already, unless the application chose another.
        let is_shared = source.is_ipv4() && self.injector.delivers_on_interface();
        if is_shared { (tunnel.address(), source.port()).into() } else { source }
    }

    /// Sends what an application has sent to a stand-in.
    fn reply_to_stand_in(&self, stand_in: StandIn, source: SocketAddr, bytes: &[u8], ttl: u8) {
        let at = Instant::now();
        let mut state = self.lock();
        let State { tunnel, links, .. } = &mut *state;
        let reply = tunnel.answered(self.now(), stand_in, source, bytes.len());
        self.send_reply((tunnel, links), reply, (bytes, ttl), at);
    }

    fn send_reply(
        &self,
        (tunnel, links): (&mut Tunnel, &BTreeMap<Ipv4Addr, Link>),
        reply: Option<Answer>,
        (bytes, ttl): (&[u8], u8),
        at: Instant,
    ) {
        let Some(reply) = reply else { return };
        let Some(link) = links.get(&reply.capturer) else {
            return tunnel.count_drops(Reason::Queue, 1);
        };
        let mut writer = FrameWriter::new(&self.head(tunnel, reply.sequence));
        let bytes = &without_loopback(reply.source, bytes);
        writer.push(&Carried { source: reply.source, to: reply.to, bytes, ttl });
        link.send(Queued { bytes: writer.into_vec().into(), datagrams: 1, at });
    }

    fn head(&self, tunnel: &Tunnel, sequence: u64) -> Head<'_> {
        Head { capturer: tunnel.address(), boot: tunnel.boot(), tunnel: &self.name, sequence }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn spare(&self) -> MutexGuard<'_, Vec<Captured>> {
        self.spare.lock()
    }

    fn segment(&self) -> MutexGuard<'_, Segment> {
        self.segment.lock()
    }

    pub(super) fn now(&self) -> Duration {
        self.started.elapsed()
    }
}
