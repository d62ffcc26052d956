//! The handling of swarm events: connections that begin and end, and their reports.

use super::Node;
use super::direct::{is_indirect, offer_outside};
use super::gossip::Dropped;
use super::peer_lists::send_peers;
use super::refusals::refusal_of;
use super::roaming::leads_outside;
use crate::address::host;
use crate::behaviour::BehaviourEvent;
use crate::book::split_peer_id;
use crate::conn::{Conn, ConnState};
use crate::event::{Event, Refusal};
use crate::explain::explain;
use crate::frame::Hello;
use crate::guests::Fault;
use crate::links::LinkEvent;
use crate::report::Report;
use crate::router::RouterEvent;
use crate::self_dial::End;
use crate::upgrade::URGENT;
use crate::{Identified, journal, peer_exchange};
use libp2p::core::ConnectedPoint;
use libp2p::kad;
use libp2p::swarm::{ConnectionId, ListenError, SwarmEvent};
use libp2p::{Multiaddr, PeerId, gossipsub, identify, mdns, ping};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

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
                    self.dialer.record_success(&mut self.swarm, peer_id, Some(address));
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
                if self.identified.remove(&connection_id).is_some()
                    && self.dialer.book().is_wanted(&peer_id)
                {
                    self.changes.send_replace(());
                }
                tracing::debug!("a connection with {peer_id} ended: {why}");
                self.handle_closed(peer_id, connection_id, &why);
                self.subscribers.remove_connection(&peer_id, connection_id);
                if num_established == 0 {
                    self.subscribers.remove_guest(&mut self.swarm, &peer_id);
                    self.dialer.retry_waiting(peer_id);
                } else {
                    // Gossip may have used the closed connection. It changes to another one only when there is
                    // something to send, such as a beacon.
                    self.gossip.send_beacon_now(&peer_id, Instant::now());
                }
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id: Some(peer), .. }
                if self.direct_dials.has(connection_id) =>
            {
                self.dialer.retry_waiting(peer)
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.dialer.handle_dial_error(&mut self.swarm, connection_id, peer_id, error);
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error, peer_id, .. } => {
                self.handle_incoming_error(peer_id, send_back_addr, error);
            }
            SwarmEvent::NewListenAddr { listener_id, address } => {
                if leads_outside(&address) {
                    self.dialer.handle_new_address();
                }
                self.listeners.add_listen_address(&mut self.swarm, listener_id, address);
            }
            SwarmEvent::ExpiredListenAddr { listener_id, address } => {
                self.suspects.handle_lost_address(&self.peers, &address);
                self.listeners.remove_listen_address(&mut self.swarm, listener_id, &address);
            }
            SwarmEvent::ListenerClosed { listener_id, addresses, reason } => {
                self.listeners.remove_listener(&mut self.swarm, listener_id, &addresses);
                if !self.relays.handle_lost_relay(listener_id, Instant::now())
                    && let Err(error) = reason
                {
                    let addresses: Vec<String> =
                        addresses.iter().map(Multiaddr::to_string).collect();
                    tracing::error!("no longer listening on {}: {error}", addresses.join(", "));
                }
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
            BehaviourEvent::Relay(event) => {
                self.subscribers.handle_relay_event(&self.swarm, &mut self.refusals, &event)
            }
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
                        wanted: self.dialer.book().is_wanted(&peer_id),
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
                let is_known = self.dialer.book().peers.contains_key(&peer_id);
                for address in info.listen_addrs.iter().take(crate::book::MAX_ADDRESSES) {
                    self.dialer.learn_address(&mut self.swarm, peer_id, address);
                }
                if !is_known {
                    self.peer_lists.handle_new_peer(self.peers.all().len(), Instant::now());
                }
            }
            BehaviourEvent::Kad(kad::Event::RoutingUpdated { peer, addresses, .. }) => {
                for address in addresses.iter().take(crate::book::MAX_ADDRESSES) {
                    self.dialer.learn_address(&mut self.swarm, peer, address);
                }
            }
            BehaviourEvent::Mdns(mdns::Event::Discovered(found)) => {
                for (peer, address) in found {
                    self.dialer.learn_address(&mut self.swarm, peer, &address);
                }
            }
            // Guests get no beacons, so this is what shows that one has vanished.
            BehaviourEvent::Ping(ping::Event {
                peer,
                connection,
                result: Err(ping::Failure::Timeout),
            }) if self.subscribers.has_guest(&peer) => {
                self.swarm.close_connection(connection);
            }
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
                self.receive_gossip(propagation_source, &message);
            }
            RouterEvent::Gossip(Subscribed { peer_id, .. } | Unsubscribed { peer_id, .. })
                if self.subscribers.has_guest(&peer_id) =>
            {
                self.subscribers.follow_guests_soon();
            }
            RouterEvent::Gossip(GossipsubNotSupported { peer_id }) => {
                self.subscribers.note_fault(
                    &self.swarm,
                    &mut self.refusals,
                    peer_id,
                    Fault::NoGossip,
                    "it does not speak gossipsub",
                );
            }
            RouterEvent::Gossip(_) => {}
            RouterEvent::Unsigned(peer) => {
                let why =
                    "its gossip is dropped, since it is not signed: use the policy StrictSign";
                self.subscribers.note_fault(
                    &self.swarm,
                    &mut self.refusals,
                    peer,
                    Fault::Unsigned,
                    why,
                );
            }
        }
    }

    fn receive_gossip(&mut self, neighbour: PeerId, message: &gossipsub::Message) {
        match self.gossip.receive(&mut self.swarm, neighbour, message) {
            Ok(()) => {}
            Err(Dropped::Refused { from, reason }) => {
                self.refusals.refuse(Some(from), None, reason)
            }
            Err(Dropped::Malformed { from, topic }) => {
                let why = "invalid frame: a frame is the byte 01 and then, for each message, its \
                    length in four bytes and its CBOR";
                self.subscribers.tell_guest(
                    &mut self.swarm,
                    &mut self.refusals,
                    from,
                    topic,
                    Fault::Frame,
                    why,
                );
                self.refusals.refuse(Some(from), None, Refusal::Malformed);
            }
        }
    }

    /// Reports that a peer rejects this process, because another one with its identity is connected there.
    fn handle_rejection(&mut self, conn: &Conn, address: &[u8]) {
        if conn.state() == ConnState::Open {
            let other = std::str::from_utf8(address).ok().and_then(|address| address.parse().ok());
            self.deliver.deliver(Event::RejectedAsDuplicate { by: conn.peer, other });
        }
    }

    fn handle_report(&mut self, conn: &Arc<Conn>, report: Report) {
        match report {
            Report::Ready(hello) => self.handle_ready(conn, &hello),
            Report::BeaconAck => self.gossip.handle_beacon_ack(&conn.peer),
            Report::Peers(bytes) => match peer_exchange::decode(&bytes) {
                Some(peers) => {
                    self.direct_dials.note_offer(conn.peer, &peers);
                    for (peer, address) in peers {
                        self.dialer.learn_address(&mut self.swarm, peer, &address);
                    }
                }
                None => {
                    self.refusals.handle_violation(
                        &mut self.swarm,
                        conn.peer,
                        conn.address.clone(),
                        Refusal::Malformed,
                    );
                }
            },
            Report::Duplicate(address) => self.handle_rejection(conn, &address),
            Report::Refused(reason @ (Refusal::Malformed | Refusal::Oversized(_))) => {
                self.refusals.handle_violation(
                    &mut self.swarm,
                    conn.peer,
                    conn.address.clone(),
                    reason,
                );
            }
            Report::Refused(reason @ Refusal::Version { .. }) => {
                let why = reason.to_string();
                self.refusals.refuse(Some(conn.peer), Some(conn.address.clone()), reason);
                self.dialer.fail_connection(conn.peer, conn.id, &why);
                self.dialer.fail_waiting(conn.peer, &why);
                // Dialing it again is of no use until one side is upgraded.
                let now = Instant::now();
                self.dialer.suspend(conn.peer, now);
                self.refusals.disconnect_soon(conn.peer, now);
            }
            Report::Refused(reason) => {
                self.refusals.refuse(Some(conn.peer), Some(conn.address.clone()), reason);
            }
            Report::NotSynod => {
                let why = "it speaks libp2p but is not a Synod node";
                self.dialer.fail_connection(conn.peer, conn.id, why);
                self.dialer.fail_waiting(conn.peer, why);
                self.subscribers.add_guest(&mut self.swarm, conn);
            }
            Report::Broken(why) => {
                tracing::debug!("a lane of {} broke: {why}", conn.peer);
                self.dialer.fail_connection(conn.peer, conn.id, &why);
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
        if self.duplicates.record_boot(&self.peers, conn.peer, hello.boot) {
            self.refusals.report_same_identity(conn.peer, Some(conn.address.clone()));
        }
        let others = self.peers.all_with(&conn.peer);
        let is_other = |other: &&Arc<Conn>| other.boot.load(Ordering::Acquire) != hello.boot;
        if let Some(first) = others.iter().find(is_other) {
            return self.duplicates.probe_first(first, conn);
        }
        let address = conn.address.clone();
        if self.peers.add(Arc::clone(conn)) {
            self.gossip.add_neighbour(conn.peer, now);
            tracing::info!("connected with {} at {address}", conn.peer);
            self.deliver.deliver(Event::Connected { peer: conn.peer, address: address.clone() });
        }
        conn.set_state(ConnState::Open);
        self.dialer.record_success(&mut self.swarm, conn.peer, None);
        self.dialer.handle_ready(conn.peer, conn.id, now);
        if !conn.inbound && !self.direct_dials.is_once(conn.id) {
            self.swarm.behaviour_mut().kad.add_address(&conn.peer, split_peer_id(&address).0);
        }
        send_peers(&self.peers, self.dialer.book(), conn);
        self.close_redundant(conn.peer);
        if is_indirect(&self.swarm, conn) {
            self.direct_dials.begin(conn.peer, now);
            offer_outside(&self.swarm, self.dialer.book(), &self.identified, conn);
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
            (is_indirect(&self.swarm, conn), conn.inbound, conn.inbound && has_moved(conn))
        });
        let keep = keep.map(|conn| conn.id);
        for conn in conns.iter().filter(|conn| Some(conn.id) != keep) {
            self.swarm.close_connection(conn.id);
        }
    }

    fn handle_closed(&mut self, peer: PeerId, id: ConnectionId, why: &str) {
        self.dialer.fail_connection(peer, id, why);
        let Some((conn, is_last)) = self.peers.remove(&peer, id) else {
            return;
        };
        self.counters.add(&self.counters.lost, conn.close());
        if is_last {
            self.gossip.remove_neighbour(&peer);
            self.dialer.handle_disconnected(peer);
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
                self.dialer.record_self_dial(Instant::now(), end, address);
            }
            ListenError::Denied { cause } => {
                self.refusals.refuse(peer, Some(address), refusal_of(cause))
            }
            // This node has closed it.
            ListenError::Aborted => {}
            other => {
                self.dialer.record_self_dial(Instant::now(), End::Doubtful, address.clone());
                self.refusals.refuse(
                    peer,
                    Some(address),
                    Refusal::HandshakeFailed(explain(&other)),
                );
            }
        }
    }
}
