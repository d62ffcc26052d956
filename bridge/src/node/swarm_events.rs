//! The handling of swarm events: connections that begin and end, and their reports.

use super::{DISCONNECT_DELAY, MAX_NEW_PEER_LISTS, NEW_PEER_INTERVAL, Node, unix_time};
use crate::address::{host, is_loopback};
use crate::behaviour::BehaviourEvent;
use crate::book::split_peer_id;
use crate::conn::{Conn, ConnState};
use crate::event::{Event, Refusal};
use crate::explain::explain;
use crate::frame::{Hello, Kind, Lane};
use crate::guests::Fault;
use crate::links::LinkEvent;
use crate::policy::Target;
use crate::report::Report;
use crate::router::RouterEvent;
use crate::self_dial::End;
use crate::upgrade::URGENT;
use crate::{Identified, journal, peer_exchange};
use libp2p::core::ConnectedPoint;
use libp2p::kad;
use libp2p::swarm::{ConnectionDenied, ConnectionId, ListenError, SwarmEvent};
use libp2p::{Multiaddr, PeerId, connection_limits, gossipsub, identify, mdns, ping};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

/// The boot numbers of a peer that are remembered, to detect one that returns.
const MAX_BOOTS: usize = 8;
/// The peers whose boot numbers are remembered.
const MAX_BOOTED_PEERS: usize = 4096;

impl Node {
    pub(super) fn handle_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.handle_behaviour_event(event),
            SwarmEvent::ConnectionEstablished { peer_id, endpoint, connection_id, .. } => {
                self.counters.add(&self.counters.connected, 1);
                let who = if endpoint.is_dialer() { "this node dialed" } else { "the peer dialed" };
                self.add_to_journal(journal::Kind::Connected, peer_id, &endpoint, who);
                if let ConnectedPoint::Dialer { address, .. } = &endpoint
                    && !self.direct_dials.is_once(connection_id)
                {
                    self.book.record_success(peer_id, Some(address), unix_time());
                    self.save_soon();
                }
            }
            SwarmEvent::ConnectionClosed {
                peer_id,
                connection_id,
                endpoint,
                cause,
                num_established,
            } => {
                self.counters.add(&self.counters.disconnected, 1);
                let why =
                    cause.map_or_else(|| "closed by this node".to_owned(), |cause| explain(&cause));
                self.add_to_journal(journal::Kind::Disconnected, peer_id, &endpoint, &why);
                if self.identified.remove(&connection_id).is_some() && self.is_wanted(&peer_id) {
                    self.changes.send_replace(());
                }
                tracing::debug!("a connection with {peer_id} ended: {why}");
                self.handle_closed(peer_id, connection_id, &why);
                self.guests.remove_connection(&peer_id, connection_id);
                if num_established == 0 {
                    self.remove_guest(&peer_id);
                    self.retry_waiting(peer_id);
                } else {
                    // Gossip may have used the closed connection. It changes to another one only when there is
                    // something to send, such as a beacon.
                    self.gossip_liveness.send_now(&peer_id, Instant::now());
                }
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id: Some(peer), .. }
                if self.direct_dials.has(connection_id) =>
            {
                self.retry_waiting(peer)
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.handle_dial_error(connection_id, peer_id, error);
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error, peer_id, .. } => {
                self.handle_incoming_error(peer_id, send_back_addr, error);
            }
            SwarmEvent::NewListenAddr { listener_id, address } => {
                self.handle_new_address(&address);
                self.add_listen_address(listener_id, address);
            }
            SwarmEvent::ExpiredListenAddr { listener_id, address } => {
                self.handle_lost_address(&address);
                self.remove_listen_address(listener_id, &address);
            }
            SwarmEvent::ListenerClosed { listener_id, addresses, reason } => {
                self.remove_listener(listener_id, &addresses, reason);
            }
            SwarmEvent::ListenerError { error, .. } => {
                tracing::warn!("a listener failed to accept a connection: {error}");
            }
            _ => {}
        }
    }

    fn add_to_journal(&self, kind: journal::Kind, peer: PeerId, at: &ConnectedPoint, why: &str) {
        let address = match at {
            ConnectedPoint::Listener { local_addr, .. } if at.is_relayed() => local_addr,
            _ => at.get_remote_address(),
        };
        self.journal.add(kind, Some(peer), Some(&split_peer_id(address).0), why);
    }

    fn handle_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Links(LinkEvent { conn, report }) => self.handle_report(&conn, report),
            BehaviourEvent::Gossip(event) => self.handle_router_event(event),
            BehaviourEvent::Relay(event) => self.handle_relay_event(&event),
            BehaviourEvent::Identify(identify::Event::Received {
                peer_id,
                info,
                connection_id,
            }) => {
                if let Some(conn) = self.swarm.behaviour().links.conn(connection_id) {
                    conn.program.get_or_init(|| crate::guests::printable(&info.agent_version));
                    let identified = Identified {
                        peer: peer_id,
                        address: conn.address.clone(),
                        since: conn.since,
                        wanted: self.is_wanted(&peer_id),
                        protocols: info.protocols.as_slice().into(),
                        observed: info.observed_addr.clone(),
                    };
                    if identified.wanted {
                        self.changes.send_replace(());
                    }
                    self.identified.insert(connection_id, identified);
                }
                // Guests stay out of the address book, or nodes would dial them.
                if !info.protocols.contains(&URGENT) {
                    return;
                }
                let is_known = self.book.peers.contains_key(&peer_id);
                for address in info.listen_addrs.iter().take(crate::book::MAX_ADDRESSES) {
                    self.learn_address(peer_id, address);
                }
                if !is_known {
                    // Neighbours get lists with the new peer soon, but not all at once.
                    self.new_peer_lists = self.peers.all().len().min(MAX_NEW_PEER_LISTS);
                    self.send_peers_at = self.send_peers_at.min(Instant::now() + NEW_PEER_INTERVAL);
                }
            }
            BehaviourEvent::Kad(kad::Event::RoutingUpdated { peer, addresses, .. }) => {
                for address in addresses.iter().take(crate::book::MAX_ADDRESSES) {
                    self.learn_address(peer, address);
                }
            }
            BehaviourEvent::Mdns(mdns::Event::Discovered(found)) => {
                for (peer, address) in found {
                    self.learn_address(peer, &address);
                }
            }
            // Guests get no beacons, so this is what shows that one has vanished.
            BehaviourEvent::Ping(ping::Event {
                peer,
                connection,
                result: Err(ping::Failure::Timeout),
            }) if self.guests.has(&peer) => drop(self.swarm.close_connection(connection)),
            BehaviourEvent::Ping(ping) => {
                if let (Ok(rtt), Some(conn)) =
                    (ping.result, self.swarm.behaviour().links.conn(ping.connection))
                {
                    let rtt = u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX).max(1);
                    conn.rtt.store(rtt, Ordering::Relaxed);
                }
            }
            _ => {}
        }
    }

    fn handle_router_event(&mut self, event: RouterEvent) {
        use gossipsub::Event::{GossipsubNotSupported, Message, Subscribed, Unsubscribed};
        match event {
            RouterEvent::Gossip(Message { propagation_source, message, .. }) => {
                self.receive_gossip(propagation_source, message);
            }
            RouterEvent::Gossip(Subscribed { peer_id, .. } | Unsubscribed { peer_id, .. })
                if self.guests.has(&peer_id) =>
            {
                self.follow_guests_soon();
            }
            RouterEvent::Gossip(GossipsubNotSupported { peer_id }) => {
                self.note_fault(peer_id, Fault::NoGossip, "it does not speak gossipsub");
            }
            RouterEvent::Gossip(_) => {}
            RouterEvent::Unsigned(peer) => {
                let why =
                    "its gossip is dropped, since it is not signed: use the policy StrictSign";
                self.note_fault(peer, Fault::Unsigned, why);
            }
        }
    }

    /// Adds an address that was learned from the network to the address book and to Kademlia.
    pub(super) fn learn_address(&mut self, peer: PeerId, address: &Multiaddr) {
        if peer == self.id {
            return;
        }
        // Loopback addresses are of use on the peer's own host only.
        if is_loopback(address) && !self.is_local(peer) {
            return;
        }
        let count = self.book.peers.get(&peer).map_or(0, |known| known.addresses.len());
        self.book.learn(peer, address);
        if self.book.peers.get(&peer).map_or(0, |known| known.addresses.len()) != count {
            self.handle_book_change();
        }
        self.swarm.behaviour_mut().kad.add_address(&peer, split_peer_id(address).0);
    }

    /// Whether a peer may be on this host: it is connected over loopback, or this node listens on nothing else.
    fn is_local(&self, peer: PeerId) -> bool {
        self.peers.all_with(&peer).iter().any(|conn| is_loopback(&conn.address))
            || self.listening.borrow().addresses.iter().all(is_loopback)
    }

    fn handle_report(&mut self, conn: &Arc<Conn>, report: Report) {
        match report {
            Report::Ready(hello) => self.handle_ready(conn, &hello),
            Report::BeaconAck => self.gossip_liveness.acknowledge(&conn.peer),
            Report::Peers(bytes) => match peer_exchange::decode(&bytes) {
                Some(peers) => {
                    self.direct_dials.note_offer(conn.peer, &peers);
                    for (peer, address) in peers {
                        self.learn_address(peer, &address);
                    }
                }
                None => {
                    self.handle_violation(conn.peer, conn.address.clone(), Refusal::Malformed);
                }
            },
            Report::Duplicate(address) => self.handle_rejection(conn, &address),
            Report::Refused(reason @ (Refusal::Malformed | Refusal::Oversized(_))) => {
                self.handle_violation(conn.peer, conn.address.clone(), reason);
            }
            Report::Refused(reason @ Refusal::Version { .. }) => {
                let why = reason.to_string();
                self.refuse(Some(conn.peer), Some(conn.address.clone()), reason);
                self.fail_connection(conn.peer, conn.id, &why);
                self.fail_waiting(conn.peer, &why);
                // Dialing it again is of no use until one side is upgraded.
                let now = Instant::now();
                self.policy.suspend(conn.peer, now);
                self.disconnects.push((now + DISCONNECT_DELAY, conn.peer));
            }
            Report::Refused(reason) => {
                self.refuse(Some(conn.peer), Some(conn.address.clone()), reason);
            }
            Report::NotSynod => {
                let why = "it speaks libp2p but is not a Synod node";
                self.fail_connection(conn.peer, conn.id, why);
                self.fail_waiting(conn.peer, why);
                self.add_guest(conn);
            }
            Report::Broken(why) => {
                tracing::debug!("a lane of {} broke: {why}", conn.peer);
                self.fail_connection(conn.peer, conn.id, &why);
                self.swarm.close_connection(conn.id);
            }
            // `Links` handles it.
            Report::Established(_) => {}
        }
    }

    /// Opens a connection whose lanes are set up, unless another process with the peer's identity is connected.
    fn handle_ready(&mut self, conn: &Arc<Conn>, hello: &Hello) {
        let now = Instant::now();
        conn.boot.store(hello.boot, Ordering::Release);
        conn.version.store(*hello.versions.end(), Ordering::Release);
        if self.record_boot(conn.peer, hello.boot) {
            self.report_same_identity(conn.peer, Some(conn.address.clone()));
        }
        let others = self.peers.all_with(&conn.peer);
        let is_other = |other: &&Arc<Conn>| other.boot.load(Ordering::Acquire) != hello.boot;
        if let Some(first) = others.iter().find(is_other) {
            return self.probe_first(first, conn, hello);
        }
        let address = conn.address.clone();
        if self.peers.add(Arc::clone(conn)) {
            self.gossip_liveness.add(conn.peer, now);
            tracing::info!("connected with {} at {address}", conn.peer);
            self.deliver.deliver(Event::Connected { peer: conn.peer, address: address.clone() });
        }
        conn.set_state(ConnState::Open);
        self.book.record_success(conn.peer, None, unix_time());
        self.save_soon();
        match self.dials.remove(&conn.id) {
            Some(dial) => self.complete_dial(dial, conn.peer),
            None => self.policy.succeeded(&Target::Peer(conn.peer), now),
        }
        for dial in self.take_waiting(conn.peer) {
            self.complete_dial(dial, conn.peer);
        }
        if !conn.inbound && !self.direct_dials.is_once(conn.id) {
            self.swarm.behaviour_mut().kad.add_address(&conn.peer, split_peer_id(&address).0);
        }
        self.send_peers(conn);
        self.close_redundant(conn.peer);
        if self.is_indirect(conn) {
            self.direct_dials.begin(conn.peer, now);
            self.offer_outside(conn);
        }
    }

    /// Closes all connections with a peer whose process was replaced by another one. The gossip router would take the
    /// new process for the old one and send it no subscriptions.
    pub(super) fn handle_restart(&mut self, conn: &Conn, now: Instant) {
        self.counters.add(&self.counters.restarts, 1);
        tracing::info!("{} was restarted: reconnecting", conn.peer);
        if let Some(dial) = self.dials.remove(&conn.id) {
            self.fail_dial(dial, "it was restarted: reconnecting");
        }
        self.disconnect(conn.peer);
        self.dial_at = now;
    }

    fn send_peers(&self, conn: &Conn) {
        let is_connected = |peer: &PeerId| self.peers.get(peer).is_some();
        let others = self.book.peers.iter().filter(|(peer, known)| {
            **peer != conn.peer && (known.seen.is_some() || is_connected(peer))
        });
        let addresses = others.flat_map(|(peer, _)| {
            let mut addresses = self.book.addresses(peer);
            // Of a peer that has dialed, none was tried. Its host may have many, of which that of its connection leads there.
            let connected_at = self.peers.get(peer).and_then(|conn| host(&conn.address));
            addresses
                .sort_by_key(|address| connected_at.is_some() && host(address) != connected_at);
            addresses.into_iter().take(2).map(|address| (*peer, address))
        });
        // If the queue is full, a later list will do.
        let _ = conn.send(Lane::Urgent, Kind::Peers, peer_exchange::encode(addresses));
    }

    /// Sends a list of peers to one of the neighbours, another one each time.
    pub(super) fn send_peers_in_turn(&mut self) {
        let all = self.peers.all();
        self.lists_sent = self.lists_sent.wrapping_add(1);
        if let Some(conn) = all.get(self.lists_sent % all.len().max(1)) {
            self.send_peers(conn);
        }
    }

    /// Closes all but one connection with a peer: two nodes that dial each other at once make two. Only the node with
    /// the smaller id does so, so that both agree which one stays: a direct one, and rather one that it has dialed.
    fn close_redundant(&mut self, peer: PeerId) {
        let conns = self.peers.all_with(&peer);
        if self.id > peer || conns.len() < 2 {
            return;
        }
        // A peer that dials from another address has moved, and its earlier connection leads nowhere.
        let newest = conns.last().filter(|conn| conn.inbound).and_then(|conn| host(&conn.address));
        let has_moved = |conn: &Conn| newest.is_some() && host(&conn.address) != newest;
        let keep = conns.iter().min_by_key(|conn| {
            (self.is_indirect(conn), conn.inbound, conn.inbound && has_moved(conn))
        });
        let keep = keep.map(|conn| conn.id);
        for conn in conns.iter().filter(|conn| Some(conn.id) != keep) {
            self.swarm.close_connection(conn.id);
        }
    }

    /// Records the boot number of a peer. Returns whether the peer had another one since: then there are two processes.
    fn record_boot(&mut self, peer: PeerId, boot: u64) -> bool {
        if self.boots.len() >= MAX_BOOTED_PEERS && !self.boots.contains_key(&peer) {
            let peers = Arc::clone(&self.peers);
            self.boots.retain(|peer, _| peers.get(peer).is_some());
        }
        let boots = self.boots.entry(peer).or_default();
        let known = boots.iter().position(|known| *known == boot);
        let has_returned = known.is_some_and(|at| at + 1 < boots.len());
        if let Some(at) = known {
            boots.remove(at);
        }
        boots.push(boot);
        if boots.len() > MAX_BOOTS {
            boots.remove(0);
        }
        has_returned
    }

    fn handle_closed(&mut self, peer: PeerId, id: ConnectionId, why: &str) {
        self.fail_connection(peer, id, why);
        let Some((conn, is_last)) = self.peers.remove(&peer, id) else {
            return;
        };
        self.counters.add(&self.counters.lost, conn.close());
        if is_last {
            self.gossip_liveness.remove(&peer);
            self.gossip_inflows.retain(|_, inflow| !inflow.is_unused());
            let now = Instant::now();
            let is_wanted = self.is_wanted(&peer);
            self.policy.disconnected(peer, is_wanted, now);
            self.dial_at = self.dial_at.min(self.policy.wake(now));
            tracing::info!("disconnected from {peer}");
            self.deliver.deliver(Event::Disconnected { peer });
        }
    }

    fn handle_incoming_error(
        &mut self,
        peer: Option<PeerId>,
        address: Multiaddr,
        error: ListenError,
    ) {
        match error {
            ListenError::LocalPeerId { .. } => {
                let end = End::inbound(&address, self.swarm.listeners());
                self.record_self_dial(Instant::now(), end, address);
            }
            ListenError::Denied { cause } => self.refuse(peer, Some(address), refusal_of(cause)),
            // This node has closed it.
            ListenError::Aborted => {}
            other => {
                self.record_self_dial(Instant::now(), End::Doubtful, address.clone());
                self.refuse(peer, Some(address), Refusal::HandshakeFailed(explain(&other)));
            }
        }
    }

    /// Records an end of a connection that had, or may have had, this node's own identity at its other end.
    pub(super) fn record_self_dial(&mut self, now: Instant, end: End, at: Multiaddr) {
        if let Some(own) = self.self_dials.record(now, end, at) {
            self.book.remove_address(&split_peer_id(&own).0);
            self.has_unsaved_book = true;
        }
    }
}

pub(super) fn refusal_of(cause: ConnectionDenied) -> Refusal {
    match cause.downcast::<Refusal>() {
        Ok(refusal) => refusal,
        Err(cause) if cause.downcast_ref::<connection_limits::Exceeded>().is_some() => {
            Refusal::TooMany
        }
        Err(cause) => Refusal::HandshakeFailed(explain(&cause)),
    }
}
