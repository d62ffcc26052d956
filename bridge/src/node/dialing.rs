//! Outbound connections, for the policy and for the user, and their results.
//!
//! Several callers may want the same peer at once, and a dial has succeeded only when its lanes are set up. So the
//! [`Dialer`] keeps each dial under the id of its connection, and lets further dials of that peer wait for it. It owns the
//! address book, which both feeds dials and learns from them. The caller reports how every connection turns out (ready,
//! failed or closed), or a dial never ends; and it passes resolved names back to [`Dialer::dial`].

use super::refusals::refusal_of;
use super::stored_book::StoredBook;
use super::{Reporting, Swarm, unix_time};
use crate::address::{is_loopback, is_quic, resolve};
use crate::book::{AddError, split_peer_id};
use crate::bridge::ConnectError;
use crate::conn::Peers;
use crate::event::Refusal;
use crate::explain::explain;
use crate::journal::{Journal, Kind};
use crate::listeners::Listening;
use crate::policy::{Policy, Target};
use crate::self_dial::{End, SelfDials};
use crate::stats::Counters;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionId, DialError};
use libp2p::{Multiaddr, PeerId};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot, watch};

/// An attempt to connect.
#[derive(Debug)]
pub(super) enum Dial {
    /// For the policy.
    Target(Target),
    /// For the user, who waits for the result.
    Address(Multiaddr, oneshot::Sender<Result<PeerId, ConnectError>>),
    /// The same, at several addresses of a peer.
    Peer(PeerId, Vec<Multiaddr>, oneshot::Sender<Result<(), String>>),
}

impl Dial {
    fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Target(Target::Peer(peer)) | Self::Peer(peer, ..) => Some(*peer),
            Self::Target(Target::Seed(address)) | Self::Address(address, _) => {
                split_peer_id(address).1
            }
        }
    }
}

/// Shortens `ADDRESS: REASON; ADDRESS: REASON` to the reasons that differ.
fn reasons(why: &str) -> String {
    let reasons = why.split("; ").map(|one| match one.split_once(": ") {
        Some((address, reason)) if address.starts_with('/') => reason,
        _ => one,
    });
    reasons.collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join(", ")
}

/// What the names of addresses are resolved for.
#[derive(Debug)]
pub(super) enum Lookup {
    Dial(Dial),
    /// A reservation on a relay, which the user has named so.
    Relay(Multiaddr),
}

pub(super) struct Dialer {
    book: StoredBook,
    policy: Policy,
    dial_at: Instant,
    dials: HashMap<ConnectionId, Dial>,
    /// Dials that wait for another connection with the same peer to become ready.
    waiting: Vec<(PeerId, Dial)>,
    self_dials: SelfDials,
    lookups: mpsc::Sender<(Lookup, Vec<Multiaddr>)>,
    listening: watch::Receiver<Listening>,
    is_private: bool,
    peers: Arc<Peers>,
    counters: Arc<Counters>,
    journal: Journal,
}

impl Dialer {
    pub(super) fn new(
        book: StoredBook,
        policy: Policy,
        lookups: mpsc::Sender<(Lookup, Vec<Multiaddr>)>,
        listening: watch::Receiver<Listening>,
        is_private: bool,
        peers: Arc<Peers>,
        reporting: &Reporting,
    ) -> Self {
        Self {
            book,
            policy,
            dial_at: Instant::now(),
            dials: HashMap::new(),
            waiting: Vec::new(),
            self_dials: SelfDials::default(),
            lookups,
            listening,
            is_private,
            peers,
            counters: Arc::clone(&reporting.counters),
            journal: reporting.journal.clone(),
        }
    }

    pub(super) fn book(&self) -> &StoredBook {
        &self.book
    }

    pub(super) fn into_book(self) -> StoredBook {
        self.book
    }

    pub(super) fn due(&self) -> Instant {
        [self.book.due(), self.self_dials.due()]
            .into_iter()
            .flatten()
            .fold(self.dial_at, Instant::min)
    }

    pub(super) fn save_if_due(&mut self, now: Instant) {
        self.book.save_if_due(now);
    }

    pub(super) fn connect(
        &mut self,
        me: PeerId,
        address: Multiaddr,
        reply: oneshot::Sender<Result<PeerId, ConnectError>>,
    ) {
        if let Some(peer) = split_peer_id(&address).1 {
            self.policy.reset(&Target::Peer(peer));
            if peer == me {
                let why = ConnectError::OWN_ADDRESS.to_owned();
                let _ = reply.send(Err(ConnectError::Failed { address, why }));
                return;
            }
        }
        self.resolve(Lookup::Dial(Dial::Address(address.clone(), reply)), vec![address]);
    }

    pub(super) fn reach(
        &mut self,
        peer: PeerId,
        addresses: Vec<Multiaddr>,
        reply: oneshot::Sender<Result<(), String>>,
    ) {
        self.policy.reset(&Target::Peer(peer));
        self.resolve(Lookup::Dial(Dial::Peer(peer, addresses.clone(), reply)), addresses);
    }

    /// Adds an address that the user wants to stay connected with.
    pub(super) fn add(
        &mut self,
        swarm: &mut Swarm,
        address: Multiaddr,
    ) -> Result<Option<PeerId>, AddError> {
        let peer = self.book.edit().add(&address)?;
        self.policy.reset(&peer.map_or_else(|| Target::Seed(address), Target::Peer));
        self.handle_book_change(swarm);
        Ok(peer)
    }

    /// Returns whether the peer was known.
    pub(super) fn remove_peer(&mut self, swarm: &mut Swarm, peer: &PeerId) -> bool {
        let was_known = self.book.edit().remove_peer(peer);
        swarm.behaviour_mut().kad.remove_peer(peer);
        self.handle_book_change(swarm);
        was_known
    }

    /// Returns whether the address was known.
    pub(super) fn remove_address(&mut self, swarm: &mut Swarm, address: &Multiaddr) -> bool {
        let was_known = self.book.edit().remove_address(address);
        self.handle_book_change(swarm);
        was_known
    }

    /// Notes that a peer was reached, at an address if this node has dialed.
    pub(super) fn record_success(
        &mut self,
        swarm: &mut Swarm,
        peer: PeerId,
        at: Option<&Multiaddr>,
    ) {
        self.book.edit().record_success(peer, at, unix_time());
        self.book.save_soon(swarm);
    }

    /// Adds an address that was learned from the network to the address book and to Kademlia.
    pub(super) fn learn_address(&mut self, swarm: &mut Swarm, peer: PeerId, address: &Multiaddr) {
        if peer == *swarm.local_peer_id() {
            return;
        }
        // Loopback addresses are of use on the peer's own host only.
        if is_loopback(address) && !self.is_local(peer) {
            return;
        }
        let count = self.book.peers.get(&peer).map_or(0, |known| known.addresses.len());
        self.book.edit().learn(peer, address);
        if self.book.peers.get(&peer).map_or(0, |known| known.addresses.len()) != count {
            self.handle_book_change(swarm);
        }
        swarm.behaviour_mut().kad.add_address(&peer, split_peer_id(address).0);
    }

    /// Whether a peer may be on this host: it is connected over loopback, or this node listens on nothing else.
    fn is_local(&self, peer: PeerId) -> bool {
        self.peers.all_with(&peer).iter().any(|conn| is_loopback(&conn.address))
            || self.listening.borrow().addresses.iter().all(is_loopback)
    }

    /// Saves the changed address book soon, and asks the policy what to dial now.
    fn handle_book_change(&mut self, swarm: &mut Swarm) {
        self.book.save_soon(swarm);
        self.dial_at = Instant::now();
    }

    /// Records an end of a connection that had, or may have had, this node's own identity at its other end.
    pub(super) fn record_self_dial(&mut self, now: Instant, end: End, at: Multiaddr) {
        if let Some(own) = self.self_dials.record(now, end, at) {
            self.book.edit().remove_address(&split_peer_id(&own).0);
            self.book.save_later();
        }
    }

    /// Returns the addresses at which another process has turned out to have this node's identity.
    pub(super) fn take_duplicates(&mut self, now: Instant) -> Vec<Multiaddr> {
        self.self_dials.take_duplicates(now)
    }

    /// Keeps the policy from dialing a peer.
    pub(super) fn suspend(&mut self, peer: PeerId, now: Instant) {
        self.policy.suspend(peer, now);
    }

    /// Has the policy asked what to dial now.
    pub(super) fn wake(&mut self, now: Instant) {
        self.dial_at = now;
    }

    /// Dials at once whom this host has failed to reach from its other addresses.
    pub(super) fn handle_new_address(&mut self) {
        self.policy.forget_failures();
        self.dial_at = Instant::now();
    }

    /// Completes the dial of a connection that is ready, and those that waited for it.
    pub(super) fn handle_ready(&mut self, peer: PeerId, id: ConnectionId, now: Instant) {
        match self.dials.remove(&id) {
            Some(dial) => self.complete_dial(dial, peer),
            None => self.policy.succeeded(&Target::Peer(peer), now),
        }
        for dial in self.take_waiting(peer) {
            self.complete_dial(dial, peer);
        }
    }

    /// Called when the last connection with a node has ended.
    pub(super) fn handle_disconnected(&mut self, peer: PeerId) {
        let now = Instant::now();
        let is_wanted = self.book.is_wanted(&peer);
        self.policy.disconnected(peer, is_wanted, now);
        self.dial_at = self.dial_at.min(self.policy.wake(now));
    }

    /// Fails the dial of a connection, if it has one.
    pub(super) fn abandon(&mut self, id: ConnectionId, why: &str) {
        if let Some(dial) = self.dials.remove(&id) {
            self.fail_dial(dial, why);
        }
    }

    /// Dials what the policy chooses.
    pub(super) fn dial_due(&mut self, now: Instant) {
        if self.dial_at > now {
            return;
        }
        self.policy.keep_only(&self.book);
        let connected: BTreeSet<PeerId> = self.peers.all().iter().map(|conn| conn.peer).collect();
        for target in self.policy.due(now, &self.book, &connected) {
            let addresses = match &target {
                Target::Peer(peer) => self.book.addresses(peer),
                Target::Seed(address) => vec![address.clone()],
            };
            self.resolve(Lookup::Dial(Dial::Target(target)), addresses);
        }
        self.dial_at = self.policy.wake(now);
    }

    /// Resolves the names of addresses on a task of its own, so that the swarm does not wait for DNS.
    pub(super) fn resolve(&self, lookup: Lookup, addresses: Vec<Multiaddr>) {
        let lookups = self.lookups.clone();
        tokio::spawn(async move {
            let mut resolved = Vec::new();
            for address in addresses {
                resolved.extend(resolve(address).await);
            }
            // This fails only if the node has ended.
            let _ = lookups.send((lookup, resolved)).await;
        });
    }

    pub(super) fn dial(&mut self, swarm: &mut Swarm, dial: Dial, mut addresses: Vec<Multiaddr>) {
        if self.is_private {
            addresses.retain(|address| !is_quic(address));
        }
        let peer = dial.peer();
        if let Some(conn) = peer.and_then(|peer| self.peers.get(&peer)) {
            return self.complete_dial(dial, conn.peer);
        }
        // Hosts share addresses, such as those of containers. If another address wins the race, this node sees only the
        // inbound end of its dial to itself, which looks like a process with its identity.
        let is_own = |address: &Multiaddr| {
            let (address, _) = split_peer_id(address);
            swarm.listeners().any(|own| *own == address)
        };
        if peer.is_some() && !addresses.iter().all(is_own) {
            addresses.retain(|address| !is_own(address));
        }
        let opts = match peer {
            Some(peer) => {
                // An attempt to get through NAT outlasts the relayed connection that it was to replace, and is not
                // waited for.
                let is_relay = swarm.behaviour().links.relays.contains(&peer);
                let condition = match is_relay || self.is_dialing(peer) {
                    true => PeerCondition::DisconnectedAndNotDialing,
                    false => PeerCondition::Disconnected,
                };
                DialOpts::peer_id(peer).condition(condition).addresses(addresses).build()
            }
            None => match addresses.into_iter().next() {
                Some(address) => DialOpts::unknown_peer_id().address(address).build(),
                None if self.is_private => {
                    return self.fail_dial(
                        dial,
                        "no such host, or a QUIC address, which cannot be used with a network key",
                    );
                }
                None => return self.fail_dial(dial, "no such host"),
            },
        };
        let id = opts.connection_id();
        swarm.behaviour_mut().links.dialing = Some(id);
        match swarm.dial(opts) {
            Ok(()) => {
                self.dials.insert(id, dial);
            }
            // The swarm removes this node's own listen addresses.
            Err(DialError::NoAddresses) if peer.is_none() => {
                if let Dial::Target(Target::Seed(own)) = &dial {
                    self.book.edit().remove_address(own);
                    self.book.save_later();
                }
                self.fail_dial(dial, ConnectError::OWN_ADDRESS);
            }
            // The dial or connection that this one waits for always ends in an event.
            Err(DialError::DialPeerConditionFalse(_)) if let Some(peer) = peer => {
                self.waiting.push((peer, dial));
            }
            Err(error) => self.fail_dial(dial, &explain(&error)),
        }
    }

    fn is_dialing(&self, peer: PeerId) -> bool {
        self.dials.values().any(|dial| dial.peer() == Some(peer))
    }

    fn complete_dial(&mut self, dial: Dial, peer: PeerId) {
        let now = Instant::now();
        self.policy.succeeded(&Target::Peer(peer), now);
        match dial {
            Dial::Target(target) => self.policy.succeeded(&target, now),
            Dial::Address(_, reply) => drop(reply.send(Ok(peer))),
            Dial::Peer(.., reply) => drop(reply.send(Ok(()))),
        }
    }

    fn fail_dial(&mut self, dial: Dial, why: &str) {
        let (address, peer) = match &dial {
            Dial::Target(Target::Peer(peer)) | Dial::Peer(peer, ..) => (None, Some(*peer)),
            Dial::Target(Target::Seed(address)) | Dial::Address(address, _) => {
                let (address, peer) = split_peer_id(address);
                (Some(address), peer)
            }
        };
        self.journal.add(Kind::DialFailed, peer, address.as_ref(), why);
        self.end_dial(dial, why);
    }

    fn end_dial(&mut self, dial: Dial, why: &str) {
        self.counters.add(&self.counters.dial_failures, 1);
        match dial {
            Dial::Target(target) => {
                let now = Instant::now();
                let is_wanted = match &target {
                    Target::Peer(peer) => self.book.is_wanted(peer),
                    Target::Seed(_) => true,
                };
                self.policy.failed(target, is_wanted, now);
                self.dial_at = self.dial_at.min(self.policy.wake(now));
            }
            Dial::Address(address, reply) => {
                drop(reply.send(Err(ConnectError::Failed { address, why: why.to_owned() })));
            }
            Dial::Peer(.., reply) => drop(reply.send(Err(reasons(why)))),
        }
    }

    pub(super) fn handle_dial_error(
        &mut self,
        swarm: &mut Swarm,
        id: ConnectionId,
        peer: Option<PeerId>,
        error: DialError,
    ) {
        let (mut why, mut wrong) = (explain(&error), None);
        match error {
            DialError::Transport(tried) => {
                for (address, _) in &tried {
                    self.book.edit().record_failure(peer, address, unix_time());
                }
                let tried: Vec<_> =
                    tried.iter().map(|(at, e)| format!("{at}: {}", explain(e))).collect();
                why = tried.join("; ");
                if self.is_private {
                    why.push_str(" (does it have the same network key?)");
                }
                self.book.save_later();
            }
            DialError::WrongPeerId { obtained, address } => {
                let address = split_peer_id(&address).0;
                if let Some(peer) = peer {
                    self.book.edit().record_failure(Some(peer), &address, unix_time());
                }
                self.learn_address(swarm, obtained, &address);
                why = format!("another peer is there: {obtained}");
                wrong = Some(address);
            }
            DialError::LocalPeerId { address } => {
                why = ConnectError::OWN_ADDRESS.to_owned();
                wrong = Some(split_peer_id(&address).0);
                self.record_self_dial(Instant::now(), End::Outbound, address);
            }
            DialError::Denied { cause } => {
                let reason = refusal_of(cause);
                why = reason.to_string();
                // The peer of an address that the user added is known now, and thereby exempt from the limits.
                if let (Refusal::TooMany, Some(peer)) = (&reason, peer)
                    && let Some(Dial::Target(Target::Seed(address))) = self.dials.get(&id)
                {
                    self.book.edit().record_success(peer, Some(address), unix_time());
                    self.handle_book_change(swarm);
                }
                // Refused dials of other behaviours do not count.
                if self.dials.contains_key(&id) {
                    self.counters.refuse(reason.name());
                }
            }
            _ => {}
        }
        let is_wrong = |address: &Multiaddr| Some(split_peer_id(address).0) == wrong;
        let was_single = !matches!(self.dials.get(&id), Some(Dial::Peer(..) | Dial::Target(_)));
        match self.dials.remove(&id) {
            // The first to answer has ended the dial, though the peer may be at another address.
            Some(Dial::Peer(peer, mut all, reply)) if all.len() > 1 && all.iter().any(is_wrong) => {
                all.retain(|address| !is_wrong(address));
                self.resolve(Lookup::Dial(Dial::Peer(peer, all.clone(), reply)), all);
            }
            Some(dial) => self.fail_dial(dial, &why),
            None => {}
        }
        if let Some(peer) = peer.filter(|it| !swarm.is_connected(it) && !self.is_dialing(*it)) {
            // That some addresses have failed says nothing of others, such as the one that a user has given.
            let has_others = |(other, dial): &mut (PeerId, Dial)| match dial {
                Dial::Peer(..) => was_single && *other == peer,
                Dial::Address(..) => *other == peer,
                Dial::Target(_) => false,
            };
            for (_, dial) in self.waiting.extract_if(.., has_others).collect::<Vec<_>>() {
                self.retry(peer, dial);
            }
            self.fail_waiting(peer, &why);
        }
    }

    /// Removes and returns the dials that wait for a connection with a peer.
    fn take_waiting(&mut self, peer: PeerId) -> Vec<Dial> {
        self.waiting.extract_if(.., |(other, _)| *other == peer).map(|(_, dial)| dial).collect()
    }

    /// Starts the dials that waited for a connection which has ended before it was ready.
    pub(super) fn retry_waiting(&mut self, peer: PeerId) {
        for dial in self.take_waiting(peer) {
            self.retry(peer, dial);
        }
    }

    fn retry(&self, peer: PeerId, dial: Dial) {
        let addresses = match &dial {
            Dial::Address(address, _) => vec![address.clone()],
            Dial::Peer(_, addresses, _) => addresses.clone(),
            Dial::Target(_) => self.book.addresses(&peer),
        };
        self.resolve(Lookup::Dial(dial), addresses);
    }

    /// Ends the dial of a connection that has failed. The dial succeeds if there is another connection with the peer,
    /// since this one was then closed as redundant.
    pub(super) fn fail_connection(&mut self, peer: PeerId, id: ConnectionId, why: &str) {
        let has_other = self.peers.all_with(&peer).iter().any(|conn| conn.id != id);
        match self.dials.remove(&id) {
            Some(dial) if has_other => self.complete_dial(dial, peer),
            Some(dial) => self.fail_dial(dial, why),
            None => {}
        }
    }

    /// Ends the dials that waited for one that has failed. The journal has that one: theirs were not tried.
    pub(super) fn fail_waiting(&mut self, peer: PeerId, why: &str) {
        for dial in self.take_waiting(peer) {
            self.end_dial(dial, why);
        }
    }
}
