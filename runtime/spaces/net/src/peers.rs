//! Peers in the control API: the address book, connections and counters.

use super::{Net, address, listeners, peer_id, stopping};
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{
    Code, ConnectionInfo, ErrorBody, GuestInfo, KnownAddress, KnownPeer, ListenerInfo, MeInfo,
    NetInfo, OwnAddress, PeerStats, error, rfc3339,
};
use synod_bridge::book::{AddError, Known, Tries, split_peer_id};
use synod_bridge::{Bridge, Connection, Guest, Multiaddr, PeerId, host, is_loopback};
use tokio::time::{sleep, timeout};

/// How long to wait for the bridge's listening addresses.
const LISTENING_TIMEOUT: Duration = Duration::from_secs(1);
/// The age from which on a connection is unlikely to be closed as a duplicate.
const SETTLING_TIME: Duration = Duration::from_millis(500);
/// The most addresses that are listed because peers see this node there.
const MAX_OBSERVED: usize = 16;

impl Net {
    /// This node's id, name and addresses.
    pub async fn me_info(&self) -> MeInfo {
        let listening = match self.bridge() {
            Some(bridge) => {
                timeout(LISTENING_TIMEOUT, bridge.listening()).await.unwrap_or_default()
            }
            None => Vec::new(),
        };
        let listening = listening.iter().map(ToString::to_string).collect();
        MeInfo {
            peer: self.me.to_string(),
            node: self.node.clone(),
            listening,
            relay: self.is_relay,
        }
    }

    /// The addresses that this node listens on, those that other hosts can dial first; then those at which peers say
    /// that they see it.
    pub async fn own_addresses(&self) -> Vec<OwnAddress> {
        let Some(bridge) = self.bridge() else { return Vec::new() };
        let mut seen: BTreeMap<Multiaddr, BTreeSet<PeerId>> = BTreeMap::new();
        for it in bridge.identified().await.iter().filter(|it| host(&it.observed).is_some()) {
            seen.entry(split_peer_id(&it.observed).0).or_default().insert(it.peer);
        }
        let own = |address: &Multiaddr, listening, seen_by: usize| OwnAddress {
            address: printable(&format!("{address}/p2p/{}", self.me)),
            listening,
            seen_by: seen_by as u64,
        };
        let mut listening =
            timeout(LISTENING_TIMEOUT, bridge.listening()).await.unwrap_or_default();
        listening.sort_by_key(is_loopback);
        let listening = listening.iter().map(|address| split_peer_id(address).0);
        let mut all: Vec<_> = listening
            .map(|address| own(&address, true, seen.remove(&address).map_or(0, |by| by.len())))
            .collect();
        let mut seen: Vec<_> =
            seen.iter().map(|(address, by)| own(address, false, by.len())).collect();
        seen.sort_by_key(|own| std::cmp::Reverse(own.seen_by));
        all.extend(seen.into_iter().take(MAX_OBSERVED));
        all
    }

    /// The network's part of `synod status`.
    pub fn info(&self) -> NetInfo {
        let (served, busy) = self.observed.counts();
        let heard = self.connected().into_iter().filter(|it| !self.has_fallen_silent(*it));
        let (peer, connected) = (self.me.to_string(), heard.count() as u64);
        NetInfo {
            peer,
            connected,
            served,
            busy,
            duplicates: self.duplicates.count(),
            stats: self.stats(),
        }
    }

    fn connected(&self) -> BTreeSet<PeerId> {
        let all = self.bridge().map(Bridge::connections).unwrap_or_default();
        all.iter().map(|connection| connection.peer).collect()
    }

    /// The bridge's counters, and the requests and messages that were rejected.
    pub fn stats(&self) -> PeerStats {
        let Some(bridge) = self.bridge() else { return PeerStats::default() };
        let stats = bridge.stats();
        let counters = stats.named().map(|(name, n)| (name.to_owned(), n)).collect();
        let mut refusals: BTreeMap<String, u64> =
            stats.refusals.iter().map(|(name, n)| ((*name).to_owned(), *n)).collect();
        let own = self.refusals_here().into_iter();
        refusals.extend(own.map(|(what, n)| (format!("agents_{what}"), n)));
        PeerStats { counters, refusals }
    }

    /// The address book.
    pub async fn known_peers(&self) -> Vec<KnownPeer> {
        let Some(bridge) = self.bridge() else { return Vec::new() };
        let (book, connected) = (bridge.address_book().await, self.connected());
        let peer = |(peer, known): (&PeerId, &Known)| KnownPeer {
            peer: Some(peer.to_string()),
            node: self.nodes.node_of(*peer),
            wanted: known.wanted && !self.is_former_member(*peer),
            connected: connected.contains(peer),
            addresses: known.addresses.iter().map(known_address).collect(),
        };
        let seed = |seed: (&Multiaddr, &Tries)| KnownPeer {
            peer: None,
            node: None,
            wanted: true,
            connected: false,
            addresses: vec![known_address(seed)],
        };
        book.peers.iter().map(peer).chain(book.seeds.iter().map(seed)).collect()
    }

    /// Whether a peer was a member of a space of this node, and is one of none. The address book has members as it has
    /// the peers that a user has added, but nobody misses them once they are removed.
    fn is_former_member(&self, peer: PeerId) -> bool {
        let id = peer.to_bytes();
        let was_removed = self
            .routes
            .all()
            .iter()
            .any(|(space, _)| space.membership().removed_peer(&id).is_some());
        was_removed && !self.routes.has_member(peer)
    }

    /// All connections: those with nodes, and then those with guests.
    pub async fn connections(&self) -> Vec<ConnectionInfo> {
        let Some(bridge) = self.bridge() else { return Vec::new() };
        let info = |connection: Connection, guest| ConnectionInfo {
            peer: connection.peer.to_string(),
            node: self.nodes.node_of(connection.peer),
            address: connection.address.to_string(),
            inbound: connection.inbound,
            seconds: connection.since.elapsed().as_secs(),
            rtt_us: connection.rtt.map(|rtt| u64::try_from(rtt.as_micros()).unwrap_or(u64::MAX)),
            bytes_in: connection.bytes_in,
            bytes_out: connection.bytes_out,
            guest,
        };
        let guests = bridge.guests().await.into_iter().map(|guest| {
            let Guest { connection, program, topics, problem, .. } = guest;
            info(connection, Some(GuestInfo { program, topics, problem }))
        });
        let nodes = bridge.connections().into_iter().map(|connection| info(connection, None));
        nodes.chain(guests).collect()
    }

    /// Waits until the connection with a peer, if there is one, is likely to stay. If two nodes connect to each other
    /// at the same time, one of the two connections is closed with all its streams.
    pub async fn settled(&self, peer: PeerId) {
        let age = || {
            let all = self.bridge().map(Bridge::connections).unwrap_or_default();
            all.iter().filter(|one| one.peer == peer).map(|one| one.since.elapsed()).min()
        };
        while let Some(left) = age().and_then(|age| SETTLING_TIME.checked_sub(age)) {
            sleep(left).await;
        }
    }

    /// The IPv4 addresses of a peer's host, as seen in direct connections (not by relay).
    pub fn host_addresses(&self, peer: PeerId) -> Vec<Ipv4Addr> {
        let all = self.bridge().map(Bridge::connections).unwrap_or_default();
        let hosts = all.into_iter().filter(|one| one.peer == peer).filter_map(|one| one.host());
        let address = |host: IpAddr| match host {
            IpAddr::V4(ip) if !ip.is_loopback() => Some(ip),
            IpAddr::V4(_) | IpAddr::V6(_) => None,
        };
        let mut found: Vec<Ipv4Addr> = hosts.filter_map(address).collect();
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Connects to an address. Returns the id of the peer there.
    pub async fn connect(&self, text: &str) -> Result<String, ErrorBody> {
        let address = read_address(text)?;
        if address.is_empty() {
            return Err(error(
                Code::Address,
                "the address is empty: give one such as /ip4/192.0.2.7/tcp/4001",
            ));
        }
        let bridge = self.bridge().ok_or_else(stopping)?;
        let peer = bridge.connect(address).await;
        peer.map(|peer| peer.to_string()).map_err(|e| error(Code::Unreachable, e.to_string()))
    }

    /// Ends all connections with a peer, given by its id, its name or an address.
    pub fn disconnect<'a>(&'a self, text: &'a str) -> BoxFuture<'a, Result<String, ErrorBody>> {
        Box::pin(async move {
            let bridge = self.bridge().ok_or_else(stopping)?;
            let peers = match self.is_address(text) {
                true => Vec::from_iter(bridge.peers_at(&read_address(text)?).await),
                false => vec![self.peer(text)?],
            };
            match peers[..] {
                [peer] if bridge.disconnect(peer).await => Ok(peer.to_string()),
                [] | [_] => {
                    Err(error(Code::NotFound, format!("there is no connection with {text}")))
                }
                _ => {
                    let ids = peers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                    Err(error(
                        Code::Address,
                        format!("several peers have the address {text}: give one of {ids}"),
                    ))
                }
            }
        })
    }

    /// Adds an address to the address book. The bridge keeps connected to the peer there.
    pub async fn add(&self, text: &str) -> Result<Option<String>, ErrorBody> {
        let address = read_address(text)?;
        let added = self.bridge().ok_or_else(stopping)?.add(address).await;
        match added {
            Ok(peer) => Ok(peer.map(|peer| peer.to_string())),
            Err(AddError::Ended) => Err(stopping()),
            Err(AddError::Full) => {
                Err(error(Code::Busy, "the address book is full: remove some with `synod peer rm`"))
            }
            Err(e) => Err(error(Code::Address, e.to_string())),
        }
    }

    /// Removes a peer or an address from the address book.
    pub async fn forget(&self, text: &str) -> Result<Option<String>, ErrorBody> {
        let bridge = self.bridge().ok_or_else(stopping)?;
        let (peer, was_known) = if self.is_address(text) {
            (None, bridge.remove_address(read_address(text)?).await)
        } else {
            let peer = self.peer(text)?;
            (Some(peer.to_string()), bridge.remove_peer(peer).await)
        };
        match was_known {
            true => Ok(peer),
            false => Err(error(Code::NotFound, format!("{text} is not in the address book"))),
        }
    }

    /// The listeners, and those that were kept and could not be opened.
    pub async fn listeners(&self) -> Vec<ListenerInfo> {
        let Some(bridge) = self.bridge() else { return Vec::new() };
        self.listeners.list(bridge).await
    }

    /// Listens on a further address, now and at each start.
    pub fn listen(self: Arc<Self>, text: &str) -> BoxFuture<'_, Result<ListenerInfo, ErrorBody>> {
        Box::pin(async move {
            let address = listeners::read_address(text)?;
            // On a task of its own, so that a client that leaves does not leave it half done.
            let added = tokio::spawn(async move {
                let added = self.listeners.add(self.bridge().ok_or_else(stopping)?, address).await;
                self.announce();
                added
            });
            added.await.map_err(|_| stopping())?
        })
    }

    /// Ends a listener of [`listen`](Self::listen).
    pub fn stop_listening(self: Arc<Self>, text: &str) -> BoxFuture<'_, Result<(), ErrorBody>> {
        Box::pin(async move {
            let address = split_peer_id(&listeners::read_address(text)?).0;
            let removed = tokio::spawn(async move {
                let removed =
                    self.listeners.remove(self.bridge().ok_or_else(stopping)?, address).await;
                self.announce();
                removed
            });
            removed.await.map_err(|_| stopping())?
        })
    }

    /// Whether a text is meant as an address. The name of a node may have a colon, too.
    fn is_address(&self, text: &str) -> bool {
        text.trim_start().starts_with('/') || text.contains(':') && self.peer(text).is_err()
    }

    /// Resolves a peer's id or a node's name.
    fn peer(&self, text: &str) -> Result<PeerId, ErrorBody> {
        match self.nodes.named(text) {
            Some(peer) => Ok(peer),
            None => peer_id(text).map_err(|e| error(Code::Address, e.to_string())),
        }
    }
}

fn known_address((address, tries): (&Multiaddr, &Tries)) -> KnownAddress {
    KnownAddress {
        address: address.to_string(),
        successes: tries.successes,
        failures: tries.failures,
        reached: tries.reached.map(|at| rfc3339::format(at.saturating_mul(1_000_000))),
    }
}

/// Whether a character could control a terminal, or reverse the text behind it.
pub fn is_unprintable(it: char) -> bool {
    it.is_control() || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns a peer's text with those characters replaced.
pub fn printable(text: &str) -> String {
    text.replace(is_unprintable, "\u{fffd}")
}

fn read_address(text: &str) -> Result<Multiaddr, ErrorBody> {
    address(text).map_err(|e| error(Code::Address, e.to_string()))
}
