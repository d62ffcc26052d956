//! A node's side: it registers with each introducer among the peers that the user gave it, and learns of others.

use crate::client;
use crate::schedule::{Schedule, addresses_for, needs_relay};
use crate::wire::PROTOCOL;
use futures_util::future::join_all;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use synod_bridge::book::MAX_ADDRESSES;
use synod_bridge::peer_record::Record;
use synod_bridge::{Bridge, Identified, Multiaddr, PeerId};
use synod_net::Net;
use tokio::task::JoinHandle;
use tokio::time::{sleep_until, timeout};

/// The introducers that a node uses at a time.
const MAX_INTRODUCERS: usize = 8;
/// How long a node that stops waits for its introducers. What they have not removed expires.
const UNREGISTER_TIMEOUT: Duration = Duration::from_secs(1);

/// For each introducer that was asked: whether the node is registered there, or why not.
type Standings = Arc<Mutex<BTreeMap<PeerId, Result<(), String>>>>;

#[derive(Debug, Default)]
pub(crate) struct Registrar {
    standings: Standings,
    running: Mutex<Option<(JoinHandle<()>, Bridge)>>,
}

impl Registrar {
    pub(crate) fn start(&self, net: &Arc<Net>) {
        let Some(bridge) = net.bridge().cloned() else { return };
        let standings = Arc::clone(&self.standings);
        let task = Task { net: Arc::downgrade(net), bridge: bridge.clone(), standings };
        *self.running.lock() = Some((tokio::spawn(task.run()), bridge));
    }

    /// Unregisters from the introducers that are connected.
    pub(crate) async fn stop(&self) {
        let Some((task, bridge)) = self.running.lock().take() else { return };
        task.abort();
        drop(task.await);
        let introducers = std::mem::take(&mut *self.standings.lock()).into_keys();
        let leave = introducers.map(|peer| client::unregister(bridge.open_raw(peer, PROTOCOL)));
        drop(timeout(UNREGISTER_TIMEOUT, join_all(leave)).await);
    }

    /// Returns the number of connected introducers with which the node is registered.
    pub(crate) fn registered(&self) -> usize {
        self.standings.lock().values().filter(|standing| standing.is_ok()).count()
    }

    pub(crate) fn warnings(&self) -> Vec<String> {
        let standings = self.standings.lock();
        standings.iter().filter_map(|(peer, it)| Some(warning(*peer, it.as_ref().err()?))).collect()
    }
}

fn warning(introducer: PeerId, why: &str) -> String {
    format!("this node is not registered with the introducer {introducer}: {why}")
}

struct Task {
    net: Weak<Net>,
    bridge: Bridge,
    standings: Standings,
}

impl Task {
    async fn run(self) {
        let mut changes = self.bridge.changes();
        let mut introducers: Vec<(Identified, Schedule)> = Vec::new();
        loop {
            changes.mark_unchanged();
            let mut found = self.bridge.identified().await;
            found.retain(|it| it.wanted && it.protocols.contains(&PROTOCOL));
            found.sort_by_key(|it| (it.peer, it.since));
            found.dedup_by_key(|it| it.peer);
            found.truncate(MAX_INTRODUCERS);
            let is_same = |a: &Identified, b: &Identified| (a.peer, a.since) == (b.peer, b.since);
            introducers.retain(|(known, _)| found.iter().any(|it| is_same(it, known)));
            self.standings.lock().retain(|peer, _| found.iter().any(|it| it.peer == *peer));
            found.retain(|it| !introducers.iter().any(|(known, _)| is_same(it, known)));
            introducers.extend(found.into_iter().map(|it| (it, Schedule::new(Instant::now()))));

            self.use_as_relays(introducers.iter().map(|(it, _)| it)).await;
            let visits = introducers.iter_mut().map(|(it, schedule)| self.visit(it, schedule));
            join_all(visits).await;

            let due = introducers.iter().map(|(_, schedule)| schedule.due()).min();
            tokio::select! {
                changed = changes.changed() => if changed.is_err() { return },
                () = sleep_until(due.unwrap_or_else(Instant::now).into()), if due.is_some() => {}
            }
        }
    }

    /// Has those introducers listen for this node that see it behind NAT.
    async fn use_as_relays(&self, introducers: impl Iterator<Item = &Identified>) {
        let listening = self.bridge.listening().await;
        let needed = introducers.filter(|it| needs_relay(&it.address, &it.observed, &listening));
        let relays = needed.filter_map(|it| it.address.clone().with_p2p(it.peer).ok());
        self.bridge.use_relays(relays.collect()).await;
    }

    /// Registers first, so that of two nodes that come at once, at least one discovers the other.
    async fn visit(&self, introducer: &Identified, schedule: &mut Schedule) {
        let peer = introducer.peer;
        let addresses = addresses_for(&introducer.address, &self.bridge.listening().await);
        if schedule.is_to_register(&addresses, Instant::now()) {
            let ttl = self.register(peer, addresses.clone()).await;
            schedule.registered(addresses, ttl.as_ref().ok().copied(), Instant::now());
            self.note(peer, ttl.map(drop));
        }
        if schedule.is_to_discover(Instant::now()) {
            let sample = client::sample(|| self.bridge.open_raw(peer, PROTOCOL)).await;
            schedule.discovered(sample.is_ok(), Instant::now());
            match sample {
                Ok(records) => {
                    let addresses = |Record { peer, addresses, .. }| {
                        addresses.into_iter().take(MAX_ADDRESSES).map(move |it| (peer, it))
                    };
                    self.bridge.learn(records.into_iter().flat_map(addresses).collect()).await;
                }
                Err(why) => tracing::debug!("the introducer {peer} has named no nodes: {why}"),
            }
        }
    }

    async fn register(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> Result<Duration, String> {
        if addresses.is_empty() {
            return Err("it listens on no address that other hosts can dial; add one with \
                        `synod peer listen`"
                .to_owned());
        }
        let record = self.net.upgrade().and_then(|net| net.sign_peer_record(addresses));
        let record = record.ok_or("its addresses cannot be signed")?;
        client::register(self.bridge.open_raw(peer, PROTOCOL), record).await
    }

    /// Keeps how a registration went, and logs it if the last one went otherwise.
    fn note(&self, peer: PeerId, standing: Result<(), String>) {
        let before = self.standings.lock().insert(peer, standing.clone());
        match standing {
            _ if before.is_some_and(|before| before.is_ok() == standing.is_ok()) => {}
            Ok(()) => tracing::info!("registered with the introducer {peer}"),
            Err(why) => tracing::warn!("{}", warning(peer, &why)),
        }
    }
}
