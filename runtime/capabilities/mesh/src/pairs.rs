//! The node's [`Courier`]. Members of a private network use its paths. Other nodes *pair*: they exchange keys and ports over
//! their connection, and use a data plane without a device, which needs no privileges and stores nothing.

use super::candidates::{Known, candidates, is_other_host, outside};
use super::plane::{Key, PeerConfig, Plane};
use super::socket::{Batch, bind_any};
use super::worker::{Siblings, Worker};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_bridge::{PeerId, Stream};
use synod_capability::{Courier, Message, Recipient};
use synod_net::{Net, Place, receive_json, send_json};
use synod_store::folder::random_key;
use synod_udp_shim::network::Prefix;
use synod_udp_shim::tunnel::virtual_address;
use tokio::sync::Notify;
use tokio::time::timeout;

/// The protocol in which two nodes exchange their [`Offer`]s.
pub(crate) const STREAM: &str = "synod/pair/1";
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between offers to a node without a direct path doubles up to this.
const MAX_PAUSE: Duration = Duration::from_secs(16);
/// Addresses of an offer that are tried, at most.
const MAX_OFFERED: usize = 4;

/// How a node may be reached.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Offer {
    key: Key,
    port: u16,
    /// Its addresses beyond its router.
    outside: Vec<SocketAddr>,
}

pub(crate) struct Pairs {
    siblings: Siblings,
    /// `None` while no path is wanted. Otherwise a task keeps it up to date.
    state: Mutex<Option<State>>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    wanted: BTreeMap<PeerId, Pair>,
    /// Started for the first node that is in no private network with this one.
    worker: Option<Arc<Worker>>,
    outside: Vec<SocketAddr>,
}

struct Pair {
    place: Place,
    /// Shared with those who want the path.
    lease: Arc<()>,
    offer: Option<Offer>,
    offer_at: Instant,
    pause: Duration,
}

impl Courier for Pairs {
    fn deliver_to(&self, recipient: Weak<dyn Recipient>) {
        self.siblings.deliver_to(recipient);
    }

    fn keep_path(self: Arc<Self>, net: &Arc<Net>, to: &Place) -> Arc<()> {
        let mut state = self.state.lock();
        let state = state.get_or_insert_with(|| {
            tokio::spawn(Arc::clone(&self).run(Arc::downgrade(net)));
            State::default()
        });
        let pair = state.wanted.entry(to.peer).or_insert_with(|| Pair {
            place: to.clone(),
            lease: Arc::default(),
            offer: None,
            offer_at: Instant::now(),
            pause: Duration::ZERO,
        });
        self.changed.notify_one();
        Arc::clone(&pair.lease)
    }

    fn room(&self, to: PeerId) -> Option<usize> {
        self.siblings.room(to)
    }

    fn send(&self, to: PeerId, messages: Vec<Message>) {
        self.siblings.send(to, messages);
    }
}

impl Pairs {
    pub(crate) fn new(siblings: Siblings) -> Self {
        Self { siblings, state: Mutex::default(), changed: Notify::new() }
    }

    /// Answers the offer of a node, if a path to it is wanted here, too.
    pub(crate) async fn serve(
        &self,
        net: &Net,
        peer: PeerId,
        mut stream: Stream,
    ) -> io::Result<()> {
        self.accept(peer, receive_json(&mut stream).await?)?;
        send_json(&mut stream, &self.own_offer(net).await?).await
    }

    async fn offer(&self, net: &Net, to: &Place) -> io::Result<()> {
        let own = self.own_offer(net).await?;
        let mut stream = net.open_to(to, STREAM).await.map_err(io::Error::other)?;
        send_json(&mut stream, &own).await?;
        self.accept(to.peer, receive_json(&mut stream).await?)
    }

    fn accept(&self, peer: PeerId, mut offer: Offer) -> io::Result<()> {
        offer.outside.retain(|at| is_other_host(at.ip()));
        offer.outside.truncate(MAX_OFFERED);
        let mut state = self.state.lock();
        let wanted = &mut state.as_mut().ok_or_else(unwanted)?.wanted;
        let has_key = |pair: &Pair| pair.offer.as_ref().is_some_and(|it| it.key == offer.key);
        if wanted.iter().any(|(other, pair)| *other != peer && has_key(pair)) {
            return Err(io::Error::other("it offers the key of another node"));
        }
        wanted.get_mut(&peer).ok_or_else(unwanted)?.offer = Some(offer);
        self.changed.notify_one();
        Ok(())
    }

    async fn own_offer(&self, net: &Net) -> io::Result<Offer> {
        let worker = self.worker(net)?;
        let key = worker.plane().key();
        Ok(Offer { key, port: worker.port(), outside: self.outside(net, &worker).await })
    }

    fn worker(&self, net: &Net) -> io::Result<Arc<Worker>> {
        let mut state = self.state.lock();
        let state = state.as_mut().ok_or_else(unwanted)?;
        if let Some(worker) = &state.worker {
            return Ok(Arc::clone(worker));
        }
        let secret = random_key().map_err(io::Error::other)?;
        let plane = Plane::new(secret, virtual_address(&net.me().to_bytes()));
        let batch = Batch::new(bind_any()?, plane.drops())?;
        let worker = Worker::start(plane, None, batch, self.siblings.clone())?;
        self.changed.notify_one();
        Ok(Arc::clone(state.worker.insert(Arc::new(worker))))
    }

    /// The nodes that have made an offer.
    fn paired(&self) -> Vec<(Place, Offer)> {
        let state = self.state.lock();
        let all = state.iter().flat_map(|state| state.wanted.values());
        all.filter_map(|pair| Some((pair.place.clone(), pair.offer.clone()?))).collect()
    }

    async fn outside(&self, net: &Net, worker: &Worker) -> Vec<SocketAddr> {
        let paired = self.paired().into_iter();
        let connected = paired.filter(|(place, _)| net.is_connected(&place.peer.to_bytes()));
        let connected: Vec<Key> = connected.map(|(_, offer)| offer.key).collect();
        worker.with_spare(outside(net, worker.port(), &[]).await, &connected)
    }

    /// Makes offers and configures the plane, until no path is wanted.
    async fn run(self: Arc<Self>, net: Weak<Net>) {
        loop {
            let net = net.upgrade();
            let ended = self.state.lock().take_if(|state| {
                state.wanted.retain(|_, pair| Arc::strong_count(&pair.lease) > 1);
                state.wanted.is_empty() || net.is_none()
            });
            let (None, Some(net)) = (ended, net) else { return };
            let worker = self.state.lock().as_ref().and_then(|state| state.worker.clone());
            let mut outside = Vec::new();
            if let Some(worker) = worker {
                self.configure(&net, &worker).await;
                outside = self.outside(&net, &worker).await;
            }
            for place in self.take_due(&net, outside) {
                let (this, net) = (Arc::clone(&self), Arc::clone(&net));
                tokio::spawn(async move {
                    if let Err(e) = this.offer(&net, &place).await {
                        tracing::debug!("no path of UDP is agreed with {}: {e}", place.node);
                    }
                });
            }
            drop(net);
            drop(timeout(UPDATE_INTERVAL, self.changed.notified()).await);
        }
    }

    /// Returns the nodes that get an offer now.
    fn take_due(&self, net: &Net, outside: Vec<SocketAddr>) -> Vec<Place> {
        let (mut state, now) = (self.state.lock(), Instant::now());
        let Some(state) = state.as_mut() else { return Vec::new() };
        let has_moved = std::mem::replace(&mut state.outside, outside) != state.outside;
        let mut due = Vec::new();
        for (peer, pair) in &mut state.wanted {
            let paired = state.worker.as_ref().zip(pair.offer.as_ref());
            let is_direct =
                paired.is_some_and(|(worker, it)| !worker.plane().seeks_direct(&it.key));
            if is_direct || self.siblings.has_member(*peer) || !net.is_connected(&peer.to_bytes()) {
                (pair.offer_at, pair.pause) = (now, Duration::ZERO);
            } else if has_moved || pair.offer_at <= now {
                pair.pause = (pair.pause * 2).clamp(UPDATE_INTERVAL, MAX_PAUSE);
                pair.offer_at = now + pair.pause;
                due.push(pair.place.clone());
            }
        }
        due
    }

    async fn configure(&self, net: &Net, worker: &Worker) {
        let (known, paired) = (Known::of(net).await, self.paired());
        let peer = |(place, offer): &(Place, Offer)| {
            let mut candidates = candidates(net, &known, place.peer, offer.port, &[]);
            candidates.extend(&offer.outside);
            let addresses = vec![Prefix::of(virtual_address(&place.peer.to_bytes()).into())];
            (offer.key, PeerConfig { addresses, candidates, ..PeerConfig::default() })
        };
        let peers = paired.iter().map(peer).collect();
        worker.set_nodes(paired.into_iter().map(|(place, offer)| (offer.key, place)).collect());
        worker.change(|plane| plane.set_peers(&peers));
    }
}

fn unwanted() -> io::Error {
    io::Error::other("this node has no tunnel with the other")
}
